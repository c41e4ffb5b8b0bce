// The report's figures. Each is a figure for plot.js with {id, caption} and optionally {size, height, width, note}.
// They depend on the reader's settings: {metric: an index, log: a flag for each metric, clip}.
import { categoryAxis, fixedAxis, heightForLabels, numberAxis } from "../charts/axes.js";
import { curvesFigure } from "../charts/curves.js";
import { parallelFigure } from "../charts/parallel.js";
import { bestTrial, countTrials, formatCount, metricOf, parameterOf, rankedBy, sweep, worseOf } from "./sweep.js";

const RUNNERS_UP = 9;
const PARALLEL_LINES = 400;
const hasFront = sweep.metrics.length > 1;

// In the order of drawing.
export const LOOKS = {
  other: { color: "soft", alpha: sweep.trials.length > 200 ? 0.3 : 0.55, radius: 2.5, symbol: "●", meaning: "Other trials" },
  stopped: { color: "wait", alpha: 0.6, radius: 3.5, shape: "rect", symbol: "■", meaning: "Stopped early" },
  excluded: { color: "bad", alpha: 0.7, radius: 4, shape: "crossRot", symbol: "✕", meaning: "Failed or diverged" },
  leading: { color: "mark", alpha: 0.9, radius: 3.5, symbol: "●", meaning: hasFront ? "Pareto front" : "Next best trials" },
  best: { color: "good", width: 3, radius: 6, shape: "rectRot", symbol: "◆", meaning: "Best trial" },
};
const STAIRS = { color: "good", width: 1.5, stepped: true };
const FRONT = { color: "mark", alpha: 0.5 };
const BARS = { color: "mark", bars: true };

const leaders = new Set(hasFront ? sweep.trials.filter(({ pareto }) => pareto) : rankedBy(0).slice(0, sweep.sharing ? 0 : 1 + RUNNERS_UP));

const lookOf = (trial) => {
  if (trial === bestTrial) return LOOKS.best;
  if (["stopped", "paused", "timed_out"].includes(trial.state) && !trial.pareto) return LOOKS.stopped;
  if (!trial.eligible) return ["failed", "diverged"].includes(trial.state) ? LOOKS.excluded : LOOKS.other;
  return leaders.has(trial) ? LOOKS.leading : LOOKS.other;
};

const inDrawingOrder = (trials) => Object.values(LOOKS).flatMap((look) => trials.filter((trial) => lookOf(trial) === look));

// One dot for each trial that has both coordinates.
const dotsOf = (pointOf) =>
  inDrawingOrder(sweep.trials)
    .map((trial) => ({ points: [pointOf(trial)], look: lookOf(trial), trial }))
    .filter(({ points }) => !points[0].includes(null));

export const metricValues = (index, trials = sweep.trials) => trials.map((trial) => metricOf(trial, index)).filter((value) => value !== null);

// The range follows the trials that can be the best, because the others' values are often meaningless.
const metricAxis = (index, { log, clip }) => {
  const { name } = sweep.metrics[index];
  const all = metricValues(index);
  if (!clip) return numberAxis(name, all, { log: log[index] });
  const eligible = metricValues(index, sweep.trials.filter((trial) => trial.eligible));
  const excluded = metricValues(index, sweep.trials.filter((trial) => !trial.eligible));
  const keep = metricValues(index, sweep.trials.filter((trial) => trial.pareto || trial === bestTrial));
  return numberAxis(name, eligible.length ? eligible : all, { log: log[index], worse: worseOf(index), keep, optional: excluded });
};

const parameterAxis = (index, labelWidth) => {
  const { name, scale, categories = [] } = sweep.parameters[index];
  const values = sweep.trials.map((trial) => parameterOf(trial, index)).filter((value) => value !== null);
  if (scale === "category") return categoryAxis(name, [...new Set([...categories, ...values])], labelWidth);
  return numberAxis(name, values, { log: scale === "log" });
};

const progress = (settings) => {
  const { metric } = settings;
  const pointOf = (trial) => [trial.order || null, metricOf(trial, metric)];
  const paths = dotsOf(pointOf);
  const orders = sweep.trials.map(({ order }) => order).filter(Boolean);
  // Improvements are known for the first metric only.
  const improvements = sweep.trials.filter((trial) => metric === 0 && trial.improved).map(pointOf);
  const stairs = improvements.filter((point) => !point.includes(null)).sort((a, b) => a[0] - b[0]);
  const y = metricAxis(metric, settings);
  if (stairs.length) {
    stairs.push([orders.reduce((a, b) => Math.max(a, b)), stairs.at(-1)[1]]);
    // The dots mark and count the clipped values, so the line only follows the edge.
    paths.push({ points: stairs.map(([order, value]) => [order, Math.min(y.max, Math.max(y.min, value))]), look: STAIRS });
  }
  const caption = `${stairs.length ? "Best " : ""}${y.title} over time`;
  return { id: "progress", caption, x: numberAxis("Trials finished", orders), y, paths };
};

const curves = ({ log, clip }) => {
  const { name } = sweep.metrics[0];
  const pathOf = (trial) => ({ points: (trial.curve ?? []).filter(([, value]) => value !== null), look: lookOf(trial), trial });
  const paths = inDrawingOrder(sweep.trials).map(pathOf).filter(({ points }) => points.length);
  if (paths.every(({ points }) => points.length === 1)) return null;
  const note = paths.length < sweep.total ? `Curves of ${formatCount(paths.length)} of ${countTrials(sweep.total)}.` : "";
  const figure = curvesFigure(name, paths, { log: log[0], worse: clip ? worseOf(0) : 0 });
  return { id: "curves", caption: "Learning curves", note, ...figure };
};

const pareto = (first, second, settings) => {
  const pointOf = (trial) => [metricOf(trial, first), metricOf(trial, second)];
  const paths = dotsOf(pointOf);
  const front = paths.filter(({ trial }) => trial.pareto).map(({ points }) => points[0]);
  // With more metrics, the front is not a line in the plane of two of them.
  if (sweep.metrics.length === 2 && front.length > 1) paths.unshift({ points: front.sort((a, b) => a[0] - b[0]), look: FRONT });
  const [x, y] = [metricAxis(first, settings), metricAxis(second, settings)];
  return { id: `pareto-${first}-${second}`, caption: `Pareto front: ${y.title} and ${x.title}`, x, y, paths };
};

const paretoPairs = (settings) => sweep.metrics.flatMap((_, second) => sweep.metrics.slice(0, second).map((_, first) => pareto(first, second, settings)));

// A fixed offset in [-0.25, 0.25] for each trial, which separates the dots of one category.
const jitter = (trial) => (((trial.number * 0.6180339887) % 1) - 0.5) / 2;

const byParameter = (index, settings) => {
  const axis = parameterAxis(index, 22);
  const values = metricAxis(settings.metric, settings);
  const paths = dotsOf((trial) => [parameterOf(trial, index), metricOf(trial, settings.metric)]);
  const figure = { id: `parameter-${index}`, caption: `${values.title} by ${axis.title}`, size: "small", height: 250 };
  if (sweep.parameters[index].scale !== "category") return { ...figure, x: axis, y: values, paths };

  const spread = paths.map(({ points: [[label, value]], ...path }) => ({ ...path, points: [[axis.position(label) + jitter(path.trial), value]] }));
  const categories = fixedAxis(axis.title, axis.min, axis.max, axis.ticks);
  const longest = axis.ticks.reduce((most, { label }) => Math.max(most, label.join("").length), 0);
  if (axis.ticks.length * (longest + 2) <= 40) return { ...figure, x: categories, y: values, paths: spread };
  // Labels that do not fit side by side get one row each.
  for (const { points } of spread) points[0].reverse();
  const height = Math.max(figure.height, 70 + heightForLabels(axis));
  return { ...figure, height, x: values, y: { ...categories, title: "", reverse: true }, paths: spread };
};

const parallel = (settings) => {
  const ranked = rankedBy(settings.metric).filter((trial) => metricOf(trial, settings.metric) !== null);
  const stride = Math.ceil(ranked.length / PARALLEL_LINES);
  const drawn = ranked.filter((trial, rank) => rank % stride === 0 || leaders.has(trial) || trial === bestTrial);
  const axes = [...sweep.parameters.map((_, i) => parameterAxis(i, 14)), ...sweep.metrics.map((_, i) => metricAxis(i, settings))];
  const valuesOf = (trial) => [...sweep.parameters.map((_, i) => parameterOf(trial, i)), ...sweep.metrics.map((_, i) => metricOf(trial, i))];
  const rows = inDrawingOrder(drawn).map((trial) => ({ values: valuesOf(trial), look: lookOf(trial), trial }));
  return {
    id: "parallel",
    caption: "Parallel coordinates",
    size: "wide",
    width: 125 * axes.length,
    height: Math.max(340, ...axes.map((axis) => 90 + 1.15 * heightForLabels(axis))),
    note: stride > 1 ? `Lines of ${formatCount(drawn.length)} trials: the best ones and an even sample of the rest.` : "",
    ...parallelFigure(axes, rows, 16),
  };
};

const importance = () => {
  const known = sweep.parameters.filter((parameter) => Number.isFinite(parameter.importance)).sort((a, b) => b.importance - a.importance);
  const labelOf = (parameter) => `${parameter.name} (${Math.round(100 * parameter.importance)}%)`;
  const y = { ...categoryAxis("", known.map(labelOf), 22), reverse: true };
  const ticks = [0, 0.5, 1].map((value) => ({ value, label: [`${100 * value}%`] }));
  return {
    id: "importance",
    caption: `Parameter importance${hasFront ? ` for ${sweep.metrics[0].name}` : ""}`,
    note: "The share of the variance in trial ranks that each parameter explains alone.",
    size: "small",
    height: Math.max(250, 50 + heightForLabels(y)),
    x: fixedAxis("", 0, 1, ticks),
    y,
    paths: known.map((parameter) => ({ points: [[Math.min(1, Math.max(0, parameter.importance)), labelOf(parameter)]], look: BARS })),
  };
};

// The figures that have something to show.
export const figuresFor = (settings) => {
  const hasValues = (trial) => trial.curve?.length || trial.values?.some((value) => value !== null);
  if (!sweep.metrics.length || !sweep.trials.some(hasValues)) return [];
  const ofParameters = sweep.parameters.length ? [parallel(settings), importance(), ...sweep.parameters.map((_, i) => byParameter(i, settings))] : [];
  const all = [...paretoPairs(settings), progress(settings), curves(settings), ...ofParameters];
  return all.filter((figure) => figure?.paths.length);
};
