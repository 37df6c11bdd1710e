// Tells screen readers what has happened. It has a place of its own, for one in a view is silent while another view is shown.

import {byID, element} from "./dom.js";

const kept = 10_000; // ms; after that, who reads the page does not find old news in it

export function announce(text) {
  const line = element("p", null, text);
  (document.querySelector("dialog[open] [aria-live]") ?? byID("announcements")).append(line);
  setTimeout(() => line.remove(), kept);
}

// announcer returns the place for a dialog, which hides the page's own. What is left there would be told again when the dialog is closed.
export function announcer() {
  byID("announcements").replaceChildren();
  return element("div", {class: "unseen", "aria-live": "polite"});
}

// An election goes through several verdicts. Only its result is told, unless it takes longer than this, in ms.
const election = 4000;

let told; // {verdict, leader}
let newest, waiting;

// announceCluster tells a verdict that is new, and a new leader. leader is the name of one that answers, or "" while there may be an election.
export function announceCluster({state, headline, meaning, delayed}, leader) {
  newest = {verdict: `${headline}. ${meaning}`, leader};
  told ??= {verdict: state === "well" ? newest.verdict : "", leader};
  if (leader && !delayed) { // a new leader has not heard from its followers yet
    tell();
  } else {
    waiting ??= setTimeout(tell, election);
  }
}

function tell() {
  clearTimeout(waiting);
  waiting = undefined;
  const {verdict, leader} = newest;
  const news = [verdict !== told.verdict && verdict, leader && leader !== told.leader && `${leader} is the new leader.`].filter(Boolean);
  told = {verdict, leader: leader || told.leader};
  if (news.length) {
    announce(news.join(" "));
  }
}
