/**
 * Draws sessions, locks, elections, names and barriers.
 *
 * @module
 */

import { durationMs } from "@bufbuild/protobuf/wkt";
import { absentText } from "../src/core/barrier-result.js";
import type * as v1 from "../src/v1.js";
import { NameKind, NameMode } from "../src/v1.js";
import { badge, put, table } from "./elements.js";
import { type Cluster, isOwn, nameOf } from "./model.js";
import { byName, emptyText, partiesText } from "./words.js";

const MODE: Readonly<Record<number, string>> = {
  [NameMode.EXCLUSIVE]: "exclusive",
  [NameMode.SHARED]: "shared",
  [NameMode.COUNTED]: "counted",
};

/** Draws everything. */
export function drawCoordination(cluster: Cluster): void {
  const bindings = [...cluster.bindings.values()].filter((one) => !isOwn(one)).sort((a, b) => byName(a.path, b.path));
  const ofKind = (kind: NameKind) =>
    held(
      cluster,
      bindings.filter((binding) => binding.kind === kind),
    );
  put("sessions", sessions(cluster));
  put("locks", ofKind(NameKind.LOCK));
  put("elections", ofKind(NameKind.ELECTION));
  put("names", ofKind(NameKind.BINDING));
  put("barriers", barriers(cluster));
}

function sessions(cluster: Cluster): Node {
  const rows = [...cluster.sessions.values()].map((session) => [
    session.label || "-",
    session.sessionId,
    session.account,
    session.ttl ? `${durationMs(session.ttl) / 1000} s` : "",
    session.nodeName,
    [...cluster.bindings.values()]
      .filter((binding) => binding.sessionId === session.sessionId)
      .map((binding) => binding.path)
      .join(", "),
  ]);
  const none = emptyText(cluster.knowsCoordination, "No session is open.");
  return table(["label", "session", "account", "lives", "last at", "holds"], rows, none);
}

function held(cluster: Cluster, bindings: readonly v1.Binding[]): Node {
  const rows = bindings.map((binding) => [
    binding.path,
    nameOf(cluster.sessions.get(binding.sessionId) ?? { label: "", sessionId: binding.sessionId }),
    binding.token ? `${binding.token.epoch}.${binding.token.counter}` : "",
    MODE[binding.mode] ?? "",
    preview(binding.value),
  ]);
  const none = emptyText(cluster.knowsCoordination, "None is held.");
  return table(["path", "held by", "token", "mode", "value"], rows, none);
}

/** The start of a value, if the value is text. */
function preview(value: Uint8Array): string {
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(value.slice(0, 80), { stream: true });
    return value.length > 80 ? `${text}… (${value.length} bytes)` : text;
  } catch {
    return `${value.length} bytes`;
  }
}

function barriers(cluster: Cluster): Node {
  const rows = [...cluster.barriers.values()]
    .sort((a, b) => a.path.localeCompare(b.path))
    .map((barrier) => [
      barrier.path,
      partiesText(barrier.plan),
      String(barrier.generation),
      barrierBadge(barrier),
      barrier.arrivedSessionIds
        .map((id) => nameOf(cluster.sessions.get(id) ?? { label: "", sessionId: id }))
        .join(", "),
      barrier.inside || isEmpty(barrier) ? "" : missingText(barrier),
    ]);
  const none = emptyText(cluster.knowsCoordination, "Nobody waits at a barrier.");
  return table(["path", "waits for", "generation", "state", "there", "missing"], rows, none);
}

/** The number of missing participants, and those of them that are known. */
function missingText({ missing, absent }: v1.Barrier): string {
  return absent.length > 0 ? `${missing}: ${absentText(absent)}` : String(missing);
}

/** Whether nobody has entered the current generation. */
function isEmpty({ inside, arrivedSessionIds }: v1.Barrier): boolean {
  return !inside && arrivedSessionIds.length === 0;
}

function barrierBadge(barrier: v1.Barrier): Node {
  if (barrier.inside) return badge("inside", "good");
  if (barrier.open) return badge("open", "good");
  return isEmpty(barrier) ? badge("nobody waits", "plain") : badge("waiting", "busy");
}
