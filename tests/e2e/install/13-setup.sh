#!/usr/bin/env bash
# `skein setup` on machines as people have them (deploy/machines): from a workstation, one command makes a cluster of three hosts,
# of which two serve other TLS clients and one has no Skein yet; the second time nothing changes; a further host, installed from
# sources under a prefix of its own, is one command; the tutorial's commands lead to an automatic migration and a chat message; the
# first host is removed with its roles; and every file can be put back, by --undo or by a purge.
#
# needs: machines
# duration: 400
# timeout: 1800
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/guide.sh"

HOSTS="hv1 hv2 hv3"
desk() { on desk timeout --foreground 400 bash -c "cd /root; $1"; }
# The reader's webhook is a receiver on the workstation.
terminal() { desk "${1//https:\/\/hooks.slack.com/http://192.0.2.101:8080}"; }
alarms_so_far() { desk 'skein history --limit 1000 -o json' | jq -r '.records[] | select(.event == "alarm") | "\(.at) \(.code): \(.reason)"'; }
open_pages install/13-setup.sh tutorials/three-host-cluster.md how-to/add-remove-hosts.md

check "packages are made" packages_of bookworm
# shellcheck disable=SC2086 # words
check "machines start" machines up desk $HOSTS hv4
installed() {
    give "$1"
    if [ "$1" = desk ]; then apt_install desk "--no-install-recommends ./skein_*.deb ansible-core"; else apt_install "$1"; fi
}
check "they have the packages" together "desk $HOSTS hv4" installed
# Machines reach no mirror: what the packages need stays.
bare() { on "$1" dpkg --purge skein-agent skein; }
check "but for hv3 and hv4" together "hv3 hv4" bare
check "a guest runs on hv1" machines guest hv1 web1
for host in hv2 hv3; do machines heat $host 30; done # a hot host's only VM is charged with all of its heat

# ---- hosts that serve somebody else already, by certificates of another authority: in the usual places, and in their own

# shellcheck disable=SC2016 # the machine's variables
serves() { # HOST COMMANDS
    on "$1" bash -ec 'mkdir -p /root/$HOSTNAME; cd /root/$HOSTNAME
        openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj "/CN=Backup of $HOSTNAME" -keyout ca.key -out cacert.pem
        for end in server client; do
            openssl req -newkey rsa:2048 -nodes -subj "/O=Backup/CN=$HOSTNAME" -keyout ${end}key.pem -out $end.csr
            openssl x509 -req -in $end.csr -CA cacert.pem -CAkey ca.key -CAcreateserial -days 30 -out ${end}cert.pem \
                -extfile <(echo "subjectAltName=DNS:$HOSTNAME")
        done
        eval "$1"
        systemctl stop libvirtd.service libvirtd.socket; systemctl enable --now libvirtd-tls.socket; systemctl start libvirtd' - "$2"
    on "$1" tar -C /root -cf - "$1" | on desk tar -C /root -xf -
}
check "hv1 serves TLS" serves hv1 'mkdir -p /etc/pki/CA /etc/pki/libvirt/private
    cp cacert.pem /etc/pki/CA/; cp servercert.pem /etc/pki/libvirt/; cp serverkey.pem /etc/pki/libvirt/private/
    echo "max_clients = 4000 # ours" >>/etc/libvirt/libvirtd.conf'
check "hv2 does, from a folder of its own" serves hv2 'mkdir /etc/ssl/virt; cp cacert.pem server*.pem /etc/ssl/virt
    touch index; printf "[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n" >ca.conf
    openssl ca -config ca.conf -gencrl -crldays 30 -cert cacert.pem -keyfile ca.key -out /etc/ssl/virt/crl.pem
    printf "%s_file = \"/etc/ssl/virt/%s.pem\"\n" ca cacert cert servercert key serverkey crl crl >>/etc/libvirt/libvirtd.conf
    echo "tls_allowed_dn_list = [ \"O=Backup,CN=*\" ]" >>/etc/libvirt/libvirtd.conf
    echo "default_tls_x509_cert_dir = \"/etc/ssl/virt\"" >>/etc/libvirt/qemu.conf'
served() { for host in hv1 hv2; do desk "virsh -c 'qemu+tls://$host/system?pkipath=/root/$host' list"; done; }
check "other clients are served" served
check "a libvirt that admits every certificate is refused" is_refused_with tls_allowed_dn_list desk "skein setup hv1 hv2 --yes 2>&1"
on hv1 sh -c 'echo "tls_allowed_dn_list = [ \"O=Backup,CN=*\" ]" >>/etc/libvirt/libvirtd.conf'

# What stands below /etc, with modes and owners; without what the packages bring.
files() {
    # shellcheck disable=SC2016
    on "$1" sh -c 'cd /etc; find . ! -name mtab ! -path "./skein" ! -path "./skein/hooks" ! -name skein-agent.service -printf "%p %m %u %g %l\n"
        find . -type f ! -name ld.so.cache -exec sha256sum {} +; nft list tables; systemctl is-enabled libvirtd-tls.socket virtlockd.socket; :' | sort
}
remember() { files "$1" >"$WORK/$1.files"; }
unchanged() { files "$1" | diff "$WORK/$1.files" -; }
check "all files are noted" together "$HOSTS" remember

# ---- one command

on hv3 sh -c 'sed -i "1i echo Welcome" /root/.bashrc' # as logins do
desk 'printf "[hypervisors]\r\nhv[1:4] ansible_user=root\r\n\r\n[web]\r\nweb7\r\n" >hosts.ini'
setup="skein setup --cluster dc1 --inventory hosts.ini --limit 'hypervisors,!hv4'"
check "a look says which host lacks the packages" prints " on: hv3" desk "$setup --dry-run"
check "and what others would change" prints '+lock_manager' desk "skein setup hv1 hv2 --dry-run"
on hv2 systemd-run --quiet --unit nova-compute sleep 60
check "a host of Nova's is refused" prints "agent-only" fails desk "skein setup hv1 hv2 --yes 2>&1"
on hv2 systemctl stop nova-compute
check "without consent nothing is done" fails desk "$setup"
check "no identity is left" desk '[ ! -e skein-identity ] && [ ! -e .config/skein ]'
check "no file has changed" together "$HOSTS" unchanged
check "one command makes a cluster of three" prints "hosts    3 up" step "skein setup"
check "it is healthy" wait_until 20 healthy hv3
check "with high availability" wait_until 20 desk 'skein status | grep "^high availability: 1 VM protected"'
check "which can be disabled" desk 'skein ha disable --yes'
check "the doctor finds nothing" eval 'clean hv1; clean hv2; clean hv3'
check "the second time nothing changes" prints "nothing to change" desk 'skein setup hv1 hv2 hv3 192.0.2.3'
check "other clients are served" served
check "own settings stay" on hv1 grep -q '^max_clients = 4000 # ours' /etc/libvirt/libvirtd.conf
check "hv2 enforces its own revocations and the cluster's" wait_until 10 on hv2 sh -ec 'list=/etc/pki/CA/cacrl.pem
    grep "^crl_file = .$list" /etc/libvirt/libvirtd.conf; [ $(grep -c BEGIN $list) = 3 ]; cmp $list.others /etc/ssl/virt/crl.pem'
check "and reads its CAs from the file that the agent maintains" on hv2 grep '^ca_file = ./etc/pki/CA/cacert.pem' /etc/libvirt/libvirtd.conf
check "the guest runs on" runs hv1 web1
check "the setup has raised no alarm" omits SKEIN_ alarms_so_far

# ---- the rest of the tutorial: three more commands, no variable and no edited file

on desk systemd-run --quiet --unit chat python3 -c '
import http.server
class Chat(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/root/chat", "ab") as log:
            log.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\n")
        self.send_response(200)
        self.end_headers()
http.server.HTTPServer(("192.0.2.101", 8080), Chat).serve_forever()'
check "the everyday key is not in the identity directory" desk '[ -f .config/skein/contexts/dc1/admin.key ] &&
    [ -z "$(find skein-identity/people -type f -name "*.key*")" ]'
desk 'mv skein-identity offline'
check "the chat receiver is added" wait_until 5 step "skein config set"
check "thermal relief becomes automatic" step "thermal_relief"
check "night consolidation too" desk 'skein policy auto --param zone=Europe/Berlin night_consolidation'
check "status says that one person suffices" prints "approve their own plans" step "skein status"
check "the policy has the local time zone" desk 'skein policy list | grep "^night_consolidation.* zone=Europe/Berlin"'
check "the tutorial's migration runs" wait_until 20 step "skein migrate"
check "the guest runs on hv2" runs hv2 web1
check "another guest starts on hv1" machines guest hv1 web2 # web1 is held after its manual migration
machines heat hv1 92
check "the guest leaves a hot host by itself" wait_until 60 fails runs hv1 web2
check "and the chat is told" wait_until 20 desk 'grep thermal chat | grep web2'
machines heat hv1 45
desk 'mv offline skein-identity'

# ---- a further host, from sources

from_sources() {
    DESTDIR=$WORK/sources cmake --install "${SKEIN_BUILD:-$REPO/build}" --prefix /opt/skein >/dev/null
    tar -C "$WORK/sources/opt" -cf - skein | on hv4 tar -C /opt -xf -
    on hv4 sh -ec 'systemd-sysusers /opt/skein/lib/sysusers.d/skein-agent.conf
        systemctl link /opt/skein/lib/systemd/system/*
        systemctl enable skein-agent
        ln -s /opt/skein/bin/skein /usr/local/bin/'
}
consenting() { # the reader answers "y"
    terminal() { desk "$1 --yes"; }
    "$@"
}
check "hv4 has Skein below /opt" from_sources
check "and joins by one command" prints "hosts    4 up" consenting step "skein setup hv4"
check "the doctor finds nothing there" clean hv4

# ---- the first host leaves: it is the issuer and a voter, and has a running and a shut-off VM

moves() { wait_until 20 desk "skein migrate --yes --wait=90 web1 $1" && runs "$1" web1; }
for host in hv4 hv1; do check "the guest moves to $host by one command" moves $host; done
check "a second guest is shut off on hv1" eval 'machines guest hv1 off1 && on hv1 virsh destroy off1'
renews() { on "$1" sh -c "skein cert rotate --from $2:7444 && systemctl reload skein-agent"; } # HOST ISSUER
check "hv3 and hv4 have certificates from that issuer" eval 'renews hv3 192.0.2.1 && renews hv4 192.0.2.1'
check "the cluster knows the shut-off guest" wait_until 20 desk 'skein vm list | grep off1'
check "one command removes hv1" prints "removed host hv1" step "skein host remove"
check "and leaves no ssh connection open" within 5 fails desk 'grep -qa "skein-ssh-.*[m]ux" /proc/[0-9]*/cmdline'
check "all documented commands were run" all_steps_run
check "no guest stayed behind" eval '[ -z "$(on hv1 virsh list --all --name)" ]'
check "the others are healthy" wait_until 30 healthy hv3
check "the context and the host list have forgotten hv1" desk 'contexts=$(skein context list) && ! grep hv1 <<<"$contexts" &&
    skein setup --dry-run hv2 | grep "nothing to change"'
check "another host renews certificates" renews hv3 192.0.2.2
check "and is the configured issuer" on hv4 grep 'from = . "192.0.2.2:7444"' /etc/skein/agent.conf
check "a host can join after a founding voter was revoked" prints "hosts    4 up" desk 'skein setup --yes hv1'
check "it knows the leader" wait_until 20 healthy hv1
check "and takes the guest" moves hv1
forget_guests() { on "$1" sh -c 'for vm in web2 off1; do virsh destroy $vm; virsh undefine $vm; done 2>&1; :'; }
check "the other guests are deleted" together "$HOSTS hv4" forget_guests

# ---- undone

check "a voter is taken out" desk 'skein setup --undo --yes hv3'
tar -C "$REPO/deploy" -cf - ansible | on desk tar -C /root -xf -
desk 'mkdir group_vars; printf "%s\n" "who: root" "ansible_user: \"{{ who }}\"" >group_vars/hypervisors.yml; sed -i "s/ ansible_user=root//" hosts.ini'
play() { desk 'ansible-playbook -i hosts.ini ansible/site.yml'; }
check "and set up again, by the role for Ansible" prints "hosts    4 up" play
check "whose second run changes nothing" eval 'play >"$WORK/play"; lacks "changed=[1-9]" "$WORK/play"'
check "a purge reverts the setup, also without a library of the program" on hv2 sh -ec 'dpkg --remove skein-agent skein
    dpkg --remove --force-depends libyaml-0-2; dpkg --purge skein-agent skein; [ ! -e /var/lib/skein ]'
check "hv3 has no program left" on hv3 env SKEIN_FORCE_REMOVAL=1 dpkg --remove skein-agent skein
on hv4 sh -c 'echo "vnc_password = \"later\"" >>/etc/libvirt/qemu.conf'
check "all are undone" desk 'skein setup --undo --yes hv1 hv2 hv3 hv4'
check "a later edit stays" on hv4 grep -q '^vnc_password' /etc/libvirt/qemu.conf
check "a purge after that changes nothing else" bare hv3
check "a second undo has nothing to do" eval 'desk "skein setup --undo --yes hv2 hv3" >"$WORK/undo"; lacks undone "$WORK/undo"'
check "every file is as before" together "$HOSTS" unchanged
check "other clients are served still" served
check "the guest runs on still" beats hv1 web1
