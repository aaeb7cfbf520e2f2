#include "agent/core/notices/ledger.h"

#include "agent/core/notices/wanted.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"

#define ID_DIGITS 32

struct ledger {
    msec after;
    Skein__Told *told; /* owned; keys sorted */
    Skein__Told *next; /* owned: told, once the message that is due was taken; or NULL */
    json_t *since;     /* key to mono: wanted but not told since then, or the reverse */
};

/* keys: an object's. */
static Skein__Told *told_new(const char *receiver, uint64_t number, json_t *keys)
{
    Skein__Told *t = codec_new_message(&skein__told__descriptor);
    t->receiver = xstrdup(receiver);
    CODEC_SET(t, number, number);
    t->keys = xcalloc(json_object_size(keys), sizeof *t->keys);
    for (void *at = json_object_iter(keys); at != NULL; at = json_object_iter_next(keys, at))
        t->keys[t->n_keys++] = xstrdup(json_object_iter_key(at));
    qsort(t->keys, t->n_keys, sizeof *t->keys, compare_texts);
    return t;
}

static json_t *keys_of(const Skein__Told *t)
{
    json_t *keys = json_object();
    for (size_t i = 0; t != NULL && i < t->n_keys; i++)
        json_object_set_new(keys, t->keys[i], json_true());
    return keys;
}

struct ledger *ledger_new(const char *receiver, const Skein__Told *known, msec after)
{
    _cleanup_json_ json_t *keys = keys_of(known);
    struct ledger *l = xcalloc(1, sizeof *l);
    l->after = after;
    l->told = told_new(receiver, known != NULL ? known->number : 0, keys);
    l->since = json_object();
    return l;
}

void ledger_free(struct ledger *l)
{
    if (l == NULL)
        return;
    skein__told__free_unpacked(TAKE_PTR(l->next), NULL);
    skein__told__free_unpacked(l->told, NULL);
    json_decref(l->since);
    free(l);
}

/* Returns how long it has differed. */
static msec differs(const struct ledger *l, json_t *since, const char *key, msec now)
{
    const json_t *before = json_object_get(l->since, key);
    msec at = before != NULL ? json_integer_value(before) : now;
    json_object_set_new(since, key, json_integer(at));
    return now - at;
}

/* Returns the longest that any has differed; -1: none does. */
static msec compare(struct ledger *l, const json_t *wanted, const json_t *told, msec now)
{
    json_t *since = json_object();
    msec longest = -1;
    JSON_EACH_MEMBER (key, notice, wanted) {
        if (json_object_get(told, key) == NULL && wanted_is_urgent(notice))
            json_object_set_new(l->since, key, json_integer(now - l->after));
        msec lasted = json_object_get(told, key) == NULL ? differs(l, since, key, now) : -1;
        longest = MAX(longest, lasted);
    }
    for (size_t i = 0; i < l->told->n_keys; i++) {
        const char *key = l->told->keys[i];
        bool over = json_object_get(wanted, key) == NULL && !wanted_perhaps(wanted, key);
        msec lasted = over ? differs(l, since, key, now) : -1;
        if (!wanted_ends_silently(key))
            longest = MAX(longest, lasted);
    }
    json_decref(l->since);
    l->since = since;
    return longest;
}

static size_t rank_of(const json_t *notice)
{
    const char *severity = json_string_value(json_object_get(notice, "severity"));
    if (strcmp(json_string_value(json_object_get(notice, "state")), "over") == 0)
        return 3;
    return strcmp(severity, "error") == 0 ? 0 : strcmp(severity, "warning") == 0 ? 1 : 2;
}

/* What has lasted half the time comes along: one cause has several findings, seconds apart.
 * keys become those that are told then. */
static json_t *gather(const struct ledger *l, const json_t *wanted, const struct state *state,
                      json_t *keys, msec now)
{
    json_t *ranks[] = {json_array(), json_array(), json_array(), json_array()};
    JSON_EACH_MEMBER (key, at, l->since) {
        json_t *notice = json_object_get(wanted, key);
        if (now - json_integer_value(at) < l->after / 2 ||
            (notice != NULL && json_object_size(keys) >= STATE_TOLD_KEYS_MAX))
            continue;
        if (notice != NULL)
            json_object_set_new(keys, key, json_true());
        else
            json_object_del(keys, key);
        notice = notice != NULL ? json_deep_copy(notice) : wanted_no_more(key, state);
        if (notice != NULL)
            json_array_append_new(ranks[rank_of(notice)], notice);
    }
    for (size_t i = 1; i < ARRAY_SIZE(ranks); i++) {
        json_array_extend(ranks[0], ranks[i]);
        json_decref(ranks[i]);
    }
    return ranks[0];
}

json_t *ledger_due(struct ledger *l, const json_t *wanted, const struct state *state, msec now)
{
    _cleanup_json_ json_t *keys = keys_of(l->told);
    skein__told__free_unpacked(TAKE_PTR(l->next), NULL);
    if (compare(l, wanted, keys, now) < l->after)
        return NULL;
    _cleanup_json_ json_t *notices = gather(l, wanted, state, keys, now);
    if (json_array_size(notices) == 0)
        return NULL; /* what ends unsaid goes with the next message */
    size_t len;
    char id[HASH_HEX_SIZE];
    l->next = told_new(l->told->receiver, l->told->number + 1, keys);
    _cleanup_(freep) uint8_t *bytes = codec_pack(&l->next->base, &len);
    hash_domain_hex("skein.notice/1", bytes, len, id);
    return json_pack("{s:s%, s:O}", "id", id, (size_t)ID_DIGITS, "notices", notices);
}

void ledger_taken(struct ledger *l)
{
    REQUIRE(l->next != NULL);
    _cleanup_json_ json_t *before = keys_of(l->told);
    _cleanup_json_ json_t *now = keys_of(l->next);
    const char *key;
    json_t *at;
    void *rest;
    json_object_foreach_safe(l->since, rest, key, at)
    {
        if ((json_object_get(before, key) == NULL) != (json_object_get(now, key) == NULL))
            json_object_del(l->since, key);
    }
    skein__told__free_unpacked(l->told, NULL);
    l->told = TAKE_PTR(l->next);
}

const Skein__Told *ledger_told(const struct ledger *l)
{
    return l->told;
}
