/**
 * Texts for times, names and numbers.
 *
 * @module
 */

import { durationMs } from "@bufbuild/protobuf/wkt";
import type * as v1 from "../src/v1.js";

/** A duration. */
export function span(ms: number): string {
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1000) return `${ms.toFixed(0)} ms`;
  return ms < 60_000 ? `${(ms / 1000).toFixed(1)} s` : age(ms);
}

/** A duration that continues, without decimals that would change all the time. */
export function age(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes} min ${seconds % 60} s`;
  const hours = Math.floor(minutes / 60);
  return hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** A view id, as in all outputs of the project. */
export function idText(id: v1.ViewId | undefined): string {
  return id ? `${id.incarnation}@${id.controller}` : "none";
}

/** Number of names in a list before the rest is counted. */
const MOST_NAMED = 4;
const names = new Intl.Collator("en", { numeric: true });

/** Compares names, with n2 before n10. */
export function byName(a: string, b: string): number {
  return names.compare(a, b);
}

/** A list of names, such as "n1, n2 and n3". A long list ends with the number of the others. */
export function listing(all: readonly string[]): string {
  const isLong = all.length > MOST_NAMED + 1;
  const shown = isLong ? [...all.slice(0, MOST_NAMED), `${all.length - MOST_NAMED} more`] : all;
  return shown.length < 2 ? (shown[0] ?? "") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

/** A number with its noun, such as "1 member" or "3 members". */
export function count(number: number, thing: string): string {
  return `${number} ${thing}${number === 1 ? "" : "s"}`;
}

/** The participants of a barrier's plan, such as "2 to 8 sessions"; empty for a kind that is not known. */
export function partiesText(plan: v1.BarrierPlan | undefined): string {
  const parties = plan?.parties;
  switch (parties?.case) {
    case "count":
      return count(parties.value, "session");
    case "members": {
      const labels = Object.entries(parties.value.labels).map(([label, value]) => `${label}=${value}`);
      return labels.length > 0 ? `members with ${labels.sort().join(", ")}` : "all members";
    }
    case "group":
      return `group ${parties.value.name}`;
    case "rendezvous": {
      const { least, most, lastCall } = parties.value;
      const size = `rendezvous of ${least === most ? "" : `${least} to `}${count(most, "session")}`;
      return lastCall ? `${size}, last call ${span(durationMs(lastCall))}` : size;
    }
    default:
      return "";
  }
}

/** The local time of day. */
export function clock(at: Date): string {
  return [at.getHours(), at.getMinutes(), at.getSeconds()].map((part) => String(part).padStart(2, "0")).join(":");
}

const DAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];

/** The local date, such as "Thu, 2026-12-24". */
export function day(at: Date): string {
  const numbers = [at.getFullYear(), at.getMonth() + 1, at.getDate()];
  const date = numbers.map((part) => String(part).padStart(2, "0")).join("-");
  return `${DAYS[at.getDay()]}, ${date}`;
}

/** The difference between the local time and UTC, such as "UTC+01:00". */
export function zone(at: Date): string {
  const minutes = -at.getTimezoneOffset();
  if (minutes === 0) return "UTC";
  const parts = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60].map((part) =>
    String(part).padStart(2, "0"),
  );
  return `UTC${minutes < 0 ? "-" : "+"}${parts.join(":")}`;
}

/** Text in place of something that the agent has not reported yet. */
export const UNKNOWN = "Not known yet.";

/** The text for an empty list, which says that there is nothing only if that is known. */
export function emptyText(isKnown: boolean, none: string): string {
  return isKnown ? none : UNKNOWN;
}
