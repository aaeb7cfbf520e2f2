#!/usr/bin/env python3
"""Decide which tests one invocation of tests/run --nightly omits.

usage: nightly.py [--part K/N] RESULTS PROGRAM,... NAME=BUILD...

A test is omitted if it belongs to another part, or if the directory RESULTS shows that it has passed.
The programs are tests of the release build that CTest does not know. The output is that of schedule.py.
"""
import argparse
import pathlib
from typing import Iterator

import schedule
import summary


def nightly_tests(build: str, directory: str) -> Iterator[str]:
    """Yield the tests that tests/run selects from this build, apart from the prerequisites, which every part needs."""
    for test in schedule.list_tests(directory):
        if build == "asan" and "sanitized" not in test.labels and {"e2e", "slow", "lint"} & set(test.labels):
            continue
        if "prerequisite" not in test.labels:
            yield test.name


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--part", default="1/1")
    parser.add_argument("results", type=pathlib.Path)
    parser.add_argument("programs")
    parser.add_argument("builds", nargs="+", metavar="NAME=BUILD")
    arguments = parser.parse_args()
    part, parts = (int(number) for number in arguments.part.split("/"))
    tests = [("release", name) for name in arguments.programs.split(",")]
    for build, directory in (word.split("=", 1) for word in arguments.builds):
        tests += [(build, name) for name in nightly_tests(build, directory)]
    passed = {result.name for result in summary.read_results(arguments.results) if result.outcome == "passed"}
    # Neighbours in this order are of one kind, so dealing them out gives each part a similar share of every kind.
    for position, (build, name) in enumerate(sorted(tests)):
        number = position % parts + 1
        if number != part:
            print(build, name, f"part {number}/{parts} has not run", sep="\t")
        elif summary.display_name(build, name) in passed:
            print(build, name, "passed in an earlier invocation", sep="\t")


if __name__ == "__main__":
    main()
