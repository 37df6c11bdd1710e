import {element, patch, setAttribute} from "./dom.js";

const height = 32; // of a row, as in page.css
const spare = 10; // rows beyond the visible ones

// List shows any number of entries: only rows that can be seen are in the page. It has one place in the order of the keyboard; arrows, Home, End
// and the Page keys move in it, and Enter opens.
export class List {
  #box; #rows; #load; #render; #open;
  #entries = []; #next; #active = 0; #loading = false; #run = 0;

  // load(next) returns {entries, next}, next being null at the end. render(entry) returns the content of a row.
  constructor(box, {load, render, open}) {
    this.#box = box;
    this.#load = load;
    this.#render = render;
    this.#open = open;
    this.#rows = element("div", {class: "rows", role: "presentation"});
    box.replaceChildren(this.#rows);
    box.addEventListener("scroll", () => this.#draw());
    box.addEventListener("keydown", (event) => this.#key(event));
    box.addEventListener("focus", () => this.#draw());
    new ResizeObserver(() => this.#draw()).observe(box);
  }

  async reset() {
    const run = ++this.#run;
    this.#entries = [];
    this.#next = undefined;
    this.#active = 0;
    this.#loading = false;
    this.#rows.replaceChildren(); // the rows of the previous list must not be opened while this one loads
    this.#box.scrollTop = 0;
    await this.#more(run);
  }

  // remove takes out the entries for which is(entry) holds.
  remove(is) {
    this.#entries = this.#entries.filter((entry) => !is(entry));
    this.#active = Math.max(0, Math.min(this.#active, this.#entries.length - 1));
    this.#draw();
  }

  get length() {
    return this.#entries.length;
  }

  async #more(run) {
    if (this.#loading || this.#next === null) {
      return;
    }
    this.#loading = true;
    try {
      const {entries, next} = await this.#load(this.#next);
      if (run !== this.#run) {
        return; // another list is shown by now
      }
      this.#entries.push(...entries);
      this.#next = next;
    } finally {
      if (run === this.#run) {
        this.#loading = false;
      }
    }
    this.#draw();
  }

  #draw() {
    const first = Math.max(0, Math.floor(this.#box.scrollTop / height) - spare);
    const last = Math.min(this.#entries.length, Math.ceil((this.#box.scrollTop + this.#box.clientHeight) / height) + spare);
    this.#rows.style.height = `${this.#entries.length * height}px`;
    const id = (at) => `${this.#box.id}-${this.#run}-${at}`; // a screen reader speaks when the active one is another
    patch(this.#rows, this.#entries.slice(first, last).map((entry, i) => {
      const at = first + i;
      const row = element("div", {
        class: at === this.#active ? "row active" : "row", role: "option", id: id(at), "data-key": id(at), "aria-selected": String(at === this.#active),
        "aria-posinset": at + 1, "aria-setsize": this.#next === null ? this.#entries.length : -1,
        onclick: () => {
          this.#active = at;
          this.#draw();
          this.#open(entry);
        },
      }, this.#render(entry));
      row.style.top = `${at * height}px`;
      return row;
    }));
    if (this.#entries.length) {
      setAttribute(this.#box, "aria-activedescendant", id(this.#active));
    } else {
      this.#box.removeAttribute("aria-activedescendant");
    }
    if (last + 3 * spare > this.#entries.length) {
      this.#more(this.#run).catch(() => {}); // scrolling on tries again
    }
  }

  #key(event) {
    const page = Math.max(1, Math.floor(this.#box.clientHeight / height) - 1);
    const moves = {ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -Infinity, End: Infinity};
    if (event.key === "Enter" && this.#entries[this.#active]) {
      event.preventDefault();
      this.#open(this.#entries[this.#active]);
    } else if (event.key in moves) {
      event.preventDefault();
      this.#active = Math.max(0, Math.min(this.#entries.length - 1, this.#active + moves[event.key]));
      const top = this.#active * height;
      this.#box.scrollTop = Math.min(top, Math.max(this.#box.scrollTop, top + height - this.#box.clientHeight));
      this.#draw();
    }
  }
}
