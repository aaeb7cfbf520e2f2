"""The Lua API reference, from the LuaCATS annotations."""
from dataclasses import dataclass, field

from markup import code, escape, prose, table


@dataclass
class Entry:
    """A class, a function or a section heading."""
    heading: str = ""
    text: list[str] = field(default_factory=list)
    kind: str = "Field"
    rows: list[list[str]] = field(default_factory=list)


def split_type(text: str) -> tuple[str, str]:
    """Split an annotation into its type and the description that follows."""
    depth = 0
    for i, letter in enumerate(text):
        depth += (letter in "({[<") - (letter in ")}]>")
        if letter == " " and depth == 0 and text[i - 1] not in ":,|":
            return text[:i], text[i + 1:].removeprefix("# ")
    return text, ""


def row(name: str, annotation: str) -> list[str]:
    kind, description = split_type(annotation)
    return [name, code(kind.replace("skein.", "")), escape(description)]


def parse(source: str) -> tuple[list[Entry], list[list[str]]]:
    entries: list[Entry] = []
    aliases = []
    pending = Entry()  # the annotations that precede a declaration
    for line in source.splitlines():
        tag, _, rest = line.removeprefix("---@").partition(" ")
        name, _, annotation = rest.partition(" ")
        if line.startswith("-- ---- "):
            entries.append(Entry(f"## {line[8].upper()}{line[9:]}"))
        elif line.startswith("function "):
            pending.heading, pending.kind = f"### `{line.removeprefix('function ').rpartition(' end')[0]}`", "Parameter"
            entries.append(pending)
            pending = Entry()
        elif not line.startswith("---@"):
            if line.startswith("---"):
                pending.text.append(line[3:])
        elif tag == "class":
            pending.heading = f"### {name.removeprefix('skein.').rstrip(':')}"
            if name.endswith(":"):
                annotation = f"This type also has the methods of {annotation.removeprefix('skein.')}."
            pending.text.append(annotation)
            entries.append(pending)
            pending = Entry()
        elif tag == "field":
            entries[-1].rows.append(row(f"`{name}`", annotation))
        elif tag == "param":
            pending.rows.append(row(f"`{name}`", annotation))
        elif tag == "return":
            pending.rows.append(row("(result)", rest))
        elif tag == "alias":
            aliases.append(row(f"`{name.removeprefix('skein.')}`", annotation))
    return entries, aliases


def page(source: str) -> list[str]:
    entries, aliases = parse(source)
    blocks = ["This page lists the functions and fields that a policy and its tests can use.\n"
              "For an introduction, see [Write policies](../how-to/write-policies.md).\n"
              "A question mark marks an optional field or parameter, or a value that can be `nil`.\n"
              "An unknown quantity is always `nil`, never 0.",
              "## Type aliases", table(["Alias", "Type", "Description"], aliases)]
    for entry in entries:
        blocks += [entry.heading, prose(" ".join(entry.text).strip()),
                   table([entry.kind, "Type", "Description"], entry.rows)]
    return blocks
