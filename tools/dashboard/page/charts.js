// Keeps the charts of a view up to date. A chart is {title, inputs, figure()}: `figure` returns a figure for plot.js,
// and is called only when `inputs` have changed. The build adds plot.js and its neighbors from actors/sweep/report/charts.
import { make, setText } from "./elements.js";
import { plot, removePlot } from "./plot.js";

const addFigure = (place) => {
  const frame = make("div", "", { className: "frame" });
  frame.append(make("canvas", "", { role: "img" }));
  place.appendChild(make("figure")).append(make("figcaption"), frame);
};

export const updateCharts = (place, charts) => {
  while (place.children.length < charts.length) addFigure(place);
  while (place.children.length > charts.length) {
    removePlot(place.lastChild.querySelector("canvas"));
    place.lastChild.remove();
  }
  charts.forEach(({ title, inputs, figure }, i) => {
    const canvas = place.children[i].querySelector("canvas");
    const shown = JSON.stringify([inputs, matchMedia("(prefers-color-scheme: dark)").matches]);
    if (canvas.shown !== shown) Object.assign(canvas, { shown, clipped: plot(canvas, figure()) });
    setText(place.children[i].firstChild, canvas.clipped ? `${title}; ▲ ${canvas.clipped} outside the axis range` : title);
    canvas.ariaLabel = `${title}; the values are in the table below`;
  });
};
