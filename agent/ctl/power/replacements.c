#include "agent/ctl/power/replacements.h"

#include "planner/core/constraints/spare_order.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static bool may_be_woken(const struct model_host *h)
{
    return h->state == HOST_STANDBY && !text_is(model_tag(&h->tags, "standby"), "keep");
}

static const char *find_replaced(const struct model *m, const json_t *sleepers, const json_t *taken)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (!may_be_woken(h) || spare_order_host_is_chosen(h))
            continue;
        if (!json_list_contains(sleepers, h->name) && json_object_get(taken, h->name) == NULL)
            return h->name;
    }
    return NULL;
}

json_t *power_replacements_list(const struct model *m, const json_t *sleepers)
{
    json_t *replaced = json_object();
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->state != HOST_UP || !spare_order_host_is_chosen(h))
            continue;
        const char *sleeper = find_replaced(m, sleepers, replaced);
        if (sleeper != NULL && json_list_contains(sleepers, h->name))
            json_put_string(replaced, sleeper, h->name);
    }
    return replaced;
}
