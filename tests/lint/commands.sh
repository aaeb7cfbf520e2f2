#!/usr/bin/env bash
# A message that puts a value into a command line builds that command with proto/base/shell.h, which quotes the value.
set -eu
cd "$(dirname "$0")/../.."
git ls-files -z -- {agent,planner,proto,tls}/'*.[ch]' | python3 -c '
import re
import sys

LITERAL = r"\"(?:\\.|[^\"\\])*\""
TOKEN = re.compile(r"/\*.*?\*/|\x27(?:\\.|[^\\\x27])\x27|((?:" + LITERAL + r"(?:\s|\\\n|PRI\w+)*)+)", re.S)
PROGRAMS = "skein|skein-agent|virsh|qemu-img|rbd|kubectl|openstack|chmod|chown|chgrp|restorecon|mv|rm"
# A program, at most two subcommands, any options, and then a string argument.
COMMAND = re.compile(r"(?<![\w/.-])(?:" + PROGRAMS + r")(?: [a-z][a-z+-]*){0,2}(?: -[\w-]+(?: [A-Z\d]+)?)* (?:\S*[.=/])?%[.\d*]*s")
QUOTED = re.compile(r"(?:SHELL\(|shell_format_command\(|shell_append_quoted_printf\([^,]*,|#define \w+)\s*$")
NOT_COMMANDS = ("\"skein %s", "see skein %s --help", "; skein %s lists", "try: skein %ss", "skein doctor reports", "inet skein",
                "skein audit checkpoint host=", "\"skein-agent %s\\n", "\"virsh %s: ")

bad = False
for path in filter(None, sys.stdin.read().split("\0")):
    source = open(path).read()
    for token in TOKEN.finditer(source):
        text = re.sub(r"\"\s*\"", "", token.group(1) or "")
        if COMMAND.search(text) and not any(x in text for x in NOT_COMMANDS) and not QUOTED.search(source[:token.start()][-100:]):
            line = source.count("\n", 0, token.start()) + 1
            print(f"{path}:{line}: build this command with SHELL(): {COMMAND.search(text).group()}")
            bad = True
sys.exit(bad)'
echo "commands: every argument is quoted"
