/**
 * Actions of operators: their buttons, and the confirmations that say what will happen.
 *
 * @module
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as v1 from "../src/v1.js";
import { ServiceIntent } from "../src/v1.js";
import type { Client } from "../src/web/index.js";
import type { Access } from "./access.js";
import { confirm, input, type Question, select } from "./dialog.js";
import { make } from "./elements.js";
import type { Cluster } from "./model.js";
import type { Standing } from "./services.js";
import { byName, listing } from "./words.js";

/** An action, by the text of its button. */
export type Verb = "Start" | "Stop" | "Move" | "Drain" | "Undrain";

interface Plan extends Pick<Question, "text" | "fields"> {
  request(value: (name: string) => string): MessageInitShape<typeof v1.ControlServiceRequestSchema>["action"] & {};
}

/** The buttons for a service; none without the right. */
export function serviceActions(access: Access, { name, defined, instances }: Standing): Node[] {
  if (!access.mayOperate(name) || !defined || defined.intent === ServiceIntent.DISABLED) return [];
  if (defined.intent !== ServiceIntent.RUN) return buttons(name, ["Start"]);
  const isMovable = defined.service?.placement?.count.case !== "everyMember" && instances.some(({ wanted }) => wanted);
  return buttons(name, isMovable ? ["Stop", "Move"] : ["Stop"]);
}

/** The button for a node; none without the right. */
export function nodeActions({ access, services }: Cluster, name: string): Node[] {
  return access.mayOperate() ? buttons(name, [services.drained.has(name) ? "Undrain" : "Drain"]) : [];
}

function buttons(target: string, verbs: readonly Verb[]): Node[] {
  const shown = verbs.map((verb) =>
    make("button", [verb], {
      type: "button",
      class: "action",
      "data-verb": verb,
      "data-target": target,
      "aria-label": `${verb} ${target}`,
    }),
  );
  return [make("div", shown, { class: "actions" })];
}

/** Asks for a confirmation, and then sends the action to the agent. */
export function operate(client: Client, cluster: Cluster, verb: Verb, target: string): void {
  const { request, ...shown } = plan(cluster, verb, target);
  confirm({
    ...shown,
    title: `${verb} ${target}?`,
    verb,
    unanswered: "The action may still take effect.",
    act: (value) => client.call(({ recovery }, how) => recovery.controlService({ action: request(value) }, how)),
  });
}

function plan({ services, members }: Cluster, verb: Verb, target: string): Plan {
  const running = services.recovery?.instances.filter(({ wanted }) => wanted) ?? [];
  const own = running.filter(({ service }) => service === target);
  const dependents = services.dependents(target);
  const sentence = (start: string, names: readonly string[]): string =>
    names.length > 0 ? ` ${start} ${listing(names)}.` : "";
  switch (verb) {
    case "Start":
      return {
        text: `The cluster starts ${target} where its placement allows, once the services that it requires are ready.`,
        request: () => ({ case: "start", value: target }),
      };
    case "Stop":
      return {
        text: `All instances of ${target} stop, and stay stopped until an operator starts the service.${sentence("Services that depend on it stop, too:", dependents)}`,
        request: () => ({ case: "stop", value: target }),
      };
    case "Move": {
      const free = [...members].filter(
        (name) => !services.drained.has(name) && own.every(({ nodeName }) => nodeName !== name),
      );
      return {
        text:
          free.length === 0
            ? `No node can take ${target}: every member runs it already, or is drained.`
            : `The instance stops, and then starts on the chosen node. It is unavailable in between, and does not return by itself.${sentence("Services that depend on it may restart or move, too:", dependents)}`,
        fields: [
          select(
            "Instance",
            "instance",
            own.map(({ instance, nodeName }) => [String(instance), `${instance} on ${nodeName}`]),
          ),
          select(
            "To node",
            "node",
            free.sort(byName).map((name) => [name, name]),
          ),
        ],
        request: (value) => ({
          case: "move",
          value: { service: target, instance: Number(value("instance")), nodeName: value("node") },
        }),
      };
    }
    case "Drain": {
      const there = running.filter(({ nodeName }) => nodeName === target).map(({ service }) => service);
      return {
        text: `The services on ${target} stop, and start on other nodes where they can. No service starts on ${target} until it is undrained. The node stays a member.${sentence("It now runs", there)}`,
        fields: [input("Reason (optional)", { name: "reason", maxlength: "256" })],
        request: (value) => ({ case: "drain", value: { nodeName: target, reason: value("reason") } }),
      };
    }
    case "Undrain":
      return {
        text: `Services may run on ${target} again. Those for every member start there, and those with failback may move back.`,
        request: () => ({ case: "undrain", value: target }),
      };
  }
}
