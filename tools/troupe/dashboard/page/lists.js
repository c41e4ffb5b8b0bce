// What each list shows: [value, title, how it is written]. Values come from the head as they are; they are text, never
// markup.
import { work } from "/work.js";

const age = (seconds) => {
  if (!seconds) return "";
  const passed = Math.max(0, Date.now() / 1000 - seconds);
  for (const [unit, name] of [[86400, "d"], [3600, "h"], [60, "min"]]) if (passed >= unit) return `${Math.floor(passed / unit)} ${name}`;
  return `${Math.floor(passed)} s`;
};

const size = (name, amount) => (name === "memory" ? `${(amount / 2 ** 30).toFixed(1)} GiB` : Math.round(amount * 100) / 100);

const resources = (all) => Object.entries(all ?? {}).map(([name, amount]) => `${name} ${size(name, amount)}`).join(", ");

const inUse = (total, row) =>
  Object.entries(total ?? {}).map(([name, amount]) => `${name} ${size(name, amount - (row.free?.[name] ?? 0))} of ${size(name, amount)}`).join(", ");

const percent = (part) => (part === undefined ? "" : `${Math.round(100 * part)} %`);

const bytes = (amount) => (!amount ? "" : amount < 2 ** 30 ? `${Math.ceil(amount / 2 ** 20)} MiB` : size("memory", amount));

const ends = [["time", "Time", (time) => new Date(time).toLocaleString("sv")], ["who", "Source", (who, row) => (row.others ? `${who} and ${row.others} more` : who)],
  ["phase", "Event", (_, row) => (row.what.endsWith("detached") ? "continues detached" : row.what)], ["node", "Node"], ["causes", "Cause", (causes) => causes.join("\n↳ caused by ")], ["user", "User"], ["command", "Command"]];

// links: [words, list, its filters]; actions: [route, words, target]. A choice is a value, or [value, words].
export const lists = {
  nodes: {
    title: "Nodes",
    columns: [["name", "Name"], ["alive", "State", (alive) => (alive ? "alive" : "gone")], ["actors", "Actors"], ["cpu", "CPU", percent], ["memory", "Memory", bytes],
      ["gpus", "GPUs", (gpus) => gpus?.map((gpu) => `${percent(gpu.busy)}, ${size("memory", gpu.used)} of ${bytes(gpu.total)}`).join("\n")],
      ["total", "Reserved", (total, row) => (row.alive ? inUse(total, row) : "")], ["joined", "Uptime", (joined, row) => age(row.alive && joined)], ["address", "Address"], ["reason", "Details"]],
    choices: { alive: [["true", "alive"], ["false", "gone"]] },
    links: (row) => [["Actors", "actors", { node: row.name }], ["Events", "ends", { node: row.name }]],
    actions: (row) => (row.alive ? [["drain", "Drain", row.name], ["kill", "Kill", `node:${row.name}`]] : []),
  },
  actors: {
    title: "Actors",
    columns: [["actor", "Actor"], ["name", "Name"], ["class", "Class"], ["phase", "State"], ["job", "Job"], ["node", "Node"], ["pid", "PID", (pid) => pid || ""], ["restarts", "Restarts"],
      ["cpu", "CPU", (cpu, row) => (row.memory ? percent(cpu) : "")], ["memory", "Memory", (memory, row) => bytes(memory) + (memory && row.isolation === "light" ? ", shared" : "")],
      ["resources", "Reserved", resources], ["waiting", "Details", (waiting, row) => waiting || row.failure || ""]],
    unsorted: ["resources", "waiting"],
    choices: { phase: ["alive", "pending", "starting", "restarting", "dead"] },
    log: (row) => (row.node ? row.actor : `job:${row.job}`),
    links: (row) => (row.restarts || row.failure ? [["Events", "ends", { q: `actor ${row.actor} ` }]] : []),
    actions: (row) => (row.phase === "dead" ? [] : [["kill", "Kill", row.actor]]),
  },
  jobs: {
    title: "Jobs",
    sort: "-job",
    columns: [["job", "Job"], ["name", "Name"], ["phase", "State"], ["user", "User"], ["command", "Command"], ["actors", "Actors"], ["started", "Age", age], ["cost", "Cost", (cost) => (cost ? cost.toFixed(2) : "")], ["reason", "Details"]],
    choices: { phase: ["waiting", "running", "detached", "ended"] },
    log: (row) => `job:${row.job}`,
    links: (row) => [["Actors", "actors", { job: row.job }], ["Events", "ends", { job: row.job }]],
    actions: (row) => (row.phase === "ended" ? [] : [row.submitted ? ["stop/job", "Stop", `${row.job}`] : ["kill", "Kill", `job:${row.job}`]]),
  },
  ...work,
  ends: { title: "Events", columns: ends, unsorted: ends.map(([key]) => key), choices: { phase: ["failed"] } },
  queues: {
    title: "Queues",
    columns: [["queue", "Queue"], ["parent", "Parent"], ["weight", "Weight"], ["share", "Share", (share) => `${Math.round(share * 100)} %`],
      ["running", "Running"], ["waiting", "Waiting"], ["used", "In use", resources]],
  },
  gangs: {
    title: "Pending gangs",
    columns: [["gang", "Gang"], ["queue", "Queue"], ["priority", "Priority"], ["job", "Job"], ["submitted", "Age", age], ["waiting", "Reason"]],
  },
};
