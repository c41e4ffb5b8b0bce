// The list of training runs and the page of one run. Both use the status records that each trainer publishes.
import { age, duration } from "./amounts.js";
import { make } from "./elements.js";
import { ask, board } from "./head.js";
import { lineChart, link, percent, state, table, THICK_LINE, tiles } from "./parts.js";
import { formatValue } from "./text.js";

const FINAL_STATES = ["succeeded", "failed", "preempted"];

const readRuns = (skipped) =>
  board("trainings", (run) => {
    const [, loss = null, rate = null, mfu = null] = run.curve.at(-1) ?? [];
    return { ...run, job: Number(run.job) || "", phase: run.lives || FINAL_STATES.includes(run.state) ? run.state : "interrupted", loss, rate, mfu };
  }, skipped);

const seconds = (value) => (value < 60 ? `${value.toPrecision(2)} s` : duration(value));

// A loop of troupe.train does not announce its length.
const progress = ({ step, steps }) => (steps ? `${step} of ${steps}` : `${step}`);

export const trainings = {
  title: "Trainings",
  sort: "-job",
  rows: (_, skipped) => readRuns(skipped),
  columns: [["job", "Job"], ["name", "Directory"], ["phase", "State"], ["step", "Step", (_, row) => progress(row)], ["loss", "Loss", (loss) => formatValue(loss)],
    ["rate", "Samples/s", (rate) => formatValue(rate)], ["mfu", "MFU", percent], ["size", "Ranks"], ["seconds", "Run time", duration], ["slow", "Details"]],
  choices: { phase: ["starting", "running", "recovering", "succeeded", "failed", "preempted", "interrupted"] },
  links: (row) => [["Open", "training", { id: row.key }]],
};

export const drawTraining = async (query) => {
  const run = (await readRuns()).find(({ key }) => key === query.get("id"));
  if (!run) return { top: [make("p", "This training is not known. The head keeps trainings in memory only.", { className: "empty" })] };
  const job = run.job ? (await ask(`api/jobs?job=${run.job}`)).rows[0] : null;
  const chart = (title, column, factor, keep) => lineChart(title, "Step", [[run.curve.map((point) => [point[0], point[column] === null ? null : factor * point[column]]), THICK_LINE]], keep);
  const numbers = tiles([
    ["State", state(run.phase)],
    ["Job", run.job && link(run.job, "jobs", { job: run.job })],
    ["Step", progress(run)],
    ["Loss", run.loss === null ? "" : formatValue(run.loss)],
    ["Samples/s", run.rate === null ? "" : formatValue(run.rate)],
    ["MFU", percent(run.mfu)],
    ["Run time", duration(run.seconds)],
    ["Cost per epoch", job?.cost && run.epochs ? formatValue(job.cost / run.epochs) : ""],
  ]);
  const lost = Object.entries(run.lost).sort(([, a], [, b]) => b - a);
  return {
    top: [make("h2", `Training ${run.name}`), numbers, ...(run.slow ? [make("p", run.slow, { className: "state waiting" })] : [])],
    charts: [...chart("Loss", 1, 1), ...chart("Throughput (samples/s)", 2, 1, [0]), ...chart("MFU (%)", 3, 100, [0])],
    bottom: [
      table(run.size > run.ranks.length ? `The first ${run.ranks.length} of ${run.size} ranks` : "Ranks", ["Rank", "Node", "Compute time per step"],
        run.ranks.map(([node, time], rank) => [rank, link(node, "node", { name: node }), `${formatValue(1000 * time)} ms`]), "The ranks have not started."),
      table("Time lost", ["Cause", "Time", "Share of the run"], lost.map(([cause, time]) => [cause, seconds(time), percent(time / run.seconds)]), "No time has been lost."),
      table("Latest checkpoints", ["Step", "Age"], run.checkpoints.toReversed().map(([step, time]) => [step, age(time)]), "There is no checkpoint."),
    ],
  };
};
