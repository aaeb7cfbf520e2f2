#!/usr/bin/env bash
# actionlint accepts the GitHub Actions workflows.
set -eu
cd "$(dirname "$0")/../.."
tests/e2e/prepare actionlint
PATH=$PATH:$PWD/build/actionlint/bin
actionlint .github/workflows/*.yml
