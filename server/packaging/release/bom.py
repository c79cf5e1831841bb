"""Components, and their form in a CycloneDX bill of materials."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple
from urllib.parse import quote, unquote


class Component(NamedTuple):
    """A library of another project. `kind` is the type of its package URL; `licence` is an SPDX expression, or empty."""

    kind: str
    name: str
    version: str
    licence: str

    @property
    def purl(self) -> str:
        """Its package URL."""
        return f"pkg:{self.kind}/{quote(self.name)}@{quote(self.version)}"


def read(document: Any) -> list[Component]:
    """The packages in the bill of materials of another tool. All licences that it lists for a package must be allowed."""
    found = set()
    for entry in document.get("components", []):
        if "purl" in entry:
            path, _, version = entry["purl"].removeprefix("pkg:").partition("?")[0].rpartition("@")
            kind, _, name = path.partition("/")
            name += "".join(f"/{below}" for below in version.split("#")[1:])
            listed = entry.get("licenses", [])
            names = sorted({one.get("expression") or one["license"].get("id") or one["license"]["name"] for one in listed})
            licence = names[0] if len(names) == 1 else " AND ".join(f"({one})" for one in names)
            found.add(Component(kind, unquote(name), unquote(version.partition("#")[0]), licence))
    return sorted(found)


def document(name: str, version: str, components: Iterable[Component]) -> dict[str, Any]:
    """The bill of materials of one product. It has no time and no serial number, so equal input gives equal bytes."""
    product = {"name": name, "version": version, "licenses": [{"expression": "Apache-2.0"}]}
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application" if name == "quorate" else "library", **product}},
        "components": [
            {"type": "library", "bom-ref": one.purl, "name": one.name, "version": one.version, "purl": one.purl}
            | ({"licenses": [{"expression": one.licence}]} if one.licence else {})
            for one in sorted(set(components))
        ],
    }
