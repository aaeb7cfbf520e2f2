#include "tls/authority/lineage.h"

#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define FILE_MAX (4 << 20)
#define NOT_LISTED SIZE_MAX

/* A missing or damaged file makes every origin unknown, which the callers treat with caution. */
static json_t *load(const struct authority *a)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_json_ json_t *doc = NULL;
    struct err ignored;
    if (file_read_in_dir(a->directory, LINEAGE_FILE, FILE_MAX, &text, &ignored) == 0)
        doc = json_loads(text, 0, NULL);
    if (!json_is_array(json_at(doc, "rosters")) || !json_is_array(json_at(doc, "removed")))
        return json_pack("{s:[], s:[]}", "rosters", "removed");
    return TAKE_PTR(doc);
}

static int save(const struct authority *a, const json_t *doc, struct err *err)
{
    _cleanup_json_ json_t *stored = load(a);
    if (json_equal(stored, doc))
        return 0;
    _cleanup_(freep) char *text = json_dumps(doc, JSON_INDENT(1) | JSON_SORT_KEYS);
    return file_write_world_readable_in_dir(a->directory, LINEAGE_FILE, text, err);
}

static size_t position_of(const json_t *doc, const struct roster *roster)
{
    JSON_EACH_AT (i, entry, json_at(doc, "rosters"))
        if (json_path_equals(entry, "digest", roster->digest))
            return i;
    return NOT_LISTED;
}

static json_t *entry_of(const struct roster *roster)
{
    return json_pack("{s:s, s:I}", "digest", roster->digest, "version",
                     (json_int_t)roster->version);
}

/* Returns the roster's position. A roster that is not listed starts a new list. */
static size_t find_or_start(json_t *doc, const struct roster *roster)
{
    size_t at = position_of(doc, roster);
    if (at != NOT_LISTED)
        return at;
    json_object_set_new(doc, "rosters", json_pack("[o]", entry_of(roster)));
    return 0;
}

static void note_removed_users(json_t *doc, const struct roster *before, const struct roster *after)
{
    json_t *removed = json_at(doc, "removed");
    for (size_t i = 0; i < before->n_people; i++) {
        const struct roster_person *p = &before->people[i];
        if (roster_person_has_key(p) || roster_by_name(after, p->name) != NULL)
            continue;
        if (!json_list_contains(removed, p->name))
            json_array_append_new(removed, json_string(p->name));
    }
}

enum lineage_state lineage_get_state(const struct authority *a)
{
    _cleanup_json_ json_t *doc = load(a);
    size_t at = position_of(doc, a->roster);
    if (at == NOT_LISTED)
        return LINEAGE_UNKNOWN;
    if (at > 0)
        return LINEAGE_UNPUBLISHED;
    if (json_path_is_true(json_array_get(json_at(doc, "rosters"), 0), "installed"))
        return LINEAGE_PUBLISHED;
    return LINEAGE_UNKNOWN;
}

json_t *lineage_get_ancestors(const struct authority *a)
{
    _cleanup_json_ json_t *doc = load(a);
    json_t *ancestors = json_array();
    size_t at = position_of(doc, a->roster);
    for (size_t i = at; at != NOT_LISTED && i > 0; i--) {
        const json_t *entry = json_array_get(json_at(doc, "rosters"), i - 1);
        json_array_append_new(ancestors, json_string(text_of(entry, "digest")));
    }
    return ancestors;
}

bool lineage_has_removed_invited_user(const struct authority *a, const char *name)
{
    _cleanup_json_ json_t *doc = load(a);
    return json_list_contains(json_at(doc, "removed"), name);
}

int lineage_add_roster(const struct authority *a, const struct roster *next, struct err *err)
{
    _cleanup_json_ json_t *doc = load(a);
    size_t at = find_or_start(doc, a->roster);
    json_t *rosters = json_at(doc, "rosters");
    /* Later entries belong to changes that were abandoned. */
    while (json_array_size(rosters) > at + 1)
        json_array_remove(rosters, at + 1);
    json_array_append_new(rosters, entry_of(next));
    note_removed_users(doc, a->roster, next);
    return save(a, doc, err);
}

int lineage_mark_roster_published(const struct authority *a, const struct roster *roster,
                                  struct err *err)
{
    _cleanup_json_ json_t *doc = load(a);
    size_t at = find_or_start(doc, roster);
    json_t *rosters = json_at(doc, "rosters");
    for (size_t i = 0; i < at; i++)
        json_array_remove(rosters, 0);
    json_object_set_new(json_array_get(rosters, 0), "installed", json_true());
    note_removed_users(doc, a->roster, roster);
    return save(a, doc, err);
}
