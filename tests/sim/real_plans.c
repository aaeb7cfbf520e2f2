#include "tests/sim/real_plans.h"

#include "planner/worker/request.h"

#define EFFORT 3000 /* evaluations of the search; keeps a seed quick */

int real_plan(const struct evaluation *e, struct evaluated *ret, struct err *err)
{
    _cleanup_(worker_exchange_done) struct worker_exchange exchange = {0};
    _cleanup_(worker_result_done) struct worker_result result = {0};
    if (worker_exchange_prepare(e, &exchange, err) < 0)
        return -(int)err->code;
    exchange.request.effort = EFFORT;
    worker_limits_default(&exchange.request.limits);
    size_t len;
    _cleanup_(freep) char *answer = worker_answer(&exchange.request, NULL, &len);
    if (reply_parse(answer, len, exchange.request.task, &result, err) < 0)
        return -(int)err->code;
    return worker_exchange_read_result(e, &result, ret, err);
}
