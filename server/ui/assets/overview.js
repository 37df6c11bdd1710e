// How the cluster is, at a glance.

import {draw} from "./chart.js";
import {byID, element, fill, patch, prose, setText, small, unseen} from "./dom.js";
import {bytes, milliseconds, moment, number, onDate, perSecond, span} from "./format.js";
import {showLinks} from "./links.js";

export function showPicture(p) {
  setText(byID("where"), `${p.version} · etcd API ${p.etcdVersion} · connected to ${p.self}`);
  showVerdict(p);
  fill(byID("tasks"), p.tasks, (tasks) => tasks.map((t) => element("li", null,
    t.who && element("strong", null, t.who, " "), prose(t.what), t.do && element("div", {class: "quiet"}, prose(capital(t.do))),
    t.link?.startsWith("https://") && element("div", null, element("a", {href: t.link, rel: "noreferrer"}, "Read more in the manual")))));
  fill(byID("leader"), leading(p.leader), (text) => text);
  patch(byID("figures"), figures(p));
  patch(byID("members").tBodies[0], p.members.map((m) => row(m, p)));
  showLinks(p);
  fill(byID("events"), p.events ?? [], (events) => events.length ? events.map((e) =>
    element("li", {"data-key": `${e.time} ${e.text}`}, element("time", {datetime: new Date(e.time).toISOString()}, moment(e.time)), element("span", null, e.text))) :
    element("li", null, "No events since the members started."));
  now = p;
  showLoad();
}

// Right after an election no member has said since when.
function leading(leader) {
  if (!leader) {
    return "No leader";
  }
  return `${leader.name} ${leader.since ? `has been the leader for ${span(Date.now() - leader.since)}` : "is the leader"} (term ${leader.term})`;
}

export function showVerdict({state, headline, meaning}) {
  byID("verdict").className = `panel verdict ${state}`;
  setText(byID("headline"), headline);
  setText(byID("meaning"), meaning);
  byID("banner").className = `panel verdict ${state}`;
  setText(byID("banner-headline"), `${headline}.`);
  setText(byID("banner-meaning"), meaning);
  byID("health").hidden = false;
  byID("health").className = state;
  setText(byID("health"), state === "well" ? "Healthy" : headline.split(": ")[0]);
  document.title = `${{well: "✓", attention: "!", down: "✕"}[state] ?? "…"} ${headline} – QuorumKV`;
}

const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

const figure = (id, label, value, ...details) => element("div", {id}, element("dt", null, label), element("dd", null, value, details));

function figures({store, reads, failed, members}) {
  const unknown = () => sign("–", "not known");
  const slowest = members.filter((m) => m.fsync).toSorted((a, b) => b.fsync - a.fsync)[0];
  return [
    figure("quota", "Quota used", ...store ? quota(store) : [unknown()]),
    figure("key-count", "Keys", store ? number(store.keys) : unknown()),
    figure("revision", "Revision", store ? String(store.revision) : unknown()),
    figure("failed", "Errors", reads ? element("span", {class: failed ? "warn" : null}, perSecond(failed)) : unknown()),
    figure("fsync", "fsync p99", slowest ? milliseconds(slowest.fsync) : sign("–", "no writes"), small(slowest && `slowest: ${slowest.name}`)),
  ];
}

function quota({quotaUsed: used, quota: limit}) {
  if (!limit) {
    return [bytes(used), small("no quota")];
  }
  const share = used / limit;
  return [`${share > 0 && share < 0.01 ? "< 1" : Math.floor(100 * share)}%`, element("span", {class: "unit"}, ` ${bytes(used)} of ${bytes(limit)}`),
    element("progress", {class: share >= 0.95 ? "down" : share >= 0.8 ? "attention" : null, value: used, max: limit, "aria-label": "Quota used"})];
}

// shortVersion cuts at the front, because development builds differ only at the end.
const shortVersion = (v) => v.length > 16 ? `…${v.slice(-15)}` : v;

function row(m, {self, leader}) {
  const role = m.leads ? "leader" : !m.votes ? "learner" : m.answers && leader ? "follower" : "";
  return element("tr", {role: "row", "data-key": m.id},
    element("th", {role: "rowheader", scope: "row"},
      m.url && m.answers && m.name !== self ? element("a", {class: "name", href: m.url}, m.name) : element("span", {class: "name"}, m.name),
      " ", role && element("span", {class: `role ${role}`}, role), placement(m)),
    cell("Address", [m.address?.replace(/^https?:\/\//, ""), small(m.id)]), cell("State", state(m, leader)), cell("Disk", disk(m)),
    cell("fsync p99", m.fsync ? milliseconds(m.fsync) : []), cell("Certificates", certificates(m)), cell("Version", version(m)));
}

function placement({zone, priority}) {
  const text = [zone && `zone ${zone}`, priority !== undefined && `priority ${priority}`].filter(Boolean).join(", ");
  return text && element("div", {class: "placement"}, text);
}

const cell = (label, content) => element("td", {role: "cell", "data-label": label}, content);

function state(m, leader) {
  if (!m.answers) {
    return [element("span", {class: "bad"}, "unreachable"), small(`for ${span(Date.now() - m.silent)}${m.longer ? " or longer" : ""}`)];
  }
  if (!m.ready) {
    return element("span", {class: "warn"}, "not ready");
  }
  if (!leader) {
    return element("span", {class: "warn"}, "waiting for a leader");
  }
  if (m.obstacle) {
    return element("span", {class: "warn"}, m.obstacle);
  }
  if (m.behind) {
    return element("span", {class: "warn"}, `${number(m.behind)} entries behind`);
  }
  return [element("span", {class: m.problems?.length ? "warn" : "good"}, m.problems?.length ? "needs attention" : "up to date"),
    small(`running for ${span(Date.now() - m.started)}`)];
}

function disk(m) {
  if (!m.answers) {
    return [];
  }
  const scarce = m.disk && m.free / m.disk < 0.1;
  return [m.disk ? element("span", {class: scarce ? "warn" : null}, `${bytes(m.free)} free`) : "", small(`${bytes(m.file)} of data`)];
}

function certificates(m) {
  if (!m.answers) {
    return [];
  }
  if (!m.ends?.length) {
    return element("span", {class: "quiet"}, "no TLS");
  }
  const first = m.ends.reduce((a, b) => b.end < a.end ? b : a);
  return [element("span", {class: m.ends.some((e) => e.warn) ? "warn" : null}, `until ${onDate(first.end)}`), small(`${first.side}, ${first.what}`)];
}

const version = (m) => m.version ? element("span", {class: "quiet", title: m.version}, shortVersion(m.version)) : [];

let now, hour;

export function showHour(h) {
  hour = h;
  showLoad();
}

// sign stands for words, which a screen reader says in its place.
const sign = (seen, said) => [element("span", {"aria-hidden": "true"}, seen), unseen(said)];

function showLoad() {
  if (!now || !hour) {
    return;
  }
  const {reads, writes} = now, elections = (now.events ?? []).filter((e) => e.election && e.time >= hour.start);
  // The axis runs from the start of the oldest member to now. The browser's clock may be wrong, so now is kept within the current step.
  const {step} = hour, complete = hour.start + step * hour.writes.length;
  const oldest = Math.min(...now.members.map((m) => m.started || Infinity));
  const start = oldest > hour.start && oldest < hour.start + step ? oldest : hour.start;
  const end = Math.max(start + 1000, Math.min(Math.max(Date.now(), complete), complete + step));
  // Until the current value is known, a curve stays at its last value.
  const past = (values, latest = values.at(-1) ?? 0) => ({
    start, end, elections,
    points: [...values.map((value, i) => ({time: Math.max(start, hour.start + (i + 0.5) * step), value})), {time: end, value: latest}],
  });
  byID("legend").hidden = !elections.length;
  draw(byID("writes"), "Writes", writes ? perSecond(writes.perSecond) : sign("…", "not known yet"), past(hour.writes, writes?.perSecond), perSecond);
  draw(byID("reads"), "Reads", reads ? perSecond(reads.perSecond) : sign("…", "not known yet"), past(hour.reads, reads?.perSecond), perSecond);
  const slow = writes || reads ? Math.max(writes?.slow ?? 0, reads?.slow ?? 0) : undefined;
  draw(byID("slow"), "p99 latency", slow ? milliseconds(slow) : sign("–", "no requests"), past(hour.slow, slow), (ms) => ms ? milliseconds(ms) : "none");
}
