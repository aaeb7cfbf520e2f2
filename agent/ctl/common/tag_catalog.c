#include "agent/ctl/common/tag_catalog.h"

#include "planner/core/model/tag_key.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define QUERY_BYTES 700 /* leaves room for one more ID within the agent's limit for a query */
#define NAMED_SUBJECTS_MAX 500 /* for more subjects, listing all tags takes fewer requests */

void tag_catalog_done(struct tag_catalog *c)
{
    json_decref(c->subjects);
    json_decref(c->rows);
}

static void add_word(json_t *subjects, const char *word, json_t *subject)
{
    const json_t *known = json_object_get(subjects, word);
    json_object_set(subjects, word, known == NULL || known == subject ? subject : json_null());
}

static void add_subject(struct tag_catalog *c, enum tag_kind kind, const json_t *item)
{
    const char *id = text_of(item, kind == TAG_VM ? "uuid" : "name");
    const char *name = text_or(item, "name", id), *words[] = {id, name};
    _cleanup_json_ json_t *subject =
        json_pack("{s:s, s:s, s:b}", "id", id, "name", name, "is_host", kind == TAG_HOST);
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        _cleanup_(freep) char *qualified = xasprintf("%s/%s", tag_kind_name(kind), words[i]);
        add_word(c->subjects, words[i], subject);
        add_word(c->subjects, qualified, subject);
    }
    JSON_EACH_MEMBER (key, value, json_object_get(item, "tags")) {
        _cleanup_(freep) char *setting = tag_setting(kind, id, key);
        json_object_set_new(c->rows, setting,
                            json_pack("{s:s, s:s, s:s, s:s, s:O, s:s}", "kind", tag_kind_name(kind),
                                      "id", id, "name", name, "key", key, "value", value, "source",
                                      kind == TAG_VM ? "metadata" : "agent.conf"));
    }
}

int tag_catalog_load(const struct cli *cli, struct tag_catalog *c, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL, *vms = NULL;
    if (cli_call(cli, "/v1/hosts?fields=name,tags", NULL, &hosts, err) < 0 ||
        cli_call(cli, "/v1/vms?fields=name,uuid,tags", NULL, &vms, err) < 0)
        return -(int)err->code;
    tag_catalog_done(c);
    *c = (struct tag_catalog){json_object(), json_object()};
    JSON_EACH (host, json_object_get(hosts, "hosts"))
        add_subject(c, TAG_HOST, host);
    JSON_EACH (vm, json_object_get(vms, "vms"))
        add_subject(c, TAG_VM, vm);
    return 0;
}

/* Returns the cursor of the next page, or 0. */
static int fetch_signed(const struct cli *cli, struct tag_catalog *c, const char *path,
                        struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(cli, path, NULL, &doc, err);
    if (rc < 0)
        return rc;
    JSON_EACH (tag, json_object_get(doc, "tags")) {
        enum tag_kind kind = json_path_equals(tag, "kind", "vm") ? TAG_VM : TAG_HOST;
        const char *id = text_of(tag, "id");
        _cleanup_(freep) char *setting = tag_setting(kind, id, text_of(tag, "key"));
        const json_t *subject = kind == TAG_VM ? json_object_get(c->subjects, id) : NULL;
        json_object_set_new(tag, "name", json_string(text_or(subject, "name", id)));
        json_object_set_new(tag, "source", json_string("signed"));
        json_object_set(c->rows, setting, tag);
    }
    return MAX((int)json_integer_at_path(doc, "next"), 0);
}

static int fetch_all_signed(const struct cli *cli, struct tag_catalog *c, struct err *err)
{
    int cursor = 0;
    do {
        _cleanup_(freep) char *path = xasprintf("/v1/tags?cursor=%d", cursor);
        cursor = fetch_signed(cli, c, path, err);
    } while (cursor > 0);
    return cursor;
}

int tag_catalog_add_signed(const struct cli *cli, struct tag_catalog *c, const json_t *subjects,
                           struct err *err)
{
    _cleanup_(buf_done) struct buf path = {0};
    size_t n = json_array_size(subjects);
    if (n == 0 || n > NAMED_SUBJECTS_MAX)
        return fetch_all_signed(cli, c, err);
    JSON_EACH_AT (i, subject, subjects) {
        buf_adds(&path, path.len == 0 ? "/v1/tags?ids=" : ",");
        buf_add_url_encoded(&path, text_of(subject, "id"), "-._");
        if (path.len < QUERY_BYTES && i + 1 < n)
            continue;
        if (fetch_signed(cli, c, path.data, err) < 0)
            return -(int)err->code;
        path.len = 0;
    }
    return 0;
}
