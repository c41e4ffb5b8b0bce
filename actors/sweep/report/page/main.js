// Puts the report together, and responds to the reader's settings and pointer.
import { suitsLogScale } from "../charts/axes.js";
import { highlightTrial, plot, removePlot, trialAt } from "../charts/plot.js";
import { startComparison } from "./comparison.js";
import { byId, element, optionsOf } from "./elements.js";
import { LOOKS, figuresFor, metricValues } from "./figures.js";
import { countTrials, describeBest, describeCounts, describeSample, describeTrial, sweep } from "./sweep.js";
import { showTable } from "./table.js";

const settings = { metric: 0, log: sweep.metrics.map((_, i) => suitsLogScale(metricValues(i))), clip: true };
let selectedTrial;

const canvases = () => document.querySelectorAll("#figures canvas");

// A second click on the selected trial clears the selection.
const selectTrial = (trial) => {
  selectedTrial = trial === selectedTrial ? undefined : trial;
  highlightRow(selectedTrial);
  for (const canvas of canvases()) highlightTrial(canvas, selectedTrial);
};

const showTip = (trial, { clientX, clientY }) => {
  const tip = byId("tip");
  tip.hidden = !trial;
  if (!trial) return;
  tip.textContent = describeTrial(trial);
  tip.style.left = "0"; // The text wraps as it does with the full width available.
  tip.style.left = `${clientX < innerWidth / 2 ? clientX + 14 : clientX - 14 - tip.offsetWidth}px`;
  tip.style.top = `${clientY < innerHeight / 2 ? clientY + 14 : clientY - 14 - tip.offsetHeight}px`;
};

const frameOf = ({ id, caption, size = "", height = 300, width = 0 }) => {
  const canvas = element("canvas", { role: "img", ariaLabel: `${caption}; the values are in the table of trials` });
  canvas.onmousemove = (event) => showTip(trialAt(canvas, event), event);
  canvas.onmouseleave = (event) => showTip(undefined, event);
  canvas.onclick = (event) => selectTrial(trialAt(canvas, event));
  const frame = element("div", { className: "frame" }, canvas);
  frame.style.height = `${height}px`;
  frame.style.minWidth = `${width}px`;
  const parts = [element("figcaption", {}, caption), element("div", { className: "scroll" }, frame), element("p", { className: "note" })];
  return element("figure", { id, className: size }, ...parts);
};

const showFigures = () => {
  const figures = figuresFor(settings);
  const frames = figures.map(frameOf);
  canvases().forEach(removePlot);
  byId("figures").replaceChildren(...frames);
  byId("charts").hidden = !figures.length && !sweep.metrics.some((_, i) => metricValues(i).length);
  figures.forEach((figure, i) => {
    const canvas = frames[i].querySelector("canvas");
    const clipped = plot(canvas, figure);
    const warning = clipped ? `▲ ${countTrials(clipped)} outside the axis range, marked at the edge.` : "";
    frames[i].querySelector(".note").textContent = [figure.note, warning].filter(Boolean).join(" ");
    if (selectedTrial) highlightTrial(canvas, selectedTrial);
  });
};

const control = (text, input, apply) => {
  input.onchange = () => {
    apply(input);
    showFigures();
  };
  return element("label", {}, `${text} `, input);
};

const showControls = () => {
  const scales = sweep.metrics.map(({ name }, i) => {
    const options = optionsOf([["linear", "linear"], ["log", "log"]], settings.log[i] ? "log" : "linear");
    const disabled = !metricValues(i).some((value) => value > 0);
    return control(`Scale of ${name}`, element("select", { id: `scale-${i}`, disabled }, ...options), ({ value }) => (settings.log[i] = value === "log"));
  });
  const names = optionsOf(sweep.metrics.map(({ name }, i) => [i, name]), 0);
  const metric = control("Metric", element("select", { id: "metric" }, ...names), ({ value }) => (settings.metric = Number(value)));
  const clip = control("Clip outliers", element("input", { id: "clip", type: "checkbox", checked: true }), ({ checked }) => (settings.clip = checked));
  byId("controls").append(...(names.length > 1 ? [metric] : []), ...scales, clip);
};

const showLegend = () => {
  for (const { color, symbol, meaning } of Object.values(LOOKS).reverse()) {
    const sample = element("span", {}, symbol);
    sample.style.color = `var(--${color})`;
    byId("legend").append(element("li", {}, sample, ` ${meaning}`));
  }
  byId("legend").append(element("li", { className: "note" }, "Hover over a point to see its trial. Click a point or a row to highlight the trial in every chart."));
};

document.title = sweep.title;
document.querySelector("h1").textContent = sweep.title;
byId("best").textContent = describeBest();
byId("counts").textContent = describeCounts();
byId("sample").textContent = describeSample();
byId("sample").hidden = !describeSample();
const highlightRow = showTable(selectTrial);
showControls();
showLegend();
showFigures();
startComparison();
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", showFigures);
