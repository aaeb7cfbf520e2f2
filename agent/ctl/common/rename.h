/* rename.h - one command under two names, such as "skein vms" and "skein vm list". The command is
 * declared with its released name, and its help and usage errors show the name that was typed. */
#ifndef SKEIN_AGENT_CTL_COMMON_RENAME_H
#define SKEIN_AGENT_CTL_COMMON_RENAME_H

/* Runs the command under the name that the user typed. Neither name includes "skein ". */
int alias_run(const char *declared, const char *typed, int (*run)(int argc, char **argv), int argc,
              char **argv);

/* Defines a wrapper that runs the command under its other name, for a dispatch.h table. */
#define RENAMED(function, run, declared, typed)                                                    \
    static int function(int argc, char **argv)                                                     \
    {                                                                                              \
        return alias_run(declared, typed, run, argc, argv);                                        \
    }

/* Replaces the declared name with the typed name after each "skein ". The caller frees the copy. */
char *alias_rewrite_text(const char *text);
/* The same for a command's name, such as "roll start". Valid until the next call. */
const char *alias_command_name(const char *name);

#endif
