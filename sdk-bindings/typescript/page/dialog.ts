/**
 * The dialog that asks before the page acts.
 *
 * @module
 */

import { NoAnswer, OutcomeUnknown } from "../src/core/errors.js";
import { make } from "./elements.js";

/** A question to the user. */
export interface Question {
  readonly title: string;
  /** What will happen. */
  readonly text: string;
  readonly fields?: readonly Node[];
  /** The text of the button that confirms. */
  readonly verb: string;
  /** What the user should know if `act` gets no answer. */
  readonly unanswered?: string;
  /** Acts, given the values of the fields by their names. If it fails, the dialog stays open and shows the error. */
  act(value: (name: string) => string): Promise<unknown>;
}

/** Shows a question until it is cancelled or carried out. */
export function confirm({ title, text, fields = [], verb, unanswered = "", act }: Question): void {
  const failure = make("p", [], { class: "bad", role: "alert" });
  // It comes first, so that it has the focus in a dialog without fields.
  const cancel = make("button", ["Cancel"], { type: "button", class: "action" });
  const submit = make("button", [verb], { type: "submit", class: "action main" });
  const buttons = make("div", [cancel, submit], { class: "actions" });
  const form = make("form", [make("h2", [title]), make("p", [text]), ...fields, failure, buttons]) as HTMLFormElement;
  const dialog = make("dialog", [form], { "aria-label": title }) as HTMLDialogElement;
  const setBusy = (isBusy: boolean): void => {
    for (const button of [cancel, submit]) button.toggleAttribute("disabled", isBusy);
  };
  cancel.addEventListener("click", () => dialog.close());
  dialog.addEventListener("cancel", (event) => {
    // A request that was sent cannot be taken back.
    if (cancel.hasAttribute("disabled")) event.preventDefault();
  });
  dialog.addEventListener("close", () => dialog.remove());
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    const values = new FormData(form);
    failure.textContent = "";
    setBusy(true);
    try {
      await act((name) => String(values.get(name) ?? ""));
      dialog.close();
    } catch (error) {
      const isUnknown = error instanceof NoAnswer || error instanceof OutcomeUnknown;
      failure.textContent = `${error instanceof Error ? error.message : error}. ${isUnknown ? unanswered : ""}`;
      setBusy(false);
    }
  });
  document.body.append(dialog);
  dialog.showModal();
}

/** A field for a text. */
export function input(label: string, attributes: Readonly<Record<string, string>>): Node {
  return make("label", [label, make("input", [], { autocomplete: "off", ...attributes })]);
}

/** A field for one of several values, each with its text. */
export function select(label: string, name: string, choices: readonly (readonly [string, string])[]): Node {
  const options = choices.map(([value, text]) => make("option", [text], { value }));
  return make("label", [label, make("select", options, { name, required: "" })]);
}
