# shellcheck shell=bash
# sshd.sh - OpenSSH's server on loopback, for the user who runs the simulated hosts. Source lib.sh and sim.sh first.

SSHD_FOLDER=$SIM_FOLDER/ssh

# The machine's own, or else Debian's, unpacked (also with SSHD_UNPACKED set): installing it would open the machine to its network.
sshd_root() {
    [ ! -x /usr/sbin/sshd ] || [ -n "${SSHD_UNPACKED-}" ] || return 0
    "$E2E/prepare" browser >&2
    dpkg-deb -x "${SKEIN_BUILD:-$REPO/build}"/sshd/openssh-server_*.deb "$SSHD_FOLDER/root" >&2
    echo "$SSHD_FOLDER/root"
}

# sshd_run COMMAND...: as the hosts' user; prints the account's name. sshd takes nobody's account for locked, so root's tests make one
# of their own, which this sshd alone sees.
sshd_run() {
    local uid gid
    if [ "$(id -u)" != 0 ]; then
        "$@" && id -un
        return
    fi
    uid=$(as_user id -u) gid=$(as_user id -g)
    printf '%s\n' "anna:*:$uid:$gid::/:/bin/false" 'sshd:*:65532:65534::/:/bin/false' >"$SSHD_FOLDER/passwd"
    # shellcheck disable=SC2016 # for the shell inside
    unshare --mount sh -c 'mount --bind "$0" /etc/passwd && mount -t tmpfs run /run && mkdir /run/sshd && exec "$@"' "$SSHD_FOLDER/passwd" \
        setpriv --reuid="$uid" --regid="$gid" --clear-groups "$@" && echo anna
}

# sshd_of_own: then SSH_TO is the address, and the ssh in the folder SSH_PATH has the key for it
sshd_of_own() {
    local root port part account
    as_user mkdir "$SSHD_FOLDER"
    root=$(sshd_root)
    port=$(node -e 'const s = net.createServer().listen(0, "127.0.0.1", () => { console.log(String(s.address().port)); s.close() })')
    as_user ssh-keygen -q -t ed25519 -N '' -f "$SSHD_FOLDER/key"
    printf '%s\n' "ListenAddress 127.0.0.1:$port" "HostKey $SSHD_FOLDER/key" "AuthorizedKeysFile $SSHD_FOLDER/key.pub" \
        "PidFile $SSHD_FOLDER/pid" "StrictModes no" "AuthenticationMethods publickey" >"$SSHD_FOLDER/server"
    for part in Session Auth; do # programs of their own since OpenSSH 9.8 and 10.0
        [ ! -x "$root/usr/lib/openssh/sshd-${part,}" ] || echo "Sshd${part}Path $root/usr/lib/openssh/sshd-${part,}" >>"$SSHD_FOLDER/server"
    done
    account=$(sshd_run "$root/usr/sbin/sshd" -f "$SSHD_FOLDER/server" -E "$SSHD_FOLDER/log")
    wait_until 10 test -s "$SSHD_FOLDER/pid"
    at_exit kill "$(cat "$SSHD_FOLDER/pid")"

    SSH_PATH=$WORK/ssh
    # shellcheck disable=SC2034 # for who sources this
    SSH_TO=$account@127.0.0.1:$port
    mkdir "$SSH_PATH"
    install -m 600 "$SSHD_FOLDER/key" "$SSH_PATH/key"
    echo "own $(cat "$SSHD_FOLDER/key.pub")" >"$SSH_PATH/known"
    printf '%s\n' "IdentityFile $SSH_PATH/key" "IdentitiesOnly yes" "IdentityAgent none" "HostKeyAlias own" "UserKnownHostsFile $SSH_PATH/known" >"$SSH_PATH/config"
    printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(command -v ssh)" "$SSH_PATH/config" >"$SSH_PATH/ssh"
    chmod +x "$SSH_PATH/ssh"
}
