#!/usr/bin/env bash
# The completion scripts work in the real shells. The unit test agent/ctl/completion.c covers the candidates.
# Usage: completion.sh SKEIN
set -euo pipefail
PATH=$(dirname "$(readlink -f "$1")"):$PATH
cd "$(dirname "$0")/../.."
tests/lint/touched agent/ctl/completion deploy/completion tests/lint/completion.sh || exit 77
scripts=$PWD/deploy/completion
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
export HOME=$work ZDOTDIR=$work XDG_CONFIG_HOME=$work XDG_DATA_HOME=$work TERM=vt100 SKEIN_CONFIG=/dev/null SKEIN_SOCKET=/dev/null
touch fleet.json
echo ". '$scripts/skein'" >.bashrc
echo "bindkey -e; fpath=('$scripts' \$fpath); autoload compinit; compinit -u -D" >.zshrc

# What is typed after "skein", and the line after one press of Tab.
cases=(
    'powe|power'
    'host unc|host uncordon'
    '--url https://hv1:7443 policy auto ther|--url https://hv1:7443 policy auto thermal_relief'
    'rule add --type anti|rule add --type anti-affinity'
    'rule add --type=dep|rule add --type=depends-on'
    'drain --dry|drain --dry-run'
    'plan make --snapshot fle|plan make --snapshot fleet.json'
)

# Types each case at a terminal, presses Tab, and turns the line into an echo command.
complete_at_terminal() { # SHELL
    {
        printf 'skein %s\t\001echo >>lines \n' "${cases[@]%|*}"
        echo exit
    } | timeout 60 script -qec "$1 -i" /dev/null >terminal
    cat lines
    rm lines
}

complete_in_fish() {
    local typed word
    for typed in "${cases[@]%|*}"; do
        # shellcheck disable=SC2016 # fish expands the variables
        word=$(fish --no-config -c 'source $argv[1]; complete -C $argv[2]' "$scripts/skein.fish" "skein $typed" | cut -f1)
        typed="skein $typed"
        echo "${typed% *} $word"
    done
}

printf 'skein %s\n' "${cases[@]#*|}" >expected
diff -u --label expected expected --label bash <(complete_at_terminal bash)
diff -u --label expected expected --label zsh <(complete_at_terminal zsh)
diff -u --label expected expected --label fish <(complete_in_fish)
echo "completion: ${#cases[@]} cases work in bash, zsh and fish"
