// The Keys view: lists a folder or the results of a search. The address bar says what is shown, see address.js.

import {addressOf, foldersAbove, placeOf} from "./address.js";
import {decode, encode, isPrefix, nameOf, rangeName, textOf} from "./bytes.js";
import {byID, element, unseen} from "./dom.js";
import {bytes, number} from "./format.js";
import {closeKey, newKey, openKey} from "./key.js";
import {List} from "./list.js";
import {ask, may} from "./server.js";

let at = placeOf(""); // the place that is shown
let listing = 0; // counts the lists, so that a late response does not describe another one

const name = (key) => nameOf(decode(key));

// rangeOf names a permitted range that is not a prefix. Otherwise it returns nothing.
const rangeOf = ({first, end}) => first && !isPrefix({first, end}) ? rangeName({first, end: end || encode("\0")}) : undefined;

// below returns the name of a key without the folder that is listed.
function below(prefix, key) {
  const folder = atob(prefix).lastIndexOf("/") + 1;
  return nameOf(decode(key).subarray(folder)) || name(key);
}

const list = new List(byID("keys-list"), {
  load: async (next) => {
    const {prefix, search, first, end} = at, run = listing;
    try {
      const page = await ask("keys", {folder: prefix, contains: search, sizes: true, within: {first, end}, from: next ?? ""});
      if (run === listing) {
        say(summary(list.length + page.entries.length, page.next === null));
      }
      return page;
    } catch (error) {
      if (run === listing) {
        say(error.message);
      }
      throw error;
    }
  },
  render: (entry) => {
    const short = rangeOf(entry.within ?? {}) ?? below(at.prefix, entry.key);
    return [
      element("span", {class: entry.folder && "folder"}, short),
      entry.folder && element("span", {class: "quiet"}, unseen("folder with "), number(entry.count), entry.count === 1 ? " key" : " keys"),
      entry.bytes && element("span", {class: "size", title: `of which history: ${bytes(entry.historyBytes ?? 0)}`}, bytes(entry.bytes)),
    ];
  },
  open: (entry) => {
    if (entry.folder) {
      go({...at, ...entry.within, prefix: rangeOf(entry.within ?? {}) ? "" : entry.key});
    } else {
      go({...at, key: entry.key}, {key: true});
    }
  },
});

function summary(found, complete) {
  if (!at.search) {
    return found ? "" : "There are no keys here.";
  }
  if (!found) {
    return complete ? "No key in this folder contains that text." : "Searching…";
  }
  return `${complete ? "" : "At least "}${number(found)} ${found === 1 ? "key" : "keys"} found.`;
}

const say = (text) => {
  if (byID("keys-note").textContent !== text) { // a screen reader repeats every change
    byID("keys-note").textContent = text;
  }
};

let leaderKnown = true;

// Keys are read from this member alone, and not again by themselves. So the warning stays until they are read while there is a leader.
export function setLeaderKnown(known) {
  leaderKnown = known;
  if (!known) {
    byID("keys-stale").hidden = false;
  }
}

// showKeys shows the place in the address bar. It reads the list and the key if they have changed, or if reload asks for them.
export async function showKeys(reload = {}) {
  const from = at;
  at = placeOf(location.hash);
  byID("new-key").hidden = !may.writes;
  byID("to-keys").href = addressOf(at);
  const {key} = at;
  if (!key) {
    closeKey();
  }
  if (reload.list || ["prefix", "search", "first", "end"].some((field) => at[field] !== from[field])) {
    await showList();
  }
  if (key && key === at.key && (reload.key || key !== from.key)) {
    await openKey(key, (gone) => list.remove((entry) => entry.key === gone));
  }
}

// go shows a place and adds it to the browser's history.
function go(place, reload) {
  if (addressOf(place) !== location.hash) {
    history.pushState(null, "", addressOf(place));
  }
  return showKeys(reload);
}

async function showList() {
  const {prefix, search, first, end} = at, range = rangeOf(at);
  const crumbs = [
    {label: "All keys", place: {prefix: ""}},
    ...range ? [{label: range, place: {prefix: "", first, end}}] : [],
    ...[...foldersAbove(prefix), prefix].filter(Boolean).map((folder, i, all) =>
      ({label: below(all[i - 1] ?? "", folder), place: {prefix: folder, first, end}})),
    ...search ? [{label: `containing “${name(search)}”`}] : [],
  ];
  const goUp = async (place) => {
    await go({...place, key: at.key});
    byID("keys-list").focus(); // the button is gone
  };
  byID("keys-path").replaceChildren(...crumbs.map(({label, place}, i) => element("li", null, i === crumbs.length - 1 ?
    element("span", {"aria-current": "location"}, label) : element("button", {type: "button", class: "link", onclick: () => goUp(place)}, label))));
  byID("keys-list").ariaLabel = prefix || range ? `Keys and folders in ${name(prefix) || range}` : "Keys and folders";
  byID("keys-stale").hidden = leaderKnown;
  byID("size-label").hidden = Boolean(search);
  listing++;
  say("");
  await list.reset().catch(() => {}); // load has shown the error
}

// The box searches the current folder, or goes to the key of that name, or else to the keys that begin with it.
byID("find").addEventListener("submit", async (event) => {
  event.preventDefault();
  const typed = event.target.elements.text.value, text = encode(typed);
  if (event.submitter?.value === "search") {
    await go({...at, key: "", search: text}, {list: true});
    return;
  }
  const isKey = typed && !typed.endsWith("/") && await ask("history", {key: text}).then((h) => h.versions.length > 0, () => false);
  await go(isKey ? {key: text} : {prefix: text}, {list: true, key: true});
});

byID("new-key").addEventListener("click", () => newKey(textOf(decode(at.prefix)) ?? "", (key) => go({...at, key}, {list: true, key: true})));
