// The range and the ticks of an axis. An axis is {title, log, min, max, ticks: [{value, label}], position(value)}, where
// `position` maps a value to a number that is outside of [min, max] if the value is clipped.
import { formatRounded, wrapText } from "./text.js";

const LARGEST = 1e300; // Differences of larger numbers can overflow.
const MARGIN = 0.05;

const ascending = (values) => Float64Array.from(values).sort();

// Whether the values are positive, span two decades or more, and would crowd the low end of a linear axis.
export const suitsLogScale = (values) => {
  const sorted = ascending(values);
  const median = sorted[Math.floor((sorted.length - 1) / 2)];
  return sorted[0] > 0 && sorted.at(-1) >= 100 * sorted[0] && median < sorted.at(-1) / 4;
};

// The largest value that is not an outlier. Distances are measured from `best`, which is at most the first value.
const lastInlier = (sorted, best) => {
  if (sorted.length < 5) return sorted.at(-1);
  const fence = (quantile, factor) => {
    const first = Math.ceil(quantile * (sorted.length - 1));
    const reference = sorted.find((value, i) => i >= first && value > best) ?? best;
    return reference + factor * (reference - best);
  };
  // The second fence holds when up to half of the values have exploded.
  const limit = Math.min(fence(0.75, 3), fence(0.5, 100));
  return sorted.findLast((value) => value <= limit);
};

const linearTicks = (min, max, integers) => {
  const rough = (max - min) / 6;
  const power = 10 ** Math.floor(Math.log10(rough));
  const round = [1, 2, 5, 10].find((factor) => factor * power >= 0.85 * rough) * power;
  const step = integers ? Math.max(1, round) : round;
  const first = Math.ceil(min / step);
  return Array.from({ length: Math.floor(max / step) - first + 1 }, (_, i) => (first + i) * step);
};

const logTicks = (min, max, integers) => {
  if (max < 8 * min) return linearTicks(min, max, integers);
  const decades = Math.log10(max) - Math.log10(min);
  const factors = decades > 3.5 ? [1] : decades > 2 ? [1, 3] : [1, 2, 5];
  const stride = Math.ceil(decades / 7);
  const ticks = [];
  for (let exponent = stride * Math.floor(Math.log10(min) / stride); exponent <= Math.log10(max); exponent += stride) {
    ticks.push(...factors.map((factor) => Number(`${factor}e${exponent}`)));
  }
  return ticks.filter((tick) => tick >= min && tick <= max);
};

// An axis for numbers, which covers `values`. Options:
//   log       a logarithmic scale, on which values <= 0 are clipped
//   worse     1 or -1 to clip outliers among the high or the low values; the other end is never clipped
//   keep      values that are never clipped
//   optional  values that are covered only if they are near the others
export const numberAxis = (title, values, { log = false, worse = 0, keep = [], optional = [] } = {}) => {
  const isLog = log && [values, keep].some((list) => list.some((value) => value > 0));
  const sign = worse || 1;
  // A rank is a value on a linear scale on which higher is worse.
  const toRank = (value) => sign * (isLog ? Math.log10(value) : value);
  const toValue = (rank) => (isLog ? 10 ** Math.min(307, Math.max(-307, sign * rank)) : sign * rank);
  const ranksOf = (list) => ascending(list.map(toRank).filter((rank) => Math.abs(rank) <= (isLog ? Math.log10(LARGEST) : LARGEST)));

  const ranks = ranksOf(values);
  const kept = ranksOf(keep);
  let low = Math.min(ranks[0] ?? Infinity, kept[0] ?? Infinity);
  let high = Math.max((worse ? lastInlier(ranks, low) : ranks.at(-1)) ?? -Infinity, kept.at(-1) ?? -Infinity);
  if (low > high) [low, high] = [0, sign].sort();
  const reach = high - low;
  const near = ranksOf(optional).filter((rank) => rank >= low - reach && rank <= high + reach);
  low = Math.min(low, near[0] ?? low);
  high = Math.max(high, near.at(-1) ?? high);

  const isFlat = high - low <= 1e-10 * Math.max(Math.abs(low), isLog ? 1 : 1e-290);
  const flatMargin = isLog ? 0.5 : Math.abs(low) / 10 || 1;
  const margin = isFlat ? flatMargin : MARGIN * (high - low);
  const [min, max] = ascending([toValue(low - margin), toValue(high + margin)]);
  const integers = values.every(Number.isInteger) && keep.every(Number.isInteger);
  const ticks = (isLog ? logTicks : linearTicks)(min, max, integers);
  return {
    title,
    log: isLog,
    min,
    max,
    ticks: ticks.map((value) => ({ value, label: [formatRounded(value, 13)] })),
    position: (value) => value,
  };
};

// An axis with one tick for each label. Labels are wrapped at `width` characters.
export const categoryAxis = (title, labels, width) => {
  const positions = new Map(labels.map((label, i) => [label, i]));
  return {
    title,
    log: false,
    min: -0.5,
    max: Math.max(1, labels.length) - 0.5,
    ticks: labels.map((label, value) => ({ value, label: wrapText(label, width) })),
    position: (label) => positions.get(label),
  };
};

// An axis with a given range, for values that are positions already.
export const fixedAxis = (title, min, max, ticks = []) => ({ title, log: false, min, max, ticks, position: (value) => value });

// The height in pixels at which the tick labels of a vertical axis do not overlap.
export const heightForLabels = ({ ticks }) => {
  const linesPerTick = ticks.map(({ label }, i) => (label.length + (ticks[i + 1] ?? ticks[i - 1] ?? ticks[i]).label.length) / 2);
  return ticks.length * (4 + 14 * linesPerTick.reduce((a, b) => Math.max(a, b), 1));
};
