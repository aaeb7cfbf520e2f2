#!/usr/bin/env bash
# answers.sh - how long an agent takes to answer each question.
set -euo pipefail
shopt -s inherit_errexit

help() {
    cat <<'END'
usage: tests/bench/answers.sh SOCKET

Asks the agent at SOCKET each question five times, and prints the shortest time and the size of the answer.
It changes nothing. The cluster needs three hosts and a VM. commands.sh and leader.sh --answers run this script.
END
}

[[ ${1-} != -h && ${1-} != --help ]] || { help && exit 0; }
[[ $# == 1 && -S $1 ]] || { help >&2 && exit 2; }
socket=$1
answer=$(mktemp)
trap 'rm -f "$answer"' EXIT

ask() { # PATH [CURL-OPTION...]
    curl -sSf --unix-socket "$socket" -H 'Content-Type: application/json' "${@:2}" "http://localhost$1"
}

# Prints the seconds and bytes of one answer. A slow preview is pending, and takes further requests.
time_answer() { # PATH [BODY]
    while
        ask "$1" ${2:+--data "$2"} -o "$answer" -w '%{time_total} %{size_download}\n' || exit
        jq -e '.pending == true' "$answer" >/dev/null
    do :; done | awk '{ seconds += $1 } END { print seconds, $2 }'
}

measure() { # NAME PATH [BODY]
    for _ in {1..5}; do
        time_answer "${@:2}"
    done | sort -n | awk -v name="$1" 'NR == 1 { printf "%-24s %6.1f ms %8d bytes\n", name, $1 * 1000, $2 }'
}

read -r uuid host < <(ask '/v1/vms?fields=uuid,host' | jq -r '.vms[0] | "\(.uuid) \(.host)"')
other=$(ask /v1/hosts | jq -r --arg host "$host" 'first(.hosts[].name | select(. != $host))')
policy=$(ask /v1/policies | jq -r '.policies[0].name')
plan=$(ask /v1/plans | jq -r '.plans[0].id // empty')

measure "why VM" "/v1/vms/$uuid/why"
measure "why HOST" "/v1/why?about=$host"
measure obstacles "/v1/obstacles?to=$other&vm=$uuid"
measure incidents /v1/incidents
measure selection "/v1/selection?tags=group%3Dg1"
measure policy "/v1/policies/$policy"
measure power /v1/power
measure holds /v1/holds
[ -z "$plan" ] || measure plan "/v1/plans/$plan"
measure "preview of a hold" /v1/commands/check "{\"command\": {\"type\": \"hold\", \"uuid\": \"$uuid\", \"seconds\": 3600}}"
measure "preview of a migration" /v1/previews "{\"kind\": \"moves\", \"moves\": [{\"vm\": \"$uuid\", \"to\": \"$other\"}]}"
measure "preview of a drain" /v1/previews "{\"kind\": \"drain\", \"hosts\": [\"$host\"]}"
measure "preview of power saving" /v1/power/preview "{}"
