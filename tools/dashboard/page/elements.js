// Updates only the parts of the page that have changed, because layout and paint take most of an update's time.
export const make = (tag, text, ...more) => {
  const element = document.createElement(tag);
  element.textContent = text ?? "";
  Object.assign(element, ...more);
  return element;
};

export const setText = (element, text) => {
  if (element.textContent !== text) element.textContent = text;
};

// Unchanged elements are kept, which preserves the focus, the selection and the position of a screen reader.
export const update = (old, fresh) => {
  fresh.forEach((one, i) => {
    const there = old.children[i];
    if (!there) old.append(one);
    else if (!there.isEqualNode(one)) {
      const hadFocus = there.contains(document.activeElement);
      there.replaceWith(one);
      if (hadFocus) (one.querySelector("a, select") ?? one).focus();
    }
  });
  while (old.children.length > fresh.length) old.lastChild.remove();
};

const fill = (line, cells, says) => {
  cells.forEach(([className, content], i) => {
    const cell = line.cells[i] ?? line.insertCell();
    if (cell.className !== className) cell.className = className;
    if (!Array.isArray(content)) setText(cell, content);
    else if (JSON.stringify(content) !== JSON.stringify(line.shown?.[i][1])) update(cell, content.map((one) => make(...one)));
  });
  return Object.assign(line, { shown: cells, says });
};

// A row is a list of cells: [class, text] or [class, arguments of make() for each child]. Rows that have only moved keep their layout.
export const updateRows = (body, rows) => {
  if (body.rows[0]?.cells.length !== rows[0]?.length) body.replaceChildren();
  const focused = document.activeElement;
  const old = new Map([...body.rows].map((line) => [line.says, line]));
  const says = rows.map((cells) => JSON.stringify(cells));
  const kept = says.map((one) => {
    const line = old.get(one);
    old.delete(one);
    return line;
  });
  const stays = new Set(kept);
  let next = body.firstElementChild;
  const isSpare = () => next && !stays.has(next);
  rows.forEach((cells, i) => {
    while (kept[i] && isSpare()) {
      next = next.nextElementSibling;
      next.previousElementSibling.remove();
    }
    const line = kept[i] ?? fill(isSpare() ? next : make("tr"), cells, says[i]);
    if (line === next) next = next.nextElementSibling;
    else body.insertBefore(line, next);
  });
  while (body.rows.length > rows.length) body.lastElementChild.remove();
  if (focused !== document.activeElement && focused?.isConnected) focused.focus({ preventScroll: true });
};
