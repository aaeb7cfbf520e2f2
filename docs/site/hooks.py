"""MkDocs hooks that turn the pages, which are written to be read on a forge, into a site."""
import os
import re
from pathlib import Path
from typing import Any

DOCS = Path(__file__).resolve().parent.parent
SECTIONS = {
    "tutorials": "Tutorials",
    "how-to": "How-to guides",
    "concepts": "Concepts",
    "reference": "Reference",
    "development": "Development",
}
LINK = re.compile(r"(?<!!)\[([^]\n]+)\]\(([^)#\s:]+)(#[^)\s]*)?\)")


def anchor(heading: str, _separator: str = "-") -> str:
    """Return the anchor that a forge gives to a heading."""
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-")


def navigation(directory: Path, listed: list[Path]) -> list[Any]:
    """List a directory's pages in the order of the index page. Other pages follow by name."""
    def position(page: Path) -> tuple[bool, int, str]:
        return page.name != "README.md", listed.index(page) if page in listed else len(listed), page.name

    entries: list[Any] = [str(page.relative_to(DOCS)) for page in sorted(directory.glob("*.md"), key=position)]
    order = list(SECTIONS)
    for child in sorted(directory.iterdir(), key=lambda p: (order.index(p.name) if p.name in order else len(order), p)):
        if child.is_dir() and any(child.rglob("*.md")):
            entries.append({SECTIONS.get(child.name, child.name.capitalize()): navigation(child, listed)})
    return entries


def on_config(config: Any) -> None:
    listed = [DOCS / link[2] for link in LINK.finditer((DOCS / "README.md").read_text())]
    config["nav"] = navigation(DOCS, listed)
    config["mdx_configs"]["toc"]["slugify"] = anchor


def on_files(files: Any, config: Any) -> None:
    for file in [file for file in files if file.src_uri.startswith("site/")]:
        files.remove(file)


def on_page_markdown(markdown: str, page: Any, config: Any, files: Any) -> str:
    def outside(link: re.Match[str]) -> str:
        """The site does not contain the source tree, so a link into the tree becomes a path."""
        target = Path(os.path.normpath((DOCS / page.file.src_uri).parent / link[2]))
        if target.is_file() and target.is_relative_to(DOCS) and not target.is_relative_to(DOCS / "site"):
            return link[0]
        path = os.path.relpath(target, DOCS.parent)
        return link[1] if link[1].strip("`") == path else f"{link[1]} (`{path}`)"

    markdown = re.sub(r"^( *)<!-- not tested: (.*) -->$", r"\1<small>Not run by a test: \2</small>\n", markdown,
                      flags=re.M)
    return LINK.sub(outside, markdown)
