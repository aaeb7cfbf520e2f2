/* power_query.c - the leader asks a host's BMC before it accepts that the host is off.
 * Every voter stores the BMCs. A query changes nothing, so the BMC needs no drill for it. */
#include "agent/core/fence/fence_priv.h"

struct power_query {
    char host[HV_NAME_MAX];
    uint64_t job; /* 0: it has ended */
    msec began;
    bool is_on;
};

enum fence_reading fence_read_power(struct fence *f, struct step *s, const char *host, msec since)
{
    if (!s->conf->fences)
        return FENCE_READS_NOT_ON;
    struct power_query *q = FIND_BY_TEXT(f->queries, f->n_queries, host, host);
    if (q == NULL) {
        q = ARRAY_APPEND(f->queries, f->n_queries, f->cap_queries,
                         (struct power_query){.began = INT64_MIN});
        snprintf(q->host, sizeof q->host, "%s", host);
    }
    if (q->job == 0 && q->began < since) {
        q->began = s->now.mono;
        q->job = fence_device_job(s, host, FENCE_OP_STATUS, FENCE_DEVICE_BMC);
    }
    if (q->job != 0)
        return FENCE_READS_PENDING;
    return q->is_on ? FENCE_READS_ON : FENCE_READS_NOT_ON;
}

void fence_power_query_hv(struct fence *f, const struct hv_result *result)
{
    for (size_t i = 0; i < f->n_queries; i++) {
        struct power_query *q = &f->queries[i];
        if (q->job != result->job)
            continue;
        q->job = 0;
        q->is_on = result->err.code == ERR_OK && result->fence.on;
    }
}
