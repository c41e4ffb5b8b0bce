// The URL determines the view, so that it can be shared as a link: #actors?phase=dead&q=train&page=2
import { updateCharts } from "./charts.js";
import { make, setText, update, updateRows } from "./elements.js";
import { ask, readNotes, select } from "./head.js";
import { drawJob, leaveJob, plainText } from "./job.js";
import { lists } from "./lists.js";
import { pages } from "./pages.js";
import { readCluster, visitor } from "./visitor.js";

const find = (selector) => document.querySelector(selector);

const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

const view = () => {
  const [name, query] = location.hash.slice(1).split("?");
  return { name: name === "job" || Object.hasOwn(lists, name) || Object.hasOwn(pages, name) ? name : "overview", query: new URLSearchParams(query) };
};

const address = (name, query) => `#${name}${query.size ? `?${query}` : ""}`;

const changed = (name, value) => {
  const { name: list, query } = view();
  if (name !== "page" && name !== "log") query.delete("page");
  value === "" || value === null ? query.delete(name) : query.set(name, value);
  return address(list, query);
};

const act = async (what, words, target) => {
  const dialog = find("#ask");
  dialog.querySelector("p").textContent = `${words} ${target}?`;
  dialog.querySelector(".danger").textContent = words;
  dialog.returnValue = "no";
  dialog.showModal();
  await new Promise((resolve) => dialog.addEventListener("close", resolve, { once: true }));
  if (dialog.returnValue !== "yes") return;
  const body = JSON.stringify({ target });
  const done = ask(`api/${what}`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  const outcome = find(view().name === "job" ? "#job output" : pages[view().name] ? "#page output" : "#outcome");
  outcome.textContent = `${words} ${target}: …`;
  outcome.textContent = `${words} ${target}: ${await done.then(() => "done", (error) => error.message)}`;
  show();
};

const complain = (error) => {
  find("#summary").textContent = error.message;
  find("#summary").classList.add("bad");
};

const GROUPS = {
  Overview: ["overview"],
  Jobs: ["jobs", "gangs", "queues", "workflows"],
  Training: ["trainings", "sweeps"],
  Serving: ["deployments", "language_models"],
  Cluster: ["nodes", "actors", "ends", "autoscaler"],
  Administration: ["usage", "users", "audit"],
};

// The second row has the views of the current group.
const drawViews = (current) => {
  const tab = (title, key, isCurrent) => make("a", title, { href: `#${key}`, ariaCurrent: isCurrent ? "page" : null });
  update(find("#groups"), Object.entries(GROUPS).map(([title, keys]) => tab(title, keys[0], keys.includes(current))));
  const views = Object.values(GROUPS).find((keys) => keys.includes(current));
  update(find("#views"), views.length > 1 ? views.map((key) => tab((lists[key] ?? pages[key]).title, key, key === current)) : []);
};

const drawPage = ({ top = [], charts = [], bottom = [] }) => {
  update(find("#page-top"), top);
  updateCharts(find("#page-charts"), charts);
  update(find("#page-bottom"), bottom);
};

const drawFrame = ({ name, query }) => {
  find("#list").hidden = !lists[name];
  find("#job").hidden = name !== "job";
  find("#page").hidden = !pages[name];
  find("#page output").textContent = "";
  drawPage({});
  leaveJob();
  if (!lists[name]) {
    find("tbody").replaceChildren();
    updateCharts(find("#charts"), []);
    return drawViews(name === "job" ? "jobs" : (pages[name].below ?? name));
  }
  const list = lists[name];
  drawViews(list.below ?? name);
  find("#outcome").textContent = "";
  if (find("#search").value !== query.get("q")) find("#search").value = query.get("q") ?? "";
  const choices = Object.entries(list.choices ?? {}).map(([key, values]) => {
    const label = make("label", key === "days" ? "Period " : "State ");
    const options = [["", "all"], ...values.map((one) => [one, one].flat())].map(([value, words]) => make("option", words, { value, defaultSelected: value === query.get(key) }));
    label.appendChild(make("select", "", { onchange: (event) => (location.hash = changed(key, event.target.value)) })).append(...options);
    return label;
  });
  const only = ["node", "job", "array", "user", "queue"].filter((key) => query.has(key)).map((key) => make("a", `${key} ${query.get(key)} ×`, { href: changed(key, ""), title: "Remove this filter" }));
  update(find("#choices"), [...choices, ...only, make("strong", query.get("sweep"))]);
  const sort = query.get("sort");
  const titles = list.columns.map(([key, title]) => {
    const cell = make("th", "", { scope: "col", ariaSort: sort === key ? "ascending" : sort === `-${key}` ? "descending" : null });
    cell.append(list.unsorted?.includes(key) ? title : make("a", title, { href: changed("sort", sort === key ? `-${key}` : key) }));
    return cell;
  });
  update(find("thead tr"), [...titles, make("th", "", { ariaLabel: "Actions" })]);
};

const cellsOf = (list, row) => {
  const cells = list.columns.map(([key, , write]) => {
    const text = String((write ? write(row[key], row) : row[key]) ?? "");
    const target = text && list.cellLinks?.[key]?.(row, view().query);
    if (target) return [key, [["a", text, { href: address(target[0], new URLSearchParams(target[1])) }]]];
    return [key === "phase" || key === "alive" ? `state ${row.failed === true ? "failed" : text}` : key, text];
  });
  const actions = list.log?.(row) ? [["a", "Logs", { href: changed("log", list.log(row)) }]] : [];
  for (const [words, to, filters] of list.links?.(row) ?? []) actions.push(["a", words, { href: address(to, new URLSearchParams(filters)) }]);
  for (const [what, words, target] of list.actions?.(row) ?? []) actions.push(["button", words, { type: "button", name: what, ariaLabel: `${words} ${target}`, onclick: () => act(what, words, target) }]);
  return [...cells, ["actions", actions]];
};

const drawPages = ({ page, pages: count }) => {
  const link = (to, text) => make("a", text, { href: changed("page", to), hidden: to < 1 || to > count });
  update(find("#pages"), count > 1 ? [link(page - 1, "Previous"), make("span", ` Page ${page} of ${count} `), link(page + 1, "Next")] : []);
};

const loadingLogs = new Set();
const drawLog = async (target) => {
  const log = find("#log");
  log.hidden = !target;
  if (!target || loadingLogs.has(target)) return;
  loadingLogs.add(target);
  log.querySelector("h2").textContent = `Logs of ${target}`;
  const text = await ask(`api/logs?${new URLSearchParams({ target })}`).catch((error) => error.message);
  loadingLogs.delete(target);
  const lines = log.querySelector("pre");
  const follows = lines.scrollTop + lines.clientHeight >= lines.scrollHeight - 4;
  setText(lines, plainText(text));
  if (follows) lines.scrollTop = lines.scrollHeight;
};

const drawSummary = (cluster, skipped = []) => {
  const { alive: actors, pending, restarting } = cluster.actors;
  const waiting = [pending && `${pending} pending`, restarting && `${restarting} restarting`].filter(Boolean).join(", ");
  const text = `${counted(cluster.nodes, "node")}, ${counted(cluster.jobs_running, "job")}, ${counted(actors, "actor")}${waiting ? ` (${waiting})` : ""}`;
  setText(find("#summary"), text);
  setText(find("#visitor"), `Logged in as ${visitor.name} (${visitor.role})`);
  find("#summary").classList.remove("bad");
  const malformed = skipped.length ? [`Skipped ${counted(skipped.length, "malformed status record")}. The first has the key "${skipped[0]}".`] : [];
  update(find("#warnings"), [...malformed, ...cluster.alarms, ...cluster.warnings].slice(0, 30).map((warning) => make("li", warning)));
};

const drawList = (list, found) => {
  updateCharts(find("#charts"), list.charts?.(found.all) ?? []);
  updateRows(find("tbody"), found.rows.map((row) => cellsOf(list, row)));
  setText(find("#count"), counted(found.total, "result") + (found.note ? ` (${found.note})` : ""));
  drawPages(found);
};

// Trying each row alone is slow, so it happens only after the whole list has failed.
const drawNotes = (list, rows, query, skipped) => {
  try {
    drawList(list, select(rows, query));
  } catch {
    const tryAlone = (row) => {
      select([row, row], query); // Sorting compares only if there are two rows.
      cellsOf(list, row);
      list.charts?.([row]).forEach(({ figure }) => figure());
      return row;
    };
    drawList(list, select(readNotes(rows, tryAlone, skipped), query));
  }
};

let asked = 0;
const show = async () => {
  const mine = ++asked;
  const { name, query } = view();
  if (name === "job") {
    drawLog(null);
    return readCluster().then(drawSummary).then(() => mine === asked && drawJob(query.get("id"), act)).catch(complain);
  }
  if (pages[name]) {
    drawLog(null);
    const summary = readCluster();
    const drawn = (visitor.name ? Promise.resolve() : summary).then(() => pages[name].draw(query, act)); // The buttons depend on the visitor.
    return Promise.all([summary, drawn]).then(([cluster, page]) => {
      if (mine !== asked) return;
      drawSummary(cluster);
      drawPage(page);
    }).catch(complain);
  }
  const wanted = new URLSearchParams(query);
  const [list, start] = [lists[name], performance.now()];
  wanted.delete("log");
  if (list.sort && !wanted.has("sort")) wanted.set("sort", list.sort);
  try {
    const skipped = [];
    const [cluster, found] = await Promise.all([readCluster(), list.rows?.(wanted, skipped) ?? ask(`api/${name}?${wanted}`)]);
    if (mine !== asked) return; // A later request has superseded this one.
    if (list.rows) drawNotes(list, found, wanted, skipped);
    else drawList(list, found);
    drawSummary(cluster, skipped);
    requestAnimationFrame(() => setTimeout(() => performance.clearMeasures(performance.measure("shown", { start }).name))); // For a PerformanceObserver.
  } catch (error) {
    complain(error);
  }
  drawLog(query.get("log"));
};

const go = () => {
  drawFrame(view());
  show();
};

find("#search").addEventListener("input", (event) => history.replaceState(null, "", changed("q", event.target.value)) ?? go());
find("#filters").addEventListener("submit", (event) => event.preventDefault());
find("#log button").addEventListener("click", () => (location.hash = changed("log", "")));
addEventListener("hashchange", go);
go();

// Each event is the number of a new state. The browser connects again by itself.
const events = new EventSource("api/events");
events.onmessage = () => document.hidden || show();
events.onerror = () => complain(new Error("The head is not responding. Reconnecting…"));
document.addEventListener("visibilitychange", () => document.hidden || show());
setInterval(() => {
  const { name, query } = view();
  if (document.hidden) return;
  if (name === "job") drawJob(query.get("id"), act);
  else if (query.get("log")) drawLog(query.get("log"));
}, 1000);
