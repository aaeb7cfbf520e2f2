#!/usr/bin/env bash
# Real reboots, on machines as people have them (deploy/machines): `systemctl reboot` on a host with ten guests loses none; then
# all four hosts are rolled by a program that needs what the agent's sandbox forbids, kills the agent, and reboots. At night only.
#
# usage: 16-roll.sh [--packages DIR]   where the packages are (default: made of what is built)
#
# needs: lab
# duration: 600
# timeout: 2400
# runs: nightly
# shellcheck disable=SC2016,SC2034 # variables of the machines, and in eval
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"

packages="" hosts=(hv1 hv2 hv3 hv4) guests=10
[ "${1-}" != --packages ] || packages=$2
machines() { record_crash "$REPO/deploy/machines" "$@"; }
on() { machines in "$@"; }
key=(--key /root/admin.key)

if [ -z "$packages" ]; then
    packages=$WORK/packages
    check "packages are made" "$REPO/deploy/package" --out "$packages" --built "${SKEIN_BUILD:-$REPO/build}"
fi
at_exit machines down
last_words() { ((_failed == 0)) || for host in "${hosts[@]}"; do on "$host" journalctl -n 40 -u skein-agent -u skein-shutdown | sed 's/^/# /'; done; }
at_exit last_words
check "machines start" machines up desk "${hosts[@]}"
(cd "$packages" && tar -cf - ./skein_*.deb) | on desk tar -C /root -xf -
machines net desk sh -c 'cd /root; apt-get install -qq -y ./skein_*.deb' >/dev/null 2>&1
for host in "${hosts[@]}"; do
    (cd "$packages" && tar -cf - ./*.deb) | on "$host" tar -C /root -xf -
    machines net "$host" sh -c 'cd /root; apt-get install -qq -y ./skein_*.deb ./skein-agent_*.deb' >/dev/null 2>&1
    on "$host" sh -ec 'mkdir -p /etc/skein/hooks/roll; cd /etc/skein/hooks/roll; cat >patch; chmod 755 patch' <<'END'
#!/bin/sh -e
systemctl kill --signal=KILL skein-agent
echo "$SKEIN_HOST, $(virsh -q list | wc -l) guests" >>/usr/local/patched
systemctl reboot
END
done
on desk sh -c 'cd; mkdir -p -m 700 .ssh; [ -e .ssh/id_ed25519 ] || ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519
    echo "StrictHostKeyChecking accept-new" >.ssh/config'
for host in "${hosts[@]}"; do
    on desk cat /root/.ssh/id_ed25519.pub | on "$host" sh -c 'mkdir -p -m 700 /root/.ssh; cat >>/root/.ssh/authorized_keys'
done
check "they are a cluster" on desk sh -c "cd; skein setup --cluster dc1 --yes ${hosts[*]} && scp -q skein-identity/people/admin.* hv1:"
for ((i = 1; i <= guests; i++)); do machines guest hv2 "web$i" >/dev/null; done

all_up() { on hv1 skein host list -o json | jq -e --argjson n $guests 'all(.hosts[]; .state == "up") and ([.hosts[].vms] | add) == $n'; }
boot() { on "$1" cat /proc/sys/kernel/random/boot_id; }
rebooted() { now=$(boot "$1") && [ "$now" != "$2" ]; }
# Nothing starts a guest again, and one that was would be "booted" or "restored".
all_migrated() {
    for host in "${hosts[@]}"; do
        on "$host" sh -c 'for vm in $(virsh -q list --all --name); do virsh -q domstate --reason "$vm"; done'
    done | grep . | tee /dev/stderr | diff - <(for ((i = 0; i < guests; i++)); do echo "running (migrated)"; done)
}
check "ten guests run on hv2" wait_until 60 all_up

# ---- by hand
check "stopping the unit is no shutdown" eval 'on hv2 systemctl restart skein-shutdown && all_up && on hv2 virsh -q list | has web10'
before=$(boot hv2) began=$SECONDS
on hv2 systemctl reboot || :
check "hv2 reboots" wait_until 300 rebooted hv2 "$before"
note "after $((SECONDS - began)) s"
check "it is up again" wait_until 60 all_up
check "its ten guests run on elsewhere" all_migrated
on hv1 skein policy manual --yes --force maintenance_drain "${key[@]}" # the rolling update must approve its own drains

# ---- rolled
declare -A boots
for host in "${hosts[@]}"; do boots[$host]=$(boot "$host"); done
roll() { on hv1 skein roll show -o json | jq -e ".roll | $1"; }
check "the roll starts" on hv1 skein roll start --program patch --n-plus 1 "${key[@]}"
began=$SECONDS
check "it ends" wait_until 400 roll '.over or .state == "stopped"'
note "after $((SECONDS - began)) s"
on hv1 skein roll show | sed 's/^/# /'
check "it is done, with at most 1.3 moves a guest" roll ".state == \"done\" and .moves <= 1.3 * $guests"
for host in "${hosts[@]}"; do
    check "$host was patched once, empty, and has rebooted" eval '[ "$(on $host cat /usr/local/patched)" = "$host, 0 guests" ] && rebooted $host "${boots[$host]}"'
done
check "all hosts are up" wait_until 20 all_up
check "no guest has stopped" all_migrated
