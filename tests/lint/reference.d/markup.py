"""Helpers that write Markdown."""
import re
from collections.abc import Iterable, Sequence


def escape(text: str) -> str:
    """Keep plain text from being read as markup. Code spans are left as they are."""
    parts = re.split(r"(`[^`]*`)", text)
    return "".join(part if i % 2 else re.sub(r"([*\\])", r"\\\1", part).replace("<", "&lt;")
                   for i, part in enumerate(parts))


def prose(text: str) -> str:
    """Escape the text, and put each sentence on its own line."""
    return re.sub(r"(?<=[.?]) (?=[A-Z`])", "\n", escape(text))


def code(text: str) -> str:
    """Return a code span, which can be used in a table cell."""
    if "|" not in text:
        return f"`{text}`"
    # Markdown dialects disagree about an escaped bar in a code span, but they all read HTML.
    return "<code>" + re.sub(r"[|<>&*_\[\]]", lambda match: f"&#{ord(match[0])};", text) + "</code>"


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a table, or an empty string if there are no rows."""
    lines = ["| " + " | ".join(cell.replace("|", "&#124;") for cell in row) + " |" for row in rows]
    return "\n".join(["| " + " | ".join(titles) + " |", "|---" * len(titles) + "|", *lines]) if lines else ""
