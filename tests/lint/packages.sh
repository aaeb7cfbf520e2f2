#!/usr/bin/env bash
# What the Debian package is built with, deploy/install-packages installs.
# The packages are built from a tree without the tests, so no build file may refer to a file there.
set -euo pipefail
cd "$(dirname "$0")/../.."
bad=0 n=0
for package in $(sed -n '/^Build-Depends:/,/^[^ B]/p' deploy/debian/control | sed -E 's/^Build-Depends://; /^[^ ]/d; s/\([^)]*\)//g; s/,/ /g'); do
    n=$((n + 1))
    [ "$package" != debhelper-compat ] || package=debhelper
    grep -qwF -- "$package" deploy/install-packages || { echo "deploy/install-packages does not install $package" && bad=1; }
done
[ $n -gt 15 ] || { echo "hardly any package is found in deploy/debian/control" && bad=1; }
if git grep -nE '^[^#]*(\}|\.\.)/tests/' -- '*CMakeLists.txt' '*.cmake' ':!tests'; then
    echo "these lines refer to tests/, which the packages' source lacks" && bad=1
fi
exit $bad
