#include "agent/core/execution/stored_plans.h"

#include <stdio.h>

#include "agent/core/plan/cache.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define UNUSED_MS 30000 /* longer than the usual gap between two actions of a host */

static const char *get_digest(const Skein__JournalRecord *record)
{
    return record->permit != NULL ? record->permit->digest : NULL;
}

static bool is_plan_record(const Skein__JournalRecord *record)
{
    return record->action == NULL && record->has_body && get_digest(record) != NULL;
}

Skein__JournalRecord stored_plans_complete_record(const Skein__JournalRecord *record,
                                                  const Skein__JournalRecord *const *journal,
                                                  size_t n)
{
    Skein__JournalRecord whole = *record;
    bool has_ended = record->state == SKEIN__JOURNAL_STATE__JOURNAL_DONE ||
                     record->state == SKEIN__JOURNAL_STATE__JOURNAL_UNDONE;
    for (size_t i = 0; i < n && !has_ended && !whole.has_body; i++)
        if (is_plan_record(journal[i]) && text_is(get_digest(record), get_digest(journal[i])))
            CODEC_SET(&whole, body, journal[i]->body);
    return whole;
}

static struct stored_plan *add_plan(struct stored_plans *all, const char *digest)
{
    struct stored_plan *plan = ARRAY_APPEND(all->items, all->n, all->cap, (struct stored_plan){0});
    snprintf(plan->digest, sizeof plan->digest, "%s", digest);
    return plan;
}

void stored_plans_load(struct stored_plans *all, const Skein__JournalRecord *record)
{
    if (is_plan_record(record))
        add_plan(all, get_digest(record));
}

void stored_plans_done(struct stored_plans *all)
{
    free(all->items);
}

static void write_or_delete(struct step *s, const char *digest, const Skein__JournalRecord *record)
{
    _cleanup_(freep) char *key = xasprintf("plan:%s", digest);
    effect_journal(s, key, record);
}

bool stored_plans_keep(struct stored_plans *all, struct step *s, const Skein__JournalRecord *action)
{
    if (action->body.len < PLAN_LARGE_BYTES)
        return false;
    struct stored_plan *plan = FIND_BY_TEXT(all->items, all->n, digest, action->permit->digest);
    if (plan == NULL) {
        Skein__JournalRecord record = SKEIN__JOURNAL_RECORD__INIT;
        CODEC_SET(&record, body, action->body);
        record.permit = action->permit;
        plan = add_plan(all, action->permit->digest);
        write_or_delete(s, plan->digest, &record);
    }
    plan->needed_at = s->now.mono;
    return true;
}

void stored_plans_expire(struct stored_plans *all, struct step *s)
{
    for (size_t i = all->n; i-- > 0;) {
        if (s->now.mono - all->items[i].needed_at < UNUSED_MS)
            continue;
        write_or_delete(s, all->items[i].digest, NULL);
        all->items[i] = all->items[--all->n];
    }
}
