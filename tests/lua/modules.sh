#!/usr/bin/env bash
# require: modules are bundled under the policy's digest, and run within the sandbox's limits.
# shellcheck source=tests/lua/lib.sh
. "$(dirname "$0")/lib.sh"
mkdir "$tmp/lib"

# policy_with LINE: writes a policy whose second line is LINE
policy_with() {
    printf '%s\n' 'local P = policy { name = "p", api = 1 }' "$1" \
        'function P.trigger(c) return false, M.word(c) end' >"$tmp/p.lua"
}
# refused TEXT: the check fails with this text
refused() {
    fails "$skein" policy check "$tmp/p.lua" >"$tmp/said" 2>&1 || fail "the check passes without: $1"
    grep -qF -- "$1" "$tmp/said" || fail "expected '$1', got: $(cat "$tmp/said")"
}

policy_with 'local M = require "lib.words"; assert(M == require("lib.words")) -- require "comment"'
echo 'return { word = function() return require("base") end }' >"$tmp/lib/words.lua"
printf 'return "first" -- no final newline' >"$tmp/base.lua"
make first "$tmp/p.lua" "$snapshots/hot-host.json"
is first .body.reason "not triggered: first"
echo 'return "second"' >"$tmp/base.lua"
make second "$tmp/p.lua" "$snapshots/hot-host.json"
[ "$(get first .body.policy.digest)" != "$(get second .body.policy.digest)" ] || fail "the digest omits a module"

policy_with 'local M = require "base"'
while IFS='|' read -r source message; do
    printf '\n%s\n' "$source" >"$tmp/base.lua"
    refused "$message"
done <<'END'
return {{}|base.lua:3: '}' expected
return { word = function(c) return c.hots end }|base.lua:2: a context has no field 'hots'
return { word = tostring, unused = function(host) return host.tagz end }|base.lua:2: a host has no field 'tagz'
return io.open("x")|base.lua:2: 'io' is not offered
while true do end|over the time limit
return ("x"):rep(1 << 30)|over the memory limit
return require "base"|module 'base' requires itself
return require "absent"|base.lua:2: cannot load module "absent"
return require "../base"|invalid module name
return require("ba" .. "se")|needs a literal name
END

policy_with 'function require(word) return { word = function() return word end } end local M = require "own"'
make own "$tmp/p.lua" "$snapshots/hot-host.json"
is own .body.reason "not triggered: own"
exit "$failed"
