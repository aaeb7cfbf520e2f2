/* The snapshot is read piece by piece and written out again in canonical form, changed where it was
 * asked: no tree of the whole, which would be ten times its size. */
#include "agent/ctl/plan/whatif.h"

#include "agent/ctl/common/output.h"
#include "planner/core/model/jread.h"
#include "proto/base/failure_domain.h"
#include "proto/base/order.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define HOSTS_MAX ((size_t)64 << 20)

enum { HOSTS, VMS, RULES, N_LISTS };

static const char *const list_keys[] = {"hosts", "vms", "rules", NULL};

struct names {
    char **items; /* owned, as are they */
    size_t n, cap;
};

struct member {
    char *key, *text; /* owned; text is canonical */
};

struct rewrite {
    const struct plan_args *a;
    bool drains;                 /* hosts to be drained are marked so */
    struct buf lists[N_LISTS];   /* "[...", without the end */
    bool ended[N_LISTS];         /* the list was there */
    struct names names[N_LISTS]; /* of hosts and rules */
    struct member *members;      /* of the top object */
    size_t n_members, cap_members;
    bool domain_met[PLAN_NAMES_MAX];
};

static void rewrite_done(struct rewrite *x)
{
    for (int i = 0; i < N_LISTS; i++) {
        buf_done(&x->lists[i]);
        texts_free(x->names[i].items, x->names[i].n);
    }
    for (size_t i = 0; i < x->n_members; i++) {
        free(x->members[i].key);
        free(x->members[i].text);
    }
    free(x->members);
}

/* ---- names ---- */

static const char *node_text(const struct jnode *object, const char *key)
{
    const struct jnode *v = jnode_get(object, key);
    return v != NULL && v->type == J_STRING ? v->text : NULL;
}

static bool is_in(const struct plan_names *list, const char *name)
{
    return name != NULL && texts_contain_n(list->items, list->n, name);
}

static void keep_name(struct names *x, const char *name)
{
    ARRAY_APPEND(x->items, x->n, x->cap, xstrdup(or_empty(name)));
}

/* "no host "hv9"; did you mean "hv8"?" for the first of the list that is not there. */
static int check_names(struct names *have, const struct plan_names *list, const char *what,
                       struct err *err)
{
    for (int i = 0; i < list->n; i++) {
        if (texts_contain_n(have->items, have->n, list->items[i]))
            continue;
        ARRAY_RESERVE(have->items, have->cap, have->n + 1);
        have->items[have->n] = NULL;
        const char *near = nearest_word(list->items[i], (const char *const *)have->items);
        if (near != NULL)
            return err_set(err, ERR_NOT_FOUND,
                           "the snapshot has no %s \"%.64s\"; did you mean \"%s\"?", what,
                           list->items[i], near);
        return err_set(err, ERR_NOT_FOUND, "the snapshot has no %s \"%.64s\"", what,
                       list->items[i]);
    }
    return 0;
}

/* ---- one piece ---- */

static int add_element(struct rewrite *x, int list, const struct jnode *v, struct err *err)
{
    struct buf *b = &x->lists[list];
    buf_adds(b, b->len == 0 ? "[" : ",");
    return jnode_canon(v, b, err);
}

/* The object with a state of its own. */
static int add_in_state(struct rewrite *x, int list, const struct jnode *v, const char *state,
                        struct err *err)
{
    _cleanup_(freep) struct jnode **items = xcalloc(v->n + 1, sizeof(struct jnode *));
    struct jnode put = {.type = J_STRING, .key = "state", .text = state}, altered = *v;
    size_t n = 0, i = 0;
    put.key_len = strlen(put.key);
    put.len = strlen(state);
    for (; i < v->n && strcmp(v->items[i]->key, put.key) < 0; i++)
        items[n++] = v->items[i];
    items[n++] = &put;
    for (; i < v->n; i++)
        if (strcmp(v->items[i]->key, put.key) != 0)
            items[n++] = v->items[i];
    altered.items = items;
    altered.n = n;
    return add_element(x, list, &altered, err);
}

/* Lost hosts are offline; for a policy, those to be drained are said to be. NULL: as it was. */
static const char *host_state(struct rewrite *x, const char *name, const char *domain)
{
    const struct plan_args *a = x->a;
    bool draining = x->drains && is_in(&a->drain, name);
    for (int i = 0; x->drains && i < a->domains.n; i++)
        if (failure_domain_is_within(domain, a->domains.items[i]))
            x->domain_met[i] = draining = true;
    return draining ? "draining" : is_in(&a->fail, name) ? "offline" : NULL;
}

static int on_host(struct rewrite *x, const struct jnode *v, struct err *err)
{
    const char *name = node_text(v, "name");
    const char *state = host_state(x, name, node_text(v, "failure_domain"));
    keep_name(&x->names[HOSTS], name);
    return state != NULL ? add_in_state(x, HOSTS, v, state, err) : add_element(x, HOSTS, v, err);
}

/* What ran on a lost host has crashed. */
static int on_vm(struct rewrite *x, const struct jnode *v, struct err *err)
{
    const char *state = node_text(v, "state");
    if (state != NULL && strcmp(state, "stopped") != 0 && is_in(&x->a->fail, node_text(v, "host")))
        return add_in_state(x, VMS, v, "crashed", err);
    return add_element(x, VMS, v, err);
}

static int on_rule(struct rewrite *x, const struct jnode *v, struct err *err)
{
    const char *name = node_text(v, "name");
    keep_name(&x->names[RULES], name);
    return is_in(&x->a->rules, name) ? 0 : add_element(x, RULES, v, err);
}

static int keep_member(struct rewrite *x, const char *key, const struct jnode *v, struct err *err)
{
    _cleanup_(buf_done) struct buf b = {0};
    int rc = jnode_canon(v, &b, err);
    if (rc < 0)
        return rc;
    ARRAY_APPEND(x->members, x->n_members, x->cap_members,
                 (struct member){.key = xstrdup(key), .text = buf_take(&b)});
    return 0;
}

static int on_piece(void *ctx, const char *key, int index, const struct jnode *v, struct err *err)
{
    struct rewrite *x = ctx;
    int list = (int)texts_index_n(list_keys, N_LISTS, key);
    if (list == N_LISTS)
        return keep_member(x, key, v, err);
    if (index < 0)
        return err_set(err, ERR_INVALID, "snapshot: %s: must be a list", key);
    if (x->ended[list])
        return err_set(err, ERR_INVALID, "snapshot: duplicate key \"%s\"", key);
    if (v == NULL)
        x->ended[list] = true;
    else if (list == HOSTS)
        return on_host(x, v, err);
    else
        return list == VMS ? on_vm(x, v, err) : on_rule(x, v, err);
    return 0;
}

/* ---- hosts that are not there yet ---- */

static int add_host(struct rewrite *x, json_t *host, const char *path, struct err *err)
{
    const char *name = text_at(host, "name") != NULL ? text_at(host, "name") : "";
    _cleanup_(freep) char *text = NULL;
    if (texts_contain_n(x->names[HOSTS].items, x->names[HOSTS].n, name))
        return err_set(err, ERR_CONFLICT, "%s: the snapshot already has a host \"%.64s\"", path,
                       name);
    const char *state = host_state(x, name, text_at(host, "failure_domain"));
    if (state != NULL)
        json_object_set_new(host, "state", json_string(state));
    keep_name(&x->names[HOSTS], name);
    int rc = canon_dump(host, &text, NULL, err);
    if (rc < 0)
        return rc;
    buf_adds(&x->lists[HOSTS], x->lists[HOSTS].len == 0 ? "[" : ",");
    buf_adds(&x->lists[HOSTS], text);
    return 0;
}

/* One host as it stands in a snapshot, or a list of them. */
static int add_hosts(struct rewrite *x, const char *path, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_json_ json_t *added = NULL;
    size_t len;
    int rc = file_read_text(path, HOSTS_MAX, &text, &len, err);
    if (rc == 0 && (rc = canon_check_size(text, len, path, err)) == 0)
        rc = canon_parse(text, len, path, &added, err);
    if (rc < 0)
        return rc;
    if (json_is_object(added))
        return add_host(x, added, path, err);
    JSON_EACH (host, added) {
        rc = add_host(x, host, path, err);
        if (rc < 0)
            return rc;
    }
    if (json_array_size(added) == 0)
        return err_set(err, ERR_INVALID, "%s must contain a host or a list of hosts", path);
    return 0;
}

/* ---- the whole ---- */

/* What was named must be there. */
static int check_asked(struct rewrite *x, struct err *err)
{
    const struct plan_args *a = x->a;
    int rc = check_names(&x->names[RULES], &a->rules, "rule", err);
    if (rc == 0)
        rc = check_names(&x->names[HOSTS], &a->fail, "host", err);
    if (rc < 0 || !x->drains)
        return rc;
    rc = check_names(&x->names[HOSTS], &a->drain, "host", err);
    for (int i = 0; rc == 0 && i < a->domains.n; i++)
        if (!x->domain_met[i])
            rc = err_set(err, ERR_NOT_FOUND, "no host is in failure domain \"%.64s\"",
                         a->domains.items[i]);
    return rc;
}

DEFINE_TEXT_ORDER(by_member, struct member, .key)

static void compose(struct rewrite *x, struct buf *out)
{
    for (int i = 0; i < N_LISTS; i++) {
        if (!x->ended[i])
            continue;
        buf_adds(&x->lists[i], x->lists[i].len == 0 ? "[]" : "]");
        ARRAY_APPEND(x->members, x->n_members, x->cap_members,
                     (struct member){.key = xstrdup(list_keys[i]), .text = buf_take(&x->lists[i])});
    }
    ARRAY_SORT(x->members, x->n_members, by_member);
    for (size_t i = 0; i < x->n_members; i++) {
        const struct jnode key = {
            .type = J_STRING, .text = x->members[i].key, .len = strlen(x->members[i].key)};
        buf_adds(out, i == 0 ? "{" : ",");
        jnode_canon(&key, out, NULL);
        buf_adds(out, ":");
        buf_adds(out, x->members[i].text);
        free(TAKE_PTR(x->members[i].text));
    }
    buf_adds(out, "}");
}

static int alter(struct rewrite *x, char **text, size_t *len, struct err *err)
{
    struct jread conf = {.streamed = list_keys, .piece = on_piece, .ctx = x};
    struct buf out = {0};
    int rc = jread_run(&conf, "snapshot", *text, *len, err);
    if (rc == 0 && (!x->ended[HOSTS] || !x->ended[VMS]))
        rc = err_set(err, ERR_INVALID, "snapshot: hosts and vms must be lists");
    for (int i = 0; rc == 0 && i < x->a->add.n; i++)
        rc = add_hosts(x, x->a->add.items[i], err);
    if (rc == 0)
        rc = check_asked(x, err);
    if (rc < 0)
        return rc;
    free(TAKE_PTR(*text));
    compose(x, &out);
    *len = out.len;
    *text = buf_take(&out);
    return 0;
}

int whatif_snapshot(const struct plan_args *a, char **ret, size_t *ret_len, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(rewrite_done) struct rewrite x = {
        .a = a, .drains = a->policy != NULL && (a->drain.n > 0 || a->domains.n > 0)};
    size_t len;
    int rc = file_read_text(a->snapshot, SNAPSHOT_MAX, &text, &len, err);
    if (rc == 0 && (x.drains || a->fail.n > 0 || a->add.n > 0 || a->rules.n > 0))
        rc = alter(&x, &text, &len, err);
    if (rc == 0 && a->save != NULL)
        rc = output_write(a->save, text, len, err);
    if (rc < 0)
        return rc;
    *ret = TAKE_PTR(text);
    *ret_len = len;
    return 0;
}
