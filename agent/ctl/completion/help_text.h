/* help_text.h - reads the commands, options and operands from the output of --help. Pure.
 * A path is a command's name without "skein", such as "plan show", or "" for skein itself. */
#ifndef SKEIN_AGENT_CTL_COMPLETION_HELP_TEXT_H
#define SKEIN_AGENT_CTL_COMPLETION_HELP_TEXT_H

#include <jansson.h>

/* Returns the path in the first usage line. The caller frees it. */
char *help_text_read_path(const char *help);

/* Returns a new object that maps each subcommand of the path to its summary, which may be "". */
json_t *help_text_list_commands(const char *help, const char *path);

/* Returns a new object that maps each option, such as "--for" or "-n", to {"value", "summary"}.
 * The value is a placeholder such as "TIME" or "table|json", or "" if the option needs none. */
json_t *help_text_list_options(const char *help);

/* Returns a new array of the placeholders, such as "VM|HOST", that the usage lines of the path have
 * for the operand with this index. options is the result of help_text_list_options(). */
json_t *help_text_find_operand(const char *help, const char *path, const json_t *options,
                               int index);

#endif
