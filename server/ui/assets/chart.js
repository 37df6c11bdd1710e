import {element, patch, setText} from "./dom.js";
import {atMinute} from "./format.js";

const width = 300, height = 80;

// draw shows what one number was in the last hour, below what it is now. format gives it a unit.
export function draw(figure, title, now, hour, format) {
  patch(figure, [element("figcaption", null, title), element("div", {class: "figure"}, now), ...chart(figure, hour, format)]);
  point(figure, hour, format);
}

const pointed = new WeakMap(); // where the pointer is in a figure, from 0 to 1

const peak = (values, format) => `peak: ${format(Math.max(...values))}`;

function chart(figure, hour, format) {
  const {start, values} = hour, most = Math.max(...values, 0);
  if (!most) {
    return [element("div", {class: "scale"}, "none in the last hour")];
  }
  const x = (i) => i * width / (values.length - 1);
  const y = (v) => height - v / most * height;
  const line = values.map((v, i) => `${i ? "L" : "M"}${x(i).toFixed(1)},${y(v).toFixed(1)}`).join("");
  const show = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    pointed.set(figure, Math.min(1, Math.max(0, (event.clientX - box.left) / box.width)));
    point(figure, hour, format);
  };
  const hide = () => {
    pointed.delete(figure);
    point(figure, hour, format);
  };
  return [
    element("svg", {
      viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", role: "img", "aria-label": `The last hour, ${peak(values, format)}`,
      onpointermove: show, onpointerdown: show, onpointerleave: hide,
    },
    element("path", {class: "area", d: `${line}L${width},${height}L0,${height}Z`}),
    element("path", {class: "curve", d: line}),
    element("line", {class: "axis", x1: 0, x2: width, y1: height, y2: height}),
    element("line", {class: "mark", y1: 0, y2: height})),
    element("div", {class: "scale", "aria-hidden": "true"},
      element("span", null, atMinute(start)), element("span", {class: "readout"}), element("span", null, "now")),
  ];
}

// point marks the value under the pointer, and names it. Without a pointer it names the peak.
function point(figure, {start, step, values}, format) {
  const mark = figure.querySelector(".mark"), on = pointed.has(figure);
  if (!mark) {
    return;
  }
  const i = on ? Math.round(pointed.get(figure) * (values.length - 1)) : 0, x = i * width / (values.length - 1);
  mark.setAttribute("x1", x);
  mark.setAttribute("x2", x);
  mark.setAttribute("visibility", on ? "visible" : "hidden");
  setText(figure.querySelector(".readout"), on ? `${atMinute(start + i * step)}: ${format(values[i])}` : peak(values, format));
}
