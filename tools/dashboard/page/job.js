// The page of one batch job, at #job?id=7. Everything that comes from the head is shown as text.
import { bytes, duration, resources } from "./amounts.js";
import { updateCharts } from "./charts.js";
import { make, setText, update, updateRows } from "./elements.js";
import { ask } from "./head.js";
import { lineChart, percent, THICK_LINE } from "./parts.js";
import { mayChange } from "./visitor.js";

const find = (selector) => document.querySelector(`#job ${selector}`);

const FINISHED = ["succeeded", "failed", "stopped"];
const NOTE_PREFIX = "[troupe: "; // See job_page.cpp.
const ESCAPE_SEQUENCE = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b\n]*(?:\x07|\x1b\\)|[ -/]*[0-~])/g;

// Removes ANSI codes, and keeps only the last state of a progress bar.
export const plainText = (text) => text.replace(ESCAPE_SEQUENCE, "").split("\n").map((line) => line.split("\r").findLast(Boolean) ?? "").join("\n");

const time = (seconds) => (seconds ? new Date(seconds * 1000).toLocaleString("sv") : "");

const listed = (...parts) => parts.filter(Boolean).join(", ");

const useFacts = ({ use }) =>
  !use ? [] : [
    ["CPU use", listed(duration(use.cpu_seconds), use.cpu_efficiency !== null && `${percent(use.cpu_efficiency)} of the reserved CPUs`)],
    ["Memory use", listed(use.peak_memory && `peak ${bytes(use.peak_memory)}`, use.memory && `now ${bytes(use.memory)}`)],
    ["GPU use", listed(use.gpu_utilization !== null && `${percent(use.gpu_utilization)} busy`, use.peak_gpu_memory && `peak memory ${bytes(use.peak_gpu_memory)}`)],
  ];

// A sample is [seconds, CPUs, memory, GPU utilization]. The vertical axes include what the job has reserved.
const useCharts = ({ use_samples: samples, cpus, resources: reserved }) => {
  const [unit, seconds] = [["Hours", 3600], ["Minutes", 60]].find(([, length]) => samples.at(-1)?.[0] > 3 * length) ?? ["Seconds", 1];
  const [memoryUnit, memoryBytes] = Math.max(reserved.memory ?? 0, ...samples.map((sample) => sample[2])) < 2 ** 31 ? ["MiB", 2 ** 20] : ["GiB", 2 ** 30];
  const chart = (title, column, factor, top) =>
    lineChart(title, unit, [[samples.map((sample) => [sample[0] / seconds, sample[column] === null ? null : sample[column] * factor]), THICK_LINE]], [0, top], [0]);
  return [...chart("CPUs in use", 1, 1, cpus), ...chart(`Memory per node, in ${memoryUnit}`, 2, 1 / memoryBytes, (reserved.memory ?? 0) / memoryBytes), ...chart("GPUs busy, in %", 3, 100, 100)];
};

const factsOf = (job) => [
  ["State", job.held ? `${job.state} (held)` : job.state, `state ${job.state}`],
  ["Reason", job.note],
  ["Exit status", job.status],
  ["Array", job.array && `${job.array}, index ${job.array_index}`],
  ["User", job.user],
  ["Queue", job.queue],
  ["Priority", job.preemptible ? `${job.priority}, preemptible` : job.priority],
  ["Command", job.command_line],
  ["Working directory", job.workdir],
  ["Resources", job.bundles > 1 ? `${job.bundles} × (${resources(job.resources)})` : resources(job.resources)],
  ["Labels", job.labels.join(", ")],
  ["Launch", job.launch && `once per ${job.launch === "gpu" ? "GPU" : "node"}`],
  ["Nodes", job.nodes.join(", ")],
  ["After", job.after.join(", ")],
  ["Time limit", duration(job.time_limit)],
  ["Estimate", duration(job.estimate)],
  ["Output file", job.output],
  ["Error file", job.error],
  ["Submitted", time(job.submitted)],
  ["Ended", time(job.ended)],
  ["Run time", job.began ? duration(job.run_time) : ""],
  ...useFacts(job),
  ["Restarts", job.restarts || ""],
].filter(([, value]) => value !== null && value !== "");

const attemptCells = (attempt) => {
  const details = [attempt.message, attempt.node && `First failure on node ${attempt.node}`, plainText(attempt.last_lines).trimEnd()];
  return [
    ["attempt", `${attempt.attempt}`],
    ["nodes", attempt.nodes.join(", ")],
    ["started", time(attempt.started)],
    ["time", duration(Math.max(0, (attempt.ended || Date.now() / 1000) - attempt.started))],
    ["cause", (attempt.cause ?? "running").replaceAll("_", " ")],
    ["status", `${attempt.status ?? ""}`],
    ["note", details.filter(Boolean).join("\n")],
  ];
};

const actionsOf = (job) => {
  if (FINISHED.includes(job.state) || !mayChange(job.user)) return [];
  const hold = job.held ? ["release/job", "Release"] : ["hold/job", "Hold"];
  return [["stop/job", "Stop"], ...(job.state === "waiting" ? [hold] : [])];
};

const newVisit = () => ({ isLoading: false, isFinal: false, lines: [] });
let visit = newVisit();

// Notes about missing output stay visible during a search.
const drawLines = () => {
  const words = find("#job-search").value.toLowerCase();
  const output = visit.lines.filter((line) => !line.startsWith(NOTE_PREFIX));
  const matches = (line) => line.toLowerCase().includes(words);
  const log = find("pre");
  const follows = log.scrollTop + log.clientHeight >= log.scrollHeight - 4;
  setText(log, visit.lines.filter((line) => line.startsWith(NOTE_PREFIX) || matches(line)).join("\n"));
  setText(find("#job-matches"), words ? `${output.filter(matches).length} of ${output.length} lines` : "");
  if (follows) log.scrollTop = log.scrollHeight;
};

const drawDetails = (job, act) => {
  const target = `${job.job}`;
  setText(find("strong"), `Job ${job.job}: ${job.name}`);
  const buttons = actionsOf(job).map(([route, words]) => make("button", words, { type: "button", ariaLabel: `${words} ${target}`, onclick: () => act(route, words, target) }));
  update(find(".actions"), [...buttons, make("a", "Events", { href: `#ends?job=${job.job}` })]);
  update(find("dl"), factsOf(job).flatMap(([name, value, className = ""]) => [make("dt", name), make("dd", value, { className })]));
  updateRows(find("tbody"), job.history.map(attemptCells));
  Object.assign(find("#job-download"), { href: `api/logs?target=job:${job.job}&all=1`, download: `job-${job.job}.log` });
  find("#job-details").hidden = false;
  updateCharts(find("#job-charts"), useCharts(job));
};

// `act` confirms and performs an action. A finished job is fetched only once.
export const drawJob = async (id, act) => {
  const mine = visit;
  if (mine.isLoading || mine.isFinal) return;
  mine.isLoading = true;
  try {
    const job = await ask(`api/job?${new URLSearchParams({ id: id ?? "" })}`);
    if (mine !== visit) return;
    drawDetails(job, act);
    const log = await ask(`api/logs?target=job:${job.job}`);
    mine.lines = log ? plainText(log.replace(/\n$/, "")).split("\n") : [];
    mine.isFinal = FINISHED.includes(job.state);
    drawLines();
  } catch (error) {
    if (mine === visit) setText(find("strong"), error.message);
  } finally {
    mine.isLoading = false;
  }
};

// Clears the page and discards the pending responses.
export const leaveJob = () => {
  visit = newVisit();
  find("#job-details").hidden = true;
  find("#job-search").value = "";
  updateCharts(find("#job-charts"), []);
  for (const selector of ["strong", ".actions", "output", "pre", "#job-matches"]) find(selector).replaceChildren();
};

find("#job-search").addEventListener("input", drawLines);
