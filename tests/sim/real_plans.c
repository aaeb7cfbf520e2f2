#include "tests/sim/real_plans.h"

#include "planner/worker/request.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define EFFORT 3000 /* evaluations of the search; keeps a seed quick */

/* Fails as the supervisor of a worker process does, which this process lacks. */
static int check_for_hang(const struct worker_request *request, const char *asker, struct err *err)
{
    if (request->snapshot == NULL || memmem(request->snapshot, request->snapshot_len,
                                            REAL_PLANS_HANG, strlen(REAL_PLANS_HANG)) == NULL)
        return 0;
    _cleanup_json_ json_t *snapshot = json_loadb(request->snapshot, request->snapshot_len, 0, NULL);
    JSON_EACH (guard, json_object_get(snapshot, "guards")) {
        const char *name = text_of(guard, "name");
        bool is_consulted = !text_is(name, asker) && text_at(guard, "failure") == NULL;
        if (is_consulted && strstr(text_of(guard, "source"), REAL_PLANS_HANG) != NULL)
            return err_set_cause(err, ERR_POLICY, CAUSE_DEADLINE,
                                 "%s.lua:2: over the time limit, in a library function", name);
    }
    return 0;
}

int real_plan(const struct evaluation *e, struct evaluated *ret, struct err *err)
{
    _cleanup_(worker_exchange_done) struct worker_exchange exchange = {0};
    _cleanup_(worker_result_done) struct worker_result result = {0};
    if (worker_exchange_prepare(e, &exchange, err) < 0 ||
        check_for_hang(&exchange.request, e->policy, err) < 0)
        return -(int)err->code;
    exchange.request.effort = EFFORT;
    worker_limits_default(&exchange.request.limits);
    size_t len;
    _cleanup_(freep) char *answer = worker_answer(&exchange.request, NULL, &len);
    if (reply_parse(answer, len, exchange.request.task, &result, err) < 0)
        return -(int)err->code;
    return worker_exchange_read_result(e, &result, ret, err);
}
