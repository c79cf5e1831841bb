"""api_python.py RELEASED TODAY: names what breaks programs between two versions of the Python SDK."""

import sys

import griffe


def has_overloads(module: griffe.Object | griffe.Alias, old: griffe.Object | griffe.Alias) -> bool:
    """Returns whether a method has become overloads in a stub file. griffe does not list those as members."""
    if old.parent is None or not old.parent.is_class:
        return False
    stub = module.filepath.parent.joinpath(*old.module.path.split(".")[1:]).with_suffix(".pyi")
    owner = stub.exists() and griffe.visit(stub.stem, stub, stub.read_text()).members.get(old.parent.name)
    return bool(owner and owner.overloads.get(old.name))


released, today = (
    griffe.load("quorate", search_paths=[folder], allow_inspection=False, resolve_aliases=True) for folder in sys.argv[1:]
)
changes = [
    change.explain(griffe.ExplanationStyle.ONE_LINE)
    for change in griffe.find_breaking_changes(released, today)
    if not (change.kind is griffe.BreakageKind.OBJECT_REMOVED and has_overloads(today, change.obj))
]
print("\n".join(changes), file=sys.stderr)
sys.exit(bool(changes))
