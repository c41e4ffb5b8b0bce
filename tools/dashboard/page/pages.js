// The views that are not lists. `draw(query, act)` resolves to {top, charts, bottom}: elements, charts for charts.js, and panels.
import { age, bytes, isLabel, resources, size } from "./amounts.js";
import { make } from "./elements.js";
import { ask, board } from "./head.js";
import { nodeActions } from "./lists.js";
import { drawOverview, ownerName, readOverview } from "./overview.js";
import { box, lineChart, link, percent, state, table, THICK_LINE, THIN_LINE, tiles } from "./parts.js";
import { drawTraining } from "./training.js";
import { drawTrial } from "./trial.js";

// An entry is [Unix time, CPU, memory, network bytes per second].
const historyCharts = (entries) => {
  const line = (column, factor) => entries.map((entry) => [Math.round((entry[0] - entries.at(-1)[0]) / 60), factor * entry[column]]);
  return [
    ...lineChart("CPU (thick line) and memory use, in %", "Minutes", [[line(2, 100), THIN_LINE], [line(1, 100), THICK_LINE]], [0, 100], [-5]),
    ...lineChart("Network traffic, in MiB/s", "Minutes", [[line(3, 2 ** -20), THICK_LINE]], [0, 1], [-5]),
  ];
};

const drawNode = async (query, act) => {
  const name = query.get("name") ?? "";
  const about = (list, filters) => ask(`api/${list}?${new URLSearchParams(filters)}`);
  const [{ nodes, owners }, records, jobs, actors, events, history] = await Promise.all([readOverview(), about("nodes", { name, sort: "-node" }), about("job_use", { node: name }),
    about("actors", { node: name, phase: "alive" }), about("ends", { node: name }), board(`history of node ${name}`)]);
  const record = records.rows.find((row) => row.name === name);
  if (!record) return { top: [make("p", `There is no node named ${name}.`, { className: "empty" })] };
  const node = nodes.find((one) => one.name === name);
  const buttons = nodeActions(record).map(([what, words, target]) => make("button", words, { type: "button", ariaLabel: `${words} ${target}`, onclick: () => act(what, words, target) }));
  const numbers = tiles([
    ["State", state(node?.state ?? "gone")],
    ["Address", record.address],
    ["Uptime", age(record.alive && record.joined)],
    ["CPUs reserved", node ? `${node.reserved_cpus} of ${node.cpus}` : ""],
    ["CPU use", percent(record.cpu)],
    ["Memory use", record.memory ? `${size("memory", record.memory)} of ${size("memory", record.memory_total)}` : ""],
    ["Free disk space", record.disk_total ? `${size("memory", record.disk_free)} of ${size("memory", record.disk_total)}` : ""],
    ["Network traffic", Number.isFinite(record.network) ? `${(record.network / 2 ** 20).toFixed(1)} MiB/s` : ""],
  ]);
  const gpuRow = ({ jobs: holders, fault, use }, slot) => [slot, fault ? state("out of service") : holders.map((job) => ownerName(owners, job)).join(", ") || "free",
    percent(use?.busy), use ? `${size("memory", use.used)} of ${size("memory", use.total)}` : "", fault];
  const notes = [Object.keys(record.total).filter(isLabel).join(", "), record.reason].filter(Boolean);
  return {
    top: [box("div", "bar", [make("h2", `Node ${name}`), box("span", "actions", buttons)]), numbers, ...notes.map((note) => make("p", note))],
    charts: historyCharts(history.find(({ key }) => key === "use")?.entries ?? []),
    bottom: [
      table("GPUs", ["GPU", "Owner", "Busy", "Memory", "Details"], node?.gpus.map(gpuRow) ?? [], "The node has no GPUs."),
      table("Batch jobs", ["Job", "Name", "User", "CPUs in use", "Memory", "GPUs busy"],
        jobs.map((row) => [link(row.job, "job", { id: row.job }), row.name, row.user, `${row.cpu.toFixed(1)} of ${row.reserved_cpus}`, bytes(row.memory), percent(row.gpu)]), "No batch job runs here."),
      table(actors.total > 20 ? `Actors (20 of ${actors.total})` : "Actors", ["Actor", "Class", "Job", "Reserved"],
        actors.rows.slice(0, 20).map((row) => [link(row.actor, "actors", { q: row.actor }), row.class, row.job, resources(row.resources)]), "No actor runs here."),
      table("Latest events", ["Time", "Event", "Cause"], events.rows.slice(0, 10).map((row) => [new Date(row.time).toLocaleString("sv"), `${row.who} ${row.what}`, row.causes[0]]), "There are no events."),
    ],
  };
};

const drawAutoscaler = async () => {
  const { types, instances, waits } = await ask("api/autoscaler");
  if (!types.length) return { top: [make("p", "This cluster does not autoscale. Start the head with `troupe head --autoscale FILE`.", { className: "empty" })] };
  return {
    bottom: [
      table("Node types", ["Type", "Provider", "Nodes", "Min", "Max", "Resources"], types.map((one) => [one.type, one.engine, one.nodes, one.least, one.most, resources(one.resources)])),
      table("Instances", ["Name", "Type", "State", "Since", "Details"], instances.toSorted((a, b) => b.since - a.since).slice(0, 200)
        .map((one) => [one.state === "joined" ? link(one.name, "node", { name: one.name }) : one.name, one.type, state(one.state), age(one.since), one.note]), "No instance has been launched."),
      table("Unmet demand", ["Reason"], waits.map((reason) => [reason]), "The autoscaler is not waiting for anything."),
    ],
  };
};

export const pages = {
  overview: { title: "Overview", draw: drawOverview },
  node: { below: "nodes", draw: drawNode },
  training: { below: "trainings", draw: drawTraining },
  trial: { below: "sweeps", draw: drawTrial },
  autoscaler: { title: "Autoscaler", draw: drawAutoscaler },
};
