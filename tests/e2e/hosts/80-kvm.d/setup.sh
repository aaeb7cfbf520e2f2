# shellcheck shell=bash disable=SC2154 # `released` sets old
# setup.sh - the steps that run skein setup. hv2 has another CA's certificates in /etc/pki/qemu, and hv1 has none.

# The desk creates the keys, because key generation is slow on an emulated CPU.
add_foreign_certificates() {
    desk sh -ec 'mkdir -p foreign/qemu && cd foreign/qemu
        [ -e server-key.pem ] || openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /O=Backup/CN=hv2 \
            -keyout server-key.pem -out server-cert.pem
        cp server-cert.pem ca-cert.pem
        tar -C .. -c qemu | ssh hv2 "mkdir -p /etc/pki && tar -C /etc/pki -x"'
}

foreign_certificates_are_intact() {
    desk sh -c 'cd foreign/qemu && sha256sum ./*.pem | ssh hv2 "cd /etc/pki/qemu && sha256sum -c"'
}

only_foreign_certificates_remain() {
    on hv2 find /etc/pki ! -type d | sort | diff - <(printf '/etc/pki/qemu/%s.pem\n' ca-cert server-cert server-key)
}

control_agent() { on "$2" systemctl "$1" skein-agent; } # VERB HOST
purge() { on "$1" dpkg --purge skein-agent skein; }

# The doctor runs on the host, because version 0.2.0 has created no context on the desk.
blames_apparmor() {
    # shellcheck disable=SC2317 # `shows` calls it
    skein() { on "$host" skein "$@"; }
    local host=$1
    shows 'any(.findings[]; tostring | contains("AppArmor"))' doctor
}

# Reads a certificate on hv2 under the AppArmor profile of web1.
guest_reads_certificate() {
    on hv2 aa-exec -p "libvirt-$(on hv2 virsh -q domuuid web1 | xargs)" cat /etc/pki/libvirt-migrate/server-cert.pem
}

denial_is_logged() { denials hv2 | has /etc/pki/libvirt-migrate/server-cert.pem; }

# Version 0.2.0 puts the certificates into a directory that AppArmor denies. The denial also proves that the test can see denials.
step_repair() {
    RELEASED=${RELEASES[0.2.0]}
    if [ -z "${SKEIN_RELEASED-}" ] && ! git -C "$REPO" cat-file -e "$RELEASED^{commit}" 2>/dev/null; then
        skip repair "this clone lacks the commit of version 0.2.0"
        return
    fi
    released
    check "hv2 has foreign certificates" add_foreign_certificates
    check "the desk has version 0.2.0" install_packages "$old" desk
    check "a KVM guest runs" start_web1 hv2
    check "version 0.2.0 sets up the hosts" skein setup --cluster dc1 --admin admin --directory skein-identity --yes "${HOSTS[@]}"
    check "AppArmor does not let the guest read its certificate" fails guest_reads_certificate
    check "and logs the denial" eventually 60 denial_is_logged

    check "the old agents stop" on_all control_agent stop
    check "the packages are upgraded" eval 'install_packages "$PACKAGES" desk && on_all install_packages "$PACKAGES"'
    check "the new agents start" on_all control_agent start
    check "the doctor finds the directory" eventually 300 blames_apparmor hv2
    check "setup moves the directory" prints "move to /etc/pki/qemu/skein" skein setup --directory skein-identity --yes "${HOSTS[@]}"
    check "the doctor is satisfied" eventually 300 shows 'all(.findings[]; .code != "NO_CERTIFICATE")' doctor hv2
    check "a guest that was running during the repair leaves hv2" migrate web1 hv1
    check "undo restores the hosts" skein setup --directory skein-identity --undo --yes "${HOSTS[@]}"
    check "hv2 has only the foreign certificates" eval 'foreign_certificates_are_intact && only_foreign_certificates_remain'
    check "the packages are purged" on_all purge
    desk rm -rf skein-identity .config/skein
}

step_setup() {
    check "hv2 has foreign certificates" add_foreign_certificates
    check "the desk has the packages" install_packages "$PACKAGES" desk
    check "a KVM guest runs" start_web1 hv1
    desk sh -c 'echo "lab passphrase" >passphrase'
    check "setup installs the packages and creates the cluster" prints "hosts    2 up" \
        skein setup --cluster dc1 --admin admin --passphrase-file passphrase --yes "${HOSTS[@]}"
    check "a script can use the encrypted admin key without further options" eventually 300 all_up
    check "a second setup changes nothing" prints "nothing to change" skein setup --yes "${HOSTS[@]}"
    check "the foreign certificates are intact" foreign_certificates_are_intact
    check "the guest has kept running" has_not_restarted
}
