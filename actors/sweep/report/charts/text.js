// Labels for charts and tables. The sweep report and the dashboard share the modules of this directory.

// Formats any value. Numbers are rounded to `digits` significant digits, except for integers of ordinary size.
export const formatValue = (value, digits = 4) => {
  if (typeof value !== "number") return value instanceof Object ? JSON.stringify(value) : String(value ?? "");
  if (Number.isInteger(value) && Math.abs(value) < 1e10) return String(value);
  return formatRounded(value, digits);
};

// Formats a number, with an exponent if it is very large or very small.
export const formatRounded = (value, digits) => {
  const rounded = Number(value.toPrecision(digits));
  const size = Math.abs(rounded);
  if (size === 0 || (size >= 1e-4 && size < 1e6)) return String(rounded);
  return rounded.toExponential().replace("e+", "e");
};

// Splits text into lines of at most `width` characters, after a separator where possible. A canvas does not wrap text.
export const wrapText = (text, width) => {
  const lines = [];
  let rest = [...text];
  while (rest.length > width) {
    const separator = rest.slice(0, width).findLastIndex((character) => " _./,-".includes(character));
    const length = separator >= width / 3 ? separator + 1 : width;
    lines.push(rest.slice(0, length).join(""));
    rest = rest.slice(length);
  }
  return [...lines, rest.join("")];
};
