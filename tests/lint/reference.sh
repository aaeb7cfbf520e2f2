#!/usr/bin/env bash
# The generated pages in docs/reference match their sources. With --write, the pages are regenerated.
# Usage: reference.sh [--write] [SKEIN]   (default: build/bin/skein, which must be up to date)
exec /usr/bin/python3 -B "$(dirname "$0")/reference.d/main.py" "$@"
