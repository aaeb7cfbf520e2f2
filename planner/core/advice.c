#include "planner/core/advice.h"

#include <stdio.h>

#include "planner/core/advice_hosts.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/model/thermal_model.h"
#include "proto/base/failure_domain.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static json_t *figures_of(const struct model *m, int host)
{
    const struct model_host *h = &m->hosts[host];
    int64_t running = 0, local = 0, memory = 0;
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        running += vm->state == VM_RUNNING;
        local += vm->state == VM_RUNNING && fit_has_local_disk(vm, h);
        if (vm->state == VM_RUNNING && vm->memory_mib != QUANTITY_UNKNOWN)
            memory += vm->memory_mib;
    }
    return json_pack("{s:s, s:s, s:I, s:I, s:o, s:o, s:I, s:o, s:o, s:o, s:o, s:o, s:o}", "name",
                     h->name, "state", host_state_name(h->state), "vms", (json_int_t)running,
                     "local_vms", (json_int_t)local, "cores", json_milli(h->cores), "used_cores",
                     json_milli(h->used_cores), "memory_mib", (json_int_t)memory, "used_mib",
                     json_quantity(h->used_mib), "total_mib", json_quantity(h->total_mib),
                     "cpu_celsius", json_milli(h->cpu_celsius), "cpu_max_celsius",
                     json_milli(h->cpu_max_celsius), "inlet_celsius", json_milli(h->inlet_celsius),
                     "watts", json_milli(h->watts));
}

/* ---- differences: what some hosts have, and others not ---- */

static void note(json_t *all, const char *kind, const char *what, const char *host)
{
    char key[256];
    snprintf(key, sizeof key, "%s %s", kind, what);
    json_array_append_new(json_put_array(all, key), json_string(host));
}

/* `on` names hosts in the model's order, perhaps more than once. */
static json_t *hosts_not_in(const struct model *m, const json_t *on)
{
    json_t *others = json_array();
    size_t i = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        size_t first = i;
        while (i < json_array_size(on) &&
               strcmp(json_string_value(json_array_get(on, i)), m->hosts[h].name) == 0)
            i++;
        if (i == first)
            json_array_append_new(others, json_string(m->hosts[h].name));
    }
    return others;
}

static void add_differences(const struct model *m, json_t *ret)
{
    _cleanup_json_ json_t *all = json_object();
    json_t *out = json_array();
    for (int h = 0; h < m->n_hosts; h++) {
        const struct model_host *host = &m->hosts[h];
        for (int i = 0; i < host->networks.n; i++)
            note(all, "network", host->networks.items[i], host->name);
        for (int i = 0; i < host->n_storage; i++)
            if (host->storage[i].shared == TRI_YES)
                note(all, "shared storage", host->storage[i].name, host->name);
        if (host->cpu_model != NULL)
            note(all, "processor", host->cpu_model, host->name);
        if (host->qemu != NULL)
            note(all, "QEMU", host->qemu, host->name);
        if (host->libvirt != NULL)
            note(all, "libvirt", host->libvirt, host->name);
    }
    JSON_EACH_MEMBER (what, on, all) {
        _cleanup_json_ json_t *not_on = hosts_not_in(m, on);
        if (json_array_size(not_on) > 0)
            json_array_append_new(
                out, json_pack("{s:s, s:O, s:O}", "what", what, "on", on, "not_on", not_on));
    }
    json_object_set_new(ret, "differences", out);
}

/* ---- cooling zones ---- */

#define COOLING_WORK 8000 /* the planned zones times the VMs of the fleet stay below this */

/* Lists the distinct prefixes with `depth` components. *ret_is_cut is true if a path has more. */
static json_t *zones_at_depth(const struct model *m, int depth, bool *ret_is_cut)
{
    json_t *zones = json_array();
    *ret_is_cut = false;
    for (int h = 0; h < m->n_hosts; h++) {
        _cleanup_(freep) char *path =
            failure_domain_normalize(or_empty(host_cooling_zone(&m->hosts[h])));
        if (path[0] == '\0')
            continue;
        size_t len = strcspn(path, "/");
        for (int level = 1; level < depth && path[len] == '/'; level++)
            len += 1 + strcspn(path + len + 1, "/");
        *ret_is_cut = *ret_is_cut || path[len] != '\0';
        _cleanup_(freep) char *zone = xasprintf("%.*s", (int)len, path);
        if (!json_list_contains(zones, zone))
            json_array_append_new(zones, json_string(zone));
    }
    return zones;
}

json_t *advice_list_cooling_zones(const struct model *m)
{
    for (int depth = 1;; depth++) {
        bool is_cut;
        json_t *zones = zones_at_depth(m, depth, &is_cut);
        if (json_array_size(zones) > 1 || !is_cut)
            return zones;
        json_decref(zones);
    }
}

/* Each zone costs a plan, so a large fleet gets fewer. skein cooling plans them all. */
static int add_cooling(const struct model *m, const struct advice_hooks *hooks, json_t *advice,
                       struct err *err)
{
    _cleanup_json_ json_t *zones = advice_list_cooling_zones(m);
    json_t *forecasts = json_put_array(advice, "cooling");
    size_t n = json_array_size(zones), most = (size_t)(COOLING_WORK / MAX(m->n_vms, 1));
    for (size_t i = 0; n > 1 && i < MIN(n, most); i++) {
        json_t *forecast = NULL;
        const struct plan_request request = {.kind = PLAN_KIND_COOLING,
                                             .zone = json_string_value(json_array_get(zones, i))};
        int rc = hooks->plan(m, &request, &forecast, err);
        if (rc < 0 && rc != -ERR_NOT_FOUND)
            return rc;
        json_array_append_new(forecasts, forecast);
    }
    return 0;
}

int advice_make(struct model *m, const struct advice_hooks *hooks, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *o = json_pack("{s:[]}", "hosts");
    for (int h = 0; h < m->n_hosts; h++)
        json_array_append_new(json_object_get(o, "hosts"), figures_of(m, h));
    int rc = advice_assess_hosts(m, hooks, o, err);
    if (rc < 0 || (rc = add_cooling(m, hooks, o, err)) < 0)
        return rc;
    add_differences(m, o);
    json_object_set_new(o, "local_networks", side_effects_list_local_networks(m));
    *ret = json_incref(o);
    return 0;
}
