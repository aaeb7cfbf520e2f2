#include "agent/core/permits/budget.h"

#include <stdio.h>

#include "agent/core/base/timer.h"
#include "proto/codec.h"

#define HOUR ((msec)3600000)

struct budget {
    const char *side;
    Skein__JournalRecord *record; /* owned: what is journaled */
};

struct budget *budget_new(const char *side)
{
    struct budget *b = xcalloc(1, sizeof *b);
    b->side = side;
    b->record = codec_new_message(&skein__journal_record__descriptor);
    b->record->budget = xstrdup(side);
    return b;
}

void budget_free(struct budget *b)
{
    if (b == NULL)
        return;
    skein__journal_record__free_unpacked(b->record, NULL);
    free(b);
}

void budget_load(struct budget *b, const Skein__JournalRecord *record)
{
    if (record->budget == NULL || strcmp(record->budget, b->side) != 0)
        return;
    skein__journal_record__free_unpacked(b->record, NULL);
    b->record = CODEC_COPY(record);
}

static bool is_of(const Skein__Spent *s, const char *plan, const char *action)
{
    return s->plan != NULL && s->action != NULL && strcmp(s->plan, plan) == 0 &&
           strcmp(s->action, action) == 0;
}

/* A clock that was set back makes nothing forgotten. */
static bool is_recent(const Skein__Spent *s, const struct moment *now)
{
    return (msec)s->at_ms > now->wall - timer_period(now, HOUR);
}

int budget_check(const struct budget *b, const struct budget_order *o, unsigned pending,
                 const char *plan, const char *action, const struct moment *now, struct err *err)
{
    unsigned n = pending;
    if (o->order[0] == '\0')
        return 0;
    for (size_t i = 0; i < b->record->n_spent; i++) {
        const Skein__Spent *s = b->record->spent[i];
        if (s->order == NULL || strcmp(s->order, o->order) != 0 || !is_recent(s, now))
            continue;
        if (is_of(s, plan, action))
            return 0;
        n++;
    }
    if (n < o->moves_per_hour)
        return 0;
    return err_set(err, ERR_LIMIT,
                   "standing order %s: %u migrations started on this host in the last hour, and "
                   "the limit is %u",
                   o->name, n, o->moves_per_hour);
}

static void forget_old(struct budget *b, const struct moment *now)
{
    size_t kept = 0;
    for (size_t i = 0; i < b->record->n_spent; i++) {
        Skein__Spent *s = b->record->spent[i];
        if (is_recent(s, now))
            b->record->spent[kept++] = s;
        else
            skein__spent__free_unpacked(s, NULL);
    }
    b->record->n_spent = kept;
}

void budget_spend(struct budget *b, struct step *s, const struct budget_order *o, const char *plan,
                  const char *action)
{
    char key[32];
    if (o->order[0] == '\0')
        return;
    forget_old(b, &s->now);
    for (size_t i = 0; i < b->record->n_spent; i++)
        if (is_of(b->record->spent[i], plan, action))
            return;
    Skein__Spent spent = SKEIN__SPENT__INIT;
    spent.order = (char *)o->order;
    spent.plan = (char *)plan;
    spent.action = (char *)action;
    CODEC_SET(&spent, at_ms, (uint64_t)s->now.wall);
    ARRAY_PUSH(b->record->spent, b->record->n_spent, CODEC_COPY(&spent));
    snprintf(key, sizeof key, "budget:%s", b->side);
    effect_journal(s, key, b->record);
}
