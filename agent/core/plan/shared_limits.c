#include "agent/core/plan/shared_limits.h"

#include "proto/base/texts.h"
#include "proto/base/util.h"

/* docs/reference/plan-classes.md is generated from these rows. */
static const struct shared_limit_row rows[SHARED_LIMITS] = {
    [SHARED_PLANS] = {.content = "open plans",
                      .routine = ROUTINE_PLANS_MAX,
                      .reserve = RESERVED_PLANS,
                      .reserved_for = "each kind of work, as in the first table"},
    [SHARED_REQUESTS] = {.content = "requests without a plan",
                         .routine = ROUTINE_REQUESTS_MAX,
                         .reserved_for = "nothing, because urgent work needs no request"},
    [SHARED_ORDERS] = {.content = "standing orders",
                       .routine = ROUTINE_ORDERS_MAX,
                       .reserve = RESERVED_ORDERS,
                       .reserved_for = "site drains, rolling updates and emergencies"},
    [SHARED_CORDONS] = {.content = "hosts that are out of service",
                        .routine = ROUTINE_CORDONS_MAX,
                        .reserve = RESERVED_CORDONS,
                        .reserved_for = "drains"},
    [SHARED_COMMANDS] = {.content = "unexpired signed commands",
                         .routine = ROUTINE_COMMANDS_MAX,
                         .reserve = RESERVED_COMMANDS,
                         .reserved_for = "drains, approvals and emergency commands"},
    [SHARED_CALLS] = {.content = "waiting API requests",
                      .routine = ROUTINE_CALLS_MAX,
                      .reserve = RESERVED_CALLS,
                      .reserved_for = "queries, drains, approvals and emergency commands"},
    [SHARED_PREVIEWS] = {.content = "waiting previews",
                         .routine = ROUTINE_PREVIEWS_MAX,
                         .reserve = RESERVED_PREVIEWS,
                         .reserved_for = "the previews of drains"},
    [SHARED_PROPOSALS] = {.content = "uncommitted log entries",
                          .routine = ROUTINE_PROPOSALS_MAX,
                          .reserve = RESERVED_PROPOSALS,
                          .reserved_for = "urgent plans, results, host failures and commands"},
    [SHARED_NOTICES] = {.content = "open notifications of one receiver",
                        .routine = ROUTINE_NOTICES_MAX,
                        .reserve = RESERVED_NOTICES,
                        .reserved_for = "errors"},
    [SHARED_ALERTS] = {.content = "firing alerts",
                       .routine = ROUTINE_ALERTS_MAX,
                       .reserved_for = "nothing, because a flood displaces its own alerts"},
};

const struct shared_limit_row *shared_limit_get(enum shared_limit limit)
{
    return &rows[limit];
}

size_t shared_limit_max(enum shared_limit limit, bool is_urgent)
{
    return rows[limit].routine + (is_urgent ? rows[limit].reserve : 0);
}

/* ---- signed commands ---- */

bool shared_limit_is_urgent_command(const char *type, bool with_reserves)
{
    static const char *const emergencies[] = {
        "freeze",       "unfreeze",     "ha-confirm",       "ha-restart",    "ha-disable",
        "cancel",       "pause",        "policy-pause",     "roll-pause",    "roll-cancel",
        "order-remove", "token-revoke", "cluster-shutdown", "cluster-start",
    };
    static const char *const for_urgent_plans[] = {"drain", "site-drain", "approve"};

    for (size_t i = 0; i < ARRAY_SIZE(emergencies); i++)
        if (text_is(type, emergencies[i]))
            return true;
    for (size_t i = 0; with_reserves && i < ARRAY_SIZE(for_urgent_plans); i++)
        if (text_is(type, for_urgent_plans[i]))
            return true;
    return false;
}

/* ---- open plans ---- */

size_t open_plans_max(bool with_reserves)
{
    return shared_limit_max(SHARED_PLANS, with_reserves);
}

size_t open_plans_count_unreserved(const struct open_plans *open)
{
    size_t n = 0;
    for (enum work_kind kind = 0; kind < WORK_KINDS; kind++)
        n += open->of_kind[kind] - MIN(open->of_kind[kind], work_get(kind)->reserved_plans);
    return n;
}

bool open_plans_have_room(const struct open_plans *open, enum work_kind kind)
{
    size_t total = 0;
    for (enum work_kind other = 0; other < WORK_KINDS; other++)
        total += open->of_kind[other];
    /* Plans from an older log may have filled the reserves. */
    if (total >= open_plans_max(true))
        return false;
    if (open->of_kind[kind] < work_get(kind)->reserved_plans)
        return true;
    return open_plans_count_unreserved(open) < ROUTINE_PLANS_MAX;
}
