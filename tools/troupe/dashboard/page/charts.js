// Lines and parallel coordinates, on a canvas. A line is {points or values, colour, width}; later ones lie on top.
const [WIDTH, HEIGHT, LEFT, RIGHT, TOP, BOTTOM] = [570, 250, 55, 525, 28, 222];

export const short = (value) => (typeof value === "number" ? String(Number.isInteger(value) ? value : +value.toPrecision(4)) : value instanceof Object ? JSON.stringify(value) : String(value ?? ""));

const figure = (title, draw) => {
  const [all, caption, canvas] = ["figure", "figcaption", "canvas"].map((tag) => document.createElement(tag));
  caption.textContent = title;
  Object.assign(canvas, { width: WIDTH * devicePixelRatio, height: HEIGHT * devicePixelRatio, role: "img", ariaLabel: `${title}; the table below has the numbers` });
  const pen = canvas.getContext("2d");
  const style = getComputedStyle(document.documentElement);
  const colour = (name) => style.getPropertyValue(`--${name}`);
  pen.scale(devicePixelRatio, devicePixelRatio);
  Object.assign(pen, { font: "11px system-ui, sans-serif", textBaseline: "middle", lineCap: "round" });
  const line = (points, { colour: name = "line", width = 1, alpha = 1 } = {}) => {
    Object.assign(pen, { strokeStyle: colour(name), lineWidth: points.length === 1 ? 3 * width : width, globalAlpha: alpha });
    pen.beginPath();
    for (const [x, y] of points.length === 1 ? [points[0], [points[0][0] + 0.1, points[0][1]]] : points) pen.lineTo(x, y);
    pen.stroke();
  };
  const write = (text, x, y, textAlign) => {
    Object.assign(pen, { fillStyle: colour("ink"), strokeStyle: colour("paper"), lineWidth: 3, globalAlpha: 1, textAlign });
    pen.strokeText(text, x, y, 90);
    pen.fillText(text, x, y, 90);
  };
  draw(line, write);
  all.append(caption, canvas);
  return all;
};

// From values to places between `from` and `to`; by logarithms where they span two orders and more.
const scale = (values, from, to, mayBeLog = true) => {
  if (values.some((value) => typeof value !== "number")) {
    const names = [...new Set(values.map(short))].sort();
    return { at: (value) => from + ((to - from) * (names.indexOf(short(value)) + 0.5)) / names.length, ticks: names.slice(0, 12) };
  }
  const [least, most] = values.reduce(([a, b], value) => [Math.min(a, value), Math.max(b, value)], [Infinity, -Infinity]);
  if (!(most > least)) return { at: () => (from + to) / 2, ticks: values.slice(0, 1) };
  const middle = values.filter((value) => value < (least + most) / 4).length;
  const [there, back] = mayBeLog && least > 0 && most / least > 100 && middle > values.length / 2 ? [Math.log, Math.exp] : [Number, Number];
  const length = there(most) - there(least);
  const round = values.every(Number.isInteger) ? Math.round : (value) => +value.toPrecision(3);
  return { at: (value) => from + ((to - from) * (there(value) - there(least))) / length, ticks: [0, 0.25, 0.5, 0.75, 1].map((part) => round(back(there(least) + part * length))) };
};

export const lines = (title, all, alsoShown = []) =>
  figure(title, (line, write) => {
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
  figure(title, (line, write) => {
    const axes = names.map((name, i) => ({ name, x: LEFT + ((RIGHT - LEFT) * i) / Math.max(1, names.length - 1), ...scale(all.map((one) => one.values[i]), BOTTOM + 15, TOP) }));
    for (const one of all) line(axes.map((axis, i) => [axis.x, axis.at(one.values[i])]), one);
    for (const { name, x, at, ticks } of axes) {
      line([[x, TOP], [x, BOTTOM + 15]], { colour: "soft" });
      write(name, x, 10, "center");
      for (const tick of ticks) write(short(tick), x - 4, at(tick), "right");
    }
  });
