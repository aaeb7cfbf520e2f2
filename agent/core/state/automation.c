#include "agent/core/state/automation.h"

#include "agent/core/state/state_priv.h"

#define HOUR ((msec)3600000)
#define NOTICE_MS (14 * 24 * HOUR) /* leaves time to act after a holiday */
#define SIGNER_CHECK_MS 60000      /* the status is computed every second; signatures are slow */

static msec lifetime_of(const Skein__Vote *order)
{
    return sat_sub((msec)order->expires_at_ms, (msec)order->at_ms);
}

/* An order for one evening is meant to end, so its expiry is not reported for weeks. */
msec automation_reported_until(const Skein__Vote *order)
{
    return sat_add((msec)order->expires_at_ms, MIN(MAX(lifetime_of(order), HOUR), NOTICE_MS));
}

static int verify(const struct state *st, const Skein__Vote *order, msec wall, struct err *err)
{
    const struct trust *trust;
    struct gate_vote vote;
    if (state_trust(st, &trust, err) < 0 ||
        gate_read(trust, st->conf->cluster_uuid, order->envelope.data, order->envelope.len, wall,
                  &vote, err) < 0)
        return err_wrap(err, "the signature of %s is no longer accepted", order->person);
    return 0;
}

/* Verifies the order as of wall + ahead, or takes the result from the cache. */
static int check_signer(const struct state *st, const Skein__Vote *order, msec wall, msec ahead,
                        struct err *err)
{
    const struct trust_roots none = {0}, *roots = state_roots(st);
    if (roots == NULL)
        roots = &none;
    _cleanup_(freep) char *key = xasprintf("%s%s", order->key, ahead > 0 ? " ahead" : "");
    _cleanup_(freep) char *stamp =
        xasprintf("%llu %llu %lld", (unsigned long long)roots->roster_version,
                  (unsigned long long)roots->revocations, (long long)(wall / SIGNER_CHECK_MS));
    if (json_object_get(st->signer_checks, stamp) == NULL) {
        json_object_clear(st->signer_checks);
        json_object_set_new(st->signer_checks, stamp, json_true());
    }
    if (json_object_get(st->signer_checks, key) == NULL)
        json_object_set_new(st->signer_checks, key,
                            verify(st, order, wall + ahead, err) == 0
                                ? json_true()
                                : json_string_nocheck(err->msg));
    const char *why = json_string_value(json_object_get(st->signer_checks, key));
    return why == NULL ? 0 : err_set(err, ERR_DENIED, "%s", why);
}

int automation_check_signer(const struct state *st, const Skein__Vote *order, msec wall,
                            struct err *err)
{
    return check_signer(st, order, wall, 0, err);
}

static int check_version(const struct state *st, const struct order *o, struct err *err)
{
    const Skein__PolicyRecord *r = library_find(state_library(st), o->policy);
    if (r == NULL || r->active == NULL) /* drains work without an active version */
        return strcmp(o->policy, ADMIN_DRAIN_POLICY) == 0
                   ? 0
                   : err_set(err, ERR_NOT_FOUND, "the policy has no active version");
    /* Alerts reach every version of the policy. */
    if (o->moves_per_hour > 0 && strcmp(r->active->digest, o->policy_digest) != 0)
        return err_set(err, ERR_STALE,
                       "the order is for version %.12s, but version %.12s is active",
                       o->policy_digest, r->active->digest);
    return 0;
}

static enum automation_state state_of(const struct state *st, const struct order *o, msec wall,
                                      struct automation *a)
{
    if (wall >= a->ends_at)
        return AUTOMATION_EXPIRED;
    if (automation_check_signer(st, a->vote, wall, &a->problem) < 0 ||
        check_version(st, o, &a->problem) < 0)
        return AUTOMATION_INEFFECTIVE;
    struct err later;
    msec ahead = MIN(NOTICE_MS, sat_sub(a->ends_at, wall) - 1);
    a->certificate_expires = check_signer(st, a->vote, wall, ahead, &later) < 0;
    return a->certificate_expires ||
                   sat_sub(a->ends_at, wall) <= MIN(NOTICE_MS, lifetime_of(a->vote) / 2)
               ? AUTOMATION_EXPIRING
               : AUTOMATION_OK;
}

size_t automation_list(const struct state *st, msec wall, struct automation **ret)
{
    size_t n = 0;
    *ret = xcalloc(st->n_orders + 1, sizeof **ret);
    for (size_t i = 0; i < st->n_orders; i++) {
        const Skein__Vote *v = st->orders[i];
        struct order o;
        struct err err;
        if (wall >= automation_reported_until(v) || state_read_order(v, &o, &err) < 0 ||
            o.rolled[0] != '\0')
            continue;
        struct automation *a = &(*ret)[n++];
        *a =
            (struct automation){.vote = v,
                                .moves_per_hour = o.moves_per_hour,
                                .until_revoked = o.until_revoked,
                                .emergencies_only = o.n_classes == 1 && order_names_emergencies(&o),
                                .has_alerts = o.alerts_from[0] != '\0',
                                .ends_at = o.until_revoked ? INT64_MAX : (msec)v->expires_at_ms};
        set_text(a->policy, sizeof a->policy, o.policy);
        a->state = state_of(st, &o, wall, a);
    }
    return n;
}

static bool is_better(const struct automation *a, const struct automation *b)
{
    return a->state != b->state ? a->state > b->state : a->ends_at > b->ends_at;
}

const struct automation *automation_of(const struct automation *list, size_t n, const char *policy)
{
    const struct automation *best = NULL;
    for (size_t i = 0; i < n; i++)
        if (list[i].moves_per_hour > 0 && strcmp(list[i].policy, policy) == 0 &&
            (best == NULL || is_better(&list[i], best)))
            best = &list[i];
    return best;
}

bool automation_is_superseded(const struct automation *list, size_t n, size_t i)
{
    const struct automation *a = &list[i];
    bool plans = a->moves_per_hour == 0, alerts = !a->has_alerts;
    for (size_t k = 0; k < n; k++) {
        const struct automation *b = &list[k];
        /* Of two equal orders, the newer one counts. */
        if (strcmp(a->policy, b->policy) != 0 || (k > i ? is_better(a, b) : !is_better(b, a)))
            continue;
        plans = plans || b->moves_per_hour > 0;
        alerts = alerts || b->has_alerts;
    }
    return plans && alerts;
}
