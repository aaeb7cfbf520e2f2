#include "planner/core/model/fleet_json.h"

#include "planner/core/model/fields_write.h"
#include "planner/core/model/model_fields.h"
#include "proto/base/sorted.h"
#include "proto/json_write.h"

/* ---- text ---- */

/* Appends the items as a sorted list. `texts` has n items, each followed by a NUL. */
static void write_sorted(const struct buf *texts, size_t n, struct buf *out)
{
    _cleanup_(freep) const char **items = xcalloc(n + 1, sizeof *items);
    items[0] = texts->data;
    for (size_t i = 1; i < n; i++)
        items[i] = items[i - 1] + strlen(items[i - 1]) + 1;
    qsort(items, n, sizeof *items, compare_texts);
    buf_adds(out, "[");
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            buf_adds(out, ",");
        buf_adds(out, items[i]);
    }
    buf_adds(out, "]");
}

static void write_records(const struct field_shape *shape, const void *items, size_t n,
                          struct buf *out)
{
    _cleanup_(buf_done) struct buf texts = {0};
    for (size_t i = 0; i < n; i++) {
        fields_write_text(shape->fields, (const char *)items + i * shape->size, &texts);
        buf_add(&texts, "", 1);
    }
    write_sorted(&texts, n, out);
}

static int write_rules(const json_t *rules, struct buf *out, struct err *err)
{
    _cleanup_(buf_done) struct buf texts = {0};
    JSON_EACH (rule, rules) {
        int rc = canon_append(rule, &texts, err);
        if (rc < 0)
            return rc;
        buf_add(&texts, "", 1);
    }
    write_sorted(&texts, json_array_size(rules), out);
    return 0;
}

int fleet_write_text(const struct fleet_model *fleet, const char *history, struct buf *out,
                     struct err *err)
{
    _cleanup_(freep) const char **keys = xcalloc(json_object_size(fleet->terms) + 3, sizeof *keys);
    size_t n = 0;
    keys[n++] = "hosts";
    keys[n++] = "vms";
    if (history != NULL)
        keys[n++] = "history";
    JSON_EACH_MEMBER (key, value, fleet->terms)
        keys[n++] = key;
    qsort(keys, n, sizeof *keys, compare_texts);

    int rc = 0;
    for (size_t i = 0; rc == 0 && i < n; i++) {
        const char *key = keys[i];
        buf_adds(out, i == 0 ? "{" : ",");
        json_quote(key, strlen(key), out);
        buf_adds(out, ":");
        if (strcmp(key, "hosts") == 0)
            write_records(&model_host_shape, fleet->hosts, fleet->n_hosts, out);
        else if (strcmp(key, "vms") == 0)
            write_records(&model_vm_shape, fleet->vms, fleet->n_vms, out);
        else if (strcmp(key, "history") == 0 && history != NULL)
            buf_adds(out, history);
        else if (strcmp(key, "rules") == 0)
            rc = write_rules(json_object_get(fleet->terms, key), out, err);
        else
            rc = canon_append(json_object_get(fleet->terms, key), out, err);
    }
    buf_adds(out, "}");
    return rc;
}

/* ---- Jansson values ---- */

static json_t *records_json(const struct field_shape *shape, const void *items, size_t n)
{
    json_t *list = json_array(), *last = NULL;
    for (size_t i = 0; i < n; i++) {
        last = fields_write_json(shape->fields, (const char *)items + i * shape->size, last);
        json_array_append_new(list, last);
    }
    return list;
}

json_t *fleet_hosts_to_json(const struct fleet_model *fleet)
{
    return records_json(&model_host_shape, fleet->hosts, fleet->n_hosts);
}

json_t *fleet_vms_to_json(const struct fleet_model *fleet)
{
    return records_json(&model_vm_shape, fleet->vms, fleet->n_vms);
}

json_t *fleet_vm_to_json(const struct model_vm *vm, const json_t *like)
{
    return fields_write_json(model_vm_shape.fields, vm, like);
}

json_t *fleet_to_json(const struct fleet_model *fleet)
{
    json_t *snapshot = json_copy(fleet->terms);
    json_object_set_new(snapshot, "hosts", fleet_hosts_to_json(fleet));
    json_object_set_new(snapshot, "vms", fleet_vms_to_json(fleet));
    return snapshot;
}

/* ---- reading ---- */

static const char *const record_lists[] = {"hosts", "vms", NULL};

struct fleet_reader {
    struct fields_ctx c;
    struct fleet_model *fleet;
    const json_t *snapshot;
};

static int read_host(struct fleet_reader *r, const struct jnode *v, const struct where *w)
{
    struct model_host host;
    int rc = fields_read_item(&r->c, &model_host_shape, v, w, &host);
    if (rc < 0)
        return rc;
    if (host.name == NULL)
        return fields_bad(&r->c, w, "name is missing");
    *fleet_put_host(r->fleet, host.name) = host;
    return 0;
}

static int read_vm(struct fleet_reader *r, const struct jnode *v, const struct where *w)
{
    struct model_vm vm;
    int rc = fields_read_item(&r->c, &model_vm_shape, v, w, &vm);
    if (rc == 0)
        *fleet_put_vm(r->fleet, vm.uuid) = vm;
    return rc;
}

static int read_piece(void *ctx, const char *key, int index, const struct jnode *v,
                      struct err *err _unused_)
{
    struct fleet_reader *r = ctx;
    const struct where list = {.key = key}, w = {.up = &list, .index = index};
    if (v == NULL)
        return 0;
    if (index >= 0)
        return strcmp(key, "hosts") == 0 ? read_host(r, v, &w) : read_vm(r, v, &w);
    if (texts_contain(record_lists, key))
        return fields_bad(&r->c, &list, "must be a list");
    json_object_set_new(r->fleet->terms, key, json_deep_copy(json_object_get(r->snapshot, key)));
    return 0;
}

int fleet_read_json(struct fleet_model *fleet, const json_t *snapshot, struct err *err)
{
    struct fleet_reader r = {.c = {.arena = &fleet->arena,
                                   .strings = {.arena = &fleet->arena},
                                   .skips_finish = true,
                                   .drops_warnings = true,
                                   .err = err},
                             .fleet = fleet,
                             .snapshot = snapshot};
    const struct jread conf = {.streamed = record_lists, .piece = read_piece, .ctx = &r};
    _cleanup_(buf_done) struct buf text = {0};
    int rc = canon_append(snapshot, &text, err);
    if (rc == 0)
        rc = jread_run(&conf, "snapshot", text.data, text.len, err);
    intern_done(&r.c.strings);
    return rc;
}

int fleet_assume_vm(struct fleet_model *fleet, const json_t *vm, const char *host,
                    enum vm_state state, struct err *err)
{
    struct model_vm *record = fleet_find_vm(fleet, text_at(vm, "uuid"));
    if (record == NULL) {
        _cleanup_json_ json_t *snapshot = json_pack("{s:[O]}", "vms", vm);
        int rc = fleet_read_json(fleet, snapshot, err);
        if (rc < 0)
            return rc;
        record = &fleet->vms[fleet->n_vms - 1];
    }
    if (host != NULL)
        record->home_name = fleet_copy_text(fleet, host);
    record->state = state;
    return 0;
}
