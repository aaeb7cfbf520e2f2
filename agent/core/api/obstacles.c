#include "agent/core/api/obstacles.h"

#include "planner/core/common_cpu.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/model/fleet_model.h"
#include "planner/core/model/way.h"
#include "planner/core/obstacles.h"
#include "proto/json_write.h"

static void check_tags(const struct model_vm *vm, json_t *warnings)
{
    struct err doubt;
    for (int i = 0; i < vm->tags.n; i++)
        if (way_check_tag(vm->tags.items[i].key, vm->tags.items[i].value, &doubt) < 0)
            json_array_append_new(warnings, json_sprintf("%s: %s", vm_label(vm), doubt.msg));
}

static void check_migration(struct model *m, int vm, int to, json_t *answer)
{
    const struct model_vm *v = &m->vms[vm];
    json_object_set_new(answer, "findings", obstacles_list(m, vm, to));
    if (v->host != MODEL_NONE && vm_can_migrate_live(v))
        side_effects_add_cautions(answer, v, &m->hosts[v->host]);
    check_tags(v, json_put_array(answer, "warnings"));
}

int api_show_obstacles(const struct api_context *c, const struct api_request *r, json_t **ret,
                       struct err *err)
{
    _cleanup_(freep) char *name = api_query_text(r->query, "to");
    _cleanup_(freep) char *uuid = api_query_text(r->query, "vm");
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = api_build_fleet(c, NULL);
    _cleanup_(model_freep) struct model *m = NULL;
    if (model_from_fleet(fleet, &m, err) < 0)
        return -(int)err->code;
    int host = model_find_host(m, or_empty(name));
    int vm = uuid != NULL ? model_find_vm(m, uuid) : MODEL_NONE;
    if (host == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein host list",
                       or_empty(name));
    if (uuid != NULL && vm == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "there is no VM %.60s; try: skein vm list", uuid);

    *ret = json_pack("{s:[], s:[], s:o*}", "findings", "warnings", "common_cpu",
                     common_cpu_recommend_baseline_model(m));
    if (vm != MODEL_NONE)
        check_migration(m, vm, host, *ret);
    for (int i = 0; vm == MODEL_NONE && i < m->hosts[host].n_vms; i++)
        check_tags(&m->vms[m->hosts[host].vms[i]], json_put_array(*ret, "warnings"));
    return 0;
}
