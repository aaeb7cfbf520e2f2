# shellcheck shell=bash disable=SC2046 # `as` prints several words
# difference.sh - what the tests of kept copies and of moves by difference share. Source lib.sh, lab.sh and mesh.sh first.

IMAGES=/var/lib/libvirt/images
ASKED=hv1 # the host whose agent is asked

on() { lab exec "$1" bash -ec "cd $IMAGES; $2"; }
ask() { skein_on $ASKED migrate -o json --copy-storage "$@" $(as operator) >"$WORK/asked"; }
plan() { jq -r .plan "$WORK/asked"; }
approve() { skein_on $ASKED plan approve "$(plan)" --yes "$@" $(as approver); }
cancel() { skein_on $ASKED plan cancel --yes "$(plan)" $(as operator); }
migrates() { wait_until 30 ask "$@" && approve --wait=300; }
shows() { skein_on $ASKED plan show -o json "$(plan)" | jq -e "$1"; }
has_copy() { skein_on $ASKED copies -o json | jq -e --arg host "$1" --arg disk "$2" 'any(.kept_copies[]; .host == $host and .disk == $disk)'; }
has_no_copy() { on "$1" "! compgen -G '.skein-copies/*_$2.kept'"; } # HOST FILE

# moved_mib KEY: the figure of the plan's migration
moved_mib() { skein_on $ASKED plan show -o json "$(plan)" | jq "[.. | objects | select(has(\"reporter\")) | .$1 // 0] | max"; }

# make_disk HOST FILE FORMAT EMPTY_MIB DATA_MIB: a disk that has random data after an empty part
make_disk() {
    on "$1" "truncate -s $4M new; head -c $5M /dev/urandom >>new; qemu-img convert -f raw -O $3 new $2; rm new"
}

# attach HOST VM TARGET FILE FORMAT [ATTRIBUTES OF THE DRIVER]: to a VM that is shut off
attach() {
    virsh_on "$1" attach-device "$2" /dev/stdin --config >/dev/null <<<"<disk type='file'><driver type='$5' discard='unmap' ${6-}/>
        <source file='$IMAGES/$4'/><target dev='$3' bus='virtio'/></disk>"
}

add_shut_off() { # HOST VM
    lab guest add "$2" --host "$1" --memory 32 --disk none >/dev/null
    virsh_on "$1" destroy "$2" >/dev/null
}

# make_scribe HOST VM: from its next start, the guest writes to the first 32 MiB of its first disk (deploy/labs/lab.d/guest/scribe.c).
make_scribe() { on "$1" "virsh dumpxml --inactive $2 | sed 's|</cmdline>| scribe=1&|' | virsh -q define /dev/stdin"; }
console() { cat "${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/shared/console/$1.log"; }
scribe_step() { console "$1" | awk '$1 == "wrote" && NF == 3 { n = $3 } END { print n + 0 }'; }
scribe_has_booted() { console "$1" | awk '/boot / { found = 0 } $1 == "found" { found = 1 } END { exit !found }'; }
scribe_is_beyond() { (($(scribe_step "$1") > $2)); }

# scribe_has_lost_nothing VM: a start may find one step less, because a discard leaves no number.
# A power cut can end a line early, and the next boot's line then continues it.
scribe_has_lost_nothing() {
    wait_until 60 scribe_has_booted "$1" || return 1
    console "$1" | awk '$1 == "wrote" && NF == 3 { n = $3; last = $0 }
        $1 == "lost" || ($1 == "found" && $3 + 1 < n) { print last " / " $0; bad = 1 } END { exit bad }'
}

# scribe_checks_all VM: waits until the guest has read all of its earlier writes again.
scribe_checks_all() { wait_until 60 scribe_is_beyond "$1" $(($(scribe_step "$1") + 520)) && scribe_has_lost_nothing "$1"; }

# scribe_step_in HOST FILE FORMAT: the scribe's last step in an image, or 0 if the image lacks an earlier step.
# A discard leaves no number, so the step after the highest number may have happened too.
scribe_step_in() {
    on "$1" "qemu-img convert -f $3 -O raw $2 /tmp/slots; od -An -tu4 -v -w65536 -N $((509 << 16)) /tmp/slots; rm /tmp/slots" | awk '
        { slot[NR - 1] = $1; if ($1 > last) last = $1 }
        END {
            if ((last + 1) % 5 == 0 && slot[(last + 1) % 509] == 0) last++
            for (n = last; n > 0 && n > last - 509; n--) if (slot[n % 509] != (n % 5 ? n : 0)) last = 0
            print last + 0
        }'
}

# sum_of_rest HOST FILE FORMAT: the checksum of what follows the scribe's part, also while the VM runs
sum_of_rest() { on "$1" "qemu-img convert -U -O raw --image-opts driver=raw,offset=32M,file.driver=$3,file.file.filename=$2 /tmp/rest; cksum </tmp/rest; rm /tmp/rest"; }

definition() { virsh_on "$1" dumpxml --inactive "$2"; }
has_no_overlay() { on "$1" "! compgen -G '*.skein-overlay.*'"; }
