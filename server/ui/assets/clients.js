// Shows what clients hold: locks and elections with who waits, leases, and open watches.

import {decode, nameOf, rangeName} from "./bytes.js";
import {propose} from "./dialog.js";
import {byID, element, patch, setText, small} from "./dom.js";
import {atClock, bytes as size, number, span} from "./format.js";
import {ask, may, renew} from "./server.js";

const left = (seconds) => `${span(seconds * 1000)} left`;

// table returns one whose rows are cards on a phone, unless it has a style of its own. There each cell needs its column's name, and screen readers
// have to be told that it is a table.
function table(name, columns, rows, none, style = "cards") {
  const row = ({key, cells}) => element("tr", {role: "row", "data-key": key}, cells.map((c, i) =>
    element("td", {role: i ? "cell" : "rowheader", "data-label": columns[i]}, [c].flat().some(Boolean) && element("div", null, c))));
  return rows.length ? element("table", {class: style, role: "table", "aria-label": name},
    element("thead", {role: "rowgroup"}, element("tr", {role: "row"}, columns.map((c) => element("th", {role: "columnheader", scope: "col"}, c)))),
    element("tbody", {role: "rowgroup"}, rows.map(row))) : element("p", {class: "quiet"}, none);
}

// place says who that is: a candidate of an election has a name, a lock only a lease.
function place(p) {
  const name = nameOf(decode(p.value));
  return [name || `lease ${p.lease}`, small(name ? `lease ${p.lease}, ${left(p.left)}` : left(p.left))];
}

const revoke = ({id, keys}) => propose({
  title: `Revoke lease ${id}?`, action: "Revoke lease", harmful: true, done: `Lease ${id} is revoked.`,
  content: keys?.length ? [element("p", null, "These keys will be deleted:"), element("pre", null, keys.map((k) => nameOf(decode(k))).join("\n"))] :
    element("p", null, "It has no keys."),
  run: async () => {
    await ask("revoke", {lease: id});
    renew();
  },
});

const wholeBytes = (n) => size(Math.round(n));
const few = (n, format) => n === 0 ? "" : n < 1 ? "< 1" : format(n);

// isBusy leaves out what nearly nothing happens to, if there are others.
const isBusy = ({reads, writes}, i) => i < 5 || reads + writes >= 1;

const busiest = (list) => [table("Busiest keys", ["Prefix", "Reads", "Writes", "Bytes read", "Bytes written"], list.filter(isBusy).map((b) => ({
  cells: [nameOf(decode(b.prefix)) || "(keys without a slash)", few(b.reads, number), few(b.writes, number), few(b.bytesRead, wholeBytes),
    few(b.bytesWritten, wholeBytes)],
})), "There were no requests for keys in the last few minutes.", "numbers")];

const locks = ({queues}) => [table("Locks and elections", ["Lock or election", "Held by", "Waiting"], queues.map((q) => ({
  key: q.name, cells: [nameOf(decode(q.name)), place(q.waiting[0]), q.waiting.slice(1).map((p) => element("div", null, place(p)))],
})), "There are no locks or elections.")];

// lines shows the first ones of a list.
const lines = (list, most, format, total = list.length) =>
  list.slice(0, most).map((one) => element("div", null, format(one))).concat(total > most ? `and ${number(total - most)} more` : []);

const revoker = (l) => element("button", {type: "button", class: "link revoke", "aria-label": `Revoke lease ${l.id}`, onclick: () => revoke(l)}, "Revoke");

// In the order of their ends, leases would change places with each renewal, under the eyes and fingers of who reads them.
const steadily = (a, b) => a.granted - b.granted || a.id.localeCompare(b.id);

const leases = ({leases, more}) => [
  table("Leases", ["Lease", "TTL", "Keys"], leases.toSorted(steadily).map((l) => ({
    key: l.id, cells: [[l.id, may.writes && revoker(l)], `${left(l.left)} of ${span(l.granted * 1000)}`,
      lines(l.keys ?? [], 20, (k) => nameOf(decode(k)), (l.keys?.length ?? 0) + (l.moreKeys ?? 0))],
  })), "There are no leases."),
  ...more ? [element("p", null, `There are ${number(more)} more.`)] : []];

const watches = (list) => [table("Watches", ["Client", "Keys"], list.map((w) => ({
  key: w.client, cells: [[w.client, small(w.user)], lines(w.ranges, 50, rangeName)],
})), "There are no watches on this member.")];

export function showClients(all) {
  setText(byID("clients-time"), `as of ${atClock(Date.now())}`); // with many leases, updates are rare
  const show = (id, part, make) => patch(byID(id), all[part] ? make(all[part]) :
    [element("p", null, part in all ? `Currently unavailable (${all.problems[part]}).` : "Not available to this user (permission denied).")]);
  show("busiest", "busiest", busiest);
  show("locks", "leases", locks);
  show("leases", "leases", leases);
  show("watches", "watches", watches);
}
