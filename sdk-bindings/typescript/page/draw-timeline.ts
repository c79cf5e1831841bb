/**
 * Draws the timeline by day, with the newest entry first. A selected entry shows its causes and phases.
 *
 * @module
 */

import { causes, type Phase, phases } from "./changes.js";
import { type Cell, draw, facts, make } from "./elements.js";
import type { Entry, Timeline, Topic } from "./timeline.js";
import { clock, count, day, idText, span, UNKNOWN } from "./words.js";

/** The part of the timeline that the user has chosen. */
export interface Shown {
  readonly topics: ReadonlySet<Topic>;
  /** Number of entries. */
  readonly most: number;
  /** The key of the selected entry. */
  readonly selected: string | undefined;
}

/** Draws the newest entries, with a button for older ones. */
export function drawTimeline(timeline: Timeline, { topics, most, selected }: Shown): Node[] {
  const all = timeline.entries(topics);
  const rows: Node[] = [];
  let last = "";
  for (const entry of all.slice(0, most)) {
    const date = day(entry.at);
    if (date !== last) rows.push(make("li", [date], { class: "day", "data-key": date }));
    last = date;
    rows.push(row(entry, entry.key === selected));
  }
  const older = all.length - most;
  return [
    make("ol", rows),
    older > 0
      ? make("button", [`Show older entries (${older})`], { type: "button", id: "older" })
      : make("p", [endText(timeline, all.length === 0)]),
  ];
}

function endText({ isRead, isCut }: Timeline, isEmpty: boolean): string {
  if (!isRead) return isEmpty ? UNKNOWN : "Older entries are not known yet.";
  if (isEmpty) return "No entries about the selected topics.";
  return isCut ? "Older entries were dropped: 4,096 are kept." : "This is the beginning of the history.";
}

function row(entry: Entry, isSelected: boolean): HTMLElement {
  const { key, at, topic, tone, text } = entry;
  const line = [
    make("time", [clock(at)], { datetime: at.toISOString() }),
    make("span", [text], { class: `sign ${tone}` }),
    make("small", [topic]),
  ];
  const hasMore = entry.change || entry.steps || entry.facts;
  if (!hasMore) return make("li", [make("div", line, { class: "entry" })], { "data-key": key });
  const about = { type: "button", class: "entry", "data-entry": key, "aria-expanded": String(isSelected) };
  return make("li", [make("button", line, about), ...(isSelected ? [details(entry)] : [])], { "data-key": key });
}

function details({ at, change, steps, facts: more = [] }: Entry): HTMLElement {
  const rows: [string, Cell][] = more.map(([name, text]) => [name, text]);
  if (change) {
    const { view, record } = change;
    rows.push(["view", idText(view?.id ?? record?.viewId)]);
    const members = view?.members.map(({ nodeName }) => nodeName).join(", ");
    rows.push(["members", members ?? count(record?.memberCount ?? 0, "member")]);
    const attempts = view?.transition?.attempts ?? 1;
    if (attempts > 1) rows.push(["attempts", String(attempts)]);
  }
  return make(
    "div",
    [
      ...(change ? causes(change).map(({ text, seen }) => because(text, seen)) : []),
      ...(change ? [waterfall(phases(change))] : []),
      ...(steps
        ? [
            make(
              "ol",
              steps.map((step) => stepRow(step.text, step.at.getTime() - at.getTime())),
            ),
          ]
        : []),
      ...(rows.length > 0 ? [facts(rows)] : []),
    ],
    { class: "details" },
  );
}

function because(text: string, seen: readonly string[]): HTMLElement {
  const list = make(
    "ul",
    seen.map((one) => make("li", [one])),
  );
  return make("div", [make("b", [text]), ...(seen.length > 0 ? [list] : [])], { class: "cause" });
}

function stepRow(text: string, afterMs: number): HTMLElement {
  return make("li", [make("small", [`+${span(afterMs)}`], { class: "after" }), text]);
}

/** Draws the phases as bars, one below the other, on one time scale. */
function waterfall(all: readonly Phase[]): HTMLElement {
  if (all.length === 0) return make("p", ["The agents do not remember how long each phase took."]);
  const whole = Math.max(...all.map(({ startMs, ms }) => startMs + ms), 1);
  const percent = (ms: number) => `${((ms / whole) * 100).toFixed(2)}%`;
  const rows = all.map(({ name, startMs, ms }) => {
    const bar = draw("rect", { x: percent(startMs), width: percent(ms), height: "8", y: "2", rx: "2" });
    const mark = draw("rect", { x: percent(startMs), width: "2", height: "8", y: "2" });
    return make("tr", [
      make("th", [name], { scope: "row" }),
      make("td", [span(ms)]),
      make("td", [draw("svg", { height: "12", "aria-hidden": "true" }, [bar, mark])]),
    ]);
  });
  return make("table", [make("tbody", rows)], { class: "phases" });
}
