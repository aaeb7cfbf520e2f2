#!/usr/bin/env bash
# docs/openapi.json and the agent's table of routes name the same paths and methods.
set -eu
cd "$(dirname "$0")/../.."

# Those of the table and of the signed commands, "*" being a variable segment.
routes() {
    sed -n 's/^ *{"\([A-Z]*\)", "\(\/[^"]*\)",.*/\1 \2/p' agent/core/api/api.c
    sed -n 's/^ *X([A-Z_]*, "[a-z-]*", "\(\/[^"]*\)",.*/POST \1/p' agent/core/orders/command_types.h
}
documented() {
    jq -r '.paths | to_entries[] | .key as $p | .value | keys[] | "\(ascii_upcase) \($p)"' docs/openapi.json |
        sed 's/{[^}]*}/*/g'
}
if ! diff <(routes | sort -u) <(documented | sort -u); then
    echo "docs/openapi.json: \"<\" stands only in api.c or command_types.h, \">\" only in the document"
    exit 1
fi
# Each reference leads somewhere.
jq -e '. as $doc | [.. | objects | .["$ref"]? // empty | select(ltrimstr("#/") / "/" | . as $at | $doc | getpath($at) == null)] == []' \
    docs/openapi.json >/dev/null || { echo "docs/openapi.json: a reference leads nowhere" && exit 1; }
# Each JSON response describes its fields.
bare=$(jq -r '.paths[][] | select(.responses["200"].content["application/json"].schema | .type == "object" and .properties == null) |
    .operationId' docs/openapi.json)
[ -z "$bare" ] || { echo "docs/openapi.json: describe the fields of the response to: $bare" && exit 1; }
echo "openapi: $(documented | wc -l) operations, all served"
