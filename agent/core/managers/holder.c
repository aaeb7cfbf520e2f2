/* holder.c - what the manager knows, and hosts that are closed there. */
#include "agent/core/managers/holder_priv.h"

#include <stdio.h>

#include "agent/core/managers/part.h"
#include "proto/codec.h"

#define LOOK_SOON 2000    /* ms between looks after a change or a failure, at least */
#define EAGER_FOR 4000    /* the manager's lists may lag behind what it has done */
#define FAILURES_TOLD 2   /* one look that fails is no news */
#define CLOSE_AGAIN 10000 /* until the facts show it */

struct holder *holder_new(const struct node_conf *conf, const struct state *state)
{
    if (!texts_contain_n(conf->manager.holders, conf->manager.n_holders, conf->host))
        return NULL;
    struct holder *h = xcalloc(1, sizeof *h);
    h->state = state;
    h->budget = budget_new("holder");
    return h;
}

void holder_free(struct holder *h)
{
    if (h == NULL)
        return;
    carriages_free(h);
    budget_free(h->budget);
    skein__manager_facts__free_unpacked(h->facts, NULL);
    free(h->closings);
    free(h);
}

void holder_role(struct holder *h, uint64_t term)
{
    h->term = term;
}

uint64_t holder_call(struct step *s, const struct manager_call *call, msec begin_by_mono)
{
    struct hv_job job = {
        .kind = HV_MANAGER, .begin_by_mono = begin_by_mono, .call = xmemdup(call, sizeof *call)};
    return effect_job(s, OWNER_MANAGER, &job);
}

/* ---- looking ---- */

void holder_look_soon(struct holder *h, const struct step *s)
{
    h->eager_until = s->now.mono + EAGER_FOR;
    h->look_mono = MIN(h->look_mono, h->began_mono + LOOK_SOON);
}

/* A large cloud takes long to list: the manager gets as much rest as it had work. */
static void looked(struct holder *h, struct step *s, const struct hv_result *result)
{
    bool ok = result->err.code == ERR_OK && result->facts != NULL;
    bool soon = !ok || h->began_mono < h->eager_until;
    msec pause = soon ? MIN(s->conf->manager.every, (msec)LOOK_SOON << MIN(h->failures, 3u))
                      : s->conf->manager.every;
    h->looking = 0;
    h->look_mono = MAX(h->began_mono + pause, s->now.mono + (s->now.mono - h->began_mono));
    h->failures = ok ? 0 : h->failures + 1;
    h->err = result->err;
    if (!ok)
        return;
    skein__manager_facts__free_unpacked(h->facts, NULL);
    h->facts = CODEC_COPY(result->facts);
}

/* ---- closing and opening ---- */

/* Until the facts are as the host wants them. What others have closed is theirs. Returns why the
 * manager refuses, or NULL. */
static const char *close_or_open(struct holder *h, struct step *s, const char *host,
                                 const char *reason)
{
    const Skein__ManagerHost *theirs = part_host(&s->conf->manager, h->facts, host);
    struct closing *c = FIND_BY_TEXT(h->closings, h->n_closings, host, host);
    if (theirs == NULL ||
        (reason[0] != '\0' ? theirs->closed != NULL || theirs->ours : !theirs->ours)) {
        if (c != NULL && c->job == 0)
            *c = h->closings[--h->n_closings];
        return NULL;
    }
    bool is_new = c == NULL;
    if (is_new) {
        c = ARRAY_APPEND(h->closings, h->n_closings, h->cap_closings, (struct closing){0});
        snprintf(c->host, sizeof c->host, "%s", host);
    }
    if (is_new || strncmp(c->reason, reason, sizeof c->reason - 1) != 0) {
        snprintf(c->reason, sizeof c->reason, "%s", reason);
        effect_audit(s, reason[0] != '\0' ? "manager.close" : "manager.open", "{s:s, s:s, s:s}",
                     "manager", s->conf->manager.name, "of", host, "reason", reason);
    }
    if (c->job == 0 && s->now.mono >= c->again_mono) {
        struct manager_call call = {.verb = MANAGER_CLOSE};
        snprintf(call.host, sizeof call.host, "%s", theirs->name);
        snprintf(call.reason, sizeof call.reason, "%s", reason);
        c->job = holder_call(s, &call, 0);
    }
    return c->err.code != ERR_OK ? c->err.msg : NULL;
}

static bool closed(struct holder *h, struct step *s, const struct hv_result *result)
{
    struct closing *c = FIND_BY_VALUE(h->closings, h->n_closings, job, result->job);
    if (c == NULL)
        return false;
    c->job = 0;
    c->err = result->err;
    c->again_mono = s->now.mono + CLOSE_AGAIN;
    if (result->err.code == ERR_OK && result->carried.phase != SKEIN__CARRY_PHASE__CARRY_WAITS)
        holder_look_soon(h, s);
    return true;
}

/* ---- events ---- */

void holder_asked(struct holder *h, struct step *s, const char *from, uint64_t id,
                  const Skein__ManagerAsk *ask)
{
    const struct node_manager *conf = &s->conf->manager;
    if (ask->manager == NULL || strcmp(ask->manager, conf->name) != 0) {
        struct err err;
        err_set(&err, ERR_INVALID, "host %s has credentials only for %s", s->conf->host,
                conf->name);
        effect_reply(s, from, id, NULL, &err);
        return;
    }
    Skein__ManagerSaid said = SKEIN__MANAGER_SAID__INIT;
    said.has_stale = said.stale = h->failures >= FAILURES_TOLD;
    said.facts = h->facts != NULL ? part_cut(conf, h->facts, from) : NULL;
    if (said.stale)
        said.message = h->err.msg;
    else if (h->facts != NULL && ask->close != NULL && conf->closes_hosts)
        said.message = (char *)close_or_open(h, s, from, ask->close);
    Skein__Reply reply = SKEIN__REPLY__INIT;
    reply.kind_case = SKEIN__REPLY__KIND_MANAGER;
    reply.manager = &said;
    effect_reply(s, from, id, &reply, NULL);
    skein__manager_facts__free_unpacked(said.facts, NULL);
}

void holder_hv(struct holder *h, struct step *s, const struct hv_result *result)
{
    if (result->job == h->looking)
        looked(h, s, result);
    else if (!closed(h, s, result))
        carriages_hv(h, s, result);
}

void holder_tick(struct holder *h, struct step *s)
{
    if (h->looking == 0 && s->now.mono >= h->look_mono) {
        h->looking = holder_call(s, &(struct manager_call){.verb = MANAGER_LOOK}, 0);
        h->began_mono = s->now.mono;
    }
    carriages_tick(h, s);
}

msec holder_deadline(const struct holder *h)
{
    return carriages_wait(h) ? 0 : h->looking != 0 ? INT64_MAX : h->look_mono;
}
