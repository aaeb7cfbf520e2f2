#!/usr/bin/env bash
# The handbook (12-handbook.sh) on Debian 13, built there with its compiler and libraries. Three hosts of Debian 13 are joined by one
# of Debian 12. A second fleet has two hosts of each release, with voters of both.
#
# usage: 14-debian13.sh [new|mixed]
#
# needs: machines
# duration: 900
# timeout: 5400
# covers: deploy/debian/control deploy/install-packages
set -eu
cd "$(dirname "$0")"
fleets=(new mixed)
for fleet in ${1:-"${fleets[@]}"}; do
    echo "# again with: $0 $fleet"
    case $fleet in
    new) ./12-handbook.sh trixie trixie trixie bookworm ;;
    mixed) ./12-handbook.sh trixie trixie bookworm bookworm ;;
    *) exit 2 ;;
    esac
done
