import {announce, announcer} from "./announce.js";
import {element, holdFocus} from "./dom.js";

// propose asks before run(fields) does something. If that fails, the dialog says why and stays. It returns whether it was done, which a screen
// reader tells in the words of done.
export function propose({title, content, action, harmful, run, done}) {
  const error = element("p", {class: "error", role: "alert"});
  const restore = holdFocus();
  let succeeded = false;
  const leave = () => {
    dialog.close();
    dialog.remove();
    restore();
  };
  const go = element("button", {class: harmful ? "harmful" : "main"}, action);
  // The focus begins behind what is at stake, so a screen reader has to say that with the title.
  const stakes = [content].flat().filter((e) => e && !e.matches("label"));
  stakes.forEach((e, i) => e.setAttribute("id", `dialog-text-${i}`));
  const asks = [content].flat().some((e) => e && e.matches("label"));
  const dialog = element("dialog", { // as a plain dialog, a confirmation sometimes opens without a word from Orca
    role: asks ? null : "alertdialog", "aria-labelledby": "dialog-title", "aria-describedby": stakes.map((e) => e.id).join(" ") || null,
  }, element("form", {
    onsubmit: async (event) => {
      event.preventDefault();
      if (go.ariaDisabled) {
        return;
      }
      go.ariaDisabled = "true"; // a button that is disabled would lose the focus
      error.textContent = "";
      try {
        await run(event.target.elements);
        succeeded = true;
        leave();
        if (done) {
          announce(done);
        }
      } catch (problem) {
        error.textContent = problem.message;
      }
      go.ariaDisabled = null;
    },
  }, element("h2", {id: "dialog-title"}, title), content, error,
  element("div", {class: "buttons"}, element("button", {type: "button", onclick: leave}, "Cancel"), go)), announcer());
  dialog.querySelector("input, textarea, button").autofocus = true; // without fields: Cancel
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((ended) => dialog.addEventListener("close", () => {
    dialog.remove();
    restore();
    ended(succeeded);
  }));
}
