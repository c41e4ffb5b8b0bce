// The charts of trials and of deployments, in the form that charts.js takes.
import { categoryAxis, numberAxis, suitsLogScale } from "./axes.js";
import { curvesFigure } from "./curves.js";
import { parallelFigure } from "./parallel.js";
import { formatValue } from "./text.js";

const DRAWN = 300; // More lines would hide each other, so only the leaders and a sample of the others are drawn.
const LEADERS = 10;
const BEST = { color: "good", width: 2.5, radius: 4 };
const LEADING = { color: "mark", alpha: 0.8 };
const OTHER = { color: "soft", alpha: 0.2 };
const THICK = { color: "mark", width: 2 };
const THIN = { color: "wait" };

// Trials are sampled by number, not by rank, so the sample is stable while trials arrive. The golden ratio avoids
// aliasing with a grid. A thin sample grows by tens, because one more faint line does not justify a redraw.
const sampleOf = (trials) => {
  const oneOf = Math.ceil(trials.length / DRAWN);
  const numbers = trials.map(({ trial }) => trial).filter((number) => (number * 0.6180339887) % 1 < 1 / oneOf).sort((a, b) => a - b);
  return new Set(oneOf > 1 ? numbers.slice(0, numbers.length - (numbers.length % 10)) : numbers);
};

const lookOf = (trial, rank) => {
  if (!trial.eligible || rank >= LEADERS) return OTHER;
  return rank === 0 ? BEST : LEADING;
};

const withValues = (points) => points.filter(([, value]) => value !== null);

// The status records lack the parameters' distributions, so the scale follows from the values.
const parameterAxis = (name, all) => {
  const values = all.filter((value) => value !== null);
  if (values.every((value) => typeof value === "number")) return numberAxis(name, values, { log: suitsLogScale(values) });
  const axis = categoryAxis(name, [...new Set(values.map((value) => formatValue(value)))].sort(), 12);
  return { ...axis, position: (value) => axis.position(formatValue(value)) };
};

// `all` is ordered from the best trial to the worst.
export const trialCharts = (all) => {
  const ranked = all.filter((trial) => trial.best !== null);
  if (!ranked.length) return [];
  const sample = sampleOf(ranked);
  const drawn = ranked.filter(({ trial }, rank) => rank < LEADERS || sample.has(trial)).map((trial, rank) => ({ trial, look: lookOf(trial, rank) })).reverse();
  const { metric, sign } = ranked[0];
  const values = drawn.map(({ trial }) => trial.best);
  const scale = { log: suitsLogScale(values), worse: sign };

  const paths = drawn.map(({ trial, look }) => ({ points: withValues(trial.curve), look })).filter(({ points }) => points.length);
  const varies = (name) => drawn.some(({ trial }) => formatValue(trial.parameters[name]) !== formatValue(ranked[0].parameters[name]));
  const names = [...new Set(drawn.flatMap(({ trial }) => Object.keys(trial.parameters)))].filter(varies);
  const rows = drawn.map(({ trial, look }) => ({ values: [...names.map((name) => trial.parameters[name] ?? null), trial.best], look }));
  const axes = () => [...names.map((name, i) => parameterAxis(name, rows.map((row) => row.values[i]))), numberAxis(metric, values, scale)];
  return [
    {
      title: `Learning curves: ${metric} by step, ${drawn.length} of ${ranked.length} trials (thick line: best trial)`,
      inputs: [paths, scale],
      figure: () => curvesFigure("", paths, scale),
    },
    {
      title: `Parallel coordinates: hyperparameters and ${metric}`,
      inputs: [names, metric, rows, scale],
      figure: () => parallelFigure(axes(), rows, 10),
    },
  ];
};

const timeChart = (title, seconds, paths) => {
  const values = paths.flatMap(({ points }) => points.map(([, value]) => value));
  const figure = () => ({ x: numberAxis("", [1 - seconds, 0]), y: numberAxis("", values, { keep: values.some(Boolean) ? [0] : [0, 1] }), paths });
  return { title, inputs: [seconds, paths], figure };
};

// Each entry of a history is one second.
const pathOf = (history, column, factor, look) => {
  const points = withValues(history.map((entry, i) => [i + 1 - history.length, entry[column]]));
  return { points: points.map(([second, value]) => [second, factor * value]), look };
};

export const tokenCharts = (all) =>
  all.slice(0, 4).flatMap(({ name, version, history }) => [
    timeChart(`${name}, version ${version}: tokens/s over time (s)`, history.length, [pathOf(history, 0, 1, THICK)]),
    timeChart("p50 time (ms) to the first token (thick line) and between tokens", history.length, [pathOf(history, 2, 1000, THIN), pathOf(history, 1, 1000, THICK)]),
  ]);

export const trafficCharts = (all) =>
  all.slice(0, 4).flatMap(({ name, version, history }) => {
    return [
      timeChart(`${name}, version ${version}: throughput (requests/s) over time (s)`, history.length, [pathOf(history, 0, 1, THICK)]),
      timeChart("Latency (ms): p50 (thick line) and p99", history.length, [pathOf(history, 2, 1000, THIN), pathOf(history, 1, 1000, THICK)]),
    ];
  });
