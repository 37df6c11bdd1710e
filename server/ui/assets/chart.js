import {element, fill} from "./dom.js";
import {atMinute} from "./format.js";

const width = 300, height = 80;

// draw shows what one number was in the last hour, below what it is now. format gives it a unit.
export function draw(figure, title, now, {start, step, values}, format) {
  fill(figure, [title, now, start, values], () => {
    const most = Math.max(...values, 0);
    const heading = [element("figcaption", null, title), element("div", {class: "figure"}, now)];
    if (!most) {
      return [...heading, element("div", {class: "scale"}, "none in the last hour")];
    }
    const x = (i) => i * width / (values.length - 1);
    const y = (v) => height - v / most * height;
    const line = values.map((v, i) => `${i ? "L" : "M"}${x(i).toFixed(1)},${y(v).toFixed(1)}`).join("");
    const mark = element("line", {class: "mark", y1: 0, y2: height, visibility: "hidden"});
    const readout = element("span", null, `peak: ${format(most)}`);
    const usual = readout.textContent;
    const show = (event) => {
      const box = event.currentTarget.getBoundingClientRect();
      const i = Math.min(values.length - 1, Math.max(0, Math.round((event.clientX - box.left) / box.width * (values.length - 1))));
      mark.setAttribute("x1", x(i));
      mark.setAttribute("x2", x(i));
      mark.setAttribute("visibility", "visible");
      readout.textContent = `${atMinute(start + i * step)}: ${format(values[i])}`;
    };
    const hide = () => {
      mark.setAttribute("visibility", "hidden");
      readout.textContent = usual;
    };
    return [
      ...heading,
      element("svg", {
        viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", role: "img", "aria-label": `${title} in the last hour: ${usual}`,
        onpointermove: show, onpointerdown: show, onpointerleave: hide,
      },
      element("path", {class: "area", d: `${line}L${width},${height}L0,${height}Z`}),
      element("path", {class: "curve", d: line}),
      element("line", {class: "axis", x1: 0, x2: width, y1: height, y2: height}),
      mark),
      element("div", {class: "scale"}, element("span", null, atMinute(start)), readout, element("span", null, "now")),
    ];
  });
}
