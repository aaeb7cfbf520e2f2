# shellcheck shell=bash
# prepare.sh - install packages and build the programs. Source tell.sh first.
# The output of apt and CMake goes to a log, which is kept only if a step fails.

PROGRESS_INTERVAL_S=10

# with_progress DESCRIPTION PROGRESS_FUNCTION COMMAND...: run the command, and report its progress at each interval.
# The command runs in the foreground, so that Ctrl-C stops it.
with_progress() {
    local description=$1 progress=$2 log reporter status=0
    shift 2
    log=$(mktemp --tmpdir skein-quickstart.XXXXXX.log)
    tell "$description (log: $log)"
    (
        SECONDS=0
        while sleep $PROGRESS_INTERVAL_S >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
            tell "  $("$progress" "$log") ($SECONDS s)"
        done
    ) &
    reporter=$!
    "$@" >"$log" 2>&1 </dev/null || status=$?
    kill $reporter 2>/dev/null || true
    wait $reporter 2>/dev/null || true
    if ((status != 0)); then
        tail -n 30 "$log" >&2
        echo "quickstart: this step failed: $description. The complete output is in $log." >&2
        return $status
    fi
    rm -f "$log"
}

apt_progress() {
    awk '/^Get:/ { downloaded++ } /^Setting up / { installed++ }
         END { printf "%d files downloaded, %d packages installed", downloaded, installed }' "$1"
}

build_progress() {
    awk '/ Building C / { compiled++ } END { printf "%d files compiled", compiled }' "$1"
}

# install_packages PROFILE...
install_packages() {
    local profile missing
    for profile; do
        missing=$(deploy/install-packages --profile "$profile" --list | wc -l)
        ((missing == 0)) || with_progress "Installing $missing missing packages of the profile '$profile'" apt_progress \
            deploy/install-packages --profile "$profile"
    done
    tell "All required packages are installed."
}

configure_and_build() {
    local options=()
    # An existing build keeps its type, because another type would compile everything again.
    [ -e "$1/CMakeCache.txt" ] || options=(-DCMAKE_BUILD_TYPE=Quickstart)
    CMAKE_GENERATOR=Ninja cmake -S . -B "$1" "${options[@]}" &&
        cmake --build "$1" -j "$(nproc)" --target skein skein-agent skein-sim skein-libvirt skein-curl
}

# build_programs DIRECTORY
build_programs() {
    with_progress "Compiling Skein. The first build takes a few minutes" build_progress configure_and_build "$1" || return
    if grep -qx 'CMAKE_BUILD_TYPE:STRING=Quickstart' "$1/CMakeCache.txt"; then
        tell "This build is only lightly optimised. To install or measure Skein, build it with cmake --preset release."
    fi
}
