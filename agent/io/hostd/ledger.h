/* ledger.h - what skein-hostd remembers of the signatures that it has acted on. Only root can write
 * the directory, and each change is on disk before the job runs. Not thread-safe. */
#ifndef SKEIN_AGENT_IO_HOSTD_LEDGER_H
#define SKEIN_AGENT_IO_HOSTD_LEDGER_H

#include "agent/core/base/hv.h"
#include "agent/core/plan/plan.h"

/* ---- uses: how often something that was signed has been attempted ---- */

/* A job that is interrupted by a crash counts, and the leader repeats an action this often. */
#define LEDGER_ATTEMPTS 4
#define LEDGER_NAME_SIZE 80

/* Names the use of a signed digest for a subject, such as an action or a VM. A use that is not
 * `permanent` is forgotten long after its signature has expired. */
void ledger_name(const char *digest, const char *subject, bool permanent,
                 char ret[LEDGER_NAME_SIZE]);
/* Counts an attempt. ERR_DENIED if one has succeeded, or if too many were interrupted. */
int ledger_begin(const char *directory, const char *name, struct err *err);
void ledger_failed(const char *directory, const char *name); /* the attempt does not count */
void ledger_succeeded(const char *directory, const char *name);

/* Counts the subject against a signature's limit. A subject that is already counted passes again.
 * Returns ERR_LIMIT if the limit is reached. */
int ledger_count_hourly(const char *directory, const char *digest, const char *subject,
                        unsigned per_hour, msec wall, struct err *err);

/* ---- the newest consent to high availability that this host has seen ---- */

struct ledger_consent {
    msec issued_at;
    char digest[HASH_HEX_SIZE];
    bool is_disabled;
};

struct ledger_consent ledger_get_consent(const char *directory); /* all zero if there is none */
int ledger_put_consent(const char *directory, const struct ledger_consent *consent,
                       struct err *err);

/* ---- grants: the last action that was verified for a VM ---- */

/* The jobs that finish or undo an action need its grant instead of signatures, which may have
 * expired by then. */
struct grant {
    enum plan_action_type type;
    bool is_source;
    bool defines;               /* the start has created the VM's definition on this host */
    char permit[HASH_HEX_SIZE]; /* a digest of the plan, the action and the permit's ID */
    char use[LEDGER_NAME_SIZE]; /* "": the action has no signature that could be replayed */
    struct hv_move move;        /* uuid, vm, how, map, copy and left; `to` is the other host */
};

bool ledger_get_grant(const char *directory, const char *uuid, struct grant *ret);
int ledger_put_grant(const char *directory, const struct grant *grant, struct err *err);

/* ---- starts that the start gate has refused during a boot ---- */

void ledger_defer_start(const char *directory, const char *uuid);
bool ledger_take_deferred_start(const char *directory, const char *uuid);

/* Removes the entries that are too old to matter. */
void ledger_sweep(const char *directory);

#endif
