#include "agent/core/base/renew.h"

#include "proto/base/util.h"

/* Up to a twentieth of its life. */
static msec jitter(const struct renew *r, msec life)
{
    msec range = life / 20;
    return range > 0 ? (msec)(r->seed % (uint64_t)range) : 0;
}

msec renew_at(const struct renew *r)
{
    msec life = MAX(0, r->not_after - r->not_before);
    msec at = r->not_before + life / 3 * 2 - jitter(r, life), pause = RENEW_RETRY_MIN_MS;
    if (r->superseded_at > 0)
        at = MIN(at, r->superseded_at + RENEW_SETTLE_MS + (msec)(r->seed % RENEW_SPREAD_MS));
    if (r->failures == 0)
        return at;
    for (unsigned i = 1; i < r->failures && pause < RENEW_RETRY_MAX_MS; i++)
        pause *= 2;
    return MAX(at, r->tried_at + MIN(pause, RENEW_RETRY_MAX_MS));
}

bool renew_can_be_postponed(const struct renew *r, msec now)
{
    return r->superseded_at == 0 && r->not_after - now > (r->not_after - r->not_before) / 6;
}
