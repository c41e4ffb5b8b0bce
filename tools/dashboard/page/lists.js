// The columns of each list, as [value, title, formatter]. Values from the head are shown as text, never as markup.
import { age, bytes, duration, isLabel, resources, size } from "./amounts.js";
import { percent } from "./parts.js";
import { trainings } from "./training.js";
import { isAdministrator, mayChange } from "./visitor.js";
import { work } from "./work.js";

const inUse = (total, row) =>
  Object.entries(total ?? {}).filter(([name]) => !isLabel(name)).map(([name, amount]) => `${name} ${size(name, amount - (row.free?.[name] ?? 0))} of ${size(name, amount)}`).join(", ");

const nodeNames = (names) => (names.length > 3 ? `${names[0]} and ${names.length - 1} more` : names.join(", "));

const ends = [["time", "Time", (time) => new Date(time).toLocaleString("sv")], ["who", "Source", (who, row) => (row.others ? `${who} and ${row.others} more` : who)],
  ["phase", "Event", (_, row) => (row.what.endsWith("detached") ? "continues detached" : row.what)], ["node", "Node"], ["causes", "Cause", (causes) => causes.join("\n↳ caused by ")], ["user", "User"], ["command", "Command"]];

export const nodeActions = (row) => {
  const drain = row.schedulable ? [["drain", "Drain", row.name]] : [];
  const undrain = !row.schedulable || row.faults.length ? [["undrain", "Return to service", row.name]] : [];
  return row.alive && isAdministrator() ? [...drain, ...undrain, ["kill", "Kill", `node:${row.name}`]] : [];
};

const nodeState = (alive, row) => (!alive ? "gone" : row.schedulable ? "alive" : row.faults.length ? "out of service" : "draining");

const MAX_COMMAND = 120;
const shortened = (command) => (command?.length > MAX_COMMAND ? `${command.slice(0, MAX_COMMAND - 1)}…` : command);

// Takes a row of the list of jobs, and returns [view, filters].
export const pageOfJob = (row) => (row.members ? ["jobs", { array: row.job }] : row.batch ? ["job", { id: row.job }] : ["actors", { job: row.job }]);
export const pageOfPending = (row) => ["jobs", row.is_array ? { array: row.job } : { job: row.job }];

// A link is [label, list, filters], that of a cell is [list, filters], and an action is [route, label, target]. A choice is a value, or [value, label].
export const lists = {
  nodes: {
    title: "Nodes",
    columns: [["name", "Name"], ["alive", "State", nodeState], ["actors", "Actors"], ["cpu", "CPU", percent], ["memory", "Memory", bytes], ["disk_free", "Free disk", bytes],
      ["gpus", "GPUs", (gpus) => gpus?.map((gpu) => `${percent(gpu.busy)}, ${size("memory", gpu.used)} of ${bytes(gpu.total)}`).join("\n")],
      ["total", "Reserved", (total, row) => (row.alive ? inUse(total, row) : "")], ["labels", "Labels", (_, row) => Object.keys(row.total ?? {}).filter(isLabel).join(", ")],
      ["joined", "Uptime", (joined, row) => age(row.alive && joined)], ["address", "Address"], ["reason", "Details"]],
    unsorted: ["labels"],
    choices: { alive: [["true", "alive"], ["false", "gone"]] },
    links: (row) => [["Open", "node", { name: row.name }], ["Actors", "actors", { node: row.name }], ["Events", "ends", { node: row.name }]],
    actions: nodeActions,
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
    actions: (row) => (row.phase === "dead" || !mayChange(row.user) ? [] : [["kill", "Kill", row.actor]]),
  },
  jobs: {
    title: "Jobs",
    sort: "-job",
    columns: [["job", "Job"], ["name", "Name", (name, row) => (row.array ? `${name}[${row.array_index ?? "*"}]` : name)], ["phase", "State", (phase, row) => row.state ?? phase], ["user", "User"], ["queue", "Queue"],
      ["gpus", "GPUs", (gpus) => gpus || ""], ["node", "Node", (_, row) => nodeNames(row.nodes ?? [])], ["run_time", "Run time", duration], ["command", "Command", shortened], ["actors", "Actors"], ["started", "Age", age],
      ["cost", "Cost", (cost) => (cost ? cost.toFixed(2) : "")], ["reason", "Details", (reason, row) => row.note ?? reason]],
    choices: { phase: ["waiting", "running", "detached", "ended", "succeeded", "failed", "stopped"] },
    cellLinks: {
      job: pageOfJob,
      user: (row) => ["jobs", { user: row.user }],
      queue: (row) => ["jobs", { queue: row.queue }],
    },
    log: (row) => (row.members ? "" : `job:${row.job}`),
    links: (row) => (row.members ? [["Members", ...pageOfJob(row)]] : [[row.batch ? "Open" : "Actors", ...pageOfJob(row)], ["Events", "ends", { job: row.job }]]),
    actions: (row) => (row.phase === "ended" || !mayChange(row.user) ? [] : [row.submitted ? ["stop/job", "Stop", `${row.job}`] : ["kill", "Kill", `job:${row.job}`]]),
  },
  trainings,
  workflows: {
    title: "Workflows",
    sort: "-job",
    columns: [["workflow", "Workflow"], ["step", "Step"], ["phase", "State"], ["job", "Job"], ["user", "User"], ["run_time", "Run time", duration], ["started", "Age", age], ["reason", "Details"]],
    choices: { phase: ["waiting", "running", "succeeded", "failed", "stopped"] },
    links: (row) => [["Open", "job", { id: row.job }]],
  },
  ...work,
  ends: { title: "Events", columns: ends, unsorted: ends.map(([key]) => key), choices: { phase: ["failed"] } },
  queues: {
    title: "Queues",
    unsorted: ["users"],
    columns: [["queue", "Queue"], ["parent", "Parent"], ["weight", "Weight"], ["share", "Share", (share) => `${Math.round(share * 100)} %`],
      ["running", "Running"], ["waiting", "Waiting"], ["used", "In use", resources],
      ["users", "By user", (users) => Object.entries(users ?? {}).map(([user, used]) => `${user}: ${resources(used)}`).join("\n")], ["quota", "Quota", resources], ["limit", "Limit", resources],
      ["default_time_limit", "Default time limit", duration], ["max_time_limit", "Maximum time limit", duration],
      ["members", "Members", (members) => (members ? members.join(", ") || "none" : "")]],
    links: (row) => [["Jobs", "jobs", { queue: row.queue }], ["Usage", "usage", { queue: row.queue }]],
  },
  gangs: {
    title: "Pending",
    columns: [["job", "Job"], ["job_name", "Name"], ["gang", "Placement group"], ["queue", "Queue"], ["priority", "Priority"], ["user", "User"], ["submitted", "Age", age], ["waiting", "Reason"]],
    cellLinks: { job: pageOfPending },
  },
  usage: {
    title: "Usage",
    sort: "-gpu_hours",
    columns: [["user", "User"], ["queue", "Queue"], ["cpu_hours", "CPU-hours", (hours) => hours.toFixed(2)], ["gpu_hours", "GPU-hours", (hours) => hours.toFixed(2)],
      ["cost", "Cost", (cost) => cost.toFixed(2)]],
    choices: { days: [["1", "last day"], ["7", "last 7 days"], ["30", "last 30 days"]] },
    cellLinks: { user: (row) => ["usage", { user: row.user }], queue: (row) => ["usage", { queue: row.queue }] },
  },
  users: {
    title: "Users",
    columns: [["name", "User"], ["role", "Role"], ["account", "Account"], ["phase", "State"]],
    choices: { phase: ["active", "revoked"] },
    links: (row) => [["Jobs", "jobs", { user: row.name }]],
  },
  audit: {
    title: "Audit log",
    sort: "-time",
    columns: [["time", "Time", (time) => new Date(time).toLocaleString("sv")], ["user", "User"], ["action", "Action"], ["phase", "Result"], ["target", "Target"], ["detail", "Details", shortened]],
    choices: { phase: ["done", "denied"] },
  },
};
