// Formats durations and resources as text.
export const age = (seconds) => {
  if (!seconds) return "";
  const passed = Math.max(0, Date.now() / 1000 - seconds);
  for (const [unit, name] of [[86400, "d"], [3600, "h"], [60, "min"]]) if (passed >= unit) return `${Math.floor(passed / unit)} ${name}`;
  return `${Math.floor(passed)} s`;
};

// Returns the two largest units, such as "2 h 5 min".
export const duration = (seconds) => {
  if (seconds === null || seconds === undefined) return "";
  const parts = [[seconds / 86400, "d"], [(seconds / 3600) % 24, "h"], [(seconds / 60) % 60, "min"], [seconds % 60, "s"]];
  const first = parts.findIndex(([count]) => count >= 1);
  if (first < 0) return "0 s";
  return parts.slice(first, first + 2).filter(([count]) => count >= 1).map(([count, unit]) => `${Math.floor(count)} ${unit}`).join(" ");
};

export const size = (name, amount) => (name === "memory" ? `${(amount / 2 ** 30).toFixed(1)} GiB` : Math.round(amount * 100) / 100);

export const bytes = (amount) => (!amount ? "" : amount < 2 ** 30 ? `${Math.ceil(amount / 2 ** 20)} MiB` : size("memory", amount));

// A label is a resource whose amount has no meaning.
export const isLabel = (name) => name.includes("=");

export const resources = (all) => Object.entries(all ?? {}).map(([name, amount]) => (isLabel(name) ? name : `${name} ${size(name, amount)}`)).join(", ");
