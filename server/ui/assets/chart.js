// Draws a time series with a time axis, a scale and marks for elections.

import {element, patch, setText} from "./dom.js";
import {atClock, atMinute} from "./format.js";

const height = 80; // of the plot in pixels; page.css leaves room for the labels around it

// draw shows the current value above its history. series is {start, end, points, elections}, with at least one point {time, value}.
// format adds the unit.
export function draw(figure, title, now, series, format) {
  patch(figure, [element("figcaption", null, title),
    element("div", {class: "figure"}, now, element("span", {class: "readout", "aria-hidden": "true"})), chart(figure, series, format)]);
  point(figure, series, format);
}

const pointed = new WeakMap(); // where the pointer is in a figure, from 0 to 1

const peak = (points) => Math.max(...points.map((p) => p.value));

// roundUp returns the top of a scale: a round number whose half is round too.
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 4, 6, 8, 10].find((n) => n * power >= value);
}

const tickSeconds = [2, 5, 10, 20, 30, 60, 120, 300, 600, 900];

// ticks returns at most five round times with their labels.
function ticks(start, length) {
  const every = 1000 * (tickSeconds.find((s) => length / (1000 * s) <= (s < 60 ? 3 : 4)) ?? tickSeconds.at(-1)), found = [];
  for (let time = Math.ceil(start / every) * every; time <= start + length; time += every) {
    found.push({time, label: every < 60_000 ? atClock(time) : atMinute(time)});
  }
  return found;
}

const percent = (share) => `${(100 * share).toFixed(2)}%`;
const vertical = (share, attributes, ...children) => element("line", {x1: percent(share), x2: percent(share), y1: 0, y2: height, ...attributes}, children);

function chart(figure, series, format) {
  const {start, end, points, elections} = series, length = end - start;
  const top = roundUp(Math.max(peak(points), 2)), share = (time) => (time - start) / length;
  const y = (v) => (height - v / top * height).toFixed(1);
  const line = `M0,${y(points[0].value)}${points.map((p) => `L${(100 * share(p.time)).toFixed(2)},${y(p.value)}`).join("")}`;
  const show = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    pointed.set(figure, Math.min(1, Math.max(0, (event.clientX - box.left) / box.width)));
    point(figure, series, format);
  };
  const hide = () => {
    pointed.delete(figure);
    point(figure, series, format);
  };
  return element("svg", {
    class: "plot", role: "img", "aria-label": `Since ${atMinute(start)}, peak ${format(peak(points))}`,
    onpointermove: show, onpointerdown: show, onpointerleave: hide,
  },
  [0, top / 2, top].flatMap((v) => [
    element("line", {class: "axis", x1: 0, x2: "100%", y1: y(v), y2: y(v)}),
    element("text", {class: "level", x: -6, y: y(v)}, v ? format(v, true) : "0")]),
  element("svg", {viewBox: `0 0 100 ${height}`, preserveAspectRatio: "none", height},
    element("path", {class: "area", d: `${line}V${height}H0Z`}), element("path", {class: "curve", d: line})),
  ticks(start, length).flatMap(({time, label}) => [
    vertical(share(time), {class: "axis", y1: height, y2: height + 4}),
    element("text", {class: share(time) > 0.9 ? "tick last" : "tick", x: percent(share(time)), y: height + 17}, label)]),
  elections.map((e) =>
    vertical(Math.min(1, Math.max(0, share(e.time))), {class: "election"}, element("title", null, `${atClock(e.time)} ${e.text}`))),
  vertical(0, {class: "mark"}));
}

// point marks the value under the pointer, and names it. Without a pointer it names the peak.
function point(figure, {start, end, points}, format) {
  const mark = figure.querySelector(".mark"), on = pointed.has(figure);
  const distance = (p) => Math.abs(p.time - start - (pointed.get(figure) ?? 0) * (end - start));
  const {time, value} = points.reduce((a, b) => distance(b) < distance(a) ? b : a), x = percent((time - start) / (end - start));
  mark.setAttribute("x1", x);
  mark.setAttribute("x2", x);
  mark.setAttribute("visibility", on ? "visible" : "hidden");
  setText(figure.querySelector(".readout"), on ? `${atClock(time)}: ${format(value)}` : peak(points) ? `peak ${format(peak(points))}` : "");
}
