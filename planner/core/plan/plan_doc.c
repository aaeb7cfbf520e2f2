#include "planner/core/plan/plan_doc.h"

#include <inttypes.h>
#include <stdio.h>

#include "planner/core/constraints/fit_files.h"
#include "planner/core/constraints/fit_sites.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/kept_copies.h"
#include "planner/core/model/way.h"
#include "planner/core/plan/rule_changes.h"
#include "planner/core/plan/speed_limit.h"
#include "planner/core/plan/transfer_notes.h"
#include "proto/base/sorted.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* ---- writing ---- */

/* Texts cut to their buffers, and a policy's own words, may not be whole UTF-8: what is not is left
 * out. */
static json_t *words(const char *s)
{
    _cleanup_(buf_done) struct buf b = {0};
    while (*s != '\0') {
        size_t n = utf8_length((const unsigned char *)s, SIZE_MAX);
        buf_add(&b, s, n);
        s += MAX(n, 1);
    }
    return json_string(or_empty(b.data));
}

/* New references are stolen; a missing one would be a defect. */
static void put(json_t *object, const char *key, json_t *value)
{
    REQUIRE(value != NULL && json_object_set_new(object, key, value) == 0);
}

static void append(json_t *array, json_t *value)
{
    REQUIRE(value != NULL && json_array_append_new(array, value) == 0);
}

static json_t *parameters_json(const struct model *m, const struct planner_action *a)
{
    const struct migration_choice *p = &a->how;
    const struct fit_crossing x = {m, &m->vms[a->vm], &m->hosts[a->from], &m->hosts[a->to],
                                   p->storage != MIGRATE_STORAGE_NONE};
    struct site_map map;
    struct err ignored;               /* the planner has refused such a pair */
    json_t *o = migration_request(p); /* which omits limits of 0 */
    put(o, "bandwidth_mib_s", json_integer(p->bandwidth_mib_s));
    put(o, "downtime_ms", json_integer(p->downtime_ms));
    if (fit_sites_are_mapped(&x) && fit_sites_map(&x, &map, &ignored) == 0)
        site_map_write(&map, o);
    return o;
}

static bool copies_file(const struct model *m, const struct planner_action *a,
                        const struct model_file *file)
{
    if (a->type == PLAN_COPY_STORAGE)
        return strcmp(file->disk, a->how.disks) == 0;
    return a->type == PLAN_MIGRATE && a->how.storage != MIGRATE_STORAGE_NONE &&
           fit_copy_would_send_file(&m->vms[a->vm], file, &m->hosts[a->to]);
}

static void put_difference(json_t *o, const struct model_file *file,
                           const struct migration_choice *how, const struct model_host *to)
{
    if (kept_copies_apply(file, how))
        json_put_integer(o, "unchanged_mib", kept_copies_file_mib(file, to));
    else if (file->by_difference == TRI_YES)
        json_put_string(o, "full_copy_reason", migration_find_difference_obstacle(how));
    else if (file->full_copy_reason != NULL)
        json_object_set_new(o, "full_copy_reason", words(file->full_copy_reason));
}

/* Lists the files that the action copies, and whether the source deletes each one afterwards. */
static void put_files(json_t *o, const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    bool keeps =
        m->hosts[a->from].site != m->hosts[a->to].site ||
        (a->type == PLAN_MIGRATE && inventory_has(a->how.accepted, ITEM_DESTINATION_FILES));
    for (int i = 0; i < vm->n_files; i++) {
        const struct model_file *file = &vm->files[i];
        if (!copies_file(m, a, file)) {
            /* The destination may lose a read-only file before the action starts. */
            if (a->type == PLAN_MIGRATE && a->how.storage != MIGRATE_STORAGE_NONE)
                append(json_put_array(o, "files"),
                       json_pack("{s:o, s:o, s:i, s:b, s:b}", "disk", words(file->disk), "path",
                                 words(file->path), "mib", 0, "deleted", false, "if_missing",
                                 true));
            continue;
        }
        json_t *entry =
            json_pack("{s:o, s:o, s:I, s:b}", "disk", words(file->disk), "path", words(file->path),
                      "mib", (json_int_t)file->mib, "deleted", file->deleted == TRI_YES && !keeps);
        if (a->type == PLAN_MIGRATE)
            put_difference(entry, file, &a->how, &m->hosts[a->to]);
        append(json_put_array(o, "files"), entry);
    }
}

static void put_prepared_files(json_t *o, const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++)
        if (file->by_difference == TRI_YES)
            append(json_put_array(o, "files"),
                   json_pack("{s:o, s:o, s:I, s:b, s:I}", "disk", words(file->disk), "path",
                             words(file->path), "mib", (json_int_t)file->mib, "deleted", false,
                             "unchanged_mib",
                             (json_int_t)kept_copies_file_mib(file, &m->hosts[a->to])));
}

/* Agents refuse a whole plan if one estimate is larger. */
#define ESTIMATE_MAX_MS ((int64_t)30 * 86400000)

static json_t *estimate_json(const struct planner_estimate *e)
{
    return json_pack("{s:I, s:I, s:I}", "ms", (json_int_t)MIN(e->ms, ESTIMATE_MAX_MS),
                     "downtime_ms", (json_int_t)MIN(e->downtime_ms, ESTIMATE_MAX_MS), "mib",
                     (json_int_t)e->mib);
}

/* Other hosts, and not moving; the chosen one costs 0. */
static json_t *alternatives_json(const struct model *m, const struct planner_action *a)
{
    json_t *list = json_array();
    for (int i = 0; i < a->n_alternatives; i++) {
        const struct planner_alternative *x = &a->alternatives[i];
        json_t *o = json_object();
        put(o, "host", json_string(m->hosts[x->host].name));
        if (x->cost != QUANTITY_UNKNOWN) {
            put(o, "cost", json_integer(x->cost));
        } else {
            put(o, "code", words(x->code));
            put(o, "message", words(x->message));
        }
        append(list, o);
    }
    return list;
}

static void put_vm(json_t *o, const struct model *m, const struct planner_action *a)
{
    put(o, "vm", json_string(vm_label(&m->vms[a->vm])));
    put(o, "uuid", json_pack("s?", m->vms[a->vm].uuid));
    put(o, "from", json_string(m->hosts[a->from].name));
    put(o, "to", json_string(m->hosts[a->to].name));
    if (m->vms[a->vm].carried)
        put(o, "carrier", json_string(m->vms[a->vm].manager));
    if (a->type == PLAN_MIGRATE)
        put(o, "parameters", parameters_json(m, a));
    if (a->type == PLAN_MIGRATE && a->how.mode != MIGRATE_OFFLINE && !m->vms[a->vm].carried)
        put(o, "limited_by", json_string(speed_bound_name(speed_find_bound(m, a))));
    if (a->type == PLAN_COPY_STORAGE) { /* a disk's copy needs none of a migration's limits */
        put(o, "parameters", json_pack("{s:s}", "mode", migrate_mode_name(a->how.mode)));
        migration_write(&a->how, json_object_get(o, "parameters"));
    }
    if (a->type == PLAN_PREPARE_COPY) {
        put(o, "parameters", migration_request(&a->how));
        put_prepared_files(o, m, a);
    }
    put_files(o, m, a);
    if (a->type == PLAN_MIGRATE && side_effects_ejected_drive(&m->vms[a->vm]) != NULL)
        put(o, "ejects", json_true());
    if (a->is_final)
        put(o, "final", json_true());
    if (a->over_hold)
        append(json_put_array(o, "overrides"), json_string("hold"));
    if (a->over_cooldown)
        append(json_put_array(o, "overrides"), json_string("cooldown"));
    if (a->n_alternatives > 0) {
        put(o, "alternatives", alternatives_json(m, a));
        put(o, "hosts_fit", json_integer(a->n_hosts_fit));
    }
}

/* Returns the action's reason, followed by a warning if the VM has a mistyped migration tag. */
static json_t *reason_json(const struct model *m, const struct planner_action *a)
{
    _cleanup_(buf_done) struct buf text = {0};
    struct err err;
    buf_adds(&text, a->reason);
    for (int i = 0; a->type == PLAN_MIGRATE && i < m->vms[a->vm].tags.n; i++) {
        const struct model_tag *tag = &m->vms[a->vm].tags.items[i];
        if (way_check_tag(tag->key, tag->value, &err) < 0)
            buf_addf(&text, "; warning: %s", err.msg);
    }
    return words(or_empty(text.data));
}

static json_t *action_json(const struct model *m, const struct planner_action *a, int number)
{
    char id[32];
    snprintf(id, sizeof id, "s%d-%d", a->step + 1, number);
    json_t *o = json_object();
    put(o, "id", json_string(id));
    put(o, "type", json_string(plan_action_type_name(a->type)));
    if (a->vm == MODEL_NONE)
        put(o, "host", json_string(m->hosts[a->to].name));
    else
        put_vm(o, m, a);
    put(o, "reason", reason_json(m, a));
    put(o, "estimate", estimate_json(&a->estimate));
    return o;
}

static json_t *steps_json(const struct model *m, const struct planner_result *r)
{
    json_t *steps = json_array();
    for (int i = 0; i < r->n_actions;) {
        json_t *actions = json_array();
        int step = r->actions[i].step;
        for (int number = 1; i < r->n_actions && r->actions[i].step == step; i++, number++)
            append(actions, action_json(m, &r->actions[i], number));
        append(steps, json_pack("{s:o}", "actions", actions));
    }
    return steps;
}

static json_t *relax_json(const struct model *m, const struct planner_refusal *r)
{
    json_t *o = json_object();
    put(o, "text", words(r->why.relax));
    if (r->fallback != NULL)
        put(o, "fallback", json_string(r->fallback));
    if (r->why.unit == NULL)
        return o;
    put(o, "unit", json_string(r->why.unit));
    if (r->why.amount != QUANTITY_UNKNOWN)
        put(o, "amount", json_integer(r->why.amount));
    if (r->why.subject != NULL)
        put(o, "subject", json_string(r->why.subject));
    if (r->host != MODEL_NONE)
        put(o, "host", json_string(m->hosts[r->host].name));
    for (int i = 0; i < r->n_rules; i++) /* any one of them */
        append(json_put_array(o, "rules"), json_string(m->rules[r->rules[i]].name));
    return o;
}

static json_t *refused_json(const struct model *m, const struct planner_result *result)
{
    json_t *list = json_array();
    for (int i = 0; i < result->n_refusals; i++) {
        const struct planner_refusal *r = &result->refusals[i];
        json_t *o = json_object();
        put(o, "vm", r->vm == MODEL_NONE ? json_null() : json_string(vm_label(&m->vms[r->vm])));
        put(o, "host", r->host == MODEL_NONE ? json_null() : json_string(m->hosts[r->host].name));
        put(o, "code", words(r->code));
        put(o, "message", words(r->why.message));
        put(o, "relax", relax_json(m, r));
        append(list, o);
    }
    return list;
}

static json_t *forecast_json(const struct planner_forecast *f)
{
    return json_pack("{s:I, s:I, s:I, s:o}", "vms", (json_int_t)f->vms, "memory_mib",
                     (json_int_t)f->memory_mib, "vcpus", (json_int_t)f->vcpus, "used_cores",
                     json_milli(f->used_cores));
}

/* Hosts that the plan changes; the others stay as the snapshot shows them. */
static json_t *hosts_json(const struct model *m, const struct planner_result *r)
{
    json_t *list = json_array();
    for (int h = 0; h < m->n_hosts; h++) {
        const struct planner_forecast *b = &r->before[h], *a = &r->after[h];
        if (b->vms == a->vms && b->memory_mib == a->memory_mib && b->vcpus == a->vcpus &&
            b->used_cores == a->used_cores && b->load == a->load)
            continue;
        append(list, json_pack("{s:s, s:o, s:o, s:o}", "host", m->hosts[h].name, "before",
                               forecast_json(b), "after", forecast_json(a), "load_change",
                               json_quantity(a->load - b->load)));
    }
    return list;
}

static json_t *pair_json(int64_t before, int64_t after)
{
    return json_pack("{s:I, s:I}", "before", (json_int_t)before, "after", (json_int_t)after);
}

static json_t *predicted_json(const struct model *m, const struct planner_result *r)
{
    json_t *o = json_object();
    put(o, "imbalance_pct",
        json_pack("{s:o, s:o}", "before", canon_milli(r->imbalance_before), "after",
                  canon_milli(r->imbalance_after)));
    put(o, "hosts_used", pair_json(r->hosts_used_before, r->hosts_used_after));
    put(o, "violations", pair_json(r->violations_before, r->violations_after));
    put(o, "cost", pair_json(r->cost_before, r->cost_after));
    put(o, "makespan_ms", json_integer(r->makespan_ms));
    put(o, "relief_missing", json_integer(r->relief_missing));
    transfer_notes_write(m, r, o);
    if (r->proven)
        put(o, "proven", json_true());
    if (sleeping_reserve_is_on(m))
        put(o, "reserve", json_string(SLEEPING_RESERVE_VALUE));
    if (r->n_plus > 0) {
        json_t *n_plus = json_object();
        bool skips_tied;
        int64_t kept = rule_changes_n_plus(m, r, &skips_tied);
        /* "kept" is the reserve for all VMs, including tied ones, so it becomes 0. */
        if (skips_tied) {
            put(n_plus, "kept_without_tied", json_integer(kept));
            kept = 0;
        }
        put(n_plus, "asked", json_integer(r->n_plus));
        put(n_plus, "held_before", json_boolean(kept == r->n_plus));
        put(n_plus, "kept", json_integer(kept));
        put(o, "n_plus", n_plus);
    }
    _cleanup_json_ json_t *rules = rule_changes_json(m, r);
    if (json_array_size(rules) > 0)
        put(o, "rules", json_incref(rules));
    put(o, "hosts", hosts_json(m, r));
    return o;
}

int plan_body_new(const struct model *m, const struct planner_result *r,
                  const struct plan_origin *origin, json_t **ret, struct err *err)
{
    if (origin->class == NULL)
        return err_set(err, ERR_INTERNAL, "the plan has no class");
    json_t *body = json_object();
    put(body, "policy",
        json_pack("{s:s?, s:s?, s:s*}", "name", origin->policy_name, "digest",
                  origin->policy_digest, "tzdata", origin->tzdata));
    put(body, "snapshot_digest", json_string(m->digest));
    put(body, "seed", json_integer((json_int_t)(origin->seed & INT64_MAX)));
    put(body, "effort", json_integer(r->effort));
    put(body, "stopped_by", json_string(r->stopped_by));
    put(body, "class", json_string(origin->class));
    const char *why = r->n_actions == 0 ? r->reason : origin->reason;
    put(body, "reason", words(why != NULL ? why : ""));
    if (json_array_size(origin->approvals) > 0) /* signed with the rest, and held to by all */
        put(body, "approvals_required", json_incref(origin->approvals));
    put(body, "steps", steps_json(m, r));
    side_effects_put_cautions(body, m, r);
    put(body, "refused", refused_json(m, r));
    put(body, "predicted", predicted_json(m, r));
    *ret = body;
    return 0;
}

int plan_body_digest(const json_t *body, char ret_digest[HASH_HEX_SIZE], struct err *err)
{
    return canon_digest(PLAN_SCHEMA, body, ret_digest, err);
}

void plan_id(const char digest[HASH_HEX_SIZE], char ret[PLAN_ID_SIZE])
{
    snprintf(ret, PLAN_ID_SIZE, "%.*s", PLAN_ID_SIZE - 1, digest);
}

int plan_doc_new(json_t *body, json_t **ret, struct err *err)
{
    char digest[HASH_HEX_SIZE], id[PLAN_ID_SIZE];
    int rc = plan_body_digest(body, digest, err);
    if (rc < 0)
        return rc;
    plan_id(digest, id);
    *ret = json_pack("{s:s, s:s, s:s, s:O, s:s, s:n, s:[], s:[]}", "schema", PLAN_SCHEMA, "id", id,
                     "digest", digest, "body", body, "state", "DRAFT", "made_in_term", "approvals",
                     "results");
    REQUIRE(*ret != NULL);
    return 0;
}

/* ---- reading ---- */

#define NUMBER_MAX ((json_int_t)1000000000000)
#define ACTIONS_MAX 1000000

struct reading {
    char place[96]; /* "plan: body.steps[1].actions[0]" */
    struct err *err;
};

static int bad(const struct reading *r, const char *key, const char *why)
{
    return err_set(r->err, ERR_INVALID, "%s.%s: %s", r->place, key, why);
}

/* A string; needed, or NULL where absent or null. Borrowed from o. */
static int get_text(const struct reading *r, const json_t *o, const char *key, bool needed,
                    const char **ret)
{
    const json_t *v = json_object_get(o, key);
    if (v == NULL || json_is_null(v)) {
        *ret = NULL;
        return needed ? bad(r, key, "is missing") : 0;
    }
    if (!json_is_string(v))
        return bad(r, key, "must be a string");
    *ret = json_string_value(v);
    return 0;
}

static int get_number(const struct reading *r, const json_t *o, const char *key, int64_t *ret)
{
    const json_t *v = json_object_get(o, key);
    *ret = 0;
    if (v == NULL || json_is_null(v))
        return 0;
    if (!json_is_integer(v))
        return bad(r, key, "must be a whole number");
    if (json_integer_value(v) < 0 || json_integer_value(v) > NUMBER_MAX)
        return bad(r, key, "is out of range");
    *ret = json_integer_value(v);
    return 0;
}

static int read_parameters(const struct reading *r, const json_t *o, struct migration_choice *p)
{
    const char *mode;
    char place[sizeof r->place + 16];
    snprintf(place, sizeof place, "%s.parameters", r->place);
    int rc = get_text(r, o, "mode", true, &mode);
    return rc < 0 ? rc : migration_read(o, place, p, r->err);
}

static int read_estimate(const struct reading *r, const json_t *o, struct planner_estimate *e)
{
    int rc = get_number(r, o, "ms", &e->ms);
    if (rc == 0)
        rc = get_number(r, o, "downtime_ms", &e->downtime_ms);
    return rc < 0 ? rc : get_number(r, o, "mib", &e->mib);
}

static int read_names(const struct reading *r, const json_t *o, struct plan_action *a)
{
    bool host_only = a->type == PLAN_STANDBY || a->type == PLAN_WAKE;
    bool moves = a->type == PLAN_MIGRATE || a->type == PLAN_COPY_STORAGE ||
                 a->type == PLAN_SHUTDOWN || a->type == PLAN_SUSPEND ||
                 a->type == PLAN_PREPARE_COPY;
    if (get_text(r, o, "id", true, &a->id) < 0 || get_text(r, o, "vm", !host_only, &a->vm) < 0 ||
        get_text(r, o, "uuid", false, &a->uuid) < 0 ||
        get_text(r, o, "from", moves, &a->from) < 0 || get_text(r, o, "to", moves, &a->to) < 0 ||
        get_text(r, o, "host", host_only, &a->host) < 0)
        return -ERR_INVALID;
    return get_text(r, o, "reason", false, &a->reason);
}

static int read_action(struct reading *r, const json_t *o, struct plan_action *a)
{
    const char *type = NULL;
    if (!json_is_object(o))
        return err_set(r->err, ERR_INVALID, "%s: must be an object", r->place);
    int rc = get_text(r, o, "type", true, &type);
    if (rc < 0)
        return rc;
    a->is_final = json_is_true(json_object_get(o, "final"));
    int index = plan_action_type_find(type);
    if (index < 0)
        return err_set(r->err, ERR_INVALID, "%s.type: \"%s\" is not known", r->place, type);
    a->type = (enum plan_action_type)index;
    rc = read_names(r, o, a);
    const json_t *parameters = json_object_get(o, "parameters");
    const json_t *estimate = json_object_get(o, "estimate");
    bool wanted =
        a->type == PLAN_MIGRATE || a->type == PLAN_COPY_STORAGE || a->type == PLAN_PREPARE_COPY;
    if (rc == 0 && wanted && parameters == NULL)
        rc = bad(r, "parameters", "is missing");
    if (rc == 0 && wanted)
        rc = read_parameters(r, parameters, &a->how);
    if (rc == 0 && estimate != NULL)
        rc = read_estimate(r, estimate, &a->estimate);
    return rc;
}

static int read_step(struct plan_doc *d, const json_t *step, int number, size_t *cap,
                     struct err *err)
{
    const json_t *actions = json_object_get(step, "actions");
    if (!json_is_array(actions) || json_array_size(actions) == 0)
        return err_set(err, ERR_INVALID,
                       "plan: body.steps[%d].actions: must be a list with at least one action",
                       number);
    JSON_EACH_AT (i, o, actions) {
        if (d->n_actions >= ACTIONS_MAX)
            return err_set(err, ERR_LIMIT, "the plan has more than %d actions, which is the limit",
                           ACTIONS_MAX);
        ARRAY_RESERVE(d->actions, *cap, (size_t)d->n_actions + 1);
        struct plan_action *a = &d->actions[d->n_actions++];
        *a = (struct plan_action){.step = number};
        struct reading r = {.err = err};
        snprintf(r.place, sizeof r.place, "plan: body.steps[%d].actions[%zu]", number, i);
        int rc = read_action(&r, o, a);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int check_ids(const struct plan_doc *d, struct err *err)
{
    size_t n = (size_t)d->n_actions;
    _cleanup_(freep) const char **ids = xcalloc(n + 1, sizeof *ids);
    for (size_t i = 0; i < n; i++)
        ids[i] = d->actions[i].id;
    qsort(ids, n, sizeof *ids, compare_texts);
    for (size_t i = 1; i < n; i++)
        if (strcmp(ids[i - 1], ids[i]) == 0)
            return err_set(err, ERR_INVALID, "plan: the action ID \"%s\" is used twice", ids[i]);
    return 0;
}

static int read_body(struct plan_doc *d, struct err *err)
{
    struct reading r = {.place = "plan: body", .err = err};
    const json_t *policy = json_object_get(d->body, "policy");
    const json_t *steps = json_object_get(d->body, "steps");
    if (get_text(&r, d->body, "snapshot_digest", true, &d->snapshot_digest) < 0 ||
        get_text(&r, d->body, "class", true, &d->class) < 0 ||
        get_text(&r, d->body, "reason", false, &d->reason) < 0 ||
        get_text(&r, policy, "name", false, &d->policy_name) < 0 ||
        get_text(&r, policy, "digest", false, &d->policy_digest) < 0)
        return -ERR_INVALID;
    if (!json_is_array(steps))
        return bad(&r, "steps", "must be a list");
    size_t cap = 0;
    JSON_EACH_AT (i, step, steps)
        if (read_step(d, step, (int)i, &cap, err) < 0)
            return -(int)err->code;
    d->n_steps = (int)json_array_size(steps);
    return check_ids(d, err);
}

static int check_envelope(const struct plan_doc *d, struct err *err)
{
    const char *id, *digest, *schema;
    struct reading r = {.place = "plan", .err = err};
    if (get_text(&r, d->json, "schema", true, &schema) < 0)
        return -ERR_INVALID;
    if (strcmp(schema, PLAN_SCHEMA) != 0)
        return bad(&r, "schema", "must be \"" PLAN_SCHEMA "\"");
    if (get_text(&r, d->json, "digest", true, &digest) < 0 ||
        get_text(&r, d->json, "id", true, &id) < 0)
        return -ERR_INVALID;
    if (strcmp(digest, d->digest) != 0)
        return bad(&r, "digest", "does not match the plan's body");
    return strcmp(id, d->id) == 0 ? 0 : bad(&r, "id", "does not match the plan's body");
}

int plan_doc_from_json(json_t *doc, struct plan_doc **ret, struct err *err)
{
    if (!json_is_object(doc))
        return err_set(err, ERR_INVALID, "plan: must be an object");
    _cleanup_(plan_doc_freep) struct plan_doc *d = xcalloc(1, sizeof *d);
    d->json = json_incref(doc);
    bool whole = json_object_get(doc, "body") != NULL;
    d->body = whole ? json_object_get(doc, "body") : doc;
    if (!json_is_object(d->body))
        return err_set(err, ERR_INVALID, "plan: body: must be an object");
    int rc = plan_body_digest(d->body, d->digest, err);
    if (rc < 0)
        return err_wrap(err, "plan: body");
    plan_id(d->digest, d->id);
    if (whole)
        rc = check_envelope(d, err);
    if (rc == 0)
        rc = read_body(d, err);
    if (rc < 0)
        return rc;
    *ret = TAKE_PTR(d);
    return 0;
}

int plan_doc_parse(const char *text, size_t len, struct plan_doc **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = canon_parse(text, len, "plan", &doc, err);
    return rc < 0 ? rc : plan_doc_from_json(doc, ret, err);
}

void plan_doc_free(struct plan_doc *d)
{
    if (d == NULL)
        return;
    free(d->actions);
    json_decref(d->json);
    free(d);
}
