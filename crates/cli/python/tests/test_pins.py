"""No public name or parameter of an earlier release disappears. With PERJURY_PIN=1, new ones are added to pins.txt."""

import dataclasses
import importlib
import inspect
import os
import pkgutil
from collections.abc import Callable, Iterator
from pathlib import Path

import perjury

PINS = Path(__file__).with_name("pins.txt")


def calls(name: str, function: Callable[..., object]) -> Iterator[str]:
    """The ways to call a function. A parameter that is renamed, moved or no longer optional takes one of them away."""
    parameters = inspect.signature(function).parameters.values()
    placed = [one for one in parameters if one.kind in (one.POSITIONAL_ONLY, one.POSITIONAL_OR_KEYWORD)]
    named = [one for one in parameters if one.kind is one.KEYWORD_ONLY]
    required = [f"{one.name}=" for one in named if one.default is one.empty]
    for count in range(sum(one.default is one.empty for one in placed), len(placed) + 1):
        yield f"{name}({', '.join([one.name for one in placed[:count]] + required)})"
    for one in parameters:
        if one.kind in (one.KEYWORD_ONLY, one.POSITIONAL_OR_KEYWORD):
            yield f"{name}(..., {one.name}=)"
        elif one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            yield f"{name}(..., {'*' if one.kind is one.VAR_POSITIONAL else '**'})"


def offered(name: str, item: object) -> Iterator[str]:
    """The lines of an item and of its members."""
    yield name
    if inspect.isfunction(item):
        yield from calls(name, item)
    if not inspect.isclass(item):
        return
    yield from (f"{name} is a {base.__name__}" for base in item.__mro__[1:-1])
    if dataclasses.is_dataclass(item):
        yield from calls(name, item)
        yield from (f"{name}.{field.name}" for field in dataclasses.fields(item))
    for member, value in vars(item).items():
        # Python and notebooks call the methods that end in an underscore.
        if not member.startswith("_"):
            yield from offered(f"{name}.{member}", value)
        elif member.endswith("_") and inspect.isfunction(value) and value.__code__.co_filename == inspect.getfile(item):
            yield f"{name}.{member}"


def test_public_names_and_their_parameters_stay() -> None:
    below = [f"perjury.{one.name}" for one in pkgutil.iter_modules(perjury.__path__) if not one.name.startswith("_")]
    today: set[str] = set()
    for module in map(importlib.import_module, ["perjury", *below]):
        for name in module.__all__:
            today.update(offered(f"{module.__name__}.{name}", getattr(module, name)))
    pinned = set(PINS.read_text().splitlines())
    if os.environ.get("PERJURY_PIN") == "1":
        pinned |= today
        PINS.write_text("".join(f"{line}\n" for line in sorted(pinned)))
    assert pinned, "pins.txt pins nothing; PERJURY_PIN=1 fills it"
    gone = "\n".join(sorted(pinned - today))
    assert not gone, f"programs rely on these lines of pins.txt. Leave a deprecated alias for each; do not edit the file.\n{gone}"
