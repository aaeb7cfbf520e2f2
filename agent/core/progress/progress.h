/* progress.h - whether work has finished, and why it waits. Pure.
 *
 * Progress is derived from the replicated state, the hosts' reports, the arbiter and the last
 * answers of the planner. It never depends on how long a client has waited. Only the leader can
 * compute it. Clients poll it, so no function here reads all VMs or builds a model. */
#ifndef SKEIN_AGENT_CORE_PROGRESS_PROGRESS_H
#define SKEIN_AGENT_CORE_PROGRESS_PROGRESS_H

#include "agent/core/driving/driver.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/needs/needs.h"
#include "agent/core/progress/codes.h"

#define PROGRESS_NAMES_SHOWN 10

/* Everything is borrowed for one call. */
struct progress_context {
    const struct step *s;
    const struct view *view;
    const struct state *state;
    const struct term *term;
    const struct planning *planning;
    const struct needs *needs;
    const struct driver *driver;
};

struct progress {
    enum progress_code code;
    char message[ERR_MSG_MAX];
    char plan[PLAN_ID_SIZE]; /* the plan that the work runs or waits for, or "" */
    char host[HV_NAME_MAX];  /* for the remedy, or "" */
    const char *remedy;      /* static; NULL: that of the code */
};

/* Each of these overwrites all of *ret. `host` may be NULL. */
void progress_set(struct progress *ret, enum progress_code code, const char *host, const char *fmt,
                  ...) __attribute__((format(printf, 4, 5)));
void progress_set_for_plan(struct progress *ret, enum progress_code code, const struct plan *p,
                           const char *fmt, ...) __attribute__((format(printf, 4, 5)));

enum progress_state progress_get_state(const struct progress *progress);
/* Returns PROGRESS_CODE_COUNT if there is no such code. */
enum progress_code progress_find_code(const char *name);
/* Returns true if `a` is the one to show for work that consists of both parts. */
bool progress_precedes(const struct progress *a, const struct progress *b);
/* Returns a new {"state", "code", "message", "remedy", "plan"}. */
json_t *progress_to_json(const struct progress *progress);

/* Appends {"code", "message", "remedy", "host"}, unless the list has that warning already. */
void progress_add_warning(json_t *list, enum progress_warning code, const char *host,
                          const char *fmt, ...) __attribute__((format(printf, 4, 5)));

/* A list for a message, which names the first few items and counts the others. */
struct progress_names {
    size_t n;
    char first[ERR_MSG_MAX / 2];
    char text[ERR_MSG_MAX / 2 + 32]; /* such as "web1, web2 and 3 more" */
};

void progress_add_name(struct progress_names *names, const char *name);

/* Like reports_judge(), except that a host is not unreachable before a new leader can know that. */
enum host_condition progress_judge_host(const struct progress_context *c, const char *host);
/* Returns true and sets *ret if work that needs the host has to wait for its reports. */
bool progress_check_host(const struct progress_context *c, const char *host, struct progress *ret);

/* ---- plans.c ---- */

void progress_of_plan(const struct progress_context *c, const struct plan *p, struct progress *ret);
/* For a host's work, such as its "drain", that is planned only after another plan has ended. */
void progress_behind_plan(const struct progress_context *c, const char *work, const char *host,
                          const struct plan *p, struct progress *ret);
void progress_of_wake(const struct progress_context *c, const char *host, struct progress *ret);

/* ---- restores.c ---- */

void progress_of_restore(const struct progress_context *c, const char *host, struct progress *ret);

/* ---- membership.c ---- */

/* Succeeds when the host may be powered off. */
void progress_of_maintenance(const struct progress_context *c, const char *host,
                             struct progress *ret);
void progress_of_removal(const struct progress_context *c, const char *host, struct progress *ret);
void progress_add_maintenance_warnings(const struct progress_context *c, const char *host,
                                       json_t *list);

#endif
