// Connects the page with its member, and says so when that does not answer.

import {announce, announceCluster} from "./announce.js";
import {showClients} from "./clients.js";
import {byID, element, fill, focusOn} from "./dom.js";
import {drillRuns, showDrill, showDrills} from "./drills.js";
import {atClock} from "./format.js";
import {setLeaderKnown, showKeys} from "./keys.js";
import {showHour, showPicture, showVerdict} from "./overview.js";
import {ask, follow, may, Refused, renew, token} from "./server.js";

let last; // the newest picture
let heard = 0; // when it came

const views = {overview: () => {}, keys: () => showKeys({list: true, key: true}), clients: () => {}, drills: showDrills};
let view = ""; // that is shown; "": none

function namedView() {
  const [name] = location.hash.slice(1).split("?");
  return Object.hasOwn(views, name) ? name : "overview";
}

// showView shows what the address names.
function showView() {
  if (namedView() === view) {
    return;
  }
  view = namedView();
  for (const name in views) {
    byID(`view-${name}`).hidden = name !== view;
    document.querySelector(`#views a[href^="#${name}"]`).ariaCurrent = name === view ? "page" : null;
  }
  byID("banner").hidden = view === "overview"; // which has the whole verdict
  views[view]();
  adjustStream();
}

// The member gathers what clients hold only while somebody looks at it.
const looksAtClients = () => namedView() === "clients" && !document.hidden;
let withClients = false; // of the stream that is open

function adjustStream() {
  if (withClients !== looksAtClients()) {
    renew();
  }
}

document.addEventListener("visibilitychange", adjustStream);

// Who cannot see that another view is shown hears its heading, and goes on from there.
const enterView = () => focusOn(document.querySelector(`#view-${view} h1`));

window.addEventListener("hashchange", () => {
  if (view && view !== namedView()) {
    showView();
    enterView();
  } else if (view === "keys") {
    showKeys();
  }
});

let entering = false; // somebody has logged in, and waits for the first picture

function show(event, data) {
  if (event === "page") {
    Object.assign(may, {writes: data.writes, scenarios: data.scenarios});
    byID("drill").hidden = true; // until the member says that there is one
  }
  showView();
  byID("login").hidden = true;
  byID("logout").hidden = !token.get();
  heard = Date.now();
  document.body.classList.remove("old");
  if (event === "picture") {
    last = data;
    showPicture(data);
    setLeaderKnown(Boolean(data.leader));
    if (view !== "drills" || !drillRuns()) { // a drill tells its faults itself
      announceCluster(data, data.members.find((m) => m.leads && m.answers)?.name ?? "");
    }
    if (entering) {
      entering = false;
      announce("You are logged in.");
      enterView();
    }
  } else if (event === "page") {
    byID("views").hidden = !data.inside; // an address for metrics shows no keys
  } else if (event === "hour") {
    showHour(data);
  } else if (event === "drill") {
    showDrill(data);
  } else if (event === "clients") {
    showClients(data);
  }
}

// showLost keeps what was known, says how old it is, and leads to the other members.
function showLost(why) {
  showView();
  const verdict = {
    state: "down", headline: last ? `${last.self} is unreachable from this browser` : "This member is unreachable",
    meaning: last ? `Showing data from ${atClock(heard)}. The other members may still be healthy.` : why,
  };
  showVerdict(verdict);
  setLeaderKnown(false);
  announceCluster(verdict, "");
  if (!last) {
    return;
  }
  document.body.classList.add("old");
  fill(byID("tasks"), [last.members.map((m) => m.url), why], () => element("li", null, "Open the web UI of another member: ",
    last.members.filter((m) => m.url && m.name !== last.self).flatMap((m, i) => [i ? ", " : "", element("a", {href: m.url}, m.name)])));
}

// showLoginElsewhere replaces the login form on the metrics port, to which no password should be sent.
function showLoginElsewhere() {
  showView();
  const verdict = {
    state: "down", headline: "Authentication is required",
    meaning: "This is the metrics port, which has no login. Open the web UI on the client port.",
  };
  showVerdict(verdict);
  setLeaderKnown(false);
  announceCluster(verdict, "");
  document.body.classList.toggle("old", Boolean(last));
}

async function loggedIn() {
  if (view) { // a screen reader may miss the move of the focus while all that it was reading goes away
    announce("Authentication is required. Log in to continue.");
  }
  byID("login").hidden = false;
  byID("views").hidden = true;
  byID("logout").hidden = true;
  byID("banner").hidden = true;
  byID("health").hidden = true;
  view = "";
  document.querySelectorAll(".view").forEach((v) => {
    v.hidden = true;
  });
  byID("login").elements.name.focus();
  await new Promise((done) => byID("login").addEventListener("loggedin", done, {once: true}));
  entering = true;
}

byID("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const form = event.target;
  byID("login-error").textContent = "";
  try {
    token.set((await ask("login", {name: form.elements.name.value, password: form.elements.password.value})).token);
    form.elements.password.value = "";
    form.dispatchEvent(new Event("loggedin"));
  } catch (error) {
    byID("login-error").textContent = error.message;
    form.elements.password.select();
  }
});

byID("logout").addEventListener("click", () => {
  token.set("");
  location.reload();
});

const pause = (ms) => new Promise((done) => setTimeout(done, ms));

for (;;) {
  try {
    withClients = looksAtClients();
    await follow({clients: withClients}, show);
  } catch (error) {
    if (error instanceof Refused && error.elsewhere) {
      showLoginElsewhere();
      await pause(5000);
      continue;
    }
    if (error instanceof Refused && error.login) {
      token.set("");
      await loggedIn();
      continue;
    }
    showLost(error.message);
    await pause(1000);
  }
}
