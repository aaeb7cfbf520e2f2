#!/usr/bin/env bash
# The handbook (12-handbook.sh) on Debian 13, built there with its compiler and libraries. Either three hosts of Debian 13 that one of
# Debian 12 joins, or two of each, with voters of both: the commit's hash says which. Both at night.
#
# usage: 14-debian13.sh [new|mixed]
set -eu
cd "$(dirname "$0")"
fleets=(new mixed)
hash=$(git rev-parse --short=7 HEAD 2>/dev/null || echo 0)
[ "${SKEIN_TEST_FORM-}" = nightly ] || fleets=("${fleets[0x$hash % 2]}")
for fleet in ${1:-"${fleets[@]}"}; do
    echo "# again with: $0 $fleet"
    case $fleet in
    new) ./12-handbook.sh trixie trixie trixie bookworm ;;
    mixed) ./12-handbook.sh trixie trixie bookworm bookworm ;;
    *) exit 2 ;;
    esac
done
