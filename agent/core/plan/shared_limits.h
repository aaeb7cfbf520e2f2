/* shared_limits.h - the bounded tables and queues that routine and urgent work share. Pure.
 *
 * Each one keeps a reserve that routine work cannot use. Work is urgent if its priority (work.h) is
 * higher than that of a user's request. A new table or queue that urgent work depends on needs a
 * row here, and the compiler then asks for its case in the unit test.
 *
 * The voters enforce the rows for orders, hosts, commands and alerts, so a change to those needs a
 * new protocol version. They apply the reserves only to log entries that are marked
 * `with_reserves`. */
#ifndef SKEIN_AGENT_CORE_PLAN_SHARED_LIMITS_H
#define SKEIN_AGENT_CORE_PLAN_SHARED_LIMITS_H

#include <stddef.h>

#include "agent/core/plan/work.h"

#define ROUTINE_PLANS_MAX 64
#define RESERVED_PLANS 32 /* the sum of the column `reserved_plans` in the table of kinds */
#define ROUTINE_REQUESTS_MAX 64
#define ROUTINE_ORDERS_MAX 64
#define RESERVED_ORDERS 16
#define ROUTINE_CORDONS_MAX 960
#define RESERVED_CORDONS 64
#define ROUTINE_COMMANDS_MAX 32768
#define RESERVED_COMMANDS 32768
#define ROUTINE_CALLS_MAX 256
#define RESERVED_CALLS 64
#define ROUTINE_PREVIEWS_MAX 64
#define RESERVED_PREVIEWS 8
#define ROUTINE_PROPOSALS_MAX 256
#define RESERVED_PROPOSALS 768 /* the rest of Raft's queue */
#define ROUTINE_NOTICES_MAX 1800
#define RESERVED_NOTICES 200
#define ROUTINE_ALERTS_MAX 1000

enum shared_limit {
    SHARED_PLANS,
    SHARED_REQUESTS,
    SHARED_ORDERS,
    SHARED_CORDONS,
    SHARED_COMMANDS,
    SHARED_CALLS,
    SHARED_PREVIEWS,
    SHARED_PROPOSALS,
    SHARED_NOTICES,
    SHARED_ALERTS,
};

#define SHARED_LIMITS (SHARED_ALERTS + 1)

struct shared_limit_row {
    const char *content; /* a plural noun for messages */
    size_t routine, reserve;
    const char *reserved_for;
};

const struct shared_limit_row *shared_limit_get(enum shared_limit limit);
/* Returns the number of entries at which work is refused. */
size_t shared_limit_max(enum shared_limit limit, bool is_urgent);

/* Returns true for a type of signed command that stops activity, or that urgent work needs. */
bool shared_limit_is_urgent_command(const char *type, bool with_reserves);

/* The number of open plans of each kind. */
struct open_plans {
    size_t of_kind[WORK_KINDS];
};

/* Returns the number of plans that the voters accept. */
size_t open_plans_max(bool with_reserves);
/* Returns the number of plans beyond the reserves of their kinds. These share the routine limit. */
size_t open_plans_count_unreserved(const struct open_plans *open);
bool open_plans_have_room(const struct open_plans *open, enum work_kind kind);

#endif
