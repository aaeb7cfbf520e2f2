#!/usr/bin/env python3
"""Summarize a run of tests/run: the slowest, skipped, flaky and failed tests, and one line with the counts.

usage: summary.py DIRECTORY

For each CTest run, the directory has the output in BUILD.STAGE.log and the JUnit report in BUILD.STAGE.xml.
The optional file "omitted" has the output of schedule.py or nightly.py.
Exit status: 0 if at least one test passed and no test failed.
"""
import dataclasses
import pathlib
import re
import sys
import textwrap
from collections import defaultdict
from typing import Iterator
from xml.etree import ElementTree

FAILED_TRY = re.compile(r"^ *(?:\d+/\d+ +)?Test +#\d+: (\S+) \.* *\*\*\*(?!Skipped)", re.M)
PASSED_TRY = re.compile(r"^ *(?:\d+/\d+ +)?Test +#\d+: (\S+) \.* +Passed +([\d.]+) sec", re.M)
# A part of a passed test did not run: a cmocka case, or a TAP check.
SKIPPED_PART = re.compile(r"^\[  SKIPPED \] (\w+)$|^ok \d+ - (.* # SKIP .*)$", re.M)


@dataclasses.dataclass
class Result:
    name: str
    outcome: str  # "passed", "failed" or "skipped"
    seconds: float = 0
    reason: str = ""
    flaky: bool = False
    skipped_parts: tuple[str, ...] = ()


def display_name(build: str, test: str) -> str:
    return test if build == "release" else f"{test} ({build})"


def read_case(case: ElementTree.Element, build: str, failed_tries: set[str]) -> Result:
    name = case.attrib["name"]
    output = case.findtext("system-out") or ""
    skipped = case.find("skipped")
    result = Result(display_name(build, name), "failed", float(case.get("time", 0)))
    if case.get("status") == "run":
        result.outcome = "passed"
        result.flaky = name in failed_tries
        result.skipped_parts = tuple(sorted({unit or check for unit, check in SKIPPED_PART.findall(output)}))
    elif skipped is not None and skipped.get("message") == "SKIP_RETURN_CODE=77":
        # CTest also uses this element for a missing program and for a failed prerequisite. Those are failures.
        result.outcome = "skipped"
        result.reason = (output.strip() or "the test gives no reason").splitlines()[-1]
    return result


def read_stage(log: pathlib.Path) -> Iterator[Result]:
    build = log.name.split(".")[0]
    text = log.read_text(errors="replace")
    failed_tries = set(FAILED_TRY.findall(text))
    report = log.with_suffix(".xml")
    if report.exists():
        for case in ElementTree.fromstring(report.read_text(errors="replace")).iter("testcase"):
            yield read_case(case, build, failed_tries)
        return
    # CTest writes its report at the end, so only the log has the results of an interrupted stage.
    for name in failed_tries:
        yield Result(display_name(build, name), "failed")
    for name, seconds in PASSED_TRY.findall(text):
        yield Result(display_name(build, name), "passed", float(seconds))


def read_results(directory: pathlib.Path) -> list[Result]:
    """Return the latest result of each test. The subdirectories of "earlier" have the earlier invocations."""
    results: dict[str, Result] = {}
    logs = sorted(directory.glob("*.log"))
    for log in sorted(directory.glob("earlier/*/*.log")) + logs:
        for result in read_stage(log):
            before = results.get(result.name)
            if before and result.outcome == "passed" and (before.outcome == "failed" or before.flaky):
                result.flaky = True
            results[result.name] = result
    unfinished = [Result(f"stage {log.stem}", "failed") for log in logs if not log.with_suffix(".xml").exists()]
    if (directory / "omitted").exists():
        for line in (directory / "omitted").read_text().splitlines():
            build, test, reason = line.split("\t")
            results.setdefault(display_name(build, test), Result(display_name(build, test), "skipped", reason=reason))
    return [*results.values(), *unfinished]


def print_section(title: str, lines: list[str]) -> None:
    if lines:
        print(f"\n{title}:", *(textwrap.indent(line, "    ") for line in lines), sep="\n")


def skipped_by_reason(results: list[Result]) -> list[str]:
    names = defaultdict(list)
    for result in results:
        if result.outcome == "skipped":
            names[result.reason].append(result.name)
    lines = []
    for reason in sorted(names):
        lines.append(f"{reason}:")
        lines += textwrap.wrap(", ".join(sorted(names[reason])), 116, initial_indent="    ", subsequent_indent="    ",
                               break_on_hyphens=False)
    return lines


def main(directory: str) -> int:
    results = read_results(pathlib.Path(directory))
    ran = [result for result in results if result.outcome != "skipped"]
    failed = sorted(result.name for result in ran if result.outcome == "failed")
    slowest = sorted(ran, key=lambda result: -result.seconds)[:10]
    print_section("Slowest tests", [f"{result.seconds:7.1f} s  {result.name}" for result in slowest])
    print_section("Skipped tests", skipped_by_reason(results))
    print_section("Skipped parts of passed tests", [f"{r.name}: {part}" for r in ran for part in r.skipped_parts])
    print_section("FLAKY tests, which passed only on their second try. Find the cause in the output above",
                  [result.name for result in ran if result.flaky])
    print_section("FAILED tests", failed)
    print(f"\n{len(ran) - len(failed)} passed, {len(failed)} failed, {len(results) - len(ran)} skipped")
    return 1 if failed or not ran else 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1]))
