// The lists of sweeps and deployments, as in lists.js, made of boards, and their charts.
import { lines, parallel, short } from "/charts.js";
import { board } from "/head.js";

const DRAWN = 300; // more lines would hide each other: the best, and a sample of the others

// By number, not by rank: the sample stays while trials come. The golden ratio falls in step with no grid. A thin sample grows by
// tens: one more faint line among hundreds is not worth painting them all.
const sampleOf = (trials) => {
  const oneOf = Math.ceil(trials.length / DRAWN);
  const numbers = trials.map(({ trial }) => trial).filter((number) => (number * 0.6180339887) % 1 < 1 / oneOf).sort((a, b) => a - b);
  return new Set(oneOf > 1 ? numbers.slice(0, numbers.length - (numbers.length % 10)) : numbers);
};

const trialCharts = (all) => {
  const ranked = all.filter((trial) => trial.best !== null);
  if (!ranked.length) return [];
  const look = (rank) => (rank === 0 ? { colour: "good", width: 2.5 } : rank < 10 ? { colour: "mark", alpha: 0.8 } : { colour: "soft", alpha: 0.2 });
  const sample = sampleOf(ranked);
  const drawn = ranked.filter(({ trial }, rank) => rank < 10 || sample.has(trial)).map((trial, rank) => ({ trial, ...look(rank) })).reverse();
  const { parameters, metric } = ranked[0];
  const names = Object.keys(parameters).filter((name) => drawn.some(({ trial }) => short(trial.parameters[name]) !== short(parameters[name])));
  return [
    lines(`Learning curves: ${metric} by step, ${drawn.length} of ${ranked.length} trials (thick line: best trial)`, drawn.map(({ trial, ...one }) => ({ ...one, points: trial.curve }))),
    parallel(`Parallel coordinates: hyperparameters and ${metric}`, [...names, metric], drawn.map(({ trial, ...one }) => ({ ...one, values: [...names.map((name) => trial.parameters[name]), trial.best] }))),
  ];
};

const flat = (all, above = "") => Object.entries(all).flatMap(([name, value]) => (value?.constructor === Object ? flat(value, `${above}${name}.`) : [[above + name, value]]));

let ranking = []; // of the last time: what is nearly in order is soon sorted

const trials = async (query) => {
  const [sweeps, all] = await Promise.all([board("sweeps"), board(`trials ${query.get("sweep")}`)]);
  const { metric = "", sign = 1, trials: begun = 0 } = sweeps.find((sweep) => sweep.key === query.get("sweep")) ?? {};
  for (const trial of all) {
    if (trial.metric === metric) continue; // it has not changed
    const phase = trial.state === "running" && !trial.lives ? "waiting" : trial.state;
    const loss = trial.best === null || phase === "failed" ? Number.MAX_VALUE : sign * trial.best;
    Object.assign(trial, { trial: +trial.key, metric, phase, loss, parameters: Object.fromEntries(flat(trial.parameters)) });
  }
  const fresh = new Set(all.filter((trial) => trial.trial <= begun));
  ranking = [...ranking.filter((trial) => fresh.delete(trial)), ...fresh].sort((a, b) => a.loss - b.loss || a.trial - b.trial);
  return ranking;
};

const trafficCharts = (all) =>
  all.slice(0, 4).flatMap(({ name, version, history }) => {
    const points = (column, times) => history.map((one, i) => [i + 1 - history.length, one[column] === null ? null : times * one[column]]);
    return [
      lines(`${name}, version ${version}: throughput (requests/s) over time (s)`, [{ points: points(0, 1), colour: "mark", width: 2 }], [0]),
      lines("Latency (ms): p50 (thick line) and p99", [{ points: points(2, 1000), colour: "wait" }, { points: points(1, 1000), colour: "mark", width: 2 }], [0]),
    ];
  });

const milliseconds = (seconds) => (seconds === null ? "" : `${short(1000 * seconds)} ms`);

export const work = {
  sweeps: {
    title: "Sweeps",
    rows: async () => (await board("sweeps")).map((sweep) => ({ ...sweep, phase: sweep.closed ? "ended" : sweep.lives ? "running" : "interrupted" })),
    columns: [["key", "Directory"], ["phase", "State"], ["trials", "Trials"], ["complete", "Complete"], ["stopped", "Stopped early"], ["failed", "Failed"],
      ["best", "Best", (best, row) => `${row.metric} ${short(best)}`], ["parameters", "Best parameters"]],
    links: (row) => [["Trials", "trials", { sweep: row.key }]],
    actions: (row) => (row.phase === "running" ? [["stop/sweep", "Stop", row.key]] : []),
  },
  trials: {
    below: "sweeps",
    rows: trials,
    charts: trialCharts,
    columns: [["trial", "Trial"], ["phase", "State"], ["best", "Best", short], ["step", "Step"],
      ["parameters", "Parameters", (all) => Object.entries(all).map(([name, value]) => `${name}=${short(value)}`).join("  ")], ["note", "Details"]],
    unsorted: ["parameters"],
    choices: { phase: ["running", "paused", "complete", "stopped", "failed"] },
  },
  deployments: {
    title: "Deployments",
    rows: async () => (await board("deployments")).map((one) => ({ ...one, rate: one.history.at(-1)[0], median: one.history.at(-1)[1], tail: one.history.at(-1)[2] })),
    charts: trafficCharts,
    columns: [["name", "Name"], ["version", "Version"], ["percent", "Traffic", (percent, row) => `${percent} %${row.shadow ? ", shadow" : ""}`], ["replicas", "Replicas"],
      ["rate", "Requests/s"], ["median", "p50 latency", milliseconds], ["tail", "p99 latency", milliseconds], ["answered", "Succeeded"], ["failed", "Failed"], ["address", "Gateway"]],
  },
};
