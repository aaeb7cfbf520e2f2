#!/usr/bin/env bash
# Checks the link maps of skein-hostd and its libvirt module: they contain no search, replicated state, manager client,
# notification or simulator code. Prints how many lines of C run as root, without headers and generated code.
# usage: root.sh BUILD-DIRECTORY
set -euo pipefail
build=$(realpath "$1")
cd "$(dirname "$0")/../.."
export LC_ALL=C
program=$build/bin/skein-hostd module=$build/lib/skein/skein-libvirt.so
maps=("$build"/agent/hostd/{skein-hostd,skein-libvirt}.map)

# Of the planner and of high availability, root may have only parsers and tables that need no model of the fleet.
allowed='^(proto|tls/(pki|signed|authority)|agent/(hostd|setup)|agent/core/(base|orders|permits|plan|sensors|storage))/'
allowed+='|^agent/io/(base|certificates|config|definition|host|hostd|hypervisor|libvirt)/'
allowed+='|^(tls/transport/(knock|relay)|agent/io/(effects/roll_program|http/doctor_host))\.c'
allowed+='|^agent/core/(ha/(command|signed|restart_terms)|model/judge_rdma)\.c|^planner/core/(model/|constraints/fit_codes|plan/action_type)'
# One function of each subject that must stay out, in case its file moves into an allowed directory.
forbidden=(planner_run model_from_fleet state_apply admin_apply tokens_apply ha_new view_new manager_nova_ops manager_kubevirt_ops
    manager_ovirt_ops notifier_check hypervisor_sim_ops)

bad=0
fail() { echo "root: $*" && bad=1; }
defined() { nm --defined-only "$@" | awk 'NF == 3 { print $3 }' | sort -u; }

archives=$(sed -nE 's,^LOAD .*/(libskein\w+)\.a$,\1,p' "${maps[@]}" | sort -u | xargs)
[ "$archives" = "libskein_agent_hostd libskein_hostd_shared libskein_messages libskein_proto" ] || fail "unexpected libraries: $archives"
discarded=$(sed -sn '/^Discarded input sections/,/^Memory Configuration/p' "${maps[@]}" | grep -c '^ \.text.*libskein' || :)
[ "$discarded" = 0 ] || fail "the linker discards code, so the maps understate the dependencies"

# A map names an archive's member without its directory, so each listed source counts as linked.
mapfile -t sources < <({
    printf '%s\n' agent/hostd/*.c
    grep -oE '\b(agent|planner|tls)/\S+\.c\b' agent/hostd/sources.cmake
    sed -nE 's,^proto/libskein_proto\.a\((.*)\.o\).*,\1,p; s,^\S+/proto/libskein_proto\.a\((.*)\.o\).*,\1,p' "${maps[@]}" | xargs -n1 find proto -name
} | sort -u)
linked=$(grep -ohE '\w+\.c\.o\b' "${maps[@]}" | sort -u)
for source in "${sources[@]}"; do
    [[ $source =~ $allowed ]] || fail "$source must not run as root"
    grep -qxF "${source##*/}.o" <<<"$linked" || fail "$source is not linked; remove it from agent/hostd/sources.cmake"
done

in_root=$(defined "$program" "$module") in_agent=$(defined "$build/bin/skein-agent")
for symbol in "${forbidden[@]}"; do
    grep -qx "$symbol" <<<"$in_agent" || fail "the agent has no $symbol; update this script"
    ! grep -qx "$symbol" <<<"$in_root" || fail "$symbol is linked into the root process"
done

# The linker does not report a source that is missing from the module's list.
missing=$(ldd -r "$module" 2>&1 | awk '/^undefined symbol/ { print $3 }' | sort -u | comm -23 - <(defined -D "$program") | xargs)
[ -z "$missing" ] || fail "the module needs sources that agent/hostd/sources.cmake does not list: $missing"

echo "root: $(cat "${sources[@]}" | wc -l) lines in ${#sources[@]} files"
exit $bad
