/* shell_run.h - pastes the commands of a message into a real shell, as an operator would. */
#ifndef SKEIN_TESTS_LIB_SHELL_RUN_H
#define SKEIN_TESTS_LIB_SHELL_RUN_H

#include <stdio.h>

#include "proto/base/util.h"
#include "tests/lib/test.h"

/* libvirt accepts all of these names. If a shell interprets one, `mark` is recorded. */
static const char *const hostile_names[] = {
    "it's $(mark) `mark`", "big; mark", "Windows 11 (test)",    "a\"b\\ & mark", "* | mark",
    "~ $HOME {a,b} #c",    "a, b' 'c",  "Z\xc3\xbcrich\xc2\xa0"};

/* A command ends at the first comma, closing parenthesis or " (" outside quotes. */
static inline size_t command_length(const char *command)
{
    bool quoted = false;
    size_t n = 0;
    for (; command[n] != '\0'; n++) {
        if (!quoted && command[n] == '\\' && command[n + 1] != '\0')
            n++;
        else if (command[n] == '\'')
            quoted = !quoted;
        else if (!quoted && (strchr(",)", command[n]) != NULL || !strncmp(command + n, " (", 2)))
            break;
    }
    return n;
}

/* Runs the command with stand-ins that record their arguments, and returns "<arg><arg>...". */
static inline char *shell_record(const char *command)
{
    struct buf record = {0};
    char chunk[256];
    _cleanup_(freep) char *script =
        xasprintf("exec 3>&1 2>&1; PATH=/nonexistent; virsh() { printf '<%%s>' \"$@\"; }; "
                  "skein() { virsh \"$@\"; }; mark() { echo INTERPRETED >&3; }; %.*s",
                  (int)command_length(command), command);
    FILE *shell = popen(script, "r"); /* NOLINT(cert-env33-c): the shell is the judge */
    assert_non_null(shell);
    for (size_t n; (n = fread(chunk, 1, sizeof chunk, shell)) > 0;)
        buf_add(&record, chunk, n);
    if (pclose(shell) != 0)
        fail_msg("the shell refused %s: %s", command, record.data);
    return buf_take(&record);
}

/* Asserts that the first command of the program in the message receives this argument. */
static inline void assert_command_passes(const char *message, const char *program,
                                         const char *argument)
{
    const char *command = strstr(message, program);
    if (command == NULL)
        fail_msg("no %s in: %s", program, message);
    _cleanup_(freep) char *record = shell_record(command), *wanted = xasprintf("<%s>", argument);
    if (strstr(record, wanted) == NULL || strstr(record, "INTERPRETED") != NULL)
        fail_msg("%s gives %s", command, record);
}

#endif
