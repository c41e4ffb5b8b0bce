// Shows the trials that the reader has chosen side by side, with their learning curves.
import { curvesFigure } from "../charts/curves.js";
import { plot, removePlot } from "../charts/plot.js";
import { formatValue } from "../charts/text.js";
import { byId, element } from "./elements.js";
import { bestTrial, metricOf, parameterOf, stateName, sweep } from "./sweep.js";

const COMPARED_COLORS = ["mark", "wait", "selected", "bad", "soft"]; // The best trial has a color of its own.
const compared = new Set(sweep.compared.map((wanted) => sweep.trials.find(({ number }) => number === wanted)));

// Each row is [title, read(trial)].
const comparedRows = (trials) => {
  const named = (key, suffix) => {
    const names = new Set(trials.flatMap((trial) => Object.keys(trial[key] ?? {})));
    return [...names].map((name) => [name + suffix, (trial) => (Object.hasOwn(trial[key] ?? {}, name) ? trial[key][name] : null)]);
  };
  return [
    ["State", (trial) => stateName(trial.state)],
    ...sweep.metrics.map(({ name }, i) => [name, (trial) => metricOf(trial, i)]),
    ["Standard error", (trial) => trial.standard_error],
    ["This repeat", (trial) => trial.own],
    ...sweep.parameters.map(({ name }, i) => [name, (trial) => parameterOf(trial, i)]),
    ...named("repeat", ""),
    ["Best step", (trial) => trial.best_step],
    ...named("at_best", " at the best step"),
    ["Last step", (trial) => trial.step],
    ["Seconds", (trial) => trial.seconds],
    ["Version of the code", (trial) => trial.code],
  ];
};

const showComparison = () => {
  const trials = [...compared];
  const frame = byId("compared-frame");
  frame.querySelectorAll("canvas").forEach(removePlot);
  frame.replaceChildren();
  byId("comparison").hidden = !trials.length;
  const colorOf = (i) => (trials[i] === bestTrial ? "good" : COMPARED_COLORS[i % COMPARED_COLORS.length]);
  const titles = trials.map((trial, i) => element("th", { scope: "col", style: `color: var(--${colorOf(i)})` }, `Trial ${trial.number}`));
  const rows = comparedRows(trials).flatMap(([title, read]) => {
    const values = trials.map((trial) => read(trial) ?? null);
    if (values.every((value) => value === null)) return [];
    const cells = values.map((value) => element("td", { className: "text" }, formatValue(value, 6)));
    return element("tr", { className: new Set(values).size > 1 ? "differs" : "" }, element("th", { scope: "row" }, title), ...cells);
  });
  byId("compared").replaceChildren(element("tr", {}, element("td", {}), ...titles), ...rows);
  const paths = trials.map((trial, i) => ({ points: trial.curve, look: { color: colorOf(i), width: 2 }, trial })).filter(({ points }) => points.length);
  frame.hidden = !paths.some(({ points }) => points.length > 1);
  if (!frame.hidden) {
    frame.append(element("canvas", { role: "img", ariaLabel: "Learning curves of the compared trials" }));
    plot(frame.firstChild, curvesFigure(sweep.metrics[0].name, paths, { log: false, worse: 0 }));
  }
  const missing = trials.some((trial) => !trial.curve.length && trial.step > 1);
  byId("compared-note").textContent = missing ? "This report lacks the curves of some of these trials; name them with troupe sweep report --compare." : "";
};

// Returns the check box that adds a trial to the comparison.
export const comparisonBox = (trial) => {
  const onclick = (event) => {
    event.stopPropagation();
    if (!compared.delete(trial)) compared.add(trial);
    showComparison();
  };
  return element("input", { type: "checkbox", checked: compared.has(trial), ariaLabel: `Compare trial ${trial.number}`, onclick });
};

export const startComparison = () => {
  showComparison();
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", showComparison);
};
