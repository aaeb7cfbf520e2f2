#!/usr/bin/env bash
# rpmbuild compiles the RPM packages from the spec, and rpmlint reports nothing. 17-modular.sh installs and uses RPMs. Nightly only.
#
# needs: lab
# duration: 600
# timeout: 3600
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"

check "the tools are installed" "$REPO/deploy/install-packages" --profile rpm
check "the packages are built, and rpmlint reports nothing" prints "0 errors, 0 warnings" "$REPO/deploy/package-rpm" --lint --out "$WORK"
check "the agent's package has its unit" prints /usr/lib/systemd/system/skein-agent.service rpm -qlp "$WORK"/skein-agent-*.rpm
check "a survey needs only the package skein" prints /usr/lib/skein/skein-libvirt.so rpm -qlp "$WORK"/skein-[0-9]*[!c].rpm
