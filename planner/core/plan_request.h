/* plan_request.h - a request for a plan. Pure.
 *
 * A request is sent as JSON from a client to the leader, and on to the worker, where
 * planner/worker/plan/planning.h handles it. A preview uses the same request as the real plan, plus
 * the changes that the user has not signed yet. A preview's result is not stored. */
#ifndef SKEIN_PLANNER_CORE_PLAN_REQUEST_H
#define SKEIN_PLANNER_CORE_PLAN_REQUEST_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

/* The seed of every request that can be previewed. With a random seed, a preview and its plan would
 * choose differently between equally good hosts. */
#define PLAN_REQUEST_SEED 1

#define PLAN_REQUEST_LONG_MS 600000 /* the time limit if plan_request_is_slow_to_preview() */

#define PLAN_SPREAD_MOVES_MAX 150 /* what fits into one signed command */

/* The kinds of request: X(enum suffix, JSON name, allowed members, required member). */
#define PLAN_KINDS(X)                                                                              \
    /* The plan that a policy proposes. */                                                         \
    X(POLICY, "policy", "", NULL)                                                                  \
    /* The plan that the drain policy would make if these hosts were draining. */                  \
    X(DRAIN, "drain",                                                                              \
      "hosts concurrency fallback fallbacks shut_off waiting n_plus vms host_cpu obstacles "       \
      "definitions restored",                                                                      \
      "hosts")                                                                                     \
    /* Migrations to named hosts: a user's request, a restore or a rollback. */                    \
    X(MOVES, "moves", "moves parameters copy_storage class reason restored", "moves")              \
    /* A wake test of one host. */                                                                 \
    X(DRILL, "drill", "hosts class reason", "hosts")                                               \
    /* The leader's own wake-up of these hosts, or of those that the saturated hosts need. */      \
    X(WAKE, "wake", "hosts saturated unreliable booting ignored reason", "hosts")                  \
    /* The leader's own start of shut-off VMs that should run. */                                  \
    X(START, "start", "vms interrupted booting class reason", "vms")                               \
    /* The next wave of a site drain. A preview covers all remaining waves. */                     \
    X(WAVE, "wave", "order shut_off class reason", "order")                                        \
    /* The next hosts of a rolling update. A preview covers all remaining hosts. */                \
    X(ROLL, "roll", "waiting parallel n_plus fallback fallbacks", "waiting")                       \
    /* The migrations that spread the VMs evenly, or those of `moves` that are still possible. */  \
    X(SPREAD, "spread", "moves copy_storage class reason", NULL)                                   \
    /* The VMs that could not restart if their host failed. */                                     \
    X(RESTART, "restart",                                                                          \
      "hosts vms host_cpu obstacles definitions every_host rule rules tags placed restored", NULL)

enum plan_kind {

#define X(name, text, members, required) PLAN_KIND_##name,
    PLAN_KINDS(X)
#undef X
    /* A plan for a built-in goal, without a policy. Offline only, so it has no JSON form. */
    PLAN_KIND_GOAL,
    /* The evacuation of a zone that loses its cooling. Also offline only. */
    PLAN_KIND_COOLING,
};

/* Each field is the JSON member of the same name, and is NULL, 0 or false if that is absent.
 * Everything is borrowed from the JSON object. */
struct plan_request {
    enum plan_kind kind;
    bool preview; /* display only: the result is an outcome document instead of a plan */

    /* The hosts and VMs that the request concerns. */
    const json_t *hosts;       /* [NAME] */
    const json_t *moves;       /* [{"vm": UUID, "to": NAME}] */
    const json_t *order;       /* the signed command of a site drain (site_waves.h) */
    const json_t *interrupted; /* [UUID]: those of a start's `vms` that must stay on their hosts */

    /* Input for the HA restart check. A drain request with `vms` also runs this check. */
    const json_t *vms;      /* [UUID]: only these VMs restart */
    const json_t *host_cpu; /* [UUID]: VMs whose CPU model depends on the host that starts them */
    /* Restart obstacles that a snapshot does not show: {UUID: {"code", "reason", "remedy"}}. */
    const json_t *obstacles;
    bool every_host; /* false: simulate only the hosts with the most VM memory to restart */
    /* Changes that the leader makes to the snapshot before the check. */
    const json_t *rule;     /* a placement rule; replaces any rule with the same name */
    const json_t *rules;    /* {NAME: such a rule, or null to remove it} */
    const json_t *tags;     /* {a tag's key in the cluster settings: its value, or null} */
    const json_t *restored; /* [NAME]: each host is assumed to be in service */
    const json_t *placed;   /* [VM in snapshot format]: each is assumed to run on its "host" */
    /* [VM in snapshot format]: how a VM restarts, if its definition differs from the running VM. */
    const json_t *definitions;

    /* The options of a drain. The fallbacks also apply to a rolling update. */
    int64_t concurrency;
    const char *fallback;
    const json_t *fallbacks; /* [{"uuid", "fallback"}] */
    bool shut_off;           /* also choose hosts for the VMs that are shut off */

    /* The options of a rolling update. */
    const json_t *waiting; /* [NAME] of the hosts that have not been updated yet */
    int64_t parallel;      /* the largest number of hosts in a wave */
    int64_t n_plus;        /* additional host failures to tolerate during the update */

    /* The options of a wake-up. Each is a list of host names. */
    const json_t *saturated;
    const json_t *unreliable; /* in standby, and woken only if `hosts` do not suffice */
    const json_t *booting;    /* counted as running */
    const json_t *ignored;    /* running, but their free capacity does not count */

    /* The options of migrations. */
    const json_t *parameters; /* see model/migration.h; includes the deadline */
    bool copy_storage;        /* local disks may be copied, whatever the parameters say */

    const struct plan_goal *goal; /* PLAN_KIND_GOAL: how to empty `hosts` (planning.h) */
    const char *zone;             /* PLAN_KIND_COOLING */

    const char *class, *reason; /* copied into the plan */
};

/* Parses the request and checks the members' types. Names are checked later, against a snapshot. */
int plan_request_parse(const json_t *doc, struct plan_request *ret, struct err *err);

/* Returns true if handling the request involves the drain policy. */
bool plan_request_uses_drain_policy(const struct plan_request *request);

/* Returns true if a preview of this request needs many searches, and can take minutes. */
bool plan_request_is_slow_to_preview(const struct plan_request *request);

#endif
