/* model_parse.c - skein.snapshot/1 into struct model. The document is read piece by piece; names
 * are resolved at the end (model_resolve.c), when every host and VM is known. */

#include "planner/core/model/fields_value.h"
#include "planner/core/model/json_scan.h"
#include "planner/core/model/model_sequence.h"
#include "planner/core/model/sites.h"
#include "planner/core/model/write_budget.h"
#include "proto/base/order.h"
#include "proto/base/sorted.h"
#include "proto/json_write.h"

#define ENTITIES_MAX 1000000

/* ---- elements ---- */

static int keep_text(struct parser *p, const struct jnode *v, struct piece_text *ret)
{
    if (!p->makes_digest)
        return 0;
    ret->at = p->canon.len;
    int rc = jnode_canon(v, &p->canon, p->c.err);
    ret->len = p->canon.len - ret->at;
    return rc < 0 ? err_wrap(p->c.err, "snapshot") : 0;
}

static int add_host(struct parser *p, const struct jnode *v, const struct where *w)
{
    ARRAY_RESERVE(p->hosts, p->cap_hosts, p->n_hosts + 1);
    struct raw_host *raw = &p->hosts[p->n_hosts];
    raw->index = w->index;
    int rc = fields_read_item(&p->c, &model_host_shape, v, w, &raw->host);
    if (rc < 0)
        return rc;
    p->n_hosts++;
    return keep_text(p, v, &raw->text);
}

static int add_vm(struct parser *p, const struct jnode *v, const struct where *w)
{
    ARRAY_RESERVE(p->vms, p->cap_vms, p->n_vms + 1);
    struct raw_vm *raw = &p->vms[p->n_vms];
    raw->index = w->index;
    raw->vm = p->unknown_vm;
    struct arena *arena = p->c.arena;
    p->c.arena = p->vm_arena;
    int rc = fields_read(&p->c, model_vm_shape.fields, v, w, &raw->vm);
    if (rc == 0)
        rc = model_vm_shape.finish(&p->c, w, &raw->vm);
    p->c.arena = arena;
    if (rc < 0)
        return rc;
    p->n_vms++;
    return keep_text(p, v, &raw->text);
}

static int add_rule(struct parser *p, const struct jnode *v, const struct where *w)
{
    ARRAY_RESERVE(p->rules, p->cap_rules, p->n_rules + 1);
    struct raw_rule *raw = &p->rules[p->n_rules];
    int rc = model_read_rule(&p->c, v, w, raw);
    if (rc < 0)
        return rc;
    p->n_rules++;
    return keep_text(p, v, &raw->text);
}

/* ---- the other members ---- */

/* Returns the parser that contains this context as its first member. */
static struct parser *parser_of(struct fields_ctx *c)
{
    return (struct parser *)c;
}

static const struct field limit_fields[] = {
    {"total", FIELD_FLOOR, offsetof(struct model_limits, total), NULL},
    {"inflow_per_host", FIELD_FLOOR, offsetof(struct model_limits, inflow_per_host), NULL},
    {"outflow_per_host", FIELD_FLOOR, offsetof(struct model_limits, outflow_per_host), NULL},
    {"drain_concurrency", FIELD_FLOOR, offsetof(struct model_limits, drain_concurrency), NULL},
    {"plan_actions", FIELD_FLOOR, offsetof(struct model_limits, plan_actions), NULL},
    {"plan_bytes", FIELD_FLOOR, offsetof(struct model_limits, plan_bytes), NULL},
    {"n_plus", FIELD_FLOOR, offsetof(struct model_limits, n_plus), NULL},
    {"reserve", FIELD_STRING, offsetof(struct model_limits, reserve), NULL},
    {"restarts", FIELD_BOOL, offsetof(struct model_limits, restarts), NULL},
    {"moves_per_hour", FIELD_FLOOR, offsetof(struct model_limits, moves_per_hour), NULL},
    {"min_gain", FIELD_MILLI, offsetof(struct model_limits, min_gain), NULL},
    {"min_up_seconds", FIELD_CEIL, offsetof(struct model_limits, min_up_seconds), NULL},
    {"write_budget_gib", FIELD_FLOOR, offsetof(struct model_limits, write_budget_gib), NULL},
    {0},
};

static const struct field hold_fields[] = {
    {"vm", FIELD_STRING, offsetof(struct raw_hold, vm_name), NULL},
    {"host", FIELD_STRING, offsetof(struct raw_hold, host_name), NULL},
    {"from", FIELD_ANY, 0, NULL},
    {"to", FIELD_STRING, offsetof(struct raw_hold, to_name), NULL},
    {"memory_mib", FIELD_CEIL, offsetof(struct raw_hold, memory_mib), NULL},
    {"vcpus", FIELD_CEIL, offsetof(struct raw_hold, vcpus), NULL},
    {"plan", FIELD_ANY, 0, NULL},
    {"action", FIELD_ANY, 0, NULL},
    {"expires_at", FIELD_ANY, 0, NULL},
    {"started_at", FIELD_ANY, 0, NULL},
    {0},
};

static int read_holds(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                      struct raw_hold **list, size_t *n, size_t *cap)
{
    int rc = fields_array(c, v, w);
    for (size_t i = 0; rc == 0 && i < v->n; i++) {
        struct where at = {.up = w, .index = (int)i};
        ARRAY_RESERVE(*list, *cap, *n + 1);
        struct raw_hold *raw = &(*list)[*n];
        *raw = (struct raw_hold){
            .memory_mib = QUANTITY_UNKNOWN, .vcpus = QUANTITY_UNKNOWN, .index = (int)i};
        rc = fields_read(c, hold_fields, v->items[i], &at, raw);
        (*n)++;
    }
    return rc;
}

static int read_in_flight(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                          void *obj _unused_)
{
    struct parser *p = parser_of(c);
    return read_holds(c, v, w, &p->flights, &p->n_flights, &p->cap_flights);
}

static int read_reservations(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                             void *obj _unused_)
{
    struct parser *p = parser_of(c);
    return read_holds(c, v, w, &p->reservations, &p->n_reservations, &p->cap_reservations);
}

static const struct field link_fields[] = {
    {"a", FIELD_STRING, offsetof(struct model_link, a), NULL},
    {"b", FIELD_STRING, offsetof(struct model_link, b), NULL},
    {"mbps", FIELD_FLOOR, offsetof(struct model_link, mbps), NULL},
    {"round_trip_ms", FIELD_CEIL, offsetof(struct model_link, round_trip_ms), NULL},
    {"windows", FIELD_STRING, offsetof(struct model_link, windows), NULL},
    {"networks", FIELD_STRING, offsetof(struct model_link, networks), NULL},
    {"pools", FIELD_STRING, offsetof(struct model_link, pools), NULL},
    {"replicated", FIELD_STRING, offsetof(struct model_link, replicated), NULL},
    {"policies", FIELD_STRING, offsetof(struct model_link, policies), NULL},
    {0},
};

static int finish_link(struct fields_ctx *c, const struct where *w, void *item)
{
    struct model_link *link = item;
    struct site_windows windows;
    struct err why;
    if (link->a == NULL || link->b == NULL)
        return fields_bad(c, w, "a and b must name the two sites");
    if (site_windows_parse(link->windows, &windows, &why) < 0)
        return fields_bad(c, w, "%s", why.msg);
    return 0;
}

static const struct field_shape link_shape = {
    .fields = link_fields,
    .size = sizeof(struct model_link),
    .finish = finish_link,
};

static int read_schema(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                       void *obj _unused_)
{
    if (v->type != J_STRING || strcmp(v->text, SNAPSHOT_SCHEMA) != 0)
        return fields_bad(c, w, "must be \"%s\"", SNAPSHOT_SCHEMA);
    parser_of(c)->have_schema = true;
    return 0;
}

static int read_seed(struct fields_ctx *c, const struct jnode *v, const struct where *w, void *obj)
{
    if (v->type != J_INTEGER || v->integer < 0)
        return fields_bad(c, w, "must be a whole number that is not negative");
    ((struct model *)obj)->seed = (uint64_t)v->integer;
    return 0;
}

static int refuse_streamed(struct fields_ctx *c, const struct jnode *v _unused_,
                           const struct where *w, void *obj _unused_)
{
    return fields_bad(c, w, "must be a list");
}

static const char *const streamed[] = {"hosts", "vms", "rules", NULL};

static int read_storage_local(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                              void *obj)
{
    struct err why;
    if (v->type != J_STRING || storage_validate_setting_value(STORAGE_LOCAL_KEY, v->text, &why) < 0)
        return fields_bad(c, w, "must be \"stay\", \"drain\" or \"always\"");
    ((struct model *)obj)->storage_local = storage_parse_local_disk_rule(v->text);
    return 0;
}

static const struct field top_fields[] = {
    {"schema", FIELD_CALL, 0, READ_WITH(read_schema)},
    {"cluster", FIELD_STRING, offsetof(struct model, cluster), NULL},
    {"taken_at", FIELD_TIME, offsetof(struct model, taken_at), NULL},
    {"seed", FIELD_CALL, 0, READ_WITH(read_seed)},
    {"hosts", FIELD_CALL, 0, READ_WITH(refuse_streamed)},
    {"vms", FIELD_CALL, 0, READ_WITH(refuse_streamed)},
    {"rules", FIELD_CALL, 0, READ_WITH(refuse_streamed)},
    {"limits", FIELD_GROUP, offsetof(struct model, limits), GROUP_OF(limit_fields)},
    {"storage_local", FIELD_CALL, 0, READ_WITH(read_storage_local)},
    {"movable_networks", FIELD_STRINGS, offsetof(struct model, movable_networks), NULL},
    {"external", FIELD_VALUES, offsetof(struct model, external), NULL},
    {"history", FIELD_ANY, 0, NULL},
    {"in_flight", FIELD_CALL, 0, READ_WITH(read_in_flight)},
    {"reservations", FIELD_CALL, 0, READ_WITH(read_reservations)},
    {"definitions", FIELD_LIST, LIST_AT(struct model, definitions), &model_vm_shape},
    {"site_links", FIELD_LIST, LIST_AT(struct model, links), &link_shape},
    {"policies", FIELD_ANY, 0, NULL},
    {"decision_state", FIELD_ANY, 0, NULL},
    {"guards", FIELD_ANY, 0, NULL},
    {0},
};

static int keep_opaque(struct parser *p, const char *key, const struct jnode *v)
{
    const char **at = strcmp(key, "history") == 0          ? &p->m->history_json
                      : strcmp(key, "policies") == 0       ? &p->m->policies_json
                      : strcmp(key, "decision_state") == 0 ? &p->m->decision_state_json
                      : strcmp(key, "guards") == 0         ? &p->m->guards_json
                                                           : NULL;
    if (at == NULL || v->type == J_NULL)
        return 0;
    _cleanup_(buf_done) struct buf b = {0};
    int rc = jnode_canon(v, &b, p->c.err);
    if (rc == 0)
        *at = arena_copy(p->c.arena, b.data, b.len);
    return rc;
}

static int keep_member(struct parser *p, const char *key, const struct jnode *v)
{
    struct buf b = {0};
    bool hashed = v != NULL && p->makes_digest; /* only a digest needs the text */
    int rc = hashed ? jnode_canon(v, &b, p->c.err) : 0;
    ARRAY_APPEND(p->members, p->n_members, p->cap_members,
                 (struct member){.key = xstrdup(key), .text = hashed ? buf_take(&b) : NULL});
    return rc < 0 ? err_wrap(p->c.err, "snapshot: %s", key) : 0;
}

static int read_member(struct parser *p, const char *key, const struct jnode *v)
{
    struct jnode *item = &(struct jnode){0};
    *item = *v;
    item->key = key;
    item->key_len = strlen(key);
    const struct jnode top = {.type = J_OBJECT, .items = &item, .n = 1};
    int rc = fields_read(&p->c, top_fields, &top, NULL, p->m);
    if (rc == 0)
        rc = keep_opaque(p, key, v);
    if (rc == 0)
        rc = keep_member(p, key, v);
    return rc;
}

static int end_streamed(struct parser *p, const char *key)
{
    bool *have = strcmp(key, "hosts") == 0 ? &p->have_hosts
                 : strcmp(key, "vms") == 0 ? &p->have_vms
                                           : &p->have_rules;
    if (*have)
        return err_set(p->c.err, ERR_INVALID, "snapshot: duplicate key \"%s\"", key);
    *have = true;
    return keep_member(p, key, NULL);
}

static int on_piece(void *ctx, const char *key, int index, const struct jnode *v, struct err *err)
{
    struct parser *p = ctx;
    (void)err;
    if (v == NULL)
        return end_streamed(p, key);
    if (index < 0)
        return read_member(p, key, v);
    struct where top = {.key = key}, w = {.up = &top, .index = index};
    if (index >= ENTITIES_MAX)
        return fields_bad(&p->c, &w, "lists of more than %d entries are not supported",
                          ENTITIES_MAX);
    if (strcmp(key, "hosts") == 0)
        return add_host(p, v, &w);
    return strcmp(key, "vms") == 0 ? add_vm(p, v, &w) : add_rule(p, v, &w);
}

static int read_text(struct parser *p, const char *text, size_t len)
{
    const struct jread conf = {.streamed = streamed, .piece = on_piece, .ctx = p};
    fields_init_item(&model_vm_shape, &p->unknown_vm);
    return jread_run(&conf, "snapshot", text, len, p->c.err);
}

/* The model keeps the history as canonical text, so one that a replay has written needs no parsing.
 * It would take a fifth of the time. */
static int read_replayed_text(struct parser *p, const char *text, size_t len)
{
    static const char prefix[] = "{\"history\":";
    if (len < sizeof prefix || memcmp(text, prefix, strlen(prefix)) != 0)
        return read_text(p, text, len);
    const char *history = text + strlen(prefix), *end = json_scan_skip(history);
    _cleanup_(buf_done) struct buf rest = {0};
    p->m->history_json = arena_copy(p->c.arena, history, (size_t)(end - history));
    buf_adds(&rest, prefix);
    buf_adds(&rest, "null");
    buf_add(&rest, end, len - (size_t)(end - text));
    return read_text(p, rest.data, rest.len);
}

static int read_fleet(struct parser *p, const struct fleet_model *fleet)
{
    const struct where hosts = {.key = "hosts"}, vms = {.key = "vms"};
    _cleanup_(buf_done) struct buf terms = {0};
    int rc = canon_append(fleet->terms, &terms, p->c.err);
    ARRAY_RESERVE(p->hosts, p->cap_hosts, fleet->n_hosts);
    for (size_t i = 0; rc == 0 && i < fleet->n_hosts; i++) {
        const struct where w = {.up = &hosts, .index = (int)i};
        struct raw_host *raw = &p->hosts[p->n_hosts++];
        raw->index = w.index;
        rc = fields_copy_item(&p->c, &model_host_shape, &fleet->hosts[i], &w, &raw->host);
    }
    ARRAY_RESERVE(p->vms, p->cap_vms, fleet->n_vms);
    for (size_t i = 0; rc == 0 && i < fleet->n_vms; i++) {
        const struct where w = {.up = &vms, .index = (int)i};
        struct raw_vm *raw = &p->vms[p->n_vms++];
        raw->index = w.index;
        rc = fields_copy_item(&p->c, &model_vm_shape, &fleet->vms[i], &w, &raw->vm);
    }
    p->have_hosts = p->have_vms = true;
    return rc < 0 ? rc : read_text(p, terms.data, terms.len);
}

/* ---- the digest ---- */

/* Texts of one list begin alike; the bytes behind that decide nearly always. */
struct text_ref {
    const char *text;
    size_t len;
    uint64_t key; /* the first bytes behind what all have in common, big-endian */
};

static int by_text(const void *a, const void *b)
{
    const struct text_ref *x = a, *y = b;
    if (x->key != y->key)
        return x->key < y->key ? -1 : 1;
    int c = memcmp(x->text, y->text, MIN(x->len, y->len));
    return c != 0 ? c : (x->len > y->len) - (x->len < y->len);
}

static size_t common_length(const struct text_ref *refs, size_t n)
{
    size_t common = n > 0 ? refs[0].len : 0;
    for (size_t i = 1; i < n; i++) {
        size_t k = 0;
        common = MIN(common, refs[i].len);
        while (k < common && refs[i].text[k] == refs[0].text[k])
            k++;
        common = k;
    }
    return common;
}

static void sort_texts(struct text_ref *refs, size_t n)
{
    size_t common = common_length(refs, n);
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < sizeof refs[i].key; k++) {
            size_t at = common + k;
            refs[i].key =
                refs[i].key << 8 | (at < refs[i].len ? (unsigned char)refs[i].text[at] : 0);
        }
    qsort(refs, n, sizeof *refs, by_text);
}

static void hash_list(struct hash_run *hash, struct text_ref *refs, size_t n)
{
    sort_texts(refs, n);
    hash_more(hash, "[", 1);
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            hash_more(hash, ",", 1);
        hash_more(hash, refs[i].text, refs[i].len);
    }
    hash_more(hash, "]", 1);
}

#define HASH_ELEMENTS(hash, p, list, n_list)                                                       \
    do {                                                                                           \
        _cleanup_(freep) struct text_ref *refs = xcalloc((p)->n_list + 1, sizeof *refs);           \
        for (size_t i_ = 0; i_ < (p)->n_list; i_++)                                                \
            refs[i_] = (struct text_ref){.text = (p)->canon.data + (p)->list[i_].text.at,          \
                                         .len = (p)->list[i_].text.len};                           \
        hash_list(hash, refs, (p)->n_list);                                                        \
    } while (0)

DEFINE_TEXT_ORDER(by_member, struct member, .key)

static int check_members(struct parser *p)
{
    if (!p->have_schema)
        return err_set(p->c.err, ERR_INVALID, "snapshot: schema: must be \"%s\"", SNAPSHOT_SCHEMA);
    if (!p->have_hosts)
        return err_set(p->c.err, ERR_INVALID, "snapshot: the field \"hosts\" is missing");
    if (!p->have_vms)
        return err_set(p->c.err, ERR_INVALID, "snapshot: the field \"vms\" is missing");
    qsort(p->members, p->n_members, sizeof *p->members, by_member);
    for (size_t i = 1; i < p->n_members; i++)
        if (by_member(&p->members[i - 1], &p->members[i]) == 0)
            return err_set(p->c.err, ERR_INVALID, "snapshot: duplicate key \"%s\"",
                           p->members[i].key);
    return 0;
}

static void hash_member(struct parser *p, const struct member *member, struct hash_run *hash)
{
    _cleanup_(buf_done) struct buf key = {0};
    json_quote(member->key, strlen(member->key), &key);
    hash_more(hash, key.data, key.len);
    hash_more(hash, ":", 1);
    if (member->text != NULL)
        hash_more(hash, member->text, strlen(member->text));
    else if (strcmp(member->key, "hosts") == 0)
        HASH_ELEMENTS(hash, p, hosts, n_hosts);
    else if (strcmp(member->key, "vms") == 0)
        HASH_ELEMENTS(hash, p, vms, n_vms);
    else
        HASH_ELEMENTS(hash, p, rules, n_rules);
}

static void make_digest(struct parser *p)
{
    uint8_t digest[HASH_SIZE];
    struct hash_run *hash = hash_begin(SNAPSHOT_SCHEMA);
    hash_more(hash, "{", 1);
    for (size_t i = 0; i < p->n_members; i++) {
        if (i > 0)
            hash_more(hash, ",", 1);
        hash_member(p, &p->members[i], hash);
    }
    hash_more(hash, "}", 1);
    hash_done(hash, digest);
    hash_hex(digest, p->m->digest);
}

/* ---- the whole ---- */

static void take_warnings(struct parser *p)
{
    struct model *m = p->m;
    if (p->c.n_warnings > 0) /* by text, so that a shuffled document warns alike */
        qsort(p->c.warnings, p->c.n_warnings, sizeof *p->c.warnings, compare_texts);
    m->n_warnings = (int)p->c.n_warnings;
    m->warnings = arena_array(p->c.arena, p->c.n_warnings, sizeof *m->warnings);
    for (size_t i = 0; i < p->c.n_warnings; i++)
        m->warnings[i] = p->c.warnings[i];
}

static void parser_done(struct parser *p)
{
    free(p->hosts);
    free(p->vms);
    free(p->rules);
    free(p->flights);
    free(p->reservations);
    buf_done(&p->canon);
    for (size_t i = 0; i < p->n_members; i++) {
        free(p->members[i].key);
        free(p->members[i].text);
    }
    free(p->members);
    free(p->c.warnings);
    intern_done(&p->c.strings);
}

static int parse_into(struct model *m, const struct model_source *source,
                      struct model_shared *shared, struct err *err)
{
    struct arena *arena = &m->arena;
    struct parser p = {.c = {.arena = arena, .strings = {.arena = arena}, .err = err}, .m = m};
    p.shared = shared;
    p.makes_digest = shared == NULL && source->fleet == NULL && !source->needs_no_digest;
    p.c.drops_warnings = shared != NULL && !shared->is_base; /* it lacks what the rules name */
    if (shared != NULL)
        p.c.strings = shared->strings;
    if (shared != NULL && shared->is_base)
        p.c.arena = shared->strings.arena;
    p.vm_arena = p.c.arena;
    if (source->sequence != NULL) {
        p.c.strings = *model_sequence_get_strings(source->sequence);
        p.vm_arena = p.c.strings.arena;
    }
    int rc;
    if (source->fleet != NULL)
        rc = read_fleet(&p, source->fleet);
    else if (source->is_from_replay)
        rc = read_replayed_text(&p, source->text, source->len);
    else
        rc = read_text(&p, source->text, source->len);
    if (shared != NULL)
        model_share(&p);
    p.c.arena = arena;
    if (rc == 0 && source->sequence != NULL)
        rc = model_sequence_complete(source->sequence, &p);
    if (rc == 0)
        rc = check_members(&p);
    if (rc == 0)
        rc = model_resolve(&p);
    if (rc == 0 && p.makes_digest)
        make_digest(&p);
    if (rc == 0)
        take_warnings(&p);
    if (source->sequence != NULL) {
        *model_sequence_get_strings(source->sequence) = p.c.strings;
        p.c.strings = (struct intern){0};
    }
    parser_done(&p);
    return rc;
}

int model_parse(const char *text, size_t len, struct model **ret, struct err *err)
{
    return model_parse_shared(&(struct model_source){.text = text, .len = len}, NULL, ret, err);
}

int model_from_fleet(const struct fleet_model *fleet, struct model **ret, struct err *err)
{
    return model_parse_shared(&(struct model_source){.fleet = fleet}, NULL, ret, err);
}

int model_parse_shared(const struct model_source *source, struct model_shared *shared,
                       struct model **ret, struct err *err)
{
    struct err local;
    _cleanup_(model_freep) struct model *m = xcalloc(1, sizeof *m);
    m->taken_at = QUANTITY_UNKNOWN;
    m->limits = (struct model_limits){.total = 5,
                                      .inflow_per_host = 1,
                                      .outflow_per_host = 2,
                                      .restarts = TRI_UNKNOWN,
                                      .moves_per_hour = QUANTITY_UNKNOWN,
                                      .min_up_seconds = MODEL_MIN_UP_SECONDS,
                                      .write_budget_gib = WRITE_BUDGET_DEFAULT_GIB};
    int rc = parse_into(m, source, shared, err != NULL ? err : &local);
    if (rc < 0)
        return rc;
    *ret = TAKE_PTR(m);
    return 0;
}
