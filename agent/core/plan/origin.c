#include "agent/core/plan/origin.h"

#include "proto/base/texts.h"

#define VM_NAMES_MAX 5

const Skein__PlanOrigin *plan_origin(const struct plan *p, const struct plan_move *m)
{
    const char *host = strcmp(p->body->class, "restore") == 0 ? m->to : m->from;
    for (size_t i = 0; i < p->put->n_origins; i++)
        if (strcmp(or_empty(p->put->origins[i]->host), host) == 0)
            return p->put->origins[i];
    /* Other actions of such a plan free capacity for the ordered migrations. */
    return p->put->n_origins > 0 ? p->put->origins[0] : NULL;
}

char *plan_origin_text(const Skein__PlanOrigin *o)
{
    struct buf text = {0};
    if (o->roll != NULL)
        buf_addf(&text, "rolling update %s (%s) of %s", o->roll, or_empty(o->program),
                 or_empty(o->host));
    else
        buf_addf(&text, "%s of %s", or_empty(o->cause), or_empty(o->host));
    if (or_empty(o->reason)[0] != '\0')
        buf_addf(&text, ": %s", o->reason);
    return buf_take(&text);
}

json_t *plan_origins_json(const struct plan *p)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->put->n_origins; i++) {
        const Skein__PlanOrigin *o = p->put->origins[i];
        _cleanup_(freep) char *text = plan_origin_text(o);
        json_array_append_new(list, json_pack("{s:s?, s:s?, s:s?, s:s?, s:s}", "host", o->host,
                                              "cause", o->cause, "person", o->person, "roll",
                                              o->roll, "text", text));
    }
    return list;
}

char *plan_approvers(const struct plan *p)
{
    struct buf names = {0};
    bool rolls = p->put->n_origins > 0 && p->put->origins[0]->roll != NULL;
    const char *kind = rolls ? " (rolling update)" : " (standing order)";
    for (size_t i = 0; i < p->n_votes; i++) {
        bool order = strcmp(p->votes[i]->verdict, "order") == 0;
        if (order || strcmp(p->votes[i]->verdict, "approve") == 0)
            buf_addf(&names, "%s%s%s", names.len > 0 ? ", " : "", p->votes[i]->person,
                     order ? kind : "");
    }
    return buf_take(&names);
}

json_t *plan_vm_names(const struct plan *p)
{
    json_t *names = json_array();
    for (size_t i = 0; i < p->body->n_moves && json_array_size(names) < VM_NAMES_MAX; i++)
        if (!plan_move_is_power(&p->body->moves[i]))
            json_array_append_new(names, json_string(p->body->moves[i].vm));
    return names;
}
