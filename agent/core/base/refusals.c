#include "agent/core/base/refusals.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/util.h"
#include "proto/json_read.h"

void refusals_done(struct refusals *r)
{
    for (size_t i = 0; i < REFUSALS_KEYS; i++)
        json_decref(r->kept[i].last);
    *r = (struct refusals){0};
}

/* Who signed, whose session it was, and the host that handed it on or asked itself. */
static void key_of(const json_t *record, char *ret, size_t size)
{
    snprintf(ret, size, "%.30s %.64s %.64s %.64s", text_of(record, "event"), text_of(record, "who"),
             text_of(record, "guest"), text_of(record, "from"));
}

static bool is_free(const struct refuser *one, msec now)
{
    return one->untold == 0 && one->pace.empty_at <= now;
}

static struct refuser *find(struct refusals *r, const char *key, msec now)
{
    struct refuser *place = NULL;
    for (struct refuser *one = r->kept; one < r->kept + REFUSALS_KEYS; one++) {
        if (strcmp(one->key, key) == 0)
            return one;
        if (place == NULL && is_free(one, now))
            place = one;
    }
    if (place == NULL)
        return &r->kept[REFUSALS_KEYS - 1];
    *place = (struct refuser){.pace = {.every = REFUSALS_EVERY_MS, .burst = REFUSALS_TOLD}};
    snprintf(place->key, sizeof place->key, "%s", key);
    return place;
}

static json_t *with_untold(json_t *record, unsigned untold)
{
    if (untold > 0)
        json_object_set_new(record, "untold", json_integer(untold));
    return record;
}

json_t *refusals_take(struct refusals *r, msec now, json_t *record)
{
    char key[sizeof r->kept[0].key];
    key_of(record, key, sizeof key);
    struct refuser *one = find(r, key, now);
    json_decref(TAKE_PTR(one->last));
    if (pace_take(&one->pace, now)) {
        unsigned untold = one->untold;
        one->untold = 0;
        return with_untold(record, untold);
    }
    one->untold++;
    one->last = record;
    return NULL;
}

json_t *refusals_due(struct refusals *r, msec now)
{
    for (struct refuser *one = r->kept; one < r->kept + REFUSALS_KEYS; one++) {
        if (one->untold == 0 || !pace_take(&one->pace, now))
            continue;
        unsigned beside = one->untold - 1;
        one->untold = 0;
        return with_untold(TAKE_PTR(one->last), beside);
    }
    return NULL;
}
