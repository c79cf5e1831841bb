"""Asks Pacemaker's own tools about a CIB. They work on files, and need no cluster."""

import os
import subprocess
from collections.abc import Collection, Mapping
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from cibs import NODES

NO_SUCH_VALUE = 105
"""The exit code of crm_resource for an attribute that is not set."""

Placement = Mapping[str, Collection[str]]
"""The nodes of each resource, and of each role under the name `RESOURCE:promoted`."""


class Deadlock(Exception):
    """Pacemaker cannot start the cluster, because its orders form a circle."""


def version() -> str:
    """Returns the installed version."""
    return subprocess.run(["crm_simulate", "--version"], check=True, capture_output=True, text=True).stdout.split()[1]


@dataclass(frozen=True)
class Action:
    """A call of a resource agent."""

    number: str
    resource: str
    name: str
    node: str
    values: Mapping[str, str]
    """The parameters, and the settings under names that begin with `CRM_meta_`."""


class Transition:
    """What Pacemaker would do next."""

    def __init__(self, graph: Element) -> None:
        self.fences = graph.find(".//crm_event[@operation='stonith']") is not None
        self.actions = [
            Action(op.attrib["id"], op[0].attrib["id"], op.attrib["operation"], op.attrib["on_node"], op[1].attrib)
            for op in graph.iterfind("synapse/action_set/rsc_op")
        ]
        self.inputs = {
            action.attrib["id"]: [other.attrib["id"] for other in synapse.iterfind("inputs/trigger/*")]
            for synapse in graph
            for action in synapse.iterfind("action_set/*")
        }

    def of(self, resource: str, name: str) -> list[Action]:
        """Returns the calls of one action of a resource."""
        return [action for action in self.actions if (action.resource, action.name) == (resource, name)]

    def placement(self) -> dict[str, set[str]]:
        """Returns where resources start, and where they are promoted."""
        nodes: dict[str, set[str]] = {}
        for action in self.actions:
            if action.name in ("start", "promote"):
                nodes.setdefault(action.resource + ":promoted" * (action.name == "promote"), set()).add(action.node)
        nodes.pop("pdu", None)
        return nodes

    def started_before(self, resource: str) -> set[str]:
        """Returns the resources for whose start the start of this one waits."""
        seen, queue = set(), [action.number for action in self.of(resource, "start")]
        while queue:
            if (number := queue.pop()) not in seen:
                seen.add(number)
                queue.extend(self.inputs.get(number, ()))
        return {action.resource for action in self.actions if action.number in seen and action.name == "start"} - {resource}


class Pacemaker:
    """The tools, with a CIB and a folder for their files."""

    def __init__(self, cib: Element, folder: Path) -> None:
        self.cib, self.folder = cib, folder

    def start(self, online: Collection[str] = NODES, only: Placement | None = None) -> Transition:
        """Starts a cluster of some nodes, with quorum. Each resource and role in `only` may use only those nodes."""
        cib, only = deepcopy(self.cib), only or {}
        cib.attrib.update({"have-quorum": "1", "dc-uuid": str(NODES.index(min(online)) + 1)})
        status, roles = SubElement(cib, "status"), cib.findall(".//primitive[@type='Stateful']")
        for number, node in enumerate(NODES, 1):
            state = SubElement(status, "node_state", membership(node in online), id=str(number), uname=node)
            scores = SubElement(SubElement(state, "transient_attributes", id=str(number)), "instance_attributes", id=node)
            for name in (role.attrib["id"] for role in roles):
                score = "5" if node in only.get(f"{name}:promoted", NODES) else "-INFINITY"
                SubElement(scores, "nvpair", id=f"{node}-{name}", name=f"master-{name}", value=score)
            # A constraint cannot name a member of a clone, so a clone may run wherever one of its members does.
            used = {self.outermost_clone(name) for name, nodes in only.items() if node in nodes and ":" not in name}
            banned = {self.outermost_clone(name) for name in only if ":" not in name} - used
            for name in sorted(banned):
                ban = {"id": f"ban-{name}-{node}", "rsc": name, "node": node, "score": "-INFINITY"}
                SubElement(cib.findall(".//constraints")[0], "rsc_location", ban)
        return self.simulate(cib, "--simulate", f"--save-output={self.folder}/started.xml")

    def outermost_clone(self, resource: str) -> str:
        """Returns the id of the clone that has a resource, or else its own."""
        clones = (clone for clone in self.cib.iter("clone") if clone.find(f".//primitive[@id='{resource}']") is not None)
        return next((clone.attrib["id"] for clone in clones), resource)

    def then(self, event: str) -> Transition:
        """Returns the reaction of the cluster that was started last to an option of crm_simulate."""
        return self.simulate(ElementTree.parse(self.folder / "started.xml").getroot(), "--run", event)

    def then_stop(self) -> Transition:
        """Stops all resources of the cluster that was started last."""
        cib = ElementTree.parse(self.folder / "started.xml").getroot()
        SubElement(cib.findall(".//cluster_property_set")[0], "nvpair", id="stop", name="stop-all-resources", value="true")
        return self.simulate(cib, "--run")

    def simulate(self, cib: Element, *options: str) -> Transition:
        """Runs crm_simulate."""
        source, graph = self.folder / "input.xml", self.folder / "graph.xml"
        source.write_bytes(ElementTree.tostring(cib))
        command = ["crm_simulate", "--quiet", f"--xml-file={source}", f"--save-graph={graph}", *options]
        environment = os.environ | {"CIB_shadow_dir": str(self.folder)}
        result = subprocess.run(command, check=False, capture_output=True, env=environment)
        if b"An invalid transition was produced" in result.stderr:
            raise Deadlock
        result.check_returncode()
        return Transition(ElementTree.parse(graph).getroot())

    def meta(self, resource: str, name: str) -> str | None:
        """Returns the meta attribute that is in effect, in the cluster that was started last."""
        command = ["crm_resource", "--resource", resource, "--meta", "--get-parameter", name]
        environment = os.environ | {"CIB_file": str(self.folder / "started.xml")}
        result = subprocess.run(command, check=False, capture_output=True, text=True, env=environment)
        if result.returncode != NO_SUCH_VALUE:
            result.check_returncode()
        return result.stdout.strip() or None


def membership(is_online: bool) -> dict[str, str]:
    """Returns the state of a member, or of a node that has left in order."""
    if is_online:
        return {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
    return {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"}
