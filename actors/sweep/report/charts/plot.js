// Draws a figure with Chart.js 3.9 or 4. A figure is {x, y, paths, decorate}:
//   x, y      axes (see axes.js), optionally with `hidden`, `reverse` or `side`
//   paths     [{points: [[x, y], ...], look, trial}], where later paths cover earlier ones and one point is a dot
//   decorate  an optional function of the chart that draws over the paths
// A look is {color, alpha, width, radius, shape, stepped, bars}. Its color names a CSS variable of the page.
import { wrapText } from "./text.js";

// Chart.js is slow with hundreds of datasets, and a canvas is slow with one path that crosses itself thousands of times.
const LINES_PER_DATASET = 30;
const GAP = { x: null, y: null };
const CLIPPED = { color: "wait", radius: 5, shape: "triangle" };

// The value of a CSS variable of the page, which must have the form #rrggbb if `alpha` is given.
export const themeColor = (name, alpha = 1) => {
  const color = getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
  return alpha < 1 ? color + Math.round(255 * alpha).toString(16).padStart(2, "0") : color;
};

// A clipped point moves to the edge, and gets the rotation of a triangle that points to its true position.
const placePoint = ({ x, y }, [xValue, yValue], trial) => {
  const [across, up] = [x.position(xValue), y.position(yValue)];
  const point = { x: Math.min(x.max, Math.max(x.min, across)), y: Math.min(y.max, Math.max(y.min, up)), trial };
  if (across !== point.x) point.rotation = across > point.x ? 90 : 270;
  if (up !== point.y) point.rotation = up > point.y ? 0 : 180;
  return point;
};

const isClipped = (point) => point?.rotation !== undefined;

const dotDataset = (data, { color, alpha, radius = 2, shape = "circle" }) => ({
  data,
  showLine: false,
  pointStyle: shape,
  pointRadius: radius,
  pointHoverRadius: radius + 2,
  pointBorderWidth: shape === "crossRot" ? 1.5 : 0,
  borderColor: themeColor(color, alpha),
  backgroundColor: themeColor(color, alpha),
});

const lineDataset = (lines, { color, alpha, width = 1, stepped = false }) => ({
  data: lines.flatMap((points) => [...points, GAP]),
  stepped,
  pointRadius: 0,
  borderWidth: width,
  borderJoinStyle: "bevel",
  borderColor: themeColor(color, alpha),
  backgroundColor: themeColor(color),
});

const barDataset = (data, { color }) => ({ type: "bar", indexAxis: "y", data, barThickness: 12, backgroundColor: themeColor(color) });

const datasetsOf = (paths) => {
  const groups = new Map();
  for (const { look, points } of paths) {
    if (!groups.has(look)) groups.set(look, { lines: [], dots: [] });
    if (points.length > 1) groups.get(look).lines.push(points);
    else groups.get(look).dots.push(...points.filter((point) => !isClipped(point)));
  }
  const datasets = [];
  for (const [look, { lines, dots }] of groups) {
    for (let i = 0; i < lines.length; i += LINES_PER_DATASET) datasets.push(lineDataset(lines.slice(i, i + LINES_PER_DATASET), look));
    if (dots.length) datasets.push(look.bars ? barDataset(dots, look) : dotDataset(dots, look));
  }
  // A line has a mark at each point where it leaves the range.
  const marks = paths.flatMap(({ points }) => points.filter((point, i) => isClipped(point) && !isClipped(points[i - 1])));
  if (marks.length) datasets.push({ ...dotDataset(marks, CLIPPED), label: "clipped", pointRotation: marks.map(({ rotation }) => rotation) });
  return datasets.reverse(); // Chart.js draws the first dataset on top.
};

const scaleOptions = (axis) => {
  const labels = new Map(axis.ticks.map(({ value, label }) => [value, label]));
  return {
    type: axis.log ? "logarithmic" : "linear",
    display: !axis.hidden,
    reverse: Boolean(axis.reverse),
    ...(axis.side && { position: axis.side }),
    min: axis.min,
    max: axis.max,
    offset: false,
    afterBuildTicks: (scale) => {
      scale.ticks = axis.ticks.map(({ value }) => ({ value }));
    },
    title: { display: Boolean(axis.title), text: wrapText(axis.title, 34), color: themeColor("soft") },
    ticks: { autoSkip: false, color: themeColor("ink"), callback: (value) => labels.get(value) },
    grid: { color: themeColor("line"), offset: false },
  };
};

const drawSelection = ({ ctx, scales, drawing }) => {
  ctx.strokeStyle = themeColor("selected");
  ctx.lineWidth = 2.5;
  for (const { points } of drawing.paths.filter(({ trial }) => trial === drawing.selected)) {
    const pixels = points.map(({ x, y }) => [scales.x.getPixelForValue(x), scales.y.getPixelForValue(y)]);
    ctx.beginPath();
    if (pixels.length === 1) ctx.arc(...pixels[0], 7, 0, 2 * Math.PI);
    else pixels.forEach((pixel) => ctx.lineTo(...pixel));
    ctx.stroke();
  }
};

const overlay = {
  id: "overlay",
  afterDatasetsDraw: (chart) => {
    if (!chart.drawing) return;
    chart.ctx.save();
    if (chart.drawing.selected) drawSelection(chart);
    chart.drawing.decorate?.(chart);
    chart.ctx.restore();
  },
};

// Draws the figure, in place of the canvas's previous one. The canvas takes the size of its parent element.
// Returns the number of paths that have clipped points.
export const plot = (canvas, figure) => {
  const paths = figure.paths.map((path) => ({ ...path, points: path.points.map((point) => placePoint(figure, point, path.trial)) }));
  const data = { datasets: datasetsOf(paths) };
  const options = {
    animation: false,
    maintainAspectRatio: false,
    events: [],
    clip: false,
    layout: { padding: { top: 6, right: 6 } },
    font: { family: "system-ui, sans-serif" },
    plugins: { legend: false, tooltip: false, filler: false },
    scales: { x: scaleOptions(figure.x), y: scaleOptions(figure.y) },
  };
  const chart = Chart.getChart(canvas) ?? new Chart(canvas, { type: "line", options, plugins: [overlay] });
  chart.drawing = { paths, decorate: figure.decorate };
  chart.data = data;
  chart.options = options;
  chart.update();
  return paths.filter(({ points }) => points.some(isClipped)).length;
};

export const removePlot = (canvas) => Chart.getChart(canvas)?.destroy();

// Highlights the paths of a trial, or none.
export const highlightTrial = (canvas, trial) => {
  const chart = Chart.getChart(canvas);
  chart.drawing.selected = trial;
  chart.draw();
};

// The trial that has a point near the pointer, if any.
export const trialAt = (canvas, event) => {
  const chart = Chart.getChart(canvas);
  const nearest = chart.getElementsAtEventForMode(event, "nearest", { intersect: false, axis: "xy" }, false);
  const near = nearest.filter(({ element }) => Math.hypot(element.x - event.offsetX, element.y - event.offsetY) < 20);
  return near.map(({ datasetIndex, index }) => chart.data.datasets[datasetIndex].data[index].trial).find(Boolean);
};
