# Print the tests that failed and then passed in the output of `ctest --repeat until-pass`. Set `build` to label them.
/^ *([0-9]+\/[0-9]+ +)?Test +#[0-9]+: / {
    name = $0
    sub(/^[^:]*: /, "", name)
    sub(/ .*/, "", name)
    if ($0 !~ / Passed +[0-9.]+ sec$/)
        failed[name] = 1
    else if (name in failed)
        print name " (" build ")"
}
