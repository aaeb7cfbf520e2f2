#include "agent/io/effects/performer.h"

#include "proto/base/util.h"

/* The effects of one step. */
struct group {
    struct performer *performer;
    struct effects effects;
    bool durable; /* what had to be on the disk is there */
    struct group *next;
};

struct performer {
    struct store *store;
    struct performer_hands hands;
    struct group *first, **last;
    bool stopped;
};

struct performer *performer_new(struct store *store, const struct performer_hands *hands)
{
    struct performer *p = xcalloc(1, sizeof *p);
    p->store = store;
    p->hands = *hands;
    p->last = &p->first;
    return p;
}

static void group_free(struct group *g)
{
    effects_clear(&g->effects);
    free(g);
}

static bool is_job(enum effect_kind kind)
{
    return kind == EFFECT_JOB || kind == EFFECT_EVALUATE;
}

/* Returns true for gossip and connection changes, which need not wait for a write to disk. */
static bool is_immediate(const struct effect *e)
{
    return (e->kind == EFFECT_SEND && e->gossip) || e->kind == EFFECT_DIAL ||
           e->kind == EFFECT_UNDIAL || e->kind == EFFECT_CLOSE;
}

static void perform(struct performer *p, struct group *g)
{
    for (int jobs = 0; jobs <= 1; jobs++)
        for (size_t i = 0; i < g->effects.n; i++)
            if (is_job(g->effects.items[i].kind) == (jobs == 1) &&
                !is_immediate(&g->effects.items[i]))
                p->hands.perform(p->hands.arg, &g->effects.items[i]);
}

static void perform_ready(struct performer *p)
{
    while (p->first != NULL && p->first->durable && !p->stopped) {
        struct group *g = p->first;
        p->first = g->next;
        if (p->first == NULL)
            p->last = &p->first;
        perform(p, g);
        group_free(g);
    }
}

static void stored(void *arg, const struct err *err)
{
    struct group *g = arg;
    struct performer *p = g->performer;
    g->durable = err == NULL;
    if (err != NULL && !p->stopped) {
        p->stopped = true;
        p->hands.failed(p->hands.arg, err);
    }
    perform_ready(p);
}

/* Performs the effects that need not wait for the disk. Returns true if other effects remain. */
static bool perform_immediate(struct performer *p, struct effects *effects)
{
    bool rest = false;
    for (size_t i = 0; i < effects->n; i++) {
        struct effect *e = &effects->items[i];
        if (is_immediate(e))
            p->hands.perform(p->hands.arg, e);
        else
            rest = true;
    }
    return rest;
}

static void add_audit(struct store_batch *batch, const struct effect *e, msec wall)
{
    _cleanup_(freep) char *text = json_dumps(e->record, JSON_COMPACT | JSON_SORT_KEYS);
    REQUIRE(text != NULL);
    store_audit_append(batch, wall, text);
}

static void move_snapshot(struct store_batch *batch, struct effect *e, msec wall)
{
    store_snapshot_put(batch, e->key, wall, NULL, 0);
    store_batch_take_data(batch, &(struct buf){(char *)TAKE_PTR(e->data), e->len, e->len});
}

/* The batch of what must be durable, or NULL when there is nothing. */
static struct store_batch *durable_part(struct effects *effects, msec wall)
{
    struct store_batch *batch = NULL;
    for (size_t i = 0; i < effects->n; i++) {
        struct effect *e = &effects->items[i];
        if (e->kind != EFFECT_JOURNAL && e->kind != EFFECT_AUDIT && e->kind != EFFECT_SNAPSHOT)
            continue;
        if (batch == NULL)
            batch = store_batch_new();
        if (e->kind == EFFECT_AUDIT)
            add_audit(batch, e, wall);
        else if (e->kind == EFFECT_SNAPSHOT)
            move_snapshot(batch, e, wall);
        else if (e->data != NULL)
            store_journal_put(batch, e->key, e->data, e->len);
        else
            store_journal_delete(batch, e->key);
    }
    return batch;
}

void performer_take(struct performer *p, msec wall, struct effects *effects)
{
    if (effects->n == 0 || p->stopped || !perform_immediate(p, effects)) {
        effects_clear(effects);
        return;
    }
    struct group *g = xcalloc(1, sizeof *g);
    struct store_batch *batch = durable_part(effects, wall);
    g->performer = p;
    g->effects = *effects;
    *effects = (struct effects){0};
    g->durable = batch == NULL;
    *p->last = g;
    p->last = &g->next;
    struct err err = {0};
    if (batch != NULL && store_submit(p->store, batch, stored, g, &err) < 0)
        stored(g, &err);
    else
        perform_ready(p);
}

void performer_stop(struct performer *p)
{
    p->stopped = true;
}

void performer_free(struct performer *p)
{
    if (p == NULL)
        return;
    while (p->first != NULL) {
        struct group *g = p->first;
        p->first = g->next;
        group_free(g);
    }
    free(p);
}
