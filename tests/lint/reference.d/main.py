"""Generate the reference pages from their sources, or check that they are up to date."""
import argparse
import difflib
import pathlib
import sys

import api
import commands
import facts
import lua
import mdoc
import policies
import tables

ROOT = pathlib.Path(__file__).resolve().parents[3]
COMMAND = "tests/lint/reference.sh --write"


def read(path: str) -> str:
    return (ROOT / path).read_text(encoding="utf-8")


def configuration(constants: facts.Constants) -> list[str]:
    manual = mdoc.sections(read("deploy/man/skein-agent.conf.5"))
    description = mdoc.to_markdown(manual["DESCRIPTION"], level=2, item_headings=True)
    return [description, *facts.defaults(read("agent/io/config/config.c"), description, constants),
            "## Example", mdoc.to_markdown(manual["EXAMPLES"])]


def pages(skein: str) -> dict[str, tuple[str, str, list[str]]]:
    """Return the title, the source and the Markdown blocks of each page."""
    metric_files = ["agent/core/api/metrics.c", "agent/core/api/ha_protection.c", "agent/io/daemon/api/api_metrics.c"]
    metric_table = "planner/core/model/metrics.h"
    constants = facts.Constants(ROOT)
    return {
        "cli": ("Command line", "the output of `skein --help` and the manual page skein(1)",
                commands.page(skein, read("deploy/man/skein.1"))),
        "configuration": ("Configuration", "the manual page skein-agent.conf(5) and `agent/io/config/config.c`",
                          configuration(constants)),
        "limits": ("Limits", "`tests/lint/reference.d/limits.in` and the constants that it names",
                   facts.limits(read("tests/lint/reference.d/limits.in"), constants)),
        "roles": ("Roles", "`command_types.h` and `key_roles.h` in `agent/core/orders`, and the checks in the source",
                  facts.roles(read("agent/core/orders/command_types.h"), ROOT, constants)),
        "plan-classes": ("Plan classes", "`agent/core/plan/work.c` and `shared_limits.c`",
                         facts.classes(read("agent/core/plan/work.c"))
                         + facts.reserves(read("agent/core/plan/shared_limits.c"), constants)),
        "api": ("REST API", "[openapi.json](../openapi.json)", api.page(read("docs/openapi.json"))),
        "metrics": ("Metrics", ", ".join(f"`{path}`" for path in metric_files) + f" and `{metric_table}`",
                    tables.metrics("\n".join(map(read, metric_files)), read(metric_table))),
        "lua": ("Lua API", "`policies/api.lua`", lua.page(read("policies/api.lua"))),
        "policy-parameters": ("Policy parameters", "the output of `skein policy check` for the shipped policies",
                              policies.page(skein, ROOT / "policies")),
        "progress": ("Progress", "`agent/core/progress/codes.h`",
                     tables.progress(read("agent/core/progress/codes.h"))),
        "health-codes": ("Health codes", "`agent/core/base/health.h` and the manual page skein-agent(8)",
                         tables.health(read("agent/core/base/health.h"), read("deploy/man/skein-agent.8"))),
    }


def main() -> int:
    parser = argparse.ArgumentParser(prog="reference.sh", description=__doc__)
    parser.add_argument("--write", action="store_true", help="regenerate the pages")
    parser.add_argument("skein", nargs="?", default=str(ROOT / "build/bin/skein"), help="the skein program")
    args = parser.parse_args()
    if not pathlib.Path(args.skein).is_file():
        parser.error(f"{args.skein} does not exist; build it first, or pass its path")
    outdated = []
    for name, (title, source, blocks) in pages(args.skein).items():
        path = ROOT / f"docs/reference/{name}.md"
        head = [f"# {title}", f"<!-- Do not edit this page. Change its source, and run: {COMMAND} -->"]
        text = "\n\n".join([*head, *filter(None, blocks), f"This page is generated from {source}."]) + "\n"
        stored = path.read_text(encoding="utf-8") if path.exists() else ""
        if args.write:
            path.write_text(text, encoding="utf-8")
        elif stored != text:
            outdated.append(f"docs/reference/{name}.md")
            difference = difflib.unified_diff(stored.splitlines(), text.splitlines(), outdated[-1], "generated",
                                              n=0, lineterm="")
            print("\n".join(list(difference)[:20]))
    if outdated:
        print(f"reference: outdated: {', '.join(outdated)}; build skein, then run: {COMMAND}")
        return 1
    print("reference: the generated pages are up to date")
    return 0


if __name__ == "__main__":
    sys.exit(main())
