// The building blocks of the pages in pages.js. All values become text, never markup.
import { numberAxis } from "./axes.js";
import { make } from "./elements.js";

export const box = (tag, className, children) => {
  const element = make(tag, "", { className });
  element.append(...children);
  return element;
};

export const link = (text, view, query = {}) => make("a", text, { href: `#${view}?${new URLSearchParams(query)}` });

export const percent = (part) => (Number.isFinite(part) ? `${Math.round(100 * part)} %` : "");

// Takes [label, value] pairs, and leaves out the empty values.
export const tiles = (pairs) =>
  box("dl", "tiles", pairs.filter(([, value]) => value !== "").map(([label, value]) => box("div", "", [make("dt", label), box("dd", "", [value])])));

export const state = (name) => make("span", name, { className: `state ${name}` });

// A cell is text or an element.
export const table = (title, columns, rows, ifEmpty) => {
  const head = box("thead", "", [box("tr", "", columns.map((column) => make("th", column, { scope: "col" })))]);
  const body = box("tbody", "", rows.map((cells) => box("tr", "", cells.map((cell) => box("td", "", [cell ?? ""])))));
  return box("div", "panel", [make("h2", title), rows.length ? box("div", "scroll", [box("table", "", [head, body])]) : make("p", ifEmpty, { className: "empty" })]);
};

// Takes [points, style] for each line. The vertical axis includes the values in `keep`.
export const lineChart = (title, xTitle, lines, keep = [], keepX = []) => {
  const paths = lines.map(([points, look]) => ({ points: points.filter(([, value]) => value !== null), look })).filter(({ points }) => points.length);
  const column = (index) => paths.flatMap(({ points }) => points.map((point) => point[index]));
  const figure = () => ({ x: numberAxis(xTitle, [...column(0), ...keepX]), y: numberAxis("", [...column(1), ...keep], { keep }), paths });
  return paths.length ? [{ title, inputs: paths, figure }] : [];
};

export const THICK_LINE = { color: "mark", width: 2 };
export const THIN_LINE = { color: "wait" };
