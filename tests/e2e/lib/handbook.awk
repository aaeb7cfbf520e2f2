# handbook.awk - extracts the blocks that pages assign to the test TEST into the files OUT/001, OUT/002, and so on.
# The comment before a block names the test. It may add the hosts, and for a configuration block the file:
#
#   <!-- tested: tests/e2e/TEST HOST... -->        before ```sh:   the file starts with "run HOST..."
#   <!-- tested: tests/e2e/TEST HOST... /FILE -->  before others:  the file starts with "add HOST... /FILE"
$1 == "<!--" && $2 == "tested:" && $3 == "tests/e2e/" TEST {
    where = ""
    for (i = 4; i < NF; i++)
        where = where " " $i
    marked = 1
    next
}
marked && /^```/ {
    file = sprintf("%s/%03d", OUT, ++n)
    print ($1 == "```sh" ? "run" : "add") where " # line " FNR >file
    marked = 0
    inside = 1
    next
}
/^```/ { inside = 0 }
inside { print >file }
