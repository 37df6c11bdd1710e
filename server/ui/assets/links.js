// The matrix of peer links, as in `quorumctl status --links`: a row for each dialing member, and a column for each member that it dials.

import {byID, element, patch, unseen} from "./dom.js";
import {milliseconds} from "./format.js";

export function showLinks({members, links}) {
  byID("links-panel").hidden = members.length < 2;
  const header = (scope, m) => element("th", {scope, "data-key": m.id}, m.name);
  const cell = (from, to) => from === to ? element("td", {class: "self"}, unseen("same member")) :
    linkCell(links?.find((l) => l.from === from.id && l.to === to.id));
  patch(byID("links"), [
    element("thead", null, element("tr", null, element("th", {scope: "col"}, "From \\ to"), members.map((to) => header("col", to)))),
    element("tbody", null, members.map((from) => element("tr", {"data-key": from.id}, header("row", from), members.map((to) => cell(from, to))))),
  ]);
}

function linkCell({state, roundTrip} = {}) {
  if (state === "down") {
    return element("td", {class: "broken"}, "broken");
  }
  if (roundTrip) {
    const [value, unit] = milliseconds(Number(roundTrip.toFixed(2))).split(" ");
    return element("td", null, value, element("span", {class: "quiet"}, ` ${unit}`));
  }
  return element("td", {class: state === "up" ? null : "quiet"}, state ?? "unknown");
}
