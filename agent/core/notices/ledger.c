#include "agent/core/notices/ledger.h"

#include "agent/core/findings/causes.h"
#include "agent/core/notices/changes.h"
#include "agent/core/notices/wanted.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/finding.h"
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

static void note_difference(const struct ledger *l, json_t *since, const char *key, msec now)
{
    const json_t *before = json_object_get(l->since, key);
    json_object_set_new(since, key,
                        json_integer(before != NULL ? json_integer_value(before) : now));
}

static void update_differences(struct ledger *l, const json_t *wanted, const json_t *unobservable,
                               const json_t *told, msec now)
{
    json_t *since = json_object();
    JSON_EACH_MEMBER (key, notice, wanted)
        if (json_object_get(told, key) == NULL && !finding_is_acknowledged(notice))
            note_difference(l, since, key, now);
    JSON_EACH_MEMBER (key, unused, told) {
        bool is_unknown = json_object_get(unobservable, key) != NULL || wanted_perhaps(wanted, key);
        if (json_object_get(wanted, key) == NULL && !is_unknown)
            note_difference(l, since, key, now);
    }
    json_decref(l->since);
    l->since = since;
}

static bool has_room_for(const json_t *keys, const json_t *notice)
{
    bool is_error = finding_get_severity(notice) == FINDING_ERROR;
    return json_object_size(keys) < shared_limit_max(SHARED_NOTICES, is_error);
}

/* Returns the ranked notices of the selected keys, and updates the receiver's keys. */
static json_t *gather(const json_t *selected, const json_t *wanted, const struct state *state,
                      json_t *keys)
{
    _cleanup_json_ json_t *open = json_object(), *over = json_array();
    JSON_EACH (item, selected) {
        const char *key = json_string_value(item);
        const json_t *notice = json_object_get(wanted, key);
        if (notice == NULL) {
            json_object_del(keys, key);
            json_array_append_new(over, wanted_no_more(key, state));
        } else if (has_room_for(keys, notice)) {
            /* An alarm and its return have different keys, but appear only once. */
            _cleanup_(freep) char *alarm = finding_make_key(notice);
            json_object_set_new(keys, key, json_true());
            json_object_set_new(open, alarm, json_deep_copy(notice));
        }
    }
    json_t *notices = json_array();
    JSON_EACH_MEMBER (key, notice, open)
        json_array_append(notices, notice);
    finding_rank_all(notices);
    causes_link(over);
    finding_rank_all(over);
    json_array_extend(notices, over);
    return notices;
}

json_t *ledger_due(struct ledger *l, const json_t *wanted, const json_t *unobservable,
                   const struct state *state, msec now)
{
    _cleanup_json_ json_t *keys = keys_of(l->told);
    skein__told__free_unpacked(TAKE_PTR(l->next), NULL);
    update_differences(l, wanted, unobservable, keys, now);
    const struct notice_changes changes = {wanted, keys, l->since, now, l->after};
    _cleanup_json_ json_t *selected = notice_changes_select(&changes);
    _cleanup_json_ json_t *notices = gather(selected, wanted, state, keys);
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
