/* process.h - starts child processes and waits for them. The caller owns the pipes and the text.
 * Thread-safe. Pure cores must not call these functions. */
#ifndef SKEIN_PROTO_BASE_PROCESS_H
#define SKEIN_PROTO_BASE_PROCESS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "proto/base/units.h"

enum {
    PROCESS_INHERIT = -1, /* the child keeps the parent's descriptor of this number */
    PROCESS_NULL = -2,    /* the child gets /dev/null */
};

enum process_group {
    PROCESS_SAME_GROUP,
    PROCESS_NEW_GROUP,   /* Ctrl-C does not reach the child, and process_kill_group() works */
    PROCESS_NEW_SESSION, /* the same, and the child has no controlling terminal */
};

enum process_signals {
    PROCESS_SIGNALS_INHERIT,
    PROCESS_SIGNALS_RESET_PIPE, /* restores SIGPIPE, which the agent ignores */
    PROCESS_SIGNALS_RESET_ALL,  /* restores and unblocks every signal */
};

struct process_conf {
    const char *const *argv;
    const char *path;       /* NULL: argv[0] is looked up in PATH */
    const char *const *env; /* NULL: the parent's environment */
    const int *files;       /* files[i] becomes descriptor i, in ascending order of i */
    size_t n_files;
    bool close_others; /* closes the descriptors from n_files upwards */
    enum process_group group;
    enum process_signals signals;
};

/* Returns 0, or a positive errno value with *ret untouched. */
int process_spawn(const struct process_conf *conf, pid_t *ret);

/* Like fork(), but the child receives death_signal when the calling thread ends. files is as in
 * struct process_conf. A child that cannot be set up exits with status 1. */
pid_t process_fork(int death_signal, const int *files, size_t n_files);

/* Blocks until the child has ended. Returns the status of waitpid(2), or -1 if pid is no child. */
int process_wait(pid_t pid);

/* Collects the child if it has ended, without blocking. ret_status may be NULL. A pid that is no
 * child counts as ended, with the status -1. */
bool process_ended(pid_t pid, int *ret_status);

/* Kills a child that leads its own group, with all its descendants, and collects the child. */
void process_kill_group(pid_t pid);

/* Waits for a child that leads its own group. Returns false after the timeout, when the group has
 * been killed. */
bool process_wait_within(pid_t pid, msec timeout, int *ret_status);

/* Converts a status as a shell does: the exit status, or 128 plus the signal's number. */
int process_exit_code(int status);

/* Removes trailing white space from a child's output in place, and returns the last line. */
const char *process_last_line(char *output);

#endif
