/* dispatch.h - a table of commands and who is meant by a word: help and the nearest word for a
 * typing error come from the table. Below, the commands themselves. */
#ifndef SKEIN_AGENT_CTL_COMMON_DISPATCH_H
#define SKEIN_AGENT_CTL_COMMON_DISPATCH_H

#include <stdbool.h>
#include <stddef.h>

/* A word and what it does. run gets its own word as argv[0] and returns the exit status: 0 done,
 * 1 refused or failed, 2 wrong usage, 3 not possible here. A row without a name is a heading in
 * the help. */
struct command {
    const char *name, *summary;
    int (*run)(int argc, char **argv);
};

/* The summary of another name for a command. The name works, but help and completion omit it. */
#define UNLISTED NULL

/* Run argv[1] of the table; prefix: the words before it ("skein plan"). footer (may be NULL) stands
 * below the list of words in the help; where the first of the table has no summary, it is the help.
 */
int commands_run(const char *prefix, const struct command *table, size_t n, const char *footer,
                 int argc, char **argv);

/* Returns the row with this name, or NULL. */
const struct command *commands_find(const struct command *table, size_t n, const char *word);

/* Returns true if commands_run() runs a command for this name or synonym. */
bool commands_accept(const struct command *table, size_t n, const char *word);

int cmd_status(int argc, char **argv);
int cmd_health_check(int argc, char **argv);
int cmd_why(int argc, char **argv);
int cmd_hosts(int argc, char **argv);
int cmd_vms(int argc, char **argv);
int cmd_copies(int argc, char **argv);
int cmd_leftovers(int argc, char **argv);
int cmd_top(int argc, char **argv);
int cmd_plan_list(int argc, char **argv);
int cmd_plan_show(int argc, char **argv);
int cmd_plan_explain(int argc, char **argv);
int cmd_plan_approve(int argc, char **argv);
int cmd_plan_reject(int argc, char **argv);
int cmd_plan_cancel(int argc, char **argv);
int cmd_plan_pause(int argc, char **argv);
int cmd_plan_resume(int argc, char **argv);
int cmd_plan_rollback(int argc, char **argv);
int cmd_plan_replay(int argc, char **argv);
int cmd_freeze(int argc, char **argv);
int cmd_unfreeze(int argc, char **argv);
int cmd_hold(int argc, char **argv);
int cmd_except(int argc, char **argv);
int cmd_place(int argc, char **argv);
int cmd_start(int argc, char **argv);
int cmd_migrate(int argc, char **argv);
int cmd_context(int argc, char **argv);
int cmd_user(int argc, char **argv);
int cmd_setup(int argc, char **argv);
int cmd_drill(int argc, char **argv);
int cmd_host_wake(int argc, char **argv);
int cmd_host_standby(int argc, char **argv);
int cmd_console(int argc, char **argv);
int cmd_survey(int argc, char **argv);
int cmd_cooling(int argc, char **argv);
int cmd_cordon(int argc, char **argv);
int cmd_uncordon(int argc, char **argv);
int cmd_drain(int argc, char **argv);
int cmd_maintenance(int argc, char **argv);
int cmd_restore(int argc, char **argv);
int cmd_roll(int argc, char **argv);
int cmd_vacate(int argc, char **argv);
int cmd_doctor(int argc, char **argv);
int cmd_recover(int argc, char **argv);
int cmd_sensors(int argc, char **argv);
int cmd_tune(int argc, char **argv);
int cmd_report(int argc, char **argv);
int cmd_support_bundle(int argc, char **argv);
int cmd_order(int argc, char **argv);
int cmd_host_tag(int argc, char **argv);
int cmd_rule(int argc, char **argv);
int cmd_config(int argc, char **argv);
int cmd_token(int argc, char **argv);
int cmd_history(int argc, char **argv);
int cmd_summary(int argc, char **argv);
int cmd_events(int argc, char **argv);
int cmd_audit(int argc, char **argv);

#endif
