// Shows one key with its history, and changes it where the member lets the page do so.

import {announce} from "./announce.js";
import {decode, encode, hexOf, nameOf, revealed, textOf} from "./bytes.js";
import {propose} from "./dialog.js";
import {diff} from "./diff.js";
import {byID, element, holdFocus} from "./dom.js";
import {bytes as size, number} from "./format.js";
import {ask, may} from "./server.js";

let opened = ""; // the key that is shown
let versions = [], more = 0, lost = false; // of it, the newest first
let format = "auto";
let secrets = false; // whether somebody has asked for the values of the Secret that is shown
let draft = null; // the text that somebody is about to put; null: nobody changes the key
let deleted = () => {};

// openKey shows a key. whenDeleted(key) is called if somebody deletes it here.
export async function openKey(key, whenDeleted) {
  if (key !== opened) { // a draft survives a visit to another view
    draft = null;
  }
  opened = key;
  secrets = false;
  deleted = whenDeleted;
  await reload();
  byID("key").scrollIntoView({block: "nearest"});
  if (key === opened && versions[0]) {
    announce(`${nameOf(decode(key))} is shown after the list: ${size(decode(versions[0].value).length)}.`);
  }
}

export function closeKey() {
  opened = "";
  byID("key").hidden = true;
}

async function reload() {
  versions = [];
  more = 0;
  await loadVersions();
}

async function loadVersions() {
  const key = opened;
  try {
    const h = await ask("history", {key, revision: more, decode: true});
    if (key !== opened) {
      return;
    }
    versions.push(...h.versions);
    ({more, lost} = h);
    showKey(versions[0] ? "" : "This key does not exist.");
  } catch (error) {
    if (key === opened) {
      showKey(error.message);
    }
  }
}

// showOlder goes on at the first of them, for its button is gone.
async function showOlder() {
  const known = versions.length;
  await loadVersions();
  byID("key").querySelectorAll("summary")[known]?.focus();
}

const formats = {auto: "Automatic", text: "Text", json: "JSON", hex: "Hex"};

// render returns a version's value as text. What is neither text nor JSON is shown as hex, unless text is asked for.
function render({value, yaml, redacted}) {
  if (redacted && !secrets) { // whatever the format
    return revealed(redacted.replace(/\n$/, ""));
  }
  if (yaml && format === "auto") {
    return revealed(yaml.replace(/\n$/, ""));
  }
  const data = decode(value), text = textOf(data);
  if (format === "text") {
    return revealed(new TextDecoder().decode(data));
  }
  if (format === "hex" || text === null) {
    return hexOf(data);
  }
  try {
    const parsed = JSON.parse(text);
    if (format === "json" || typeof parsed === "object") {
      return revealed(JSON.stringify(parsed, null, 2));
    }
  } catch {
    // it is no JSON
  }
  return revealed(text);
}

const button = (label, onclick, attributes) => element("button", {type: "button", onclick, ...attributes}, label);

function showKey(note) {
  const [newest] = versions;
  const restore = holdFocus();
  byID("key").hidden = false;
  byID("key").replaceChildren(
    element("h2", null, nameOf(decode(opened))),
    note && element("p", {role: "alert"}, note),
    ...newest ? [
      element("p", {class: "quiet"}, `${size(decode(newest.value).length)}, version ${number(newest.version)}, written at revision ${newest.revision}, ` +
        `created at ${newest.created}${newest.lease ? `, attached to lease ${newest.lease}` : ""}`),
      ...draft === null ? [choice(), element("pre", {tabindex: 0}, clip(render(newest))), actions(newest)] : [editor(newest)],
      element("h3", null, "History"),
      element("ol", {class: "history"}, versions.map((v, i) => change(v, versions[i + 1]))),
      more ? button("Show older versions", showOlder) :
        element("p", {class: "quiet"}, lost ? "Older versions were compacted." : `The key was created at revision ${newest.created}.`),
    ] : []);
  restore();
}

const choice = () => element("fieldset", {class: "formats"}, element("legend", {class: "unseen"}, "Show the value as"),
  Object.entries(formats).map(([name, label]) => element("label", null, element("input", {
    type: "radio", name: "format", value: name, checked: name === format,
    onchange: () => {
      format = name;
      showKey("");
      document.querySelector(`input[name=format][value=${name}]`).focus();
    },
  }), label)));

const mostEdited = 150_000; // bytes

// editable returns the text of a value, or null if a text field would change it.
function editable(value) {
  const data = decode(value), text = textOf(data);
  return text === null || text.includes("\r") || data.length > mostEdited ? null : text;
}

function actions(newest) {
  const concealed = !secrets && Boolean(newest.redacted), text = editable(newest.value);
  return element("div", {class: "buttons"},
    concealed && button("Show the hidden values", () => {
      secrets = true;
      showKey("");
      byID("key").querySelector("pre").focus();
    }),
    may.writes && !concealed && text !== null && button("Change", () => {
      draft = text;
      showKey("");
      byID("draft").focus();
    }),
    may.writes && button("Delete", () => remove(newest), {class: "harmful"}));
}

function editor(newest) {
  const field = element("textarea", {id: "draft", rows: 12, spellcheck: "false", oninput: () => {
    draft = field.value;
  }});
  field.value = draft;
  return element("form", {
    onsubmit: (event) => {
      event.preventDefault();
      const lines = diff(editable(newest.value) ?? "", draft);
      put(newest.revision, !lines ? "" : lines.some(isDifferent) ? compared(lines) : element("p", null, "The value stays the same."));
    },
  }, element("label", {for: "draft"}, "New value"), field, element("div", {class: "buttons"}, element("button", {class: "main"}, "Save"),
    button("Cancel", () => {
      draft = null;
      showKey("");
    })));
}

// put writes the draft if the key is as it was at that revision. Otherwise the key is shown as it is, and the draft stays.
const put = (revision, content) => propose({
  title: `Change ${nameOf(decode(opened))}?`, action: "Change key", content, done: "The key is changed.",
  run: () => reloadAfter(async (key) => {
    await ask("put", {key, revision, value: encode(draft)});
    draft = null;
  }),
});

const remove = ({revision}) => propose({
  title: `Delete ${nameOf(decode(opened))}?`, action: "Delete key", harmful: true, content: element("p", null, "The key will be deleted for all clients."),
  run: () => reloadAfter(async (key) => {
    await ask("delete", {key, revision});
    deleted(key);
  }),
});

async function reloadAfter(change) {
  const key = opened;
  try {
    await change(key);
  } finally {
    if (key === opened) {
      await reload();
    }
  }
}

// newKey asks for a name, which the folder begins, and a value. created() is called when the key is there.
export async function newKey(folder, created) {
  let name, text;
  const given = await propose({
    title: "New key", action: "Continue",
    content: [
      element("label", null, "Name", element("input", {name: "name", required: true, value: folder, autocapitalize: "none", autocomplete: "off", spellcheck: "false"})),
      element("label", null, "Value", element("textarea", {name: "value", rows: 8, spellcheck: "false"})),
    ],
    run: (fields) => {
      [name, text] = [fields.name.value, fields.value.value];
    },
  });
  const key = given && encode(name);
  if (given && await propose({
    title: `Create ${nameOf(decode(key))}?`, action: "Create key", content: text ? element("pre", null, clip(revealed(text))) : element("p", null, "The value is empty."),
    done: "The key is created.", run: () => ask("put", {key, revision: 0, value: encode(text)}),
  })) {
    created(key);
  }
}

const shown = 200_000; // characters of a value

const clip = (text) => text.length > shown ? `${text.slice(0, shown)}\n… ${number(text.length - shown)} more characters` : text;

// change is a version in the history, which opens to show what is different from the one before.
function change(v, before) {
  const details = element("details", null, element("summary", null, `Revision ${v.revision}`, element("span", {class: "quiet"}, ` version ${number(v.version)}`)));
  details.addEventListener("toggle", () => {
    if (details.children.length > 1) {
      return;
    }
    const lines = before && diff(render(before), render(v));
    details.append(!lines ? element("pre", {tabindex: 0}, clip(render(v))) : lines.some(isDifferent) ? compared(lines) :
      element("p", {class: "quiet"}, before.value === v.value ? "The value is the same." : "The values differ only in parts that are not shown."));
  });
  return element("li", null, details);
}

const isDifferent = ([sign]) => sign !== " ";

const compared = (lines) => element("pre", {class: "diff", tabindex: 0}, context(lines).map(([sign, line]) =>
  element(sign === "+" ? "ins" : sign === "-" ? "del" : "span", null, `${sign} ${line}\n`)));

// context leaves out what is far from any change.
function context(lines) {
  const near = (i) => lines.slice(Math.max(0, i - 3), i + 4).some(isDifferent);
  const kept = [];
  lines.forEach((line, i) => {
    if (near(i)) {
      kept.push(line);
    } else if (kept.at(-1)?.[0] !== "…") {
      kept.push(["…", ""]);
    }
  });
  return kept;
}
