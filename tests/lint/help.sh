#!/usr/bin/env bash
# What --help says of a command is what the command takes, what the manual says of it, and what completion offers.
# Usage: help.sh SKEIN
set -eu
skein=$(readlink -f "$1")
cd "$(dirname "$0")/../.."
tests/lint/touched agent/ctl deploy/man deploy/completion docs README.md tests/lint/help.sh || exit 77
bad=0
say() { echo "$*" && bad=1; }

# What completion offers after these words; the last one is being typed.
offered() {
    (
        skein() { SKEIN_CONFIG=/dev/null SKEIN_SOCKET=/dev/null "$skein" "$@"; }
        . deploy/completion/skein
        COMP_WORDS=(skein "$@")
        COMP_CWORD=$#
        _skein 2>/dev/null
        printf '%s\n' "${COMPREPLY[@]}"
    )
}

# skein-commands(1) is generated and has every command.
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
    local help page options option own=yes
    commands=$((commands + 1))
    help=$("$skein" "$@" --help) || say "skein $*: no --help"
    [[ $help == "usage: skein $1"* ]] || say "skein $* --help does not begin with its usage"
    [[ $help == *$'\nExamples:\n'* ]] || say "skein $* --help has no examples"
    options=$(offered "$@" -- | grep -vx -- --context || :)
    # Where one text is for all of a group, it says which option is whose.
    [ $# = 1 ] || [ "$help" != "$("$skein" "$1" --help)" ] || own=no
    if [ $own = yes ]; then page=$(section "$*"); else page=$(section "$1"); fi
    [ -n "$page" ] || say "skein-commands(1): $* has no entry"
    for option in $options; do
        [ $own = no ] || takes "$@" "$option" || say "skein $* --help names $option, which it does not take"
        [[ $page == *"$option"* ]] || say "skein-commands(1): $*: $option is not described"
    done
}

for command in $(offered ''); do
    [ "$command" != version ] || continue
    case $command in
    plan | roll | order | rule | token | audit | policy | cert | roster | context | user | vm | host | config | ha | bmc | power | cluster | alarm | fence)
        for word in $(offered "$command" ''); do check "$command" "$word"; done
        ;;
    *) check "$command" ;;
    esac
done
first=$("$skein" --help | sed -nE 's/^  ([a-z][a-z-]*) .*/\1/p')
[ "$(wc -l <<<"$first")" -le 20 ] || say "skein --help has more than 20 entries"
all=$("$skein" help all)
for command in $first; do
    grep -q "^  $command " <<<"$all" || say "skein help all does not list $command"
    grep -qE "^\.It Ic (.* , )?$command( |\$)" deploy/man/skein.1 || say "deploy/man/skein.1 does not name $command"
done

# Released names that the help no longer lists must not appear in the guides or the reference.
taught=$(offered '' && sed -n 's/^\.Ss skein //p' <<<"$generated" && sed -nE 's/^\\&(usage:|      ) skein ([a-z]+ [a-z-]+).*/\2/p' <<<"$generated")
while read -r old; do
    ! grep -qx -- "$old" <<<"$taught" || continue
    ! git grep -nE "(\`|^|  |: )skein $old( |\`|\$)" -- README.md docs/{how-to,tutorials,concepts} docs/reference/cli.md ||
        say "these lines teach the old name skein $old"
done < <(sed -nE 's/^command ([a-z-]+( [a-z][a-z-]*)?)$/\1/p' tests/compat/documented.txt | sort -u)
for noun in vm host rule policy plan user; do
    for verb in list show; do "$skein" "$noun" "$verb" --help >/dev/null || say "skein $noun has no $verb"; done
done
[ $commands -gt 50 ] || say "only $commands commands were found"
[ $bad = 0 ] && echo "help: $commands commands agree with manual and completion"
exit $bad
