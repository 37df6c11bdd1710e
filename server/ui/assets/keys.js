// Looks at what clients have stored, a folder at a time.

import {decode, encode, isPrefix, nameOf, rangeName, textOf} from "./bytes.js";
import {byID, element, unseen} from "./dom.js";
import {number} from "./format.js";
import {newKey, openKey} from "./key.js";
import {List} from "./list.js";
import {ask, may} from "./server.js";

let path = []; // of folders, from the outermost: {key, within}, and the name if it is a range

const last = () => path.at(-1) ?? {key: "", within: {first: "", end: ""}};

// rangeOf names a right to keys that need not begin with the first of them. Of other entries it returns nothing.
const rangeOf = ({within}) => within && !isPrefix(within) ? rangeName({first: within.first, end: within.end || encode("\0")}) : undefined;

const list = new List(byID("keys-list"), {
  load: (next) => ask("keys", {folder: last().key, within: last().within, from: next ?? ""}),
  render: (entry) => {
    const name = nameOf(decode(entry.key));
    const short = rangeOf(entry) ?? (name.slice(nameOf(decode(last().key)).length) || name);
    return entry.folder ? [element("span", {class: "folder"}, short), element("span", {class: "quiet"},
      unseen("folder with "), number(entry.count), unseen(entry.count === 1 ? " key" : " keys"))] : [element("span", null, short)];
  },
  open: (entry) => {
    if (entry.folder) {
      const name = rangeOf(entry);
      enter([...path, {key: name ? "" : entry.key, within: entry.within ?? last().within, name}]);
    } else {
      show(entry.key);
    }
  },
});

let leaderKnown = true;

// Keys are read from this member alone, and not again by themselves. So the warning stays until they are read while there is a leader.
export function setLeaderKnown(known) {
  leaderKnown = known;
  if (!known) {
    byID("keys-stale").hidden = false;
  }
}

export function showKeys() {
  byID("new-key").hidden = !may.writes;
  return enter(path);
}

const show = (key) => openKey(key, (gone) => list.remove((entry) => entry.key === gone));

byID("new-key").addEventListener("click", () => newKey(textOf(decode(last().key)) ?? "", async (key) => {
  await enter(path);
  show(key);
}));

// goUp leads to the list, for the button that was pressed is gone then.
async function goUp(depth) {
  await enter(path.slice(0, depth));
  byID("keys-list").focus();
}

async function enter(to) {
  path = to;
  byID("keys-list").ariaLabel = path.length ? `Keys and folders in ${last().name ?? nameOf(decode(last().key))}` : "Keys and folders";
  const crumbs = [{key: "", within: undefined}, ...path];
  byID("keys-path").replaceChildren(...crumbs.map((at, i) => {
    const above = i ? nameOf(decode(crumbs[i - 1].key)) : "";
    const name = i ? at.name ?? (nameOf(decode(at.key)).slice(above.length) || "(all)") : "All keys";
    return element("li", null, i === crumbs.length - 1 ? element("span", {"aria-current": "location"}, name) :
      element("button", {type: "button", class: "link", onclick: () => goUp(i)}, name));
  }));
  say("");
  byID("keys-stale").hidden = leaderKnown;
  try {
    await list.reset();
    say(list.length ? "" : "There are no keys here.");
  } catch (error) {
    say(error.message);
  }
}

const say = (text) => {
  byID("keys-note").textContent = text;
};
