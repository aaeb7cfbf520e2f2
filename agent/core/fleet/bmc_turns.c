#include "agent/core/fleet/bmc_turns.h"

#include "proto/base/text_index.h"
#include "proto/base/util.h"
#include "proto/codec.h"

/* A host that stores the record of one BMC. */
struct holder {
    size_t checker; /* its index in struct bmc_checkers */
    const Skein__BmcStatus *status;
    struct bmc_refusals refusals;
};

struct assignment {
    struct bmc_checkers checkers;
    msec wall;
    bool is_new_round;
    Skein__BmcTurns *turns; /* one for each checker; the names are borrowed from the view */
};

static bool may_log_in(const struct holder *h, msec wall)
{
    /* The host's own refusals count even if other hosts have succeeded since. */
    if (h->status->refusals >= BMC_REFUSALS_MAX || h->refusals.count >= BMC_REFUSALS_MAX)
        return false;
    msec last = MAX(h->refusals.last_at, (msec)h->status->refused_ms);
    return last == 0 || wall - last >= BMC_REFUSED_PAUSE_MS;
}

/* Returns the first holder of a record that no host has checked yet, or NULL. */
static const struct holder *find_first_check(const struct holder *holders, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (holders[i].status->result != BMC_PENDING || holders[i].refusals.count > 0)
            return NULL;
    return n > 0 ? &holders[0] : NULL;
}

static void assign_turn(struct assignment *a, const char *bmc, size_t position)
{
    _cleanup_(freep) struct holder *holders = xcalloc(a->checkers.n + 1, sizeof *holders);
    size_t n = 0;
    for (size_t i = 0; i < a->checkers.n; i++) {
        const Skein__BmcStatus *status = bmc_state_find_status(a->checkers.hosts[i], bmc);
        if (status == NULL)
            continue;
        holders[n] = (struct holder){
            i, status, bmc_state_count_refusals(&a->checkers, bmc, status->record_ms)};
        n += may_log_in(&holders[n], a->wall);
    }
    const struct holder *chosen = find_first_check(holders, n);
    /* The position spreads the BMCs of one round over the hosts. */
    if (chosen == NULL && a->is_new_round && n > 0)
        chosen = &holders[((size_t)(a->wall / BMC_ROUND_MS) + position) % n];
    if (chosen == NULL)
        return;
    Skein__BmcTurns *turns = &a->turns[chosen->checker];
    if (chosen->refusals.count > 0 || chosen->status->refusals > 0)
        ARRAY_PUSH(turns->retries, turns->n_retries, (char *)bmc);
    else
        ARRAY_PUSH(turns->checks, turns->n_checks, (char *)bmc);
}

static void assign_all(struct assignment *a)
{
    _cleanup_(text_index_done) struct text_index seen = {0};
    size_t position = 0;
    for (size_t i = 0; i < a->checkers.n; i++) {
        const Skein__HostCapability *c = a->checkers.hosts[i]->capability;
        for (size_t k = 0; k < c->n_bmc_statuses; k++) {
            const char *bmc = c->bmc_statuses[k]->host;
            bool is_wanted = a->is_new_round || c->bmc_statuses[k]->result == BMC_PENDING;
            if (is_wanted && bmc != NULL && text_index_put(&seen, bmc, 0) == TEXT_INDEX_NONE)
                assign_turn(a, bmc, position++);
        }
    }
}

static void give_to(const struct assignment *a, const struct view_host *host, bmc_turns_give *give,
                    void *arg)
{
    Skein__BmcTurns turns = SKEIN__BMC_TURNS__INIT;
    for (size_t i = 0; i < a->checkers.n; i++)
        if (a->checkers.hosts[i] == host)
            turns = a->turns[i];
    bool has_turns = turns.n_checks + turns.n_retries > 0;
    if (!has_turns && !a->is_new_round)
        return;
    struct bmc_refusals own = bmc_state_count_refusals(&a->checkers, host->name, 0);
    if (own.count > 0)
        CODEC_SET(&turns, refused_record_ms, own.record_ms);
    if (has_turns || own.count > 0)
        give(arg, host->name, &turns);
}

void bmc_turns_assign(const struct view *view, msec wall, bool is_new_round, bmc_turns_give *give,
                      void *arg)
{
    struct assignment a = {bmc_checkers_list(view), wall, is_new_round, NULL};
    if (a.checkers.n == 0)
        return;
    a.turns = xcalloc(a.checkers.n, sizeof *a.turns);
    for (size_t i = 0; i < a.checkers.n; i++)
        skein__bmc_turns__init(&a.turns[i]);
    assign_all(&a);
    FOR_EACH_VIEW_HOST (host, view)
        if (view_reachable(host))
            give_to(&a, host, give, arg);
    for (size_t i = 0; i < a.checkers.n; i++) {
        free(a.turns[i].checks);
        free(a.turns[i].retries);
    }
    free(a.turns);
    bmc_checkers_done(&a.checkers);
}
