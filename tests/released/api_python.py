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


def is_harmless_base(change: griffe.Breakage) -> bool:
    """Returns whether a removed base class was private, or is still there implicitly."""
    (base,) = change.old_value
    is_generic = base.canonical_path == "typing.Generic" and bool(change.obj.type_parameters)
    return is_generic or base.canonical_path == "object" or base.canonical_name.startswith("_")


released, today = (
    griffe.load("quorate", search_paths=[folder], allow_inspection=False, resolve_aliases=True) for folder in sys.argv[1:]
)
changes = [
    change.explain(griffe.ExplanationStyle.ONE_LINE)
    for change in griffe.find_breaking_changes(released, today)
    if not (change.kind is griffe.BreakageKind.OBJECT_REMOVED and has_overloads(today, change.obj))
    and not (change.kind is griffe.BreakageKind.CLASS_REMOVED_BASE and is_harmless_base(change))
]
print("\n".join(changes), file=sys.stderr)
sys.exit(bool(changes))
