/* roll.h - the signed commands of a rolling update, which drains hosts in turn and runs a program
 * on each. The program must have been installed on the host by root. Pure.
 *
 *   {"type": "roll", "hosts", "program", "parallel", "n_plus", "windows", "timeout_seconds",
 *    "away_seconds", "settle_seconds", "fallback", "fallbacks"}
 *                                        needs an admin; the update ends when the signature expires
 *   {"type": "roll-pause" | "roll-cancel", "roll": ID}
 *   {"type": "roll-resume", "roll": ID, "skip": BOOL}
 *
 * "roll" also acts as a standing order (order.h) for the migrations that drain its hosts. */
#ifndef SKEIN_AGENT_CORE_ORDERS_ROLL_H
#define SKEIN_AGENT_CORE_ORDERS_ROLL_H

#include "agent/core/base/roll_task.h"
#include "agent/core/orders/command.h"
#include "agent/core/orders/fallbacks.h"
#include "proto/base/window.h"

#define ROLL_TYPE "roll"
#define ROLL_HOSTS_MAX 256
#define ROLL_NAMES_SIZE 8192 /* bytes of all their names; an envelope holds twice that */
#define ROLL_WINDOWS_MAX 4
#define ROLL_MOVES_PER_HOUR 10000 /* bounds a faulty leader, and is more than drains achieve */
#define ROLL_N_PLUS_MAX 7
#define ROLL_TIMEOUT_S 3600 /* a large drain, or a firmware's update */
#define ROLL_AWAY_S 900     /* servers with much memory take ten minutes to boot */
#define ROLL_SETTLE_S 10    /* a reboot that was just ordered has begun by then */

#define ROLL_STAGE(name) SKEIN__ROLL_STAGE__STAGE_##name
#define ROLL_STATE(name) SKEIN__ROLL_STATE__ROLL_##name

struct roll_terms {
    char program[ROLL_PROGRAM_SIZE];
    char hosts[ROLL_NAMES_SIZE]; /* a blank after each */
    unsigned parallel, n_plus;
    struct window windows[ROLL_WINDOWS_MAX];
    size_t n_windows;
    msec timeout;       /* of a host's drain, and again of its program until it is well */
    msec away;          /* a host may be silent */
    msec settle;        /* it has to stay well */
    bool has_fallbacks; /* the command has "fallback" or "fallbacks" */
    struct fallbacks fallbacks;
};

/* A verified command. */
struct roll_command {
    enum roll_verb verb;
    char id[ROLL_ID_SIZE]; /* of the roll */
    char person[128], key[HASH_HEX_SIZE], digest[HASH_HEX_SIZE], reason[COMMAND_REASON_MAX];
    unsigned roles;
    msec expires_at;
    bool skip;               /* resume: hosts that failed are left out */
    struct roll_terms terms; /* start */
};

const char *roll_verb_name(enum roll_verb v);
/* Well formed, nothing unknown, a role that may give it. */
int roll_read(const struct trust_command *c, struct roll_command *ret, struct err *err);
int roll_read_terms(const json_t *command, struct roll_terms *ret, struct err *err);
/* Verifies a recorded command as of when it was applied, which is not after wall. */
int roll_verify(const Skein__Vote *v, const struct trust *trust, const char *cluster_uuid,
                msec wall, struct roll_command *ret, struct err *err);
const struct fallbacks *
roll_get_drain_fallbacks(const struct roll_terms *t); /* NULL if none are set */
bool roll_names(const char *hosts, const char *host); /* hosts: as in roll_terms */

const char *roll_state_name(Skein__RollState s);                       /* "running" */
const char *roll_stage_name(Skein__RollStage s);                       /* "draining" */
Skein__RollHost *roll_host(const Skein__Roll *roll, const char *host); /* roll may be NULL */
size_t roll_count(const Skein__Roll *roll, Skein__RollStage stage);
bool roll_is_over(const Skein__Roll *roll); /* no host has anything before it; NULL is */

#endif
