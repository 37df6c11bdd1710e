// How the cluster is, at a glance.

import {draw} from "./chart.js";
import {byID, element, fill, patch, prose, setText, small, unseen} from "./dom.js";
import {bytes, milliseconds, moment, number, onDate, span} from "./format.js";

export function showPicture(p) {
  setText(byID("where"), `${p.version} · etcd API ${p.etcdVersion} · connected to ${p.self}`);
  showVerdict(p);
  fill(byID("tasks"), p.tasks, (tasks) => tasks.map((t) => element("li", null,
    t.who && element("strong", null, t.who, " "), prose(t.what), t.do && element("div", {class: "quiet"}, prose(capital(t.do))))));
  fill(byID("leader"), leading(p.leader), (text) => text);
  patch(byID("members").tBodies[0], p.members.map((m) => row(m, p)));
  fill(byID("events"), p.events, (events) => events.length ? events.map((e) =>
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
  document.title = `${{well: "✓", attention: "!", down: "✕"}[state] ?? "…"} ${headline} – QuorumKV`;
}

const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

function row(m, {self, leader}) {
  return element("tr", {role: "row", "data-key": m.id},
    element("th", {role: "rowheader", scope: "row"},
      m.url && m.name !== self ? element("a", {class: "name", href: m.url}, m.name) : element("span", {class: "name"}, m.name),
      small(m.leads ? "leader" : !m.votes ? "learner" : m.answers && leader ? "follower" : "")),
    cell("State", state(m, leader)), cell("Disk", disk(m)), cell("Certificates", certificates(m)), cell("Version", version(m)));
}

const cell = (label, content) => element("td", {role: "cell", "data-label": label}, content);

function state(m, leader) {
  if (!m.answers) {
    return [element("span", {class: "bad"}, "unreachable"), small(`for ${span(Date.now() - m.silent)}${m.longer ? " or longer" : ""}`)];
  }
  if (m.earlier) {
    return ["reachable", small("older version, no details")];
  }
  if (!m.ready) {
    return element("span", {class: "warn"}, "not ready");
  }
  if (!leader) {
    return element("span", {class: "warn"}, "waiting for a leader");
  }
  if (m.behind) {
    return element("span", {class: "warn"}, `${number(m.behind)} entries behind`);
  }
  return [element("span", {class: m.problems?.length ? "warn" : "good"}, m.problems?.length ? "needs attention" : "up to date"),
    small(`running for ${span(Date.now() - m.started)}`)];
}

function disk(m) {
  if (!m.answers || m.earlier) {
    return [];
  }
  const scarce = m.disk && m.free / m.disk < 0.1;
  return [m.disk ? element("span", {class: scarce ? "warn" : null}, `${bytes(m.free)} free`) : "", small(`${bytes(m.file)} of data`)];
}

function certificates(m) {
  if (!m.answers || m.earlier) {
    return [];
  }
  if (!m.ends?.length) {
    return element("span", {class: "quiet"}, "no TLS");
  }
  const first = m.ends.reduce((a, b) => b.end < a.end ? b : a);
  return [element("span", {class: m.ends.some((e) => e.warn) ? "warn" : null}, `until ${onDate(first.end)}`), small(`${first.side}, ${first.what}`)];
}

const version = (m) => m.version ? element("span", {class: "quiet"}, m.version) : [];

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
  const past = (values, latest) => ({start: hour.start, step: hour.step, values: [...values, latest ?? 0]});
  const perSecond = (n) => `${n > 0 && n < 1 ? "< 1" : number(n)} per second`;
  const {reads, writes, failed} = now;
  byID("failed").hidden = !failed;
  setText(byID("failed"), failed ? `Failed requests: ${perSecond(failed)}` : "");
  draw(byID("writes"), "Writes", writes ? perSecond(writes.perSecond) : sign("…", "not known yet"), past(hour.writes, writes?.perSecond), perSecond);
  draw(byID("reads"), "Reads", reads ? perSecond(reads.perSecond) : sign("…", "not known yet"), past(hour.reads, reads?.perSecond), perSecond);
  const slow = Math.max(writes?.slow ?? 0, reads?.slow ?? 0);
  draw(byID("slow"), "p99 latency", slow ? milliseconds(slow) : sign("–", "no requests"), past(hour.slow, slow), (ms) => ms ? milliseconds(ms) : "none");
}
