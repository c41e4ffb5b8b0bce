// Parallel coordinates as a figure for plot.js: a line chart in which each column has a vertical axis of its own.
import { fixedAxis } from "./axes.js";
import { themeColor } from "./plot.js";
import { wrapText } from "./text.js";

const LINE_HEIGHT = 13;
const UNSET = 0.02; // The height of a value that a trial does not have.
const RAISED = 0.1; // The height at which an axis starts if it has such values.

// The height of a position on the column's axis. It is in [0, 1] unless the position is clipped.
const heightOf = ({ axis, floor }, position) => {
  const scaled = axis.log ? (value) => Math.log(Math.max(value, 0)) : Number;
  const part = (scaled(position) - scaled(axis.min)) / (scaled(axis.max) - scaled(axis.min));
  return part < 0 ? -1 : floor + (1 - floor) * part;
};

const drawColumn = ({ ctx, scales, chartArea }, column, index) => {
  const x = scales.x.getPixelForValue(index);
  ctx.strokeStyle = themeColor("soft");
  ctx.lineWidth = 1;
  ctx.beginPath();
  ctx.moveTo(x, chartArea.top);
  ctx.lineTo(x, scales.y.getPixelForValue(column.floor));
  ctx.stroke();

  const ticks = column.axis.ticks.map(({ value, label }) => ({ height: heightOf(column, value), label }));
  if (column.floor) ticks.unshift({ height: UNSET, label: ["not set"] });
  ctx.strokeStyle = themeColor("paper");
  ctx.fillStyle = themeColor("ink");
  ctx.lineWidth = 3;
  const width = x - scales.x.getPixelForValue(Math.max(index - 1, scales.x.min)) - 6;
  let free = Infinity; // The top of the previous label.
  for (const { height, label } of ticks) {
    const top = scales.y.getPixelForValue(height) - (label.length * LINE_HEIGHT) / 2;
    if (top + label.length * LINE_HEIGHT > free) continue;
    free = top;
    label.forEach((line, i) => {
      ctx.strokeText(line, x - 4, top + (i + 0.5) * LINE_HEIGHT, width);
      ctx.fillText(line, x - 4, top + (i + 0.5) * LINE_HEIGHT, width);
    });
  }
};

// Each row is {values, look, trial}, with one value or null for each axis. Titles are wrapped at `titleWidth` characters.
export const parallelFigure = (axes, rows, titleWidth) => {
  const columns = axes.map((axis, i) => ({ axis, floor: rows.some(({ values }) => values[i] === null) ? RAISED : 0 }));
  const titles = axes.map(({ title }, value) => ({ value, label: wrapText(title, titleWidth) }));
  const pointOf = (value, i) => [i, value === null ? UNSET : heightOf(columns[i], axes[i].position(value))];
  return {
    x: { ...fixedAxis("", -0.7, axes.length - 0.6, titles), side: "top" },
    y: { ...fixedAxis("", 0, 1), hidden: true },
    paths: rows.map(({ values, look, trial }) => ({ points: values.map(pointOf), look, trial })),
    decorate: (chart) => {
      Object.assign(chart.ctx, { font: "11px system-ui, sans-serif", textAlign: "right", textBaseline: "middle", lineJoin: "round" });
      columns.forEach((column, i) => drawColumn(chart, column, i));
    },
  };
};
