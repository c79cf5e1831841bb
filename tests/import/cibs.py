"""Makes a CIB of three nodes from a seed. Its sets, templates and defaults override each other."""

from collections.abc import Mapping, Sequence
from itertools import count
from random import Random
from xml.etree.ElementTree import Element, SubElement

NODES = ("n1", "n2", "n3")
TIMES = ("30", "45s", "2min", "1500ms")
SCORES = ("-INFINITY", "-INFINITY", "-30", "0", "10", "55", "120", "400", "INFINITY")
PARAMETERS = {"state": ("/run/a", "/run/b", "/run/c")}
META = {
    "resource-stickiness": ("0", "1", "40", "100", "INFINITY"),
    "migration-threshold": ("1", "3", "7", "0", "INFINITY"),
    "failure-timeout": ("0", "90", "10min"),
    "requires": ("fencing", "fencing", "quorum"),
    "target-role": ("Started",) * 15 + ("Stopped",),
}
PROPERTIES = {
    "stonith-enabled": ("true", "false", "no", "1"),
    # The installed Pacemaker may be older than this name.
    "fencing-enabled": ("true", "false"),
    "symmetric-cluster": ("true", "true", "true", "false"),
    "start-failure-is-fatal": ("true", "false"),
}

Choices = Mapping[str, Sequence[str]]


class Generator:
    """The state of one CIB."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.numbers = count(1)
        self.resources: list[str] = []
        """What a constraint may name."""
        self.promotable: list[str] = []

    def cib(self, version: str) -> Element:
        """Returns the CIB, as this version of Pacemaker would have written it."""
        root = Element("cib", {"validate-with": "pacemaker-3.9", "epoch": "1", "num_updates": "0", "admin_epoch": "0"})
        configuration = SubElement(root, "configuration")
        is_opt_in = self.properties(SubElement(configuration, "crm_config"), version)
        nodes = SubElement(configuration, "nodes")
        for number, name in enumerate(NODES, 1):
            node = SubElement(nodes, "node", id=str(number), uname=name)
            self.sets(node, "instance_attributes", {"rack": ("a", "b")}, 1.0, least=number == 1)
        self.fill(SubElement(configuration, "resources"))
        constraints = SubElement(configuration, "constraints")
        for resource in self.resources if is_opt_in else ():
            for name in self.random.sample(NODES, self.random.randint(2, 3)):
                self.add(constraints, "rsc_location", rsc=resource, node=name, score=self.random.choice(("0", "20")))
        for _ in range(self.random.randint(1, 5)):
            self.random.choice((self.location, self.location, self.colocation, self.order))(constraints)
        self.defaults(SubElement(configuration, "rsc_defaults"), META)
        self.defaults(SubElement(configuration, "op_defaults"), {"timeout": TIMES})
        return root

    def chance(self, probability: float) -> bool:
        """Returns true with this probability."""
        return self.random.random() < probability

    def add(self, parent: Element, tag: str, **attributes: str) -> Element:
        """Adds an element with a new id. A `_` in the name of an attribute stands for `-`."""
        named = {name.replace("_", "-"): value for name, value in attributes.items()}
        return SubElement(parent, tag, {"id": f"e{next(self.numbers)}"} | named)

    def pairs(self, parent: Element, tag: str, pairs: Mapping[str, str]) -> Element:
        """Adds one set."""
        element = self.add(parent, tag)
        for name, value in pairs.items():
            self.add(element, "nvpair", name=name, value=value)
        return element

    def sets(self, parent: Element, tag: str, choices: Choices, density: float = 0.3, least: int = 0) -> list[Element]:
        """Adds up to three sets, some with a score."""
        elements = []
        for _ in range(max(least, self.random.choice((0, 0, 1, 1, 2, 3)))):
            pairs = {name: self.random.choice(values) for name, values in choices.items() if self.chance(density)}
            elements.append(self.pairs(parent, tag, pairs))
            if self.chance(0.3):
                elements[-1].set("score", self.random.choice(("-1", "0", "5", "INFINITY")))
        return elements

    def properties(self, section: Element, version: str) -> bool:
        """Adds the properties, and returns whether resources may need a location to run."""
        self.pairs(section, "cluster_property_set", {"dc-version": version})
        self.sets(section, "cluster_property_set", PROPERTIES, 0.5)
        if self.chance(0.7):
            self.random.choice(list(section)).set("id", "cib-bootstrap-options")
        return section.find(".//nvpair[@name='symmetric-cluster'][@value='false']") is not None

    def defaults(self, section: Element, choices: Choices) -> None:
        """Adds defaults, some only for an agent or an operation."""
        for element in self.sets(section, "meta_attributes", choices, 0.6):
            if self.chance(0.35):
                rule = self.add(element, "rule", score="0", boolean_op=self.random.choice(("and", "or")))
                element.remove(rule)
                element.insert(0, rule)
                self.add(rule, "rsc_expression", provider=self.random.choice(("heartbeat", "pacemaker")), type="Dummy")
                if section.tag == "op_defaults":
                    self.add(rule, "op_expression", name=self.random.choice(("start", "stop", "monitor")))

    def fill(self, resources: Element) -> None:
        """Adds a fence device, a template and the resources."""
        device = SubElement(resources, "primitive", {"id": "pdu", "class": "stonith", "type": "fence_apc"})
        self.pairs(device, "instance_attributes", {"pcmk_host_map": "n1:1;n2:2,3;n3:4"})
        self.settings(
            SubElement(resources, "template", {"id": "base", "class": "ocf", "type": "Dummy"}, provider="heartbeat")
        )
        for _ in range(self.random.randint(2, 4)):
            self.random.choice((self.single, self.single, self.single, self.group, self.clone))(resources)

    def single(self, parent: Element) -> None:
        """Adds a primitive that constraints may name."""
        self.resources.append(self.primitive(parent))

    def primitive(self, parent: Element) -> str:
        """Adds a primitive, and returns its id."""
        name = self.random.choice(("r", "p_R")) + str(next(self.numbers))
        agent = {"class": "ocf", "provider": self.random.choice(("heartbeat", "pacemaker")), "type": "Dummy"}
        self.settings(SubElement(parent, "primitive", {"template": "base"} if self.chance(0.3) else agent, id=name))
        return name

    def settings(self, element: Element, actions: Sequence[str] = ("start", "stop")) -> None:
        """Adds parameters, meta attributes and operations."""
        self.sets(element, "instance_attributes", PARAMETERS, 0.8)
        self.sets(element, "meta_attributes", META)
        operations = SubElement(element, "operations")
        monitors = [("monitor", interval) for interval in ("0", "10s", "1min", "PT30S")]
        for name, interval in [(action, "0") for action in actions] + monitors:
            if self.chance(0.4):
                op = self.add(operations, "op", name=name, interval=interval)
                if self.chance(0.6):
                    op.set("timeout", self.random.choice(TIMES))
                if name != "monitor" and self.chance(0.5):
                    self.pairs(op, "meta_attributes", {"timeout": self.random.choice(TIMES)})
                    op.attrib.update({"enabled": "false"} if self.chance(0.1) else {})

    def container(self, parent: Element, tag: str) -> Element:
        """Adds a group or a clone with values for its members."""
        element = self.add(parent, tag)
        self.sets(element, "instance_attributes", PARAMETERS, 0.8)
        self.sets(element, "meta_attributes", META)
        if parent.tag == "resources":
            self.resources.append(element.attrib["id"])
        return element

    def group(self, parent: Element) -> None:
        """Adds a group. Constraints may name some of its members."""
        group = self.container(parent, "group")
        if self.chance(0.1):
            self.pairs(group, "meta_attributes", {"ordered": "false"})
        members = [self.primitive(group) for _ in range(self.random.randint(2, 3))]
        self.resources.extend(member for member in members if parent.tag == "resources" and self.chance(0.2))

    def clone(self, parent: Element) -> None:
        """Adds a clone of a primitive or a group, or a promotable one."""
        clone = self.container(parent, "clone")
        self.sets(clone, "meta_attributes", {"clone-max": ("2", "3", "5"), "interleave": ("true",), "ordered": ("false",)})
        if self.chance(0.4):
            self.pairs(clone, "meta_attributes", {"promotable": "true"})
            self.sets(clone, "meta_attributes", {"promoted-max": ("1",), "master-max": ("1", "2")})
            agent = {"class": "ocf", "provider": "pacemaker", "type": "Stateful"}
            self.settings(self.add(clone, "primitive", **agent), ("start", "stop", "promote", "demote"))
            self.promotable.append(clone.attrib["id"])
        else:
            self.random.choice((self.primitive, self.primitive, self.group))(clone)

    def location(self, constraints: Element) -> None:
        """Adds a score for a node, or for the nodes that a rule selects."""
        resource, score = self.random.choice(self.resources), self.random.choice(SCORES)
        if self.chance(0.7):
            self.add(constraints, "rsc_location", rsc=resource, node=self.random.choice(NODES), score=score)
            return
        rule = self.add(self.add(constraints, "rsc_location", rsc=resource), "rule", score=score)
        attribute, value = self.random.choice((("rack", "a"), ("rack", "B"), ("#uname", "n2")))
        self.add(rule, "expression", attribute=attribute, operation=self.random.choice(("eq", "ne")), value=value)

    def colocation(self, constraints: Element) -> None:
        """Adds a mandatory colocation, together or apart."""
        score = self.random.choice(("INFINITY", "INFINITY", "INFINITY", "-INFINITY"))
        if self.chance(0.2):
            self.resource_sets(self.add(constraints, "rsc_colocation", score=score))
            return
        own, other = self.random.sample(self.resources, 2)
        element = self.add(constraints, "rsc_colocation", rsc=own, with_rsc=other, score=score)
        if other in self.promotable and self.chance(0.7):
            element.set("with-rsc-role", "Promoted")

    def order(self, constraints: Element) -> None:
        """Adds a mandatory or optional order."""
        kind = self.random.choice(("Mandatory", "Mandatory", "Optional"))
        if self.chance(0.2):
            self.resource_sets(self.add(constraints, "rsc_order", kind=kind))
            return
        first, then = self.random.sample(self.resources, 2)
        # Pacemaker 2.1.5 loses a mandatory order that follows an optional one for the same resources.
        if constraints.find(f"rsc_order[@first='{first}'][@then='{then}']") is not None:
            return
        element = self.add(constraints, "rsc_order", first=first, then=then, kind=kind)
        if first in self.promotable and self.chance(0.7):
            element.attrib.update({"first-action": "promote", "then-action": "start"})
        elif self.chance(0.1):
            element.attrib.update({"first-action": "stop"} if self.chance(0.5) else {"symmetrical": "false"})

    def resource_sets(self, constraint: Element) -> None:
        """Adds one or two sets."""
        members = self.random.sample(self.resources, min(len(self.resources), 3))
        split = self.random.randrange(len(members))
        for part in filter(None, (members[:split], members[split:])):
            element = self.add(constraint, "resource_set", sequential=self.random.choice(("true", "true", "false")))
            element.extend(Element("resource_ref", id=member) for member in part)
