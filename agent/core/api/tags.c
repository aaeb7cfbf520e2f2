/* api/tags.c - GET /v1/tags: the signed tags, and who set them. */
#include "agent/core/orders/tags.h"
#include "agent/core/api/api_priv.h"
#include "proto/canon.h"

/* A page ends with the bucket in which it reaches this many tags. */
#define PAGE_TAGS 4096

static void add_tags(json_t *list, const struct settings_entry *entries, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Skein__Vote *vote = entries[i].command->vote;
        struct tag_key tag;
        if (tag_setting_parse(entries[i].value->key, &tag))
            json_array_append_new(
                list, json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "kind", tag_kind_name(tag.kind),
                                "id", tag.id, "key", tag.key, "value", entries[i].value->setting,
                                "person", vote->person, "since", canon_time(vote->at_ms)));
    }
}

static void add_all(json_t *list, const struct settings *settings)
{
    const Skein__Settings *m = settings_message(settings);
    for (size_t i = 0; i < m->n_commands; i++)
        for (size_t k = 0; k < m->commands[i]->n_values; k++)
            add_tags(list, &(struct settings_entry){m->commands[i]->values[k], m->commands[i]}, 1);
}

/* ids is a list of host names and VM UUIDs, separated by commas. */
static void add_subjects(json_t *list, const struct settings *settings, char *ids)
{
    for (const char *id; (id = strsep(&ids, ",")) != NULL;) {
        const struct settings_entry *entries;
        size_t n = tags_list(settings, TAG_HOST, id, &entries);
        add_tags(list, entries, n);
        n = tags_list(settings, TAG_VM, id, &entries);
        add_tags(list, entries, n);
    }
}

static int add_page(json_t *doc, const struct settings *settings, const char *cursor,
                    struct err *err)
{
    json_t *list = json_object_get(doc, "tags");
    char *end;
    size_t bucket = strtoul(cursor, &end, 10);
    if (end == cursor || *end != '\0' || bucket >= SETTINGS_BUCKETS)
        return err_set(err, ERR_INVALID, "the cursor must be 0, or \"next\" of the previous page");
    for (; bucket < SETTINGS_BUCKETS && json_array_size(list) < PAGE_TAGS; bucket++) {
        const struct settings_entry *entries;
        size_t n = settings_list_bucket(settings, bucket, &entries);
        add_tags(list, entries, n);
    }
    if (bucket < SETTINGS_BUCKETS)
        json_object_set_new(doc, "next", json_integer((json_int_t)bucket));
    return 0;
}

/* The inventory is replicated, so it is complete even before the hosts have reported to a new
 * leader. */
static void mark_orphans(json_t *list, const struct ha *ha)
{
    if (!ha_is_in_use(ha) || ha_is_full(ha))
        return;
    JSON_EACH (tag, list)
        if (json_path_equals(tag, "kind", "vm") && ha_vm(ha, text_of(tag, "id")) == NULL)
            json_object_set_new(tag, "orphaned", json_true());
}

int api_show_tags(const struct api_context *c, const struct api_request *r, json_t **ret,
                  struct err *err)
{
    const struct settings *settings = state_settings(c->state);
    _cleanup_(freep) char *ids = api_query_text(r->query, "ids");
    _cleanup_(freep) char *cursor = api_query_text(r->query, "cursor");
    _cleanup_json_ json_t *doc = json_pack("{s:[]}", "tags");
    if (ids != NULL)
        add_subjects(json_object_get(doc, "tags"), settings, ids);
    else if (cursor == NULL)
        add_all(json_object_get(doc, "tags"), settings);
    else if (add_page(doc, settings, cursor, err) < 0)
        return -(int)err->code;
    if (cursor != NULL)
        mark_orphans(json_object_get(doc, "tags"), state_ha(c->state));
    *ret = TAKE_PTR(doc);
    return 0;
}
