/* budget_order.c - names the standing order whose hourly limit an action counts against. */

#include "agent/core/permits/budget.h"

struct budget_order budget_order_of(const struct gate_verdict *verdict)
{
    struct budget_order o = {.moves_per_hour = verdict->order_moves_per_hour};
    memcpy(o.order, verdict->order, sizeof o.order);
    memcpy(o.name, verdict->order_name, sizeof o.name);
    return o;
}
