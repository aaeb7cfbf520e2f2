#include "agent/core/api/vm_count.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/fleet/remembered.h"
#include "proto/json_write.h"

/* A plan runs until its hosts have reported the VMs on their destinations. */
static json_t *list_migrating_hosts(const struct state *state)
{
    json_t *hosts = json_object();
    for (struct running_cursor at = {0}; state_next_running_item(state, &at);) {
        if (at.item->move->type != PLAN_MIGRATE || at.item->permit == NULL)
            continue;
        json_put_flag(hosts, at.item->move->from, true);
        json_put_flag(hosts, at.item->move->to, true);
    }
    return hosts;
}

static void add_active_uuids(const struct view_host *host, json_t *uuids)
{
    for (size_t i = 0; i < host->n_vms; i++)
        if (host->vms[i]->state != SKEIN__VM_STATE__VM_STOPPED)
            json_put_flag(uuids, host->vms[i]->uuid, true);
}

int64_t api_count_active_vms(const struct api_context *c)
{
    _cleanup_json_ json_t *migrating = api_leads(c) ? list_migrating_hosts(c->state) : NULL;
    _cleanup_json_ json_t *uuids = json_object();
    const struct ha *ha = c->state != NULL ? state_ha(c->state) : NULL;
    int64_t count = 0;
    FOR_EACH_VIEW_HOST (host, c->view) {
        int64_t recorded = remembered_count(ha, host, c->step->conf);
        bool may_share_vms = json_object_get(migrating, host->name) != NULL;
        bool has_own_count = host->summary != NULL && host->summary->has_vms;
        if (recorded >= 0)
            count += recorded;
        else if (!has_own_count || (may_share_vms && view_has_list(host)))
            add_active_uuids(host, uuids);
        else
            count += host->summary->vms;
    }
    return count + (int64_t)json_object_size(uuids);
}
