// Converts between a place in the Keys view and the address bar: #keys?prefix=shop/&key=shop/price
//
// A place has these fields, in base64: prefix (the listed folder), key (the open key), search (the text that the listed keys contain), and
// first and end (the range that a restricted user may read). Keys are bytes and need not be UTF-8, which rules out URLSearchParams.

const fields = ["prefix", "key", "search", "first", "end"];

const escaped = (base64) => atob(base64).replace(/[^\w./~:@-]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
const unescaped = (text) => btoa(text.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16))));

// foldersAbove returns the folders that contain a key or a folder, outermost first. As on the server, a leading slash is part of a name.
export function foldersAbove(base64) {
  const key = atob(base64 ?? ""), above = [];
  for (let at = key.indexOf("/", 1); at > 0 && at < key.length - 1; at = key.indexOf("/", at + 2)) {
    above.push(btoa(key.slice(0, at + 1)));
  }
  return above;
}

const parent = (key) => foldersAbove(key).at(-1) ?? "";

// addressOf omits the prefix if it is the folder of the key.
export function addressOf(place) {
  const given = fields.filter((name) => name === "prefix" ? (place.prefix ?? parent(place.key)) !== parent(place.key) : place[name]);
  return `#keys${given.length ? "?" : ""}${given.map((name) => `${name}=${escaped(place[name])}`).join("&")}`;
}

// placeOf takes location.hash, which is always ASCII. It ignores unknown parameters.
export function placeOf(hash) {
  const place = Object.fromEntries(fields.map((name) => {
    const found = new RegExp(`^#keys\\?(?:[^&]*&)*?${name}=([^&]*)`).exec(hash);
    return [name, found && unescaped(found[1])];
  }));
  place.prefix ??= parent(place.key);
  fields.forEach((name) => place[name] ??= "");
  return place;
}
