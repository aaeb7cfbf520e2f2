/* metrics_fixture.h - reads the metrics of the API fixture's agent. */
#ifndef SKEIN_TESTS_UNIT_AGENT_CORE_API_METRICS_FIXTURE_H
#define SKEIN_TESTS_UNIT_AGENT_CORE_API_METRICS_FIXTURE_H

#include "agent/core/api/metrics.h"
#include "tests/unit/agent/core/api/api_fixture.h"

static inline bool has_metric(struct world *w, const char *start)
{
    static const struct tally nothing;
    _cleanup_(buf_done) struct buf b = {0};
    _cleanup_(freep) char *line = xasprintf("\n%s", start);
    struct exec *exec = exec_new(w->view, w->state);
    struct reserve *reserve = reserve_new(w->view, w->state);
    struct api_context context = w->c;
    context.exec = exec;
    context.reserve = reserve;
    metrics_render(&context, &nothing, &b);
    reserve_free(reserve);
    exec_free(exec);
    return strstr(b.data, line) != NULL;
}

#endif
