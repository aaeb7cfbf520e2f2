#!/usr/bin/env bash
# The test harness hides no failure: a crash, a sanitizer report and a missing need in CI all fail a test.
# The harness also finds the merge base and the new files of a repository.
# shellcheck disable=SC2016 # the generated scripts expand their variables
set -eu
. "$(dirname "$0")/../e2e/lib/lib.sh"
cd "$WORK"

script() { # NAME HEADER BODY
    printf '#!/usr/bin/env bash\n%s\n. %q\n%s\n' "$2" "$E2E/lib/lib.sh" "$3" >"$1"
    chmod +x "$1"
}

printf '#!/bin/sh\nexit "$1"\n' >skein
chmod +x skein
script negates "" 'check refused eval "! record_crash ./skein $1 | has text"'
check "a negated refusal passes" ./negates 1
check "a negated crash fails" prints "skein crashed with status 139" exits 1 ./negates 139
check "omits accepts other output" omits warning echo fine
check "omits rejects the text" fails omits warning echo "a warning"
check "omits rejects a failure" fails omits warning false

script needy "# needs: no-such-program" 'check runs true'
check "a missing need is a skip" exits 77 env -u CI "$E2E/launch" ./needy
check "a missing need fails in CI" exits 1 env CI=true "$E2E/launch" ./needy
script nightly $'# needs: sh\n# runs: nightly' 'check runs true'
check "other forms skip a nightly test" exits 77 env CI=true SKEIN_TEST_FORM=full "$E2E/launch" ./nightly
check "the nightly form runs it" prints "ok 1" env SKEIN_TEST_FORM=nightly "$E2E/launch" ./nightly

second_try() {
    export SKEIN_SANITIZED=address SKEIN_TEST_RESULTS=$WORK
    "$E2E/launch" "$1" || "$E2E/launch" "$1"
}
script flaky "# needs: sh" 'check "second try" fails mkdir flaky.tried'
script leaky "# needs: sh" '! mkdir leaky.tried || echo "==1==ERROR: LeakSanitizer: detected memory leaks"'
check "an ordinary failure can pass on the second try" second_try ./flaky
check "a sanitizer report fails both tries" exits 1 second_try ./leaky

export GIT_CONFIG_GLOBAL=/dev/null
commit() { git add -A && git -c user.name=test -c user.email=test@example.org commit -qm change; }
git init -q -b main repository
cd repository
seq 100 >old.c && commit
base=$(git rev-parse HEAD)
git checkout -qb topic
git mv old.c moved.c && seq 200 300 >new.c && commit
seq 400 500 >moved.c && git mv new.c renamed.c && commit
check "a branch is compared with its merge base" prints "$base" "$REPO/tests/lib/base-commit"
git update-ref refs/remotes/origin/main HEAD
check "a merged commit is compared with its parent" prints "$(git rev-parse HEAD~)" "$REPO/tests/lib/base-commit"
check "a moved and rewritten file is not new" test "$("$REPO/tests/lint/added-since" "$base")" = renamed.c
