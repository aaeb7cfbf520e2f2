#!/usr/bin/env bash
# The faults of 60-faults.sh, during migrations that use zstd on two connections on Debian 13.
#
# needs: lab sqlite3
# duration: 240
# timeout: 21600
# covers: planner/core/plan/tuning. agent/io/libvirt/migration/move.c
exec "$(dirname "$0")/60-faults.sh" --zstd "$@"
