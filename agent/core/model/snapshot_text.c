#include "agent/core/model/snapshot_text.h"

#include "agent/core/model/external.h"
#include "agent/core/model/learn.h"
#include "agent/core/model/snapshot_files.h"
#include "agent/core/model/snapshot_priv.h"
#include "agent/core/plan/plan.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/state.h"
#include "proto/base/sorted.h"

/* The JSON objects of this many VMs fit into the CPU's cache. */
#define BATCH_VMS 256

struct vm_writer {
    const struct view *view;
    const struct state *state;
    const struct step *step;
    bool with_disk_sizes, as_text;
    json_t *planned; /* {uuid: true} of running plans */
    json_t *all, *notable;
    struct snapshot_files *files;
};

/* A VM that cannot be written stays an object, for which snapshot_text() reports the error. */
static json_t *canonical_text(json_t *vm, struct buf *text)
{
    text->len = 0;
    return canon_append(vm, text, NULL) == 0 ? json_stringn_nocheck(text->data, text->len)
                                             : json_incref(vm);
}

static void take_batch(void *arg, json_t *batch)
{
    const struct vm_writer *w = arg;
    _cleanup_json_ json_t *part = json_pack("{s:O}", "vms", batch);
    _cleanup_(buf_done) struct buf text = {0};
    learn_put(w->state, &w->step->now, batch, NULL);
    external_put(part, w->step->conf->external, w->step->now.mono);
    snapshot_add_vm_files(w->files, batch);
    if (w->with_disk_sizes)
        sites_add_disk_sizes(w->view, batch);
    JSON_EACH (vm, batch) {
        json_t *uuid = json_object_get(vm, "uuid"), *carrier = json_object_get(vm, "carrier");
        if (carrier != NULL || json_object_get(w->planned, json_string_value(uuid)) != NULL)
            json_array_append_new(w->notable,
                                  json_pack("{s:O, s:O*}", "uuid", uuid, "carrier", carrier));
        json_array_append_new(w->all, w->as_text ? canonical_text(vm, &text) : json_incref(vm));
    }
}

json_t *snapshot_put_vms(json_t *doc, const struct view *view, const struct state *state,
                         const struct step *s, bool with_disk_sizes, bool as_text)
{
    _cleanup_json_ json_t *planned = json_object();
    _cleanup_(snapshot_files_done) struct snapshot_files files = {.view = view};
    struct vm_writer w = {view,         state,        s,     with_disk_sizes, as_text, planned,
                          json_array(), json_array(), &files};
    /* Every batch reads all plans, which must not outweigh the batch itself. */
    size_t shared = 0;
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        shared += p->body->n_moves;
        for (size_t k = 0; plan_state_running(p->state) && k < p->body->n_moves; k++)
            json_object_set_new(planned, p->items[k].move->uuid, json_true());
    }
    const struct vm_batches to = {.size = MAX(shared, (size_t)BATCH_VMS),
                                  .any_order = as_text,
                                  .take = take_batch,
                                  .arg = &w};
    snapshot_vms_in_batches(view, state, &s->now, NULL, &to);
    json_object_set_new(doc, "vms", w.all);
    return w.notable;
}

static bool is_list_of_texts(const json_t *list)
{
    JSON_EACH (item, list)
        if (!json_is_string(item))
            return false;
    return json_array_size(list) > 0;
}

static void add_texts(const json_t *list, struct buf *out)
{
    size_t n = json_array_size(list);
    _cleanup_(freep) const char **texts = xcalloc(n, sizeof *texts);
    for (size_t i = 0; i < n; i++)
        texts[i] = json_string_value(json_array_get(list, i));
    /* No JSON object's text is the beginning of another's, so this is the order of
     * canon_dump_sets(). */
    qsort(texts, n, sizeof *texts, compare_texts);
    for (size_t i = 0; i < n; i++) {
        buf_adds(out, i > 0 ? "," : "[");
        buf_adds(out, texts[i]);
    }
    buf_adds(out, "]");
}

/* Appends the members of doc whose keys sort before or after "history", without braces. */
static int add_members(json_t *doc, bool before, struct buf *out, struct err *err)
{
    static const char *const sets[] = {"hosts", "vms", "rules", NULL};
    _cleanup_json_ json_t *part = json_object();
    _cleanup_(freep) char *text = NULL;
    size_t len;
    JSON_EACH_MEMBER (key, value, doc)
        if ((strcmp(key, "history") < 0) == before)
            json_object_set(part, key, value);
    int rc = canon_dump_sets(part, sets, &text, &len, err);
    if (rc == 0)
        buf_add(out, text + 1, len - 2);
    return rc;
}

/* A snapshot always has members on both sides of the history: "decision_state" and "schema".
 * "vms" is the last member. */
int snapshot_text(json_t *doc, const struct view *view, struct moment now, char **ret,
                  size_t *ret_len, struct err *err)
{
    _cleanup_(buf_done) struct buf out = {0};
    _cleanup_json_ json_t *texts = NULL;
    if (is_list_of_texts(json_object_get(doc, "vms"))) {
        texts = json_incref(json_object_get(doc, "vms"));
        json_object_del(doc, "vms");
    }
    buf_adds(&out, "{");
    int rc = add_members(doc, true, &out, err);
    if (rc < 0)
        return rc;
    buf_adds(&out, ",\"history\":");
    view_write_history(view, now, &out);
    buf_adds(&out, ",");
    if ((rc = add_members(doc, false, &out, err)) < 0)
        return rc;
    if (texts != NULL) {
        buf_adds(&out, ",\"vms\":");
        add_texts(texts, &out);
    }
    buf_adds(&out, "}");
    *ret_len = out.len;
    *ret = buf_take(&out);
    return 0;
}
