#!/usr/bin/env bash
# The comparison of 69-differential.sh, for migrations that use zstd on two connections on Debian 13.
#
# needs: lab ceph python3 swtpm
# duration: 240
# timeout: 21600
# covers: planner/core/plan/tuning. agent/io/libvirt/migration/move.c
exec "$(dirname "$0")/69-differential.sh" --zstd "$@"
