#!/usr/bin/env bash
# The comparison of 69-differential.sh, for migrations that use zstd on two connections on Debian 13.
exec "$(dirname "$0")/69-differential.sh" --zstd "$@"
