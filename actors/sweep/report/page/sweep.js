// The data that `troupe sweep report` puts into the page, and its description in words.
import { formatValue } from "../charts/text.js";
import { byId } from "./elements.js";

export const sweep = JSON.parse(byId("data").textContent);

// Troupe names the best trial. The page does not choose one, because it may have only a sample of the trials.
export const bestTrial = sweep.trials.find(({ number }) => number === sweep.best);

export const metricOf = (trial, index) => trial.values?.[index] ?? null;

export const parameterOf = (trial, index) => trial.parameters?.[index] ?? null;

// 1 if higher values of the metric are worse, and -1 if lower ones are.
export const worseOf = (index) => (sweep.metrics[index]?.maximize ? -1 : 1);

// All trials from best to worst by one metric. Those that cannot be the best come last.
export const rankedBy = (index) => {
  const tier = (trial) => {
    if (trial === bestTrial && index === 0) return 0;
    if (metricOf(trial, index) === null) return 3;
    return trial.eligible ? 1 : 2;
  };
  const compare = (a, b) => tier(a) - tier(b) || worseOf(index) * (metricOf(a, index) - metricOf(b, index)) || a.number - b.number;
  return [...sweep.trials].sort(compare);
};

export const stateName = (state) => ({ stopped: "stopped early", timed_out: "timed out" })[state] ?? state;

export const formatCount = (count) => count.toLocaleString("en-US");

export const countTrials = (count) => `${formatCount(count)} ${count === 1 ? "trial" : "trials"}`;

export const describeMetrics = (trial) => sweep.metrics.map(({ name }, i) => `${name} ${formatValue(metricOf(trial, i) ?? "none", 6)}`).join(", ");

export const describeTrial = (trial) => {
  const origin = trial.parent ? `, continued from trial ${trial.parent}` : "";
  return [`Trial ${trial.number}, ${stateName(trial.state)}${origin}`, describeMetrics(trial), trial.text, trial.note].filter(Boolean).join("\n");
};

export const describeBest = () => {
  if (!sweep.total) return "This sweep has no trials yet.";
  if (!sweep.metrics.length) return "This sweep has no metric, so it has no best trial.";
  if (sweep.sharing) return `No trial is named the best, because ${sweep.sharing}.`;
  if (!bestTrial) return `There is no best trial: no trial has a valid value of ${sweep.metrics[0].name}.`;
  const title = sweep.metrics.length > 1 ? `Best ${sweep.metrics[0].name}` : "Best";
  return `${title}: trial ${bestTrial.number} with ${describeMetrics(bestTrial)}${bestTrial.text ? ` (${bestTrial.text})` : ""}`;
};

export const describeCounts = () => {
  if (!sweep.total) return "";
  const counts = Object.entries(sweep.counts).filter(([, count]) => count > 0);
  const states = counts.sort((a, b) => b[1] - a[1]).map(([state, count]) => `${formatCount(count)} ${stateName(state)}`);
  const sentences = [`${countTrials(sweep.total)}: ${states.join(", ")}.`];
  const goals = sweep.metrics.map(({ name, maximize }) => `${maximize ? "maximize" : "minimize"} ${name}`);
  if (goals.length) sentences.push(`Goal: ${goals.join(", ")}. Each trial is ranked by ${sweep.rank_by.startsWith("mean") ? "the" : "its"} ${sweep.rank_by}.`);
  if (sweep.repeats > 1) sentences.push(`The ${sweep.repeats} repeats of a point share the mean of these values.`);
  if (sweep.changed_code.length) sentences.push(`These files changed during the sweep: ${sweep.changed_code.join(", ")}.`);
  if (goals.length > 1 && !sweep.sharing) sentences.push(`The Pareto front has ${countTrials(sweep.trials.filter(({ pareto }) => pareto).length)}.`);
  return sentences.join(" ");
};

export const describeSample = () => {
  if (sweep.trials.length >= sweep.total) return "";
  const front = sweep.metrics.length > 1 ? "the Pareto front, " : "";
  const kinds = sweep.metrics.length ? `the best ones, ${front}every improvement, and an even sample of the rest` : "an even sample";
  return `This report is showing ${formatCount(sweep.trials.length)} of ${countTrials(sweep.total)}: ${kinds}.`;
};
