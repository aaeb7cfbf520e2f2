#include "agent/core/findings/plan_drift.h"

#include "proto/json_read.h"

/* Several moves may stand on one fact. */
static void add(json_t *list, const char *fact)
{
    if (!json_list_contains(list, fact) && json_array_size(list) < PLAN_DRIFT_MAX)
        json_array_append_new(list, json_string(fact));
}

static void look_at_vm(json_t *list, const struct plan_move *m, const struct view *view)
{
    struct err text = {0}; /* makes one line of UTF-8 */
    const struct view_host *host = NULL;
    const Skein__VmDetail *vm = view_vm(view, m->uuid, &host);
    if (vm == NULL)
        err_set(&text, ERR_NOT_FOUND, "VM %s is not on any known host", m->vm);
    else if (strcmp(host->name, m->from) != 0)
        err_set(&text, ERR_CONFLICT, "VM %s is on %s, not on %s", m->vm, host->name, m->from);
    else if (vm->name != NULL && strcmp(vm->name, m->vm) != 0)
        err_set(&text, ERR_CONFLICT, "VM %s (%s) has been renamed to %s", m->vm, m->uuid, vm->name);
    if (text.code != ERR_OK)
        add(list, text.msg);
}

static void look_at_host(json_t *list, const char *name, const struct view *view)
{
    struct err text;
    const struct view_host *host = view_find(view, name);
    if (host != NULL && view_contact(host) != CONTACT_LOST)
        return;
    err_set(&text, ERR_UNAVAILABLE, "host %s is unreachable", name);
    add(list, text.msg);
}

static bool wakes(const struct plan_body *body, const char *host)
{
    for (size_t i = 0; i < body->n_moves; i++)
        if (body->moves[i].type == PLAN_WAKE && strcmp(body->moves[i].to, host) == 0)
            return true;
    return false;
}

json_t *plan_drift_facts(const struct plan *p, const struct view *view, const struct admin *admin,
                         msec wall)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_move *m = &p->body->moves[i];
        struct err forbidden;
        if (plan_move_is_power(m))
            continue;
        if (m->type != PLAN_START)
            look_at_vm(list, m, view);
        if (!wakes(p->body, m->to))
            look_at_host(list, m->to, view);
        if (admin_check_move(admin, p->body, m, p->made_at, wall, &forbidden) < 0)
            add(list, forbidden.msg);
    }
    return list;
}
