// Shows what clients hold: locks and elections with who waits, leases, and open watches.

import {addressOf} from "./address.js";
import {decode, encode, isPrefix, nameOf, rangeName} from "./bytes.js";
import {propose} from "./dialog.js";
import {byID, element, patch, setText, small} from "./dom.js";
import {atClock, bytes as size, milliseconds, moment, number, span} from "./format.js";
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

const visible = (text) => nameOf(decode(encode(text)));

const keyLink = (key) => element("a", {href: addressOf({key})}, nameOf(decode(key)));
const prefixLink = (prefix, label = nameOf(decode(prefix))) => element("a", {href: addressOf({prefix})}, label);

// rangeLink is plain text for a range that is neither one key nor a prefix.
const rangeLink = (r) => !r.end ? keyLink(r.first) : isPrefix(r) ? prefixLink(r.first, rangeName(r)) : rangeName(r);

// place names a holder or a waiter by what is known: its value in an election, the client that renews its lease, and the lease.
function place(p) {
  const client = p.client && (p.user ? `${visible(p.user)} at ${p.client}` : p.client);
  const [name, ...details] = [nameOf(decode(p.value)), client, `lease ${p.lease}`, left(p.left)].filter(Boolean);
  return [name, small(details.join(", "))];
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

// nested puts each prefix below the one that includes it, and keeps the order otherwise.
function nested(list, depth = 0, above = 0) {
  const includes = (a, b) => a !== b && a.prefix && atob(b.prefix ?? "").startsWith(atob(a.prefix));
  return list.filter((b) => !list.some((a) => includes(a, b))).flatMap((a) =>
    [{...a, depth, name: nameOf(decode(a.prefix).subarray(above))}, ...nested(list.filter((b) => includes(a, b)), depth + 1, decode(a.prefix).length)]);
}

const busiest = (list) => [table("Busiest keys", ["Prefix", "Reads", "Writes", "Bytes read", "Bytes written"], nested(list.filter(isBusy)).map((b) => ({
  key: b.prefix, cells: [b.prefix ? element("div", {class: `depth-${b.depth}`}, prefixLink(b.prefix, b.name)) : "(keys without a slash)",
    few(b.reads, number), few(b.writes, number), few(b.bytesRead, wholeBytes), few(b.bytesWritten, wholeBytes)],
})), "There were no requests for keys in the last few minutes.", "numbers")];

const locks = ({queues}) => [table("Locks and elections", ["Lock or election", "Holder", "Waiting"], queues.map((q) => ({
  key: q.name, cells: [prefixLink(btoa(`${atob(q.name ?? "")}/`), nameOf(decode(q.name))), place(q.waiting[0]), q.waiting.slice(1).map((p) => element("div", null, place(p)))],
})), "There are no locks or elections.")];

// lines shows the first ones of a list.
const lines = (list, most, format, total = list.length) =>
  list.slice(0, most).map((one) => element("div", null, format(one))).concat(total > most ? `and ${number(total - most)} more` : []);

const revoker = (l) => element("button", {type: "button", class: "link revoke", "aria-label": `Revoke lease ${l.id}`, onclick: () => revoke(l)}, "Revoke");

// In the order of their ends, leases would change places with each renewal, under the eyes and fingers of who reads them.
const steadily = (a, b) => a.granted - b.granted || a.id.localeCompare(b.id);

const foldedRows = {leases: 10, slow: 5};
const unfolded = {leases: false, slow: false};

// fold returns the rows of a list that are shown, and unfolder the button that shows the others.
const fold = (part, list) => unfolded[part] ? list : list.slice(0, foldedRows[part]);

const unfolder = (part, {length}) => length <= foldedRows[part] ? [] : [element("button", {
  type: "button", class: "link", "aria-expanded": String(unfolded[part]), onclick: () => {
    unfolded[part] = !unfolded[part];
    showParts();
  },
}, unfolded[part] ? "Show fewer" : `Show ${number(length - foldedRows[part])} more`)];

const leases = ({leases, more}) => [
  table("Leases", ["Lease", "TTL", "Keys"], fold("leases", leases.toSorted(steadily)).map((l) => ({
    key: l.id, cells: [[l.id, may.writes && revoker(l)], `${left(l.left)} of ${span(l.granted * 1000)}`,
      lines(l.keys ?? [], 20, keyLink, (l.keys?.length ?? 0) + (l.moreKeys ?? 0))],
  })), "There are no leases."),
  ...unfolder("leases", leases),
  ...more ? [element("p", null, `${number(more)} further leases are not listed.`)] : []];

const watches = (list) => [table("Watches", ["Client", "Keys"], list.map((w) => ({
  key: w.client, cells: [[w.client, small(visible(w.user))], lines(w.ranges, 50, rangeLink)],
})), "There are no watches on this member.")];

const slow = (list) => [table("Slow requests", ["Time", "Duration", "Request", "Client", "Phases"], fold("slow", list).map((r) => ({
  key: `${r.time} ${r.client}`, cells: [
    moment(r.time), milliseconds(r.took),
    [`${r.method} `, r.keys.first && (r.truncated ? `${nameOf(decode(r.keys.first))} (truncated)` : rangeLink(r.keys)),
      small(r.error ? `failed: ${r.error}` : `${size(r.responseBytes)} response`), small(r.traceId && `trace ${r.traceId}`)],
    [r.client || "this member", small(visible(r.user))],
    r.phases.flatMap(({name, took}, i) => [i ? ", " : "", element(i ? "span" : "strong", null, `${name}\u00a0${milliseconds(took).replace(" ", "\u00a0")}`)]),
  ],
})), "There were no slow requests since this member started."), ...unfolder("slow", list)];

let all; // the latest event

export function showClients(event) {
  all = event;
  setText(byID("clients-time"), `as of ${atClock(Date.now())}`); // with many leases, updates are rare
  showParts();
}

function showParts() {
  const show = (id, part, make) => patch(byID(id), all[part] ? make(all[part]) :
    [element("p", null, part in all ? `Currently unavailable (${all.problems[part]}).` : "Not available to this user (permission denied).")]);
  show("busiest", "busiest", busiest);
  show("slow-requests", "slow", slow);
  show("locks", "leases", locks);
  show("leases", "leases", leases);
  show("watches", "watches", watches);
}
