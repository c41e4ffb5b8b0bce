// Creates elements. Text always enters the page as text, never as markup.

export const byId = (id) => document.getElementById(id);

export const element = (tag, properties, ...children) => {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
};

// Each choice is [value, text].
export const optionsOf = (choices, chosen) => choices.map(([value, text]) => element("option", { value, selected: value === chosen }, text));
