// The lists of sweeps and deployments, in the form of lists.js. They are built from status records.
import { tokenCharts, trafficCharts, trialCharts } from "./figures.js";
import { board, readNotes } from "./head.js";
import { formatValue } from "./text.js";
import { isAdministrator } from "./visitor.js";

const flat = (all, above = "") => Object.entries(all).flatMap(([name, value]) => (value?.constructor === Object ? flat(value, `${above}${name}.`) : [[above + name, value]]));

// The keys of another user's notes start with "~USER/".
export const ownerPrefix = (key) => key?.match(/^~[^/]+\//)?.[0] ?? "";

let ranking = []; // The previous order. A nearly sorted list sorts quickly.

export const trials = async (query, skipped) => {
  const owner = ownerPrefix(query.get("sweep"));
  const [sweeps, notes] = await Promise.all([board("sweeps"), board(`trials ${query.get("sweep")?.slice(owner.length)}`)]);
  const all = notes.filter((trial) => ownerPrefix(trial.key) === owner);
  const { metric = "", sign = 1, trials: begun = 0 } = sweeps.find((sweep) => sweep.key === query.get("sweep")) ?? {};
  const readable = readNotes(all, (trial) => {
    if (trial.metric === metric) return trial; // It is unchanged.
    const phase = trial.state === "running" && !trial.lives ? "waiting" : trial.state;
    const eligible = trial.best !== null && phase !== "failed" && phase !== "diverged";
    const loss = eligible ? sign * trial.best : Number.MAX_VALUE;
    return Object.assign(trial, { trial: +trial.key.slice(owner.length), metric, sign, phase, eligible, loss, parameters: Object.fromEntries(flat(trial.parameters)) });
  }, skipped);
  const fresh = new Set(readable.filter((trial) => trial.trial <= begun));
  ranking = [...ranking.filter((trial) => fresh.delete(trial)), ...fresh].sort((a, b) => a.loss - b.loss || a.trial - b.trial);
  return ranking;
};

const milliseconds = (seconds) => (seconds === null ? "" : `${formatValue(1000 * seconds)} ms`);

// A second without requests has no latency.
const latest = (history, column) => history.findLast((entry) => entry[column] !== null)?.[column] ?? null;

export const work = {
  sweeps: {
    title: "Sweeps",
    rows: async () => (await board("sweeps")).map((sweep) => ({ ...sweep, phase: sweep.closed ? "ended" : sweep.lives ? "running" : "interrupted" })),
    columns: [["key", "Directory"], ["phase", "State"], ["trials", "Trials"], ["complete", "Complete"], ["stopped", "Stopped early"], ["timed_out", "Timed out"],
      ["failed", "Failed"], ["diverged", "Diverged"], ["best", "Best", (best, row) => `${row.metric} ${formatValue(best)}`], ["parameters", "Best parameters"]],
    links: (row) => [["Trials", "trials", { sweep: row.key }]],
    actions: (row) => (row.phase === "running" && isAdministrator() && !ownerPrefix(row.key) ? [["stop/sweep", "Stop", row.key]] : []),
  },
  trials: {
    below: "sweeps",
    rows: trials,
    charts: trialCharts,
    columns: [["trial", "Trial"], ["phase", "State", (phase) => phase.replace("_", " ")], ["best", "Value", (best) => formatValue(best)], ["step", "Step"],
      ["parameters", "Parameters", (all) => Object.entries(all).map(([name, value]) => `${name}=${formatValue(value)}`).join("  ")], ["note", "Details"]],
    cellLinks: { trial: (row, query) => ["trial", { sweep: query.get("sweep"), trial: row.trial }] },
    unsorted: ["parameters"],
    choices: { phase: ["running", "paused", "complete", "stopped", ["timed_out", "timed out"], "failed", "diverged"] },
  },
  deployments: {
    title: "Deployments",
    rows: (_, skipped) => board("deployments", (one) => ({ ...one, phase: one.replicas ? "running" : "unavailable", rate: one.history.at(-1)[0], median: one.history.at(-1)[1], tail: one.history.at(-1)[2] }), skipped),
    charts: trafficCharts,
    unsorted: ["owner"],
    columns: [["name", "Name"], ["version", "Version"], ["phase", "State"], ["percent", "Traffic", (percent, row) => `${percent} %${row.shadow ? ", shadow" : ""}`], ["replicas", "Replicas"],
      ["rate", "Requests/s"], ["median", "p50 latency", milliseconds], ["tail", "p99 latency", milliseconds], ["answered", "Succeeded"], ["failed", "Failed"], ["address", "Gateway"], ["node", "Node"], ["owner", "Other owner", (_, row) => ownerPrefix(row.key).slice(1, -1)]],
    log: (row) => (row.job ? `job:${row.job}` : ""),
  },
  language_models: {
    title: "Language models",
    rows: (_, skipped) => board("language_models", (one) => ({ ...one, rate: one.history.at(-1)[0], first: latest(one.history, 1), between: latest(one.history, 2) }), skipped),
    charts: tokenCharts,
    columns: [["name", "Name"], ["version", "Version"], ["replicas", "Replicas"], ["running", "Running"], ["waiting", "Queued"], ["rate", "Tokens/s"],
      ["first", "p50 time to first token", milliseconds], ["between", "p50 time between tokens", milliseconds],
      ["cached", "Cached prompt tokens", (share) => (share === null ? "" : `${Math.round(100 * share)} %`)], ["address", "Gateway"]],
    links: () => [["Tokens per key", "key_usage", {}]],
  },
  key_usage: {
    below: "language_models",
    rows: () => board("key_usage"),
    columns: [["fingerprint", "API key (SHA-256)"], ["name", "Model"], ["requests", "Requests"], ["prompt", "Prompt tokens"], ["completion", "Completion tokens"], ["address", "Gateway"]],
  },
};
