/* state/image.c - the whole state as a message, and back. */
#include "agent/core/state/records_0_7.h"
#include "agent/core/state/state_priv.h"
#include "proto/fence.pb-c.h"

static Skein__PlanRecord *plan_record(const struct plan *p)
{
    Skein__PlanRecord *r = codec_new_message(&skein__plan_record__descriptor);
    r->put = CODEC_COPY(p->put);
    CODEC_SET(r, state, p->state);
    r->reason = xstrdup(p->reason);
    CODEC_SET(r, made_at_ms, (uint64_t)p->made_at);
    CODEC_SET(r, made_in_term, p->made_in_term);
    CODEC_SET(r, changed_at_ms, (uint64_t)p->changed_at);
    r->votes = messages_copy(p->votes, p->n_votes, &r->n_votes);
    r->permits = xcalloc(p->body->n_moves, sizeof(Skein__Permit *));
    r->reports = xcalloc(p->body->n_moves, sizeof(Skein__ActionReport *));
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_item *item = &p->items[i];
        if (item->permit != NULL)
            r->permits[r->n_permits++] = CODEC_COPY(item->permit);
        if (item->report != NULL)
            r->reports[r->n_reports++] = CODEC_COPY(item->report);
    }
    return r;
}

Skein__StateImage *state_image(const struct state *st)
{
    Skein__StateImage *m = codec_new_message(&skein__state_image__descriptor);
    CODEC_SET(m, index, st->index);
    CODEC_SET(m, term, st->term);
    if (st->version > CLUSTER_VERSION_0_7)
        CODEC_SET(m, cluster_version, st->version);
    m->has_speed_milli = st->speed_milli != 0;
    m->speed_milli = st->speed_milli;
    m->has_large_tables = m->large_tables = st->has_large_tables;
    m->plans = xcalloc(st->n_plans, sizeof(Skein__PlanRecord *));
    for (size_t i = 0; i < st->n_plans; i++)
        m->plans[m->n_plans++] = plan_record(st->plans[i]);
    m->used = messages_copy(st->used, st->n_used, &m->n_used);
    m->requests = messages_copy(st->requests, st->n_requests, &m->n_requests);
    admin_image(st->admin, m);
    library_image(st->library, m);
    rulebook_image(st->rulebook, m);
    if (settings_changed_at(st->settings) != 0)
        m->settings = (Skein__Settings *)codec_copy(&settings_message(st->settings)->base);
    tokens_image(st->tokens, m);
    m->inventory = ha_image(st->ha);
    timeline_image(st->timeline, m);
    m->orders = messages_copy(st->orders, st->n_orders, &m->n_orders);
    if (st->agreed != NULL)
        m->roots = state_roots_message(st->agreed->roots(st->agreed));
    m->heads = messages_copy(st->heads, st->n_heads, &m->n_heads);
    m->power = messages_copy(st->power, st->n_power, &m->n_power);
    if (st->night != NULL)
        m->night = CODEC_COPY(st->night);
    m->told = messages_copy(st->told, st->n_told, &m->n_told);
    m->acknowledgements =
        messages_copy(st->acknowledgements, st->n_acknowledgements, &m->n_acknowledgements);
    m->has_fence = st->fence != NULL;
    if (m->has_fence)
        m->fence.data = codec_pack(&st->fence->base, &m->fence.len);
    m->alerts = messages_copy(st->alerts, st->n_alerts, &m->n_alerts);
    Skein__Reservations reservations = SKEIN__RESERVATIONS__INIT;
    reservations.added = st->reservations;
    reservations.n_added = st->n_reservations;
    if (reservations.n_added > 0)
        m->reservations = CODEC_COPY(&reservations);
    Skein__StoppedVms stopped = SKEIN__STOPPED_VMS__INIT;
    stopped.vms = st->stopped_vms;
    stopped.n_vms = st->n_stopped_vms;
    if (st->records_stopped_vms)
        m->stopped_vms = CODEC_COPY(&stopped);
    if (st->cluster != NULL)
        m->cluster = CODEC_COPY(st->cluster);
    if (st->roll != NULL)
        m->roll = CODEC_COPY(st->roll);
    return m;
}

static bool vote_is_whole(const Skein__Vote *v)
{
    return v != NULL && v->has_envelope && v->verdict != NULL && v->person != NULL &&
           v->key != NULL && v->has_expires_at_ms;
}

static int restore_items(struct plan *p, const Skein__PlanRecord *r, struct err *err)
{
    for (size_t i = 0; i < r->n_permits; i++) {
        const Skein__Permit *t = r->permits[i];
        struct plan_item *item = t->action != NULL ? plan_item(p, t->action) : NULL;
        if (item == NULL || item->permit != NULL || t->id == NULL || t->plan == NULL ||
            t->digest == NULL || t->source == NULL || t->destination == NULL)
            return err_set(err, ERR_INVALID, "plan %s: permits[%zu] is invalid", p->body->id, i);
        item->permit = CODEC_COPY(t);
    }
    for (size_t i = 0; i < r->n_reports; i++) {
        const Skein__ActionReport *a = r->reports[i];
        struct plan_item *item = a->action != NULL ? plan_item(p, a->action) : NULL;
        if (item == NULL || item->report != NULL || !a->has_state)
            return err_set(err, ERR_INVALID, "plan %s: reports[%zu] is invalid", p->body->id, i);
        item->report = CODEC_COPY(a);
    }
    return 0;
}

static int restore_plan(struct state *st, const Skein__PlanRecord *r, struct err *err)
{
    _cleanup_(plan_freep) struct plan *p = NULL;
    if (r->put == NULL || !r->has_state || (int)r->state < 0 ||
        r->state > SKEIN__PLAN_STATE__PLAN_REJECTED)
        return err_set(err, ERR_INVALID, "a plan has no body or an unknown state");
    if (plan_new(r->put, &p, err) < 0)
        return -(int)err->code;
    p->state = r->state;
    p->made_at = (msec)r->made_at_ms;
    p->made_in_term = r->made_in_term;
    p->changed_at = (msec)r->changed_at_ms;
    replace_copy(&p->reason, or_empty(r->reason));
    if (r->n_votes > GATE_VOTES_MAX)
        return err_set(err, ERR_LIMIT, "plan %s has too many signed commands", p->body->id);
    for (size_t i = 0; i < r->n_votes; i++) {
        if (!vote_is_whole(r->votes[i]))
            return err_set(err, ERR_INVALID, "plan %s: votes[%zu] is invalid", p->body->id, i);
        state_add_vote(p, CODEC_COPY(r->votes[i]));
    }
    if (restore_items(p, r, err) < 0 || plan_invariant(p, err) < 0)
        return -(int)err->code;
    ARRAY_APPEND(st->plans, st->n_plans, st->cap_plans, TAKE_PTR(p));
    return 0;
}

static int restore_rest(struct state *st, const Skein__StateImage *m, struct err *err)
{
    for (size_t i = 0; i < m->n_used; i++) {
        if (m->used[i]->digest == NULL)
            return err_set(err, ERR_INVALID, "used[%zu]", i);
        ARRAY_APPEND(st->used, st->n_used, st->cap_used, CODEC_COPY(m->used[i]));
    }
    for (size_t i = 0; i < m->n_requests; i++) {
        const Skein__RequestRecord *r = m->requests[i];
        if (r->nonce == NULL || !vote_is_whole(r->vote) || r->uuid == NULL || r->to == NULL)
            return err_set(err, ERR_INVALID, "requests[%zu]", i);
        ARRAY_APPEND(st->requests, st->n_requests, st->cap_requests, CODEC_COPY(r));
    }
    for (size_t i = 0; i < m->n_orders; i++) {
        struct order order;
        if (!vote_is_whole(m->orders[i]) || state_read_order(m->orders[i], &order, err) < 0)
            return err_set(err, ERR_INVALID, "orders[%zu]", i);
        ARRAY_APPEND(st->orders, st->n_orders, st->cap_orders, CODEC_COPY(m->orders[i]));
    }
    if (m->roots != NULL && state_verify_and_replace_root_cas(st, m->roots, INT64_MAX / 2, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < m->n_heads; i++)
        if (state_apply_head(st, m->heads[i], err) < 0)
            return err_wrap(err, "heads[%zu]", i);
    for (size_t i = 0; i < m->n_told; i++)
        if (state_apply_told(st, m->told[i], err) < 0)
            return err_wrap(err, "told[%zu]", i);
    if (state_alerts_restore(st, m, err) < 0 || state_restore_acknowledgements(st, m, err) < 0)
        return -(int)err->code;
    if (m->reservations != NULL && state_apply_reservations(st, m->reservations, err) < 0)
        return -(int)err->code;
    return state_power_restore(st, m, err);
}

static int check_desired_states(const struct state *st, struct err *err)
{
    Skein__VmRecord *const *vms;
    if (st->version < CLUSTER_VERSION_0_8)
        return 0;
    for (size_t i = 0, n = ha_vms(st->ha, &vms); i < n; i++) {
        const Skein__DesiredState *desired = vms[i]->desired;
        if (desired == NULL || (desired_is_stopped_by_skein(desired) && desired->by == NULL))
            return err_set(err, ERR_INVALID, "VM %s has no valid desired state", vms[i]->uuid);
    }
    return 0;
}

int state_restore(struct state *st, const Skein__StateImage *image, struct err *err)
{
    _cleanup_(state_freep) struct state *fresh = state_new(st->conf);
    fresh->index = image->index;
    fresh->term = image->term;
    fresh->speed_milli = image->speed_milli;
    fresh->has_large_tables = image->large_tables;
    if (state_restore_cluster_version(fresh, image, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < image->n_plans; i++)
        if (restore_plan(fresh, image->plans[i], err) < 0)
            return err_wrap(err, "state image: plans[%zu]", i);
    if (restore_rest(fresh, image, err) < 0 || admin_restore(fresh->admin, image, err) < 0 ||
        library_restore(fresh->library, image, err) < 0 ||
        rulebook_restore(fresh->rulebook, image, err) < 0 ||
        settings_restore(fresh->settings, image->settings, err) < 0 ||
        tokens_restore(fresh->tokens, image, err) < 0 ||
        ha_restore(fresh->ha, image->inventory, err) < 0 || check_desired_states(fresh, err) < 0 ||
        state_fence_restore(fresh, image, err) < 0 ||
        state_load_cluster_record(fresh, image->cluster, err) < 0 ||
        state_0_7_restore_stopped_vms(fresh, image->stopped_vms, err) < 0 ||
        state_roll_restore(fresh, image->roll, err) < 0)
        return err_wrap(err, "state image");
    timeline_restore(fresh->timeline, image);
    struct state old = *st;
    *st = *fresh;
    *fresh = old;
    return 0;
}
