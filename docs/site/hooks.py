"""MkDocs hooks that turn the pages, which are written to be read on a forge, into a site."""
import json
import os
import re
import shutil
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
# A page that is opened from a file may neither fetch the search index nor start a worker from another file.
# This script therefore contains both. Material 8 reads __search, and Material 9 reads __index from this file name.
LOCAL_SEARCH_PATH = "search/search_index.js"
LOCAL_SEARCH = """var __index = %s;
var __search = {index: Promise.resolve(__index)};
if (location.protocol === "file:") {
    window.Worker = class extends Worker {
        constructor() { super(URL.createObjectURL(new Blob([%s], {type: "text/javascript"}))); }
    };
}
"""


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


def linked_pages(markdown: str) -> list[Path]:
    return [DOCS / link[2] for link in LINK.finditer(markdown)]


def group_guides(guides: list[str], index: str) -> list[Any]:
    """Group the how-to guides under the headings of the index page that link to them."""
    groups = []
    for section in index.split("\n## ")[1:]:
        pages = [guide for guide in guides if DOCS / guide in linked_pages(section)]
        guides = [guide for guide in guides if guide not in pages]
        if pages:
            groups.append({section.splitlines()[0]: pages})
    return groups + guides


def on_config(config: Any) -> None:
    index = (DOCS / "README.md").read_text()
    config["nav"] = []
    for entry in navigation(DOCS, linked_pages(index)):
        is_how_to = isinstance(entry, dict) and SECTIONS["how-to"] in entry
        config["nav"] += group_guides(entry[SECTIONS["how-to"]], index) if is_how_to else [entry]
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

    markdown = re.sub(r"^ *<!-- (not )?tested: .* -->$", "", markdown, flags=re.M)
    return LINK.sub(outside, markdown)


def on_post_page(output: str, page: Any, config: Any) -> str:
    to_root = "../" * page.url.count("/")
    return output.replace("</head>", f'<script src="{to_root}{LOCAL_SEARCH_PATH}"></script></head>', 1)


def on_post_build(config: Any) -> None:
    """Make the search work without a web server, and remove the files that no reader needs."""
    site = Path(config["site_dir"])
    index = (site / "search/search_index.json").read_text(encoding="utf-8")
    worker = next(site.glob("assets/javascripts/workers/search*.js")).read_text(encoding="utf-8")
    (site / LOCAL_SEARCH_PATH).write_text(LOCAL_SEARCH % (index, json.dumps(worker)), encoding="utf-8")
    shutil.rmtree(site / "assets/javascripts/lunr", ignore_errors=True)  # stemmers for other languages
    for unused in [*site.rglob("*.map"), *site.glob("sitemap.xml*")]:
        unused.unlink()
