// Lines and parallel coordinates, on a canvas. A line is {points or values, colour, width}; later ones lie on top.
import { make, setText } from "/elements.js";

const [WIDTH, HEIGHT, LEFT, RIGHT, TOP, BOTTOM] = [570, 250, 55, 525, 28, 222];

export const short = (value) => (typeof value === "number" ? String(Number.isInteger(value) ? value : +value.toPrecision(4)) : value instanceof Object ? JSON.stringify(value) : String(value ?? ""));

const figure = (title, numbers, draw) => ({ title, numbers, draw });

const paint = (canvas, draw) => {
  Object.assign(canvas, { width: WIDTH * devicePixelRatio, height: HEIGHT * devicePixelRatio });
  const pen = canvas.getContext("2d");
  const style = getComputedStyle(document.documentElement);
  const colours = {};
  const colour = (name) => (colours[name] ??= style.getPropertyValue(`--${name}`));
  pen.scale(devicePixelRatio, devicePixelRatio);
  Object.assign(pen, { font: "11px system-ui, sans-serif", textBaseline: "middle" });
  let look; // of the pen: hundreds of lines have the same
  const line = (points, { colour: name = "line", width = 1, alpha = 1 } = {}) => {
    const isDot = points.length === 1;
    const wanted = `${name} ${width} ${alpha} ${isDot}`;
    if (look !== wanted) Object.assign(pen, { strokeStyle: colour(name), lineWidth: isDot ? 3 * width : width, lineCap: isDot ? "round" : "butt", globalAlpha: alpha });
    look = wanted;
    pen.beginPath();
    for (const [x, y] of isDot ? [points[0], [points[0][0] + 0.1, points[0][1]]] : points) pen.lineTo(x, y);
    pen.stroke();
  };
  const write = (text, x, y, textAlign) => {
    Object.assign(pen, { fillStyle: colour("ink"), strokeStyle: colour("paper"), lineWidth: 3, globalAlpha: 1, textAlign });
    look = "text";
    pen.strokeText(text, x, y, 90);
    pen.fillText(text, x, y, 90);
  };
  draw(line, write);
};

// A chart is painted again only when it would look different.
export const updateCharts = (place, charts) => {
  charts.forEach(({ title, numbers, draw }, i) => {
    if (!place.children[i]) place.appendChild(make("figure")).append(make("figcaption"), make("canvas", "", { role: "img" }));
    const [caption, canvas] = place.children[i].children;
    setText(caption, title);
    canvas.ariaLabel = `${title}; the values are in the table below`;
    const shown = JSON.stringify([numbers, devicePixelRatio, matchMedia("(prefers-color-scheme: dark)").matches]);
    if (canvas.shown !== shown) paint(Object.assign(canvas, { shown }), draw);
  });
  while (place.children.length > charts.length) place.lastChild.remove();
};

// From values to places between `from` and `to`; by logarithms where they span two orders and more.
const scale = (values, from, to, mayBeLog = true) => {
  if (values.some((value) => typeof value !== "number")) {
    const names = [...new Set(values.map(short))].sort();
    return { at: (value) => from + ((to - from) * (names.indexOf(short(value)) + 0.5)) / names.length, ticks: names.slice(0, 12) };
  }
  const [least, most] = [values.reduce((a, b) => Math.min(a, b), Infinity), values.reduce((a, b) => Math.max(a, b), -Infinity)];
  if (!(most > least)) return { at: () => (from + to) / 2, ticks: values.slice(0, 1) };
  const middle = values.filter((value) => value < (least + most) / 4).length;
  const [there, back] = mayBeLog && least > 0 && most / least > 100 && middle > values.length / 2 ? [Math.log, Math.exp] : [Number, Number];
  const length = there(most) - there(least);
  const round = values.every(Number.isInteger) ? Math.round : (value) => +value.toPrecision(3);
  return { at: (value) => from + ((to - from) * (there(value) - there(least))) / length, ticks: [0, 0.25, 0.5, 0.75, 1].map((part) => round(back(there(least) + part * length))) };
};

export const lines = (title, all, alsoShown = []) =>
  figure(title, [all, alsoShown], (line, write) => {
    const known = (one) => one.points.filter(([, value]) => value !== null);
    const x = scale(all.flatMap((one) => one.points.map(([step]) => step)), LEFT, RIGHT + 30, false);
    const y = scale([...alsoShown, ...all.flatMap(known).map(([, value]) => value)], BOTTOM, TOP - 15);
    for (const tick of y.ticks) {
      line([[LEFT, y.at(tick)], [RIGHT + 30, y.at(tick)]]);
      write(short(tick), LEFT - 6, y.at(tick), "right");
    }
    for (const tick of x.ticks) write(short(tick), x.at(tick), BOTTOM + 14, "center");
    for (const one of all) line(known(one).map(([step, value]) => [x.at(step), y.at(value)]), one);
  });

export const parallel = (title, names, all) =>
  figure(title, [names, all], (line, write) => {
    const axes = names.map((name, i) => ({ name, x: LEFT + ((RIGHT - LEFT) * i) / Math.max(1, names.length - 1), ...scale(all.map((one) => one.values[i]), BOTTOM + 15, TOP) }));
    for (const one of all) line(axes.map((axis, i) => [axis.x, axis.at(one.values[i])]), one);
    for (const { name, x, at, ticks } of axes) {
      line([[x, TOP], [x, BOTTOM + 15]], { colour: "soft" });
      write(name, x, 10, "center");
      for (const tick of ticks) write(short(tick), x - 4, at(tick), "right");
    }
  });
