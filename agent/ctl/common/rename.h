/* rename.h - command aliases, such as "skein vm list" for "skein vms". A command is declared under
 * its original name, and its help and usage errors show the alias that the user typed. */
#ifndef SKEIN_AGENT_CTL_COMMON_RENAME_H
#define SKEIN_AGENT_CTL_COMMON_RENAME_H

/* Runs the command under the name that the user typed. Neither name includes "skein ". */
int alias_run_command_as_typed(const char *declared, const char *typed,
                               int (*run)(int argc, char **argv), int argc, char **argv);

/* Defines a wrapper that runs the command under its other name, for a dispatch.h table. */
#define RENAMED(function, run, declared, typed)                                                    \
    static int function(int argc, char **argv)                                                     \
    {                                                                                              \
        return alias_run_command_as_typed(declared, typed, run, argc, argv);                       \
    }

/* Replaces the declared name with the typed name after each "skein ". The caller frees the copy. */
char *alias_use_typed_name_in_text(const char *text);
/* Returns a command's name, such as "roll start", as it was typed. Valid until the next call. */
const char *alias_get_typed_command_name(const char *name);

#endif
