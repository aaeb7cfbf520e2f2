#!/usr/bin/env bash
# Every command, flag, code, key, route, metric and Lua name that the last release's user docs show still exists.
# usage: interfaces.sh BUILD
set -eu
cd "$(dirname "$0")/../.."
exec python3 tests/compat/interfaces.py check . "$1"
