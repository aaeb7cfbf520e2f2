#!/usr/bin/env bash
# The faults of 60-faults.sh, during migrations that use zstd on two connections on Debian 13.
exec "$(dirname "$0")/60-faults.sh" --zstd "$@"
