// Starts a drill, and shows how it goes. It runs in the member, so it goes on without the page.

import {announce} from "./announce.js";
import {propose} from "./dialog.js";
import {byID, element, fill, focusOn, patch, small, unseen} from "./dom.js";
import {milliseconds, number} from "./format.js";
import {ask, may} from "./server.js";

let token = ""; // of the drills; gone with this tab

let running = false;

export const drillRuns = () => running;

export function showDrills() {
  fill(byID("scenarios"), [may.scenarios, running], ([scenarios]) => scenarios ? scenarios.map((s) => element("li", null,
    element("div", null, element("strong", null, s.title), element("div", {class: "quiet"}, sentence(s.short))),
    element("button", {type: "button", "aria-label": `Start ${s.title}`, disabled: running, onclick: () => start(s)}, "Start"))) :
    element("li", null, element("p", null, "Drills are disabled. Start the members with ", element("code", null, "--enable-drills"), " to enable them. ",
      element("code", null, "quorumctl drill failover --local 3"), " runs a drill on a temporary cluster.")));
}

const sentence = (text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

const about = (ms) => ms < 90_000 ? `${Math.round(ms / 5000) * 5} s` : `${Math.round(ms / 60_000)} min`;

async function start(s) {
  const lasts = element("span");
  const say = (rounds) => {
    lasts.textContent = `The drill takes about ${about(s.first + rounds * s.each)}.`;
  };
  say(s.rounds);
  const started = await propose({
    title: `${s.title}: inject faults into this cluster?`, action: "Start the drill", harmful: true,
    content: [
      element("p", null, s.does),
      element("p", null, "The faults affect your applications. The drill's own clients write to the cluster and check that no data is lost. ", lasts,
        " It continues if you close this page, and you can stop it at any time."),
      element("label", null, "Rounds", element("input", {
        name: "rounds", type: "number", min: 1, max: 100, required: true, value: s.rounds, oninput: (event) => say(Number(event.target.value)),
      })),
      element("label", null, "Drill token (--drills-token, or from cluster.quorumkv/env)",
        element("input", {name: "token", type: "password", autocomplete: "one-time-code", required: true, value: token})),
    ],
    run: async (fields) => {
      token = fields.token.value;
      await ask("drill", {scenario: s.name, rounds: Number(fields.rounds.value), token});
    },
  });
  if (started) {
    focusOn(document.querySelector("#view-drills h1")); // the drill is shown behind it
  }
}

const words = {passed: ["passed", "well"], missed: ["did not pass", "attention"], violated: ["failed", "down"], interrupted: ["ended early", ""]};

export function showDrill(d) {
  const [word, state] = d.failure ? ["could not run", "down"] : words[d.verdict] ?? ["", ""];
  const title = d.over ? `${d.title} ${word}` : `${d.title} is running`;
  const lost = d.lostUnknown ? "not checked" : number(d.lost ?? 0);
  announceDrill(d, title);
  running = !d.over;
  showDrills();
  byID("drill").hidden = false;
  byID("drill").className = `panel verdict ${state}`;
  patch(byID("drill"), [
    element("h1", null, title), element("p", null, d.failure || d.summary || d.fault || sentence(d.phase)),
    ...d.over ? [] : [element("progress", {max: d.expected, value: Math.min(d.elapsed, d.expected), "aria-label": "Progress"})],
    ...d.failure ? [] : [element("dl", {class: "results"},
      figure("Writes acknowledged", number(d.writes), d.over ? "" : `${number(d.perSecond)}/s`),
      figure("Writes lost", d.over ? lost : d.broken ? "a guarantee was violated" : "none so far"),
      figure("Longest write gap", milliseconds(d.gap)))],
    ...d.marks?.length ? [element("ul", {class: "marks"}, d.marks.map((m) => element("li", {class: m.kept ? "" : "warn"},
      element("span", {"aria-hidden": "true"}, m.kept ? "✓ " : "✕ "), unseen(m.kept ? "met: " : "missed: "),
      `${m.name}: ${m.value} (${m.bound.replace("<=", "at most").replace(">=", "at least")})`)))] : [],
    ...d.notes?.length ? [element("ul", null, d.notes.map((n) => element("li", null, n)))] : [],
    element("div", {class: "buttons"}, d.over ? !d.failure && element("button", {type: "button", "data-key": "save", onclick: save}, "Save the report") :
      element("button", {type: "button", class: "harmful", disabled: d.healed, onclick: () => ask("drill/end", {})}, "Stop the drill")),
    element("ol", {class: "news"}, d.news.map((n, i) =>
      element("li", {"data-key": i}, element("span", {class: "quiet"}, milliseconds(n.at)), element("span", null, n.text))).reverse()),
  ]);
}

let before = {}; // the drill as it was

// announceDrill tells the start, a broken promise and the end, and each fault to who looks at the drill. Its phases change too fast for speech.
function announceDrill(d, title) {
  const starts = !running && !d.over, ends = d.over && (running || d.failure && d.failure !== before.failure); // it may fail before it runs
  if (starts || ends) {
    announce(`${title}. ${d.failure || d.summary}`);
  }
  if (!d.over && d.broken && !before.broken) {
    announce("A guarantee was violated.");
  }
  if (!d.over && d.fault && d.fault !== before.fault && !byID("view-drills").hidden) {
    announce(d.fault);
  }
  before = d;
}

const figure = (name, value, more) => element("div", null, element("dt", null, name), element("dd", null, value, small(more)));

async function save() {
  const address = URL.createObjectURL(new Blob([await ask("drill/report", {})], {type: "text/html"}));
  element("a", {href: address, download: "drill.html"}).click();
  URL.revokeObjectURL(address);
}
