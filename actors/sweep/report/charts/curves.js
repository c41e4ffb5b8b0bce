// Learning curves as a figure for plot.js.
import { numberAxis } from "./axes.js";

// Each path's points are [step, value]. `log` and `worse` are as for numberAxis. Outliers are whole curves, judged by
// their worst points, so that the high loss with which every trial starts is not clipped.
export const curvesFigure = (metric, paths, { log, worse }) => {
  const sign = worse || 1;
  const curves = paths.map(({ points }) => points.map(([, value]) => value).filter((value) => !log || value > 0));
  const extremes = (direction) => curves.filter((curve) => curve.length).map((curve) => curve.reduce((a, b) => (direction * b > direction * a ? b : a)));
  const best = extremes(-sign).sort((a, b) => sign * (a - b));
  return {
    x: numberAxis("Step", paths.flatMap(({ points }) => [points[0][0], points.at(-1)[0]])),
    y: numberAxis(metric, extremes(sign), { log, worse, keep: best.slice(0, 1) }),
    paths,
  };
};
