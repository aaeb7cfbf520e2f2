"""The command line reference: the help of every command, and the general sections of the manual page."""
import re
import subprocess

import mdoc
from markup import escape, table

MANUAL_SECTIONS = {"OPTIONS": "Common options", "ENVIRONMENT": "Environment", "EXIT STATUS": "Exit status",
                   "DIAGNOSTICS": "Error codes"}
COMMAND_LINE = re.compile(r"^  ([a-z][a-z-]*) +(\S.*)$", re.M)


def help_of(skein: str, words: list[str]) -> str:
    return subprocess.run([skein, *words, "--help"], check=True, capture_output=True, encoding="utf-8").stdout


def subcommands(words: list[str], text: str) -> list[str]:
    """Find the subcommands in a help text. It either lists them, or has a usage line for each."""
    if " COMMAND --help" in text:
        return [name for name, _ in COMMAND_LINE.findall(text) if name != "skein"]
    return list(dict.fromkeys(re.findall(rf"^(?:usage:| {{6}}) skein {words[0]} ([a-z][a-z-]*)", text, re.M)))


def signing_options(skein: str) -> str:
    """Return the lines that the help of every signing command repeats."""
    found = re.search(r"^  --key FILE .*?^  --yes [^\n]*\n", help_of(skein, ["freeze"]), re.M | re.S)
    if found is None:
        raise SystemExit("reference: skein freeze --help has no signing options")
    return found[0]


def command(skein: str, name: str) -> list[str]:
    text = help_of(skein, [name])
    blocks = [f"### skein {name}", f"```text\n{text}```"]
    for word in subcommands([name], text):
        own = help_of(skein, [name, word])
        if own != text:
            blocks += [f"#### skein {name} {word}", f"```text\n{own}```"]
    return blocks


def page(skein: str, manual: str) -> list[str]:
    blocks = ["`skein` is the command-line client of a Skein cluster.\n"
              "Run `skein COMMAND --help` to see the same text in a terminal.\n"
              "The same text is installed as `man skein-commands`."]
    groups = re.findall(r"^([A-Z].*):\n((?:  [a-z].*\n)+)", help_of(skein, ["help", "all"]), re.M)
    if not groups:
        raise SystemExit("reference: skein --help has no groups of commands")
    blocks.append(table(["Task", "Command", "Description"], [
        [title if i == 0 else "", f"[`{name}`](#skein-{name})", escape(summary)]
        for title, lines in groups for i, (name, summary) in enumerate(COMMAND_LINE.findall(lines))]))
    blocks.insert(1, f"```text\n{help_of(skein, [])}```")
    signing = signing_options(skein)
    blocks += ["## Signing options",
               "These options apply to each command that lists `SIGNING OPTIONS` on this page.",
               f"```text\n{signing}```"]
    for title, lines in groups:
        blocks.append(f"## {title}")
        for name, _ in COMMAND_LINE.findall(lines):
            blocks += [block.replace(signing, "  SIGNING OPTIONS\n") for block in command(skein, name)]
    sections = mdoc.sections(manual)
    for name, title in MANUAL_SECTIONS.items():
        blocks += [f"## {title}", mdoc.to_markdown(sections[name])]
    return blocks
