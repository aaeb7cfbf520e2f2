# shellcheck shell=bash disable=SC2154 # names shared by the parts
# guest.sh - the kernel of the guests that prove their life.

# Built afresh by each `up`: a few kilobytes, no library, no standard start-up code.
guest_build() {
    gcc -m32 -march=i486 -O2 -ffreestanding -fno-pic -fno-stack-protector -fno-asynchronous-unwind-tables -mno-sse \
        -nostdlib -static -Wl,-T,"$HERE/lab.d/guest/guest.ld" -Wl,--build-id=none -Wl,--no-warn-rwx-segments \
        -o "$1" "$HERE"/lab.d/guest/{boot.S,guest.c,net.c,scribe.c,witness.c}
}
