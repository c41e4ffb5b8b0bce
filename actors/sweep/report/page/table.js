// The table of trials. It sorts and filters all trials, and shows one page of them.
import { formatValue } from "../charts/text.js";
import { comparisonBox } from "./comparison.js";
import { byId, element, optionsOf } from "./elements.js";
import { bestTrial, countTrials, formatCount, metricOf, parameterOf, rankedBy, stateName, sweep } from "./sweep.js";

const PAGE_ROWS = 100;

// A column is {title, read(trial)}, optionally with `digits` and `className`. Columns without any value are omitted.
const columnsOfTable = () => {
  const field = (name) => (trial) => (trial[name] === "" ? null : trial[name] ?? null);
  const parameters = sweep.parameters.map(({ name, scale }, i) => ({
    title: name,
    read: (trial) => parameterOf(trial, i),
    className: scale === "category" ? "text" : "",
  }));
  const columns = [
    { title: "Trial", read: field("number") },
    { title: "State", read: (trial) => stateName(trial.state), className: "state" },
    ...sweep.metrics.map(({ name }, i) => ({ title: name, read: (trial) => metricOf(trial, i), digits: 6 })),
    { title: "Standard error", read: field("standard_error"), digits: 3 },
    { title: "This repeat", read: field("own"), digits: 6 },
    { title: "Pareto front", read: (trial) => (trial.pareto ? "yes" : null) },
    ...(parameters.length ? parameters : [{ title: "Parameters", read: field("text"), className: "text" }]),
    { title: "Parent", read: (trial) => trial.parent || null },
    { title: "Step", read: field("step") },
    { title: "Seconds", read: field("seconds"), digits: 3 },
    { title: "Details", read: field("note"), className: "text" },
  ];
  return columns.filter(({ read }) => sweep.trials.some((trial) => read(trial) !== null));
};

const collator = new Intl.Collator("en", { numeric: true });

// Missing values come last in both directions.
const sortedBy = (trials, { read }, direction) => {
  const compare = (a, b) => {
    if (a === null || b === null) return (a === null) - (b === null);
    return direction * (typeof a === "number" ? a - b : collator.compare(a, b));
  };
  return [...trials].sort((a, b) => compare(read(a), read(b)));
};

// Fills the table. A click on a row calls `onSelect` with its trial. Returns a function that highlights a trial's row.
export const showTable = (onSelect) => {
  const table = byId("trials");
  const columns = columnsOfTable();
  const ranked = rankedBy(0);
  const searchText = new Map(ranked.map((trial) => [trial, ["trial", trial.number, stateName(trial.state), trial.text, trial.note].join(" ").toLowerCase()]));
  let ordered = ranked;
  let page = 0;
  let selected;

  const rowOf = (trial) => {
    const cells = columns.map(({ read, digits, className = "" }) => element("td", { className }, formatValue(read(trial), digits)));
    const row = element("tr", { title: trial.text ?? "", onclick: () => onSelect(trial) }, ...cells, element("td", {}, comparisonBox(trial)));
    row.dataset.state = trial.state;
    row.classList.toggle("best", trial === bestTrial);
    row.classList.toggle("selected", trial === selected);
    return row;
  };

  const showPage = (wanted) => {
    const words = byId("search").value.toLowerCase().split(/\s+/);
    const state = byId("state").value;
    const found = ordered.filter((trial) => (!state || trial.state === state) && words.every((word) => searchText.get(trial).includes(word)));
    page = wanted;
    const first = page * PAGE_ROWS;
    const rows = found.slice(first, first + PAGE_ROWS);
    table.tBodies[0].replaceChildren(...rows.map(rowOf));
    const range = rows.length < found.length ? `${formatCount(first + 1)} to ${formatCount(first + rows.length)} of ` : "";
    byId("rows").textContent = range + countTrials(found.length);
    byId("previous").disabled = page === 0;
    byId("next").disabled = first + rows.length === found.length;
  };

  const headerOf = (column) => {
    const header = element("th", { scope: "col" });
    const sort = () => {
      const isAscending = header.getAttribute("aria-sort") !== "ascending";
      for (const other of header.parentElement.cells) other.removeAttribute("aria-sort");
      header.setAttribute("aria-sort", isAscending ? "ascending" : "descending");
      ordered = sortedBy(ranked, column, isAscending ? 1 : -1);
      showPage(0);
    };
    header.append(element("button", { type: "button", onclick: sort }, column.title));
    return header;
  };

  const states = [...new Set(ranked.map(({ state }) => state))].sort();
  byId("state").append(...optionsOf([["", "all"], ...states.map((state) => [state, stateName(state)])], ""));
  byId("state").onchange = () => showPage(0);
  byId("search").oninput = () => showPage(0);
  byId("previous").onclick = () => showPage(page - 1);
  byId("next").onclick = () => showPage(page + 1);
  table.tHead.rows[0].append(...columns.map(headerOf), element("th", { scope: "col" }, "Compare"));
  byId("list").hidden = !ranked.length;
  showPage(0);

  return (trial) => {
    selected = trial;
    showPage(page);
  };
};
