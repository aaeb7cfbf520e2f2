/* order_limits.h - the options that skein order add and skein policy auto have in common. */
#ifndef SKEIN_AGENT_CTL_POLICY_ORDER_LIMITS_H
#define SKEIN_AGENT_CTL_POLICY_ORDER_LIMITS_H

#include "agent/ctl/policy/cmd_policy.h"
#include "proto/automation_limits.h"

#define ORDER_LIMITS_MOVES_MAX AUTOMATION_MOVES_MAX

struct order_limits {
    const char *moves, *hosts, *max_actions, *windows, *alerts_from;
    bool rollback;
};

#define ORDER_LIMITS_OPTIONS(l)                                                                    \
    OPTION("--moves-per-hour N", (l).moves,                                                        \
           "allow at most N migrations per hour; the cluster and each host\n"                      \
           "enforce this limit"),                                                                  \
        OPTION("--hosts LIST", (l).hosts, "approve only migrations between these hosts"),          \
        OPTION("--max-actions N", (l).max_actions, "approve only plans with at most N actions"),   \
        OPTION("--windows LIST", (l).windows,                                                      \
               "approve only within these time windows, for example\n"                             \
               "\"mon-fri 22:00-06:00,sat 00:00-24:00\" in UTC, or\n"                              \
               "\"22:00-06:00 Europe/Berlin\""),                                                   \
        OPTION("--alerts-from USER", (l).alerts_from,                                              \
               "pass the policy the alerts that Alertmanager sends with this\n"                    \
               "user's certificate"),                                                              \
        OPTION("--rollback", (l).rollback, "also approve rollbacks of the plans")

/* The command for a standing order that covers this version and has no limits yet. NULL if a name
 * is not UTF-8. */
json_t *order_limits_command(const char *name, const struct policy_version *policy);

/* The default hourly limit for a policy of this class. status is from GET /v1/status. */
int64_t order_limits_default_moves(const char *class, const json_t *status);

/* Sets the limits that were given in the command, and leaves the others. */
int order_limits_apply(const struct order_limits *limits, json_t *command, struct err *err);

/* The record of GET /v1/policies/NAME; *ret is NULL if the cluster has no such policy. */
int order_limits_record(const struct cli *cli, const char *name, json_t **ret, struct err *err);

/* The active version in such a record (NULL is fine), with these parameters. If there is no active
 * version, the shipped policy of that name. */
int order_limits_version(const json_t *record, const char *name, const struct policy_params *params,
                         struct policy_version *ret, struct err *err);

/* Refuses to remove this entry of GET /v1/orders if it lets a host migrate its VMs at shutdown. */
int order_check_removal(const json_t *order, struct err *err);
/* The same for all orders whose digest begins with id, and only for those of `policy` unless that
 * is NULL. */
int order_check_removals(const struct cli *cli, const char *id, const char *policy,
                         struct err *err);

#endif
