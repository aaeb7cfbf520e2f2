"""Check the links, anchors and command blocks of Markdown files.

usage: check.py FILE...   (paths relative to the repository, which is the working directory)
"""
import functools
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

from hooks import anchor

GUIDES = ("docs/tutorials/", "docs/how-to/")
COMMANDS = {"sh", "bash", "shell", "console"}


@functools.cache
def prose(path: Path) -> list[tuple[int, str]]:
    """Return the numbered lines of a page. Of a code block, only the opening fence is included."""
    lines, fence = [], ""
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if fence:
            fence = "" if line.strip() == fence else fence
            continue
        lines.append((number, line))
        opening = re.match(r" *(```+)", line)
        fence = opening[1] if opening else ""
    return lines


@functools.cache
def anchors(path: Path) -> set[str]:
    found: set[str] = set()
    for _, line in prose(path):
        found.update(re.findall(r'<a (?:id|name)="([^"]+)"', line))
        if heading := re.match(r"#+ +(.*)", line):
            name = unique = anchor(re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading[1]))
            repeats = 0
            while unique in found:
                repeats += 1
                unique = f"{name}-{repeats}"
            found.add(unique)
    return found


def broken_links(path: Path) -> Iterator[tuple[int, str]]:
    for number, line in prose(path):
        for url in re.findall(r"\]\(([^)\s]+)[^)]*\)", re.sub(r"`[^`]*`", "", line)):
            if re.match(r"[a-z]+:", url):
                continue
            name, _, fragment = unquote(url).partition("#")
            target = Path(os.path.normpath(path.parent / name)) if name else path
            if not target.exists():
                yield number, f"the link target {url} does not exist"
            elif fragment and not (target.suffix == ".md" and fragment in anchors(target)):
                yield number, f"{target} has no heading with the anchor #{fragment}"


def unmarked_commands(path: Path) -> Iterator[tuple[int, str]]:
    previous, blank = "", True
    for number, line in prose(path):
        fence = re.match(r" *```+(\S*)", line)
        tested = re.fullmatch(r"<!-- tested: (tests/[^\s,]+).* -->", previous)
        if fence and not fence[1] or not fence and blank and re.match(r" {4,}[^ <]", line):
            yield number, "use a fenced block with a language: sh for commands, text for output"
        elif fence and tested and not Path(tested[1]).is_file():
            yield number, f"the test {tested[1]} does not exist"
        elif fence and fence[1] in COMMANDS and not tested and not re.fullmatch(r"<!-- not tested: .+ -->", previous):
            yield number, "put <!-- tested: tests/PATH --> or <!-- not tested: REASON --> before this block"
        blank = not line.strip()
        previous = previous if blank else line.strip()


def main(names: list[str]) -> int:
    failed = False
    for name in names:
        problems = list(broken_links(Path(name)))
        if name.startswith(GUIDES):
            problems += unmarked_commands(Path(name))
        for number, problem in sorted(problems):
            print(f"{name}:{number}: {problem}")
            failed = True
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
