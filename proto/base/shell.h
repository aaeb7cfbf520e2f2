/* shell.h - builds and quotes every command line that Skein prints or passes to a shell. Pure. */
#ifndef SKEIN_PROTO_BASE_SHELL_H
#define SKEIN_PROTO_BASE_SHELL_H

#include "proto/base/util.h"

/* Appends like buf_addf(), but quotes each %s argument that a POSIX shell would interpret.
 * The format supports %s, %.Ns, %%, and %d and %u with l, ll or z. */
void shell_append_quoted_printf(struct buf *line, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

struct shell_line {
    char text[2048];
};

/* Like shell_append_quoted_printf(), but returns the text. A command that is too long is replaced
 * by a note. */
struct shell_line shell_format_command(const char *format, ...)
    __attribute__((format(printf, 1, 2)));

/* Formats a shell command for use in a message. The text is valid until the end of the statement:
 *     return err_set(err, ERR_CONFLICT, "try: %s", SHELL("skein drain %s", host)); */
#define SHELL(...) (shell_format_command(__VA_ARGS__).text)

/* Returns the argument that identifies a VM to virsh and skein: its name, or its UUID if the name
 * is unprintable, too long, or looks like an option or a domain ID. Either may be NULL. */
const char *shell_choose_vm_name_or_uuid(const char *name, const char *uuid);

#endif
