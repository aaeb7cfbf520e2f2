# The guide's examples are what it says they are: each is extracted, checked and tested.
. "$(dirname "$0")/lib.sh"

awk -v OUT="$tmp" -f "$src/tests/e2e/lib/lua-files.awk" "$src/README.md" "$src"/docs/*/*.md
for example in "$policies"/examples/*.lua; do
    shown=$tmp/${example##*/}
    [ ! -e "$shown" ] || tail -n +2 "$shown" | cmp -s - "$example" || fail "the guide's ${example##*/} differs from $example"
    cp "$example" "$shown"
done
for policy in "$tmp"/*.lua; do
    [[ $policy == *_test.lua ]] || "$skein" policy check "$policy" >/dev/null || fail "check $(basename "$policy")"
done

n=0
for test in "$tmp"/*_test.lua; do
    policy=${test%_test.lua}.lua
    "$skein" policy test "$policy" || fail "test $(basename "$policy")"
    n=$((n + 1))
done
[ $n -ge 3 ] || fail "$n examples were found"

# The examples for common tasks are short, and the skeleton works and overwrites nothing.
mkdir "$tmp/new"
for policy in $(sed -nE 's/^\| .* \| \[`([a-z_]+\.lua)`.*/\1/p' "$src/docs/how-to/advanced-policies.md"); do
    [ "$(grep -vc '^--' "$tmp/$policy")" -lt 30 ] || fail "$policy has 30 lines of code or more"
done
program=$(realpath "$skein")
(cd "$tmp/new" && "$program" policy new mine && "$program" policy check mine.lua && "$program" policy test mine.lua) ||
    fail "the policy from skein policy new"
rm "$tmp/new/mine.lua"
(cd "$tmp/new" && fails "$program" policy new mine 2>/dev/null && [ ! -e mine.lua ]) || fail "skein policy new beside existing tests"

# A renamed copy of a shipped policy works with api = 2 and its own copy of a module.
mkdir -p "$tmp/copy/lib"
cp "$policies/skein/shortage.lua" "$policies/skein/packing/fleet.lua" "$tmp/copy/lib"
for name in balance consolidation; do
    sed -E "s/name = \"$name\", api = 2/name = \"mine\", api = 2/; s/skein\.(packing\.)?(shortage|fleet)/lib.\2/" \
        "$policies/$name.lua" >"$tmp/copy/mine.lua"
    cp "$policies/${name}_test.lua" "$tmp/copy/mine_test.lua"
    says "ok: mine" policy check "$tmp/copy/mine.lua"
    "$skein" policy test "$tmp/copy/mine.lua" || fail "a copy of $name"
done

# What editors know is what there is: every hook, part and field is described.
words=$(sed -nE 's/.*X\((cpu|mem|temp|power), ([a-z_]+),.*/\2/p' "$src"/planner/worker/api/parts.c
    sed -nE 's/^    X\([A-Z]+, "([a-z]+)", "[a-z ]+"\).*/\1/p' "$src/planner/worker/api/policy.h"
    sed -nE '/^ *static const char \*const names/,/;/s/"([a-z_]+)"/\n@\1\n/gp' \
        "$src"/planner/worker/api/hooks*.c | sed -n 's/^@//p'
    sed -nE '/^const char \*const api_[a-z_]+_fields/{:a;/NULL/!{N;ba};s/"([a-z_0-9]+)"/\n@\1\n/gp}' \
        "$src"/planner/worker/api/*.c | sed -n 's/^@//p'
    sed 's/\\$//' "$src/planner/core/model/metrics.h" | tr -d '\n' |
        grep -oE '(top|cpu|mem|temp|power), [a-z_]+, "' | cut -d, -f2
    sed -nE 's/^function methods\.([a-z_]+)\(.*/\1/p' "$src/policies/prelude_lists.lua"
    sed -nE 's/^function expect\.([a-z_]+)\(.*/\1/p' "$src/planner/worker/evaluate/testkit.lua")
for word in $words; do
    grep -qw -- "$word" "$src/policies/api.lua" || fail "policies/api.lua does not describe $word"
done
exit $failed
