"""Runs `quorate import`, and reads its files under the names that resources have in Pacemaker."""

import json
import re
import subprocess
import tomllib
from pathlib import Path
from typing import Any

REFUSED = 5
"""The exit code of an import that has refused something."""
PATIENCE = ("--timeout", "1m")
"""Options for calls of an agent, which may be slow beside other checks."""


def milliseconds(time: str) -> int:
    """Parses a time as the import writes it."""
    return int(time.removesuffix("ms")) if time.endswith("ms") else 1000 * int(time.removesuffix("s"))


class Imported:
    """The result of an import."""

    def __init__(self, quorate: Path, cib: Path) -> None:
        folder = cib.with_name("imported")
        self.quorate, self.file = quorate, folder / "services.toml"
        result = subprocess.run([quorate, "import", "--cib", cib, "--out", folder], check=False, capture_output=True)
        if result.returncode != REFUSED:
            result.check_returncode()
        self.is_whole = result.returncode == 0
        self.report = (folder / "report.txt").read_text()
        services: dict[str, dict[str, Any]] = tomllib.loads(self.file.read_text()).get("services", {})
        self.ids = {name: service.get("resource_name", name) for name, service in services.items()}
        self.services = {self.ids[name]: service for name, service in services.items()}
        """The services that are not commented out, by the names that their resource agents see."""

    def get(self, resource: str, key: str) -> Any:
        """Returns a key of a service, such as `placement.with`."""
        table, _, name = key.rpartition(".")
        return (self.services[resource].get(table, {}) if table else self.services[resource]).get(name)

    def closure(self, resource: str, *keys: str) -> set[str]:
        """Returns all resources to which these keys lead."""
        values = [self.get(resource, key) or [] for key in keys]
        names = [name for value in values for name in ([value] if isinstance(value, str) else value)]
        direct = {self.ids[name.removesuffix(":promoted")] for name in names}
        return direct.union(*(self.closure(other, *keys) for other in direct))

    def says(self, pattern: str) -> bool:
        """Returns whether the report has a line with the outcome "changed" and this reason."""
        return re.search(f": changed .*{pattern}", self.report) is not None

    def placement(self) -> dict[str, set[str]]:
        """Returns where the cluster would start the services. Fails if it refuses them."""
        nodes: dict[str, set[str]] = {}
        command = [str(self.quorate), "service", "apply", str(self.file), "--dry-run", "-o", "json", *PATIENCE]
        for shift in json.loads(subprocess.run(command, check=True, capture_output=True).stdout)["shifts"]:
            if shift["to_node"]:
                name, colon, role = shift["service"].partition(":")
                nodes.setdefault(self.ids[name] + colon + role, set()).add(shift["to_node"])
        return nodes
