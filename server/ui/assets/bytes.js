// Keys and values are bytes, and come as base64. What is shown of them is text in which nothing hides.

// An empty one may be null.
export const decode = (base64) => Uint8Array.from(atob(base64 ?? ""), (c) => c.charCodeAt(0));

export const encode = (text) => btoa(Array.from(new TextEncoder().encode(text), (b) => String.fromCharCode(b)).join(""));

const strict = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true});

// textOf returns bytes as text, or null if they are none.
export function textOf(bytes) {
  try {
    const text = strict.decode(bytes);
    return /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

const hidden = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Co}\p{Cn}]/gu;

const escaped = (c) => {
  const code = c.codePointAt(0);
  return code < 0x80 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u{${code.toString(16)}}`;
};

// nameOf shows a key: control characters, and those that turn the direction of text, are written out.
export function nameOf(bytes) {
  try {
    return strict.decode(bytes).replace(hidden, escaped);
  } catch {
    return Array.from(bytes, (b) => b >= 0x20 && b < 0x7f ? String.fromCharCode(b) : `\\x${b.toString(16).padStart(2, "0")}`).join("");
  }
}

// isPrefix tells whether a range has just the keys that begin with its first one.
export function isPrefix({first, end}) {
  const next = decode(first), to = decode(end);
  next[next.length - 1]++;
  return next.length === to.length && next.every((b, i) => b === to[i]);
}

// rangeName takes a range as the API has it: without an end it is one key, and the end "\0" is that of the store.
export function rangeName({first, end}) {
  const from = nameOf(decode(first)), to = decode(end);
  if (!to.length) {
    return from;
  }
  if (to.length === 1 && to[0] === 0) {
    return from === "\\x00" ? "all keys" : `${from} and all later keys`;
  }
  return isPrefix({first, end}) ? `${from}…` : `${from} up to ${nameOf(to)}`;
}

// revealed is for values: line ends and tabs stay.
export const revealed = (text) => text.replace(hidden, (c) => c === "\n" || c === "\t" ? c : c === "\r" ? "␍" : escaped(c));

const perLine = 16;

export function hexOf(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += perLine) {
    const part = bytes.subarray(at, at + perLine);
    const hex = Array.from(part, (b) => b.toString(16).padStart(2, "0")).join(" ");
    const text = Array.from(part, (b) => b >= 0x20 && b < 0x7f ? String.fromCharCode(b) : ".").join("");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${hex.padEnd(3 * perLine)} ${text}`);
  }
  return lines.join("\n");
}
