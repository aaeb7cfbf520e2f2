"""Convert the subset of mdoc(7) that the manual pages use.

mandoc's own Markdown output has no heading per list item, and differs between versions of mandoc.
"""
import re

from markup import escape

LITERAL = {"Ar", "Cm", "Dv", "Ev", "Fl", "Ic", "Li", "Nm", "Pa", "Ql", "Qq", "Sq", "Sy"}
PLAIN = {"No", "Dq", "Em", "Sx", "Pq", "Xr", "Ns"}
CLOSING = {".", ",", ";", ":", ")"}


def sections(manual: str) -> dict[str, str]:
    parts = re.split(r"^\.Sh (.*)\n", manual, flags=re.M)
    return dict(zip(parts[1::2], parts[2::2]))


def unescape(text: str) -> str:
    return text.replace("\\(dq", '"').replace("\\&", "").replace("\\e", "\\")


def inline(line: str) -> str:
    """Convert one line of inline macros, given without its leading dot."""
    words = line.split()
    if words[0] not in LITERAL | PLAIN:
        raise SystemExit(f"reference: mdoc.py cannot convert the macro in: .{line}")
    end = ""
    while words[-1] in CLOSING:
        end = words.pop() + end
    if words[0] == "Pq":
        return f"({inline(' '.join(words[1:] if words[1] in LITERAL | PLAIN else ['No', *words[1:]]))}){end}"
    if words[0] == "Xr":
        return f"{words[1]}({words[2]}){end}"
    if words[1:2] == ["("]:
        return "(" + inline(" ".join([words[0], *words[2:]])) + end
    if words[0] == "Qq":
        return '`"' + inline(" ".join(["Li", *words[1:]]))[1:-1] + '"`' + end
    text = " ".join(word for word in words if word not in LITERAL | PLAIN - {"Ns"} or word == "Fl")
    text = unescape(text.replace("Fl ", "-").replace(" Ns ", ""))
    if words[0] in PLAIN:
        return escape(text) + end
    return ", ".join(f"`{part}`" for part in text.split(" , ")) + end


def item(line: str) -> str:
    """Convert the tag of a list item, given without ".It"."""
    line = re.sub(r" Ns Op = Ns (.*)", r"[= Ns \1]", line)
    return inline(line if line.split()[0] in LITERAL else "Li " + line)


def to_markdown(source: str, level: int = 3, item_headings: bool = False) -> str:
    """Convert a section. Subsections get headings of this level, and list items get headings or bold labels."""
    blocks: list[str] = []
    text = ""
    lines = iter(source.splitlines())
    for line in lines:
        macro, _, rest = line.partition(" ")
        if macro not in (".Ss", ".It", ".Pp", ".Bl", ".El", ".Bd", ".Dl"):
            words = inline(line[1:]) if line.startswith(".") else escape(unescape(line))
            text += ("\n" if text.endswith(".") else " " if text else "") + words
            continue
        blocks.append(text)
        text = ""
        if macro == ".Ss":
            blocks.append(f"{'#' * level} {rest}")
        elif macro == ".It":
            blocks.append(f"{'#' * (level + 1)} {item(rest)}" if item_headings else f"**{item(rest)}**")
        elif macro in (".Bd", ".Dl"):
            literal = [rest] if macro == ".Dl" else list(iter(lambda: next(lines), ".Ed"))
            blocks.append("\n".join(["```text", *map(unescape, literal), "```"]))
    return "\n\n".join(filter(None, [*blocks, text]))
