// The page of one trial, at #trial?sweep=DIRECTORY&trial=7.
import { make } from "./elements.js";
import { ask } from "./head.js";
import { plainText } from "./job.js";
import { box, lineChart, link, state, table, THICK_LINE, THIN_LINE, tiles } from "./parts.js";
import { formatValue } from "./text.js";
import { ownerPrefix, trials } from "./work.js";

export const drawTrial = async (query) => {
  const [sweep, number] = [query.get("sweep") ?? "", Number(query.get("trial"))];
  const ranking = await trials(query, []);
  const trial = ranking.find((one) => one.trial === number);
  const back = link("All trials", "trials", { sweep });
  if (!trial) return { top: [make("p", `The head knows no trial ${query.get("trial")} of this sweep.`, { className: "empty" }), back] };
  const directory = sweep.slice(ownerPrefix(sweep).length);
  const log = await ask(`api/trial_log?${new URLSearchParams({ directory, trial: number })}`).then(
    (answer) => (answer.error ? make("p", answer.error, { className: "empty" }) : make("pre", plainText(answer.log), { tabIndex: 0 })));
  const best = ranking[0].eligible && ranking[0] !== trial ? ranking[0] : null;
  const numbers = tiles([
    ["State", state(trial.phase.replace("_", " "))],
    [trial.metric, trial.best === null ? "" : formatValue(trial.best)],
    ["Rank", trial.eligible ? `${ranking.indexOf(trial) + 1} of ${ranking.length}` : ""],
    ["Step", `${trial.step}`],
  ]);
  const parameters = Object.entries(trial.parameters).map(([name, value]) => [name, formatValue(value), ...(best ? [formatValue(best.parameters[name] ?? null)] : [])]);
  return {
    top: [box("div", "bar", [make("h2", `Trial ${number} of ${sweep}`), back]), numbers, ...(trial.note ? [make("p", trial.note)] : [])],
    charts: lineChart(`${trial.metric}${best ? `: this trial (thick line) and the best one, trial ${best.trial}` : ""}`, "Step", [[best?.curve ?? [], THIN_LINE], [trial.curve, THICK_LINE]]),
    bottom: [table("Parameters", ["Name", "Value", ...(best ? ["Best trial"] : [])], parameters, "The trial has no parameters."),
      table(trial.metric ? "Metrics at the best step" : "Last metrics", ["Name", "Value"], (trial.metrics ?? []).map(([name, value]) => [name, formatValue(value)]), "The trial has reported nothing."), box("div", "panel", [make("h2", "Log"), log])],
  };
};
