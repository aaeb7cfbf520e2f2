#!/usr/bin/env bash
# What --help says of a command is what the command takes, what the manual says of it, and what completion offers.
# Usage: help.sh SKEIN
set -eu
skein=$(readlink -f "$1")
cd "$(dirname "$0")/../.."
tests/lint/touched agent/ctl deploy/man deploy/completion tests/lint/help.sh || exit 77
bad=0
say() { echo "$*" && bad=1; }

# What completion offers after these words; the last one is being typed.
offered() {
    (
        skein() { "$skein" "$@"; }
        . deploy/completion/skein
        COMP_WORDS=(skein "$@")
        COMP_CWORD=$#
        _skein 2>/dev/null
        printf '%s\n' "${COMPREPLY[@]}"
    )
}

# The manual's entries of a command, which may stand among others: "policy check | test".
entries() {
    awk -v group="${1% *}" -v word="${1#* }" '
        function match_name(line) {
            if (line !~ /^(\.It )?Ic /) return 0
            return group == word ? line ~ ("Ic (.* , )?" word "( |$)") \
                                 : line ~ ("Ic (.* , )?" group " ([a-z-]+ [|] )*" word "( |$)")
        }
        /^\.S[sh] / { open = 0 }
        /^\.It / { open = match_name(substr($0, 5)); named = $0 !~ /^\.It Xo/ }
        !named && /^\.Ic / { open = match_name(substr($0, 2)); named = 1 }
        open { print }' deploy/man/skein.1
}

synopsis() { sed -n '/^\.It Xo/,/^\.Xc/p; /^\.It Ic/p'; }
described() { [[ $1$'\n' == *"Fl Fl $2"[[:space:]]* ]]; }

common=$(sed -n '/^\.Sh OPTIONS/,/^\.Sh ENVIRONMENT/p' deploy/man/skein.1)

# skein-commands(1) is generated and has every command. A new top-level command needs no entry in skein(1),
# but an entry must agree with the command.
generated=$(deploy/man/commands "$skein")
if command -v mandoc >/dev/null && mandoc -T lint -W warning <<<"$generated" 2>/dev/null | grep .; then
    say "skein-commands(1) is not well-formed"
fi
section() { awk -v title=".Ss skein $1" '/^\.S[sh] / { open = $0 == title } open' <<<"$generated"; }

# takes COMMAND... OPTION: it is known; nothing is done, since what follows is not
takes() {
    local said
    said=$("$skein" "$@" --zzz --zzz 2>&1) && say "skein $* --zzz succeeds"
    [[ $said != *"unknown option ${*: -1}"* ]]
}

commands=0
check() { # COMMAND [WORD]
    local help part page options option own=yes
    commands=$((commands + 1))
    help=$("$skein" "$@" --help) || say "skein $*: no --help"
    [[ $help == "usage: skein $1"* ]] || say "skein $* --help does not begin with its usage"
    [[ $help == *$'\nExamples:\n'* ]] || say "skein $* --help has no examples"
    part=$(entries "$*")
    [ -n "$part" ] || ! grep -qE "^command $1( |\$)" tests/compat/0.3.0.txt || say "deploy/man/skein.1: $* has no entry"
    options=$(offered "$@" --)
    # Where one text is for all of a group, it says which option is whose.
    [ $# = 1 ] || [ "$help" != "$("$skein" "$1" --help)" ] || own=no
    if [ $own = yes ]; then page=$(section "$*"); else page=$(section "$1"); fi
    [ -n "$page" ] || say "skein-commands(1): $* has no entry"
    for option in $options; do
        [ $own = no ] || takes "$@" "$option" || say "skein $* --help names $option, which it does not take"
        [[ $page == *"$option"* ]] || say "skein-commands(1): $*: $option is not described"
        [ $own = no ] || [ -z "$part" ] || described "$part" "${option#--}" || described "$common" "${option#--}" ||
            [[ $part == *"Fl Fl help"* ]] ||
            say "deploy/man/skein.1: $*: $option is not described"
    done
    for option in $(synopsis <<<"$part" | grep -oE 'Fl Fl [a-z-]+' | cut -d' ' -f3 | sort -u); do
        [ "$option" = help ] || [[ $options =~ (^|[[:space:]])--$option($|[[:space:]]) ]] ||
            say "deploy/man/skein.1: $*: its --help has no --$option"
    done
}

for command in $(offered ''); do
    [ "$command" != version ] || continue
    words=$(offered "$command" '')
    case $command in
    plan | roll | order | rule | token | audit | policy | cert | roster | context | user | vm | host | config | ha | bmc | power | cluster | alarm)
        for word in $words; do check "$command" "$word"; done
        ;;
    *) check "$command" ;;
    esac
done
first=$("$skein" --help | sed -nE 's/^  ([a-z][a-z-]*) .*/\1/p')
[ "$(wc -l <<<"$first")" -le 20 ] || say "skein --help has more than 20 entries"
all=$("$skein" help all)
for command in $first $(sed -nE 's/^command ([a-z-]+).*/\1/p' tests/compat/0.3.0.txt | sort -u); do
    grep -q "^  $command " <<<"$all" || say "skein help all does not list $command"
done
for noun in vm host rule policy plan user; do
    for verb in list show; do "$skein" "$noun" "$verb" --help >/dev/null || say "skein $noun has no $verb"; done
done
[ $commands -gt 50 ] || say "only $commands commands were found"
[ $bad = 0 ] && echo "help: $commands commands agree with manual and completion"
exit $bad
