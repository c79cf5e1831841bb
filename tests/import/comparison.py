"""Compares the import of one CIB with the answers of Pacemaker. Each method yields the differences."""

from collections.abc import Collection, Iterator
from pathlib import Path
from random import Random
from xml.etree import ElementTree

from cibs import NODES, Generator
from imported import Imported, milliseconds
from pacemaker import Pacemaker, Transition

LIMITS = {
    "start": "start_timeout",
    "stop": "stop_timeout",
    "promote": "promoted.promote_timeout",
    "demote": "promoted.demote_timeout",
}
FAILURE_TIMEOUTS = {"90": "90s", "10min": "600s"}
RELINKED = "placement.with (in the other direction|of an earlier service)"
"""The import has said that a service follows another one than in Pacemaker."""


def differ(subject: str, pacemaker: object, quorate: object) -> Iterator[str]:
    """Yields a line if two values differ."""
    if pacemaker != quorate:
        yield f"{subject}: Pacemaker has {pacemaker}, Quorate {quorate}"


class Comparison:
    """The CIB of a seed, and its import."""

    def __init__(self, seed: int, version: str, quorate: Path, folder: Path) -> None:
        folder.mkdir()
        cib = Generator(seed).cib(version)
        ElementTree.indent(cib)
        (folder / "cib.xml").write_bytes(ElementTree.tostring(cib))
        self.random = Random(seed)
        self.pacemaker, self.imported = Pacemaker(cib, folder), Imported(quorate, folder / "cib.xml")
        self.has_rivals = cib.find(".//rsc_colocation[@score='-INFINITY']") is not None
        self.resources = [name for element in cib.iter("primitive") if (name := element.attrib["id"]) != "pdu"]

    def definitions(self) -> Iterator[str]:
        """Compares what needs no agent."""
        imported = self.imported
        if imported.is_whole:
            yield from differ("the resources", sorted(self.resources), sorted(imported.services))
        start = self.pacemaker.start()
        running = sorted(start.placement().keys() & imported.services.keys())
        if not running:
            return
        stop = self.pacemaker.then_stop()
        for resource in running:
            yield from self.calls(resource, start, stop)
            yield from self.order(resource, start)
        chosen = self.random.choice(running)
        yield from self.fencing(chosen, start.of(chosen, "start")[0].node)
        yield from self.failures(chosen)
        if imported.is_whole and not self.has_rivals and not imported.says(RELINKED):
            yield from self.dependents(chosen, running)
            for resource in running:
                yield from self.preference(resource, start)

    def calls(self, resource: str, start: Transition, stop: Transition) -> Iterator[str]:
        """Compares parameters and times."""
        imported = self.imported
        values = start.of(resource, "start")[0].values
        parameters = {name: value for name, value in values.items() if not name.lower().startswith("crm_")}
        yield from differ(f"the parameters of {resource}", parameters, imported.get(resource, "ocf.parameters") or {})
        for name, key in LIMITS.items():
            for action in (start.of(resource, name) + stop.of(resource, name))[:1]:
                limit = milliseconds(imported.get(resource, key))
                yield from differ(f"{key} of {resource}", int(action.values["CRM_meta_timeout"]), limit)
        monitors = [action.values for action in start.of(resource, "monitor")]
        intervals = [int(values["CRM_meta_interval"]) for values in monitors if "CRM_meta_interval" in values]
        # A promoted instance runs only the monitors for its role.
        if imported.get(resource, "promoted") is None:
            longest = max(int(values["CRM_meta_timeout"]) for values in monitors)
            yield from differ(
                f"monitor_timeout of {resource}", longest, milliseconds(imported.get(resource, "monitor_timeout"))
            )
            interval = imported.get(resource, "health.interval")
            yield from differ(
                f"the interval of {resource}", min(intervals, default=None), interval and milliseconds(interval)
            )

    def order(self, resource: str, start: Transition) -> Iterator[str]:
        """Checks that a service starts after all that it starts after in Pacemaker."""
        if not self.imported.says("the order is only advice"):
            earlier = start.started_before(resource) - {"pdu"}
            missing = earlier - self.imported.closure(resource, "requires", "after", "placement.with")
            yield from (f"{resource} does not wait for {other}" for other in sorted(missing))

    def fencing(self, resource: str, node: str) -> Iterator[str]:
        """Compares whether a failover waits for fencing."""
        if not self.imported.get(resource, "placement.every_member"):
            fences = self.pacemaker.then(f"--node-fail={node}").fences
            expected = "required" if fences and self.pacemaker.meta(resource, "requires") != "quorum" else "none"
            yield from differ(f"the fencing of {resource}", expected, self.imported.get(resource, "fencing"))

    def failures(self, resource: str) -> Iterator[str]:
        """Compares after how many failures a service moves, and when they are forgotten."""
        threshold, tries = (
            self.pacemaker.meta(resource, "migration-threshold"),
            self.imported.get(resource, "restart.tries"),
        )
        expected = None if threshold in (None, "0", "INFINITY") else threshold
        yield from differ(f"the threshold of {resource}", expected, None if tries in (None, 1000) else str(tries + 1))
        if expected:
            window = FAILURE_TIMEOUTS.get(self.pacemaker.meta(resource, "failure-timeout") or "", "31536000s")
            yield from differ(f"restart.window of {resource}", window, self.imported.get(resource, "restart.window"))

    def dependents(self, resource: str, running: Collection[str]) -> Iterator[str]:
        """Compares what runs without a resource."""
        imported = self.imported
        if self.pacemaker.outermost_clone(resource) == resource:
            left = self.pacemaker.start(only={resource: ()}).placement().keys() & running
            own = {other for other in running if resource not in imported.closure(other, "requires", "placement.with")}
            yield from differ(f"what runs without {resource}", sorted(left), sorted(own - {resource}))

    def preference(self, resource: str, start: Transition) -> Iterator[str]:
        """Checks that a service with failback has the best node of Pacemaker, which also returns it there."""
        if self.imported.get(resource, "placement.failback"):
            best = self.imported.get(resource, "placement.preferred")[0]
            yield from differ(f"the best node of {resource}", start.placement()[resource], {best})
            if resource in self.pacemaker.start(set(NODES) - {best}).placement():
                moves = self.pacemaker.then(f"--node-up={best}").placement().get(resource)
                yield from differ(f"the failback of {resource}", moves, {best})

    def placement(self, online: Collection[str]) -> Iterator[str]:
        """Compares what runs on these nodes. The cluster has drained the others."""
        if not self.imported.services:
            return
        own = self.imported.placement()
        # Pacemaker balances in another way. So it gets Quorate's choice, and must find that its constraints allow it.
        only = {name: own.get(name, set()) for resource in self.resources for name in (resource, f"{resource}:promoted")}
        yield from differ(f"the placement on {online}", self.pacemaker.start(online, only).placement(), own)
        if self.imported.is_whole and not self.has_rivals:
            counts = {name: len(nodes) for name, nodes in self.pacemaker.start(online).placement().items()}
            fewer = {name: count for name, count in counts.items() if len(own.get(name, ())) < count}
            yield from (f"on {online}, Pacemaker runs {count} of {name}, Quorate fewer" for name, count in fewer.items())
