// The first page: who holds which GPU, what runs and waits, and the recent utilization.
import { age, duration } from "./amounts.js";
import { make } from "./elements.js";
import { ask, board } from "./head.js";
import { pageOfJob, pageOfPending } from "./lists.js";
import { box, lineChart, link, percent, state, table, THICK_LINE, THIN_LINE, tiles } from "./parts.js";

const MAX_NODES = 512;
const MAX_ROWS = 8;
const COLORS = 8;

const sum = (values) => values.reduce((total, value) => total + value, 0);
const byName = (a, b) => a.localeCompare(b, "en", { numeric: true });

export const ownerName = (owners, job) => `job ${job} ${owners[job]?.name ?? ""}${owners[job]?.user ? ` (${owners[job].user})` : ""}`;

// Adds each GPU's measured utilization from the status records of the nodes.
export const readOverview = async () => {
  const [overview, uses] = await Promise.all([ask("api/overview"), board("nodes")]);
  const useOf = new Map(uses.map((use) => [use.key, use]));
  for (const node of overview.nodes) {
    node.use = useOf.get(node.name);
    node.use?.gpus.forEach((use, index) => Object.assign(node.gpus[use.slot ?? index] ?? {}, { use }));
  }
  return overview;
};

const gpuCell = (node, gpu, slot, owners) => {
  const holders = gpu.jobs.map((job) => ownerName(owners, job)).join(", ");
  const details = gpu.fault ? `out of service: ${gpu.fault}` : [holders || "free", gpu.use && `${percent(gpu.use.busy)} busy`].filter(Boolean).join(", ");
  const title = `GPU ${slot} of ${node.name}: ${details}`;
  const kind = gpu.fault ? "faulty" : holders ? `owner-${gpu.jobs[0] % COLORS}` : "free";
  const text = gpu.fault ? "×" : gpu.jobs.length > 1 ? "+" : gpu.jobs[0];
  const cell = make("span", text, { className: `gpu ${kind}`, title, role: "img", ariaLabel: title });
  cell.style.setProperty("--use", `${Math.round(10 * (gpu.use?.busy ?? 0)) * 10}%`);
  return cell;
};

const nodeRow = (node, owners) => {
  const cells = node.gpus.length ? node.gpus.map((gpu, slot) => gpuCell(node, gpu, slot, owners)) : [make("span", `${node.reserved_cpus} of ${node.cpus} CPUs`, { className: "empty" })];
  return [link(node.name, "node", { name: node.name }), box("div", "cells", node.state === "ready" ? cells : [...cells, state(node.state)])];
};

const gpuMap = ({ nodes, owners }, query) => {
  if (!nodes.length) return [make("p", "The cluster has no nodes. Add a machine with `troupe node`.", { className: "empty" })];
  const locations = new Map();
  for (const node of nodes.toSorted((a, b) => byName(a.location, b.location) || byName(a.name, b.name))) {
    if (!locations.has(node.location)) locations.set(node.location, []);
    locations.get(node.location).push(node);
  }
  let room = MAX_NODES;
  const groups = [...locations].filter(([location]) => (query.get("location") ?? location) === location).map(([location, members]) => {
    const gpus = members.flatMap((node) => node.gpus);
    const title = location || (locations.size > 1 ? "No topology labels" : "All nodes");
    const shown = members.slice(0, Math.max(room, 0));
    room -= shown.length;
    const count = make("span", gpus.length ? ` ${gpus.filter((gpu) => gpu.jobs.length).length} of ${gpus.length} GPUs` : "", { className: "empty" });
    const more = shown.length < members.length ? [link(`${members.length - shown.length} more nodes`, ...(query.has("location") ? ["nodes"] : ["overview", { location }]))] : [];
    return box("div", "rack", [box("h3", "", [title, count]), box("div", "nodes", shown.flatMap((node) => nodeRow(node, owners))), ...more]);
  });
  const legend = Object.keys(owners).slice(0, 40).map((job) => box("li", "", [make("span", "", { className: `gpu owner-${job % COLORS}` }), link(ownerName(owners, job), "jobs", { job })]));
  if (legend.length) legend.push(make("li", "The bar in a GPU shows how busy it is.", { className: "empty" }));
  return [box("div", "map", groups), box("ul", "legend", legend)];
};

const historyCharts = (history) => {
  const now = history.at(-1)[0];
  const line = (part, total) => history.map((entry) => [Math.round((entry[0] - now) / 6) / 10, entry[total] ? Math.round((100 * entry[part]) / entry[total]) : null]);
  return [
    ...lineChart("GPUs reserved (thick line) and busy, in %", "Minutes", [[line(3, 1), THIN_LINE], [line(2, 1), THICK_LINE]], [0, 100], [-5]),
    ...lineChart("CPUs reserved, in %", "Minutes", [[line(5, 4), THICK_LINE]], [0, 100], [-5]),
  ];
};

const titleOf = (words, total) => (total > MAX_ROWS ? `${words} (${MAX_ROWS} of ${total})` : words);
const jobLink = (row) => link(row.job, ...pageOfJob(row));
const nameOf = (row) => (row.members ? `${row.name} (${row.members} of the array)` : row.name);

export const drawOverview = async (query) => {
  const [overview, running, pending] = await Promise.all([readOverview(), ask("api/jobs?phase=running&sort=-job"), ask("api/gangs")]);
  const gpus = overview.nodes.flatMap((node) => node.gpus);
  const heldBy = (row) => (row.members ? row.members * row.gpus : gpus.filter((gpu) => gpu.jobs.includes(row.job)).length) || "";
  const measured = gpus.filter((gpu) => gpu.use);
  const [, , , , cpus, reservedCpus] = overview.history.at(-1);
  const numbers = tiles([
    ["Nodes", `${overview.nodes.length}`],
    ["GPUs reserved", gpus.length ? `${gpus.filter((gpu) => gpu.jobs.length).length} of ${gpus.length}` : ""],
    ["GPUs busy", measured.length ? percent(sum(measured.map((gpu) => gpu.use.busy)) / gpus.length) : ""],
    ["CPUs reserved", `${Math.round(10 * reservedCpus) / 10} of ${cpus}`],
    ["Nodes with faults", `${overview.nodes.filter((node) => node.faults.length).length || ""}`],
    ["Running jobs and arrays", `${running.total}`],
    ["Pending", `${pending.total}`],
  ]);
  const work = [
    table(titleOf("Running", running.total), ["Job", "Name", "User", "GPUs", "Run time"], running.rows.slice(0, MAX_ROWS).map((row) => [jobLink(row), nameOf(row), row.user, heldBy(row), duration(row.run_time)]), "Nothing is running."),
    table(titleOf("Pending", pending.total), ["Job", "Name", "User", "Age", "Reason"], pending.rows.slice(0, MAX_ROWS).map((row) => [link(row.job, ...pageOfPending(row)), row.job_name, row.user, age(row.submitted), row.waiting]), "Nothing is pending."),
  ];
  return { top: [numbers, ...gpuMap(overview, query)], charts: historyCharts(overview.history), bottom: work };
};
