#include "agent/core/api/why_vm.h"

#include "agent/core/api/listing.h"
#include "agent/core/api/vm_destinations.h"
#include "agent/core/api/vm_reasons.h"
#include "agent/core/planning/exported.h"
#include "planner/core/model/fleet_model.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Leaves time to answer without a ranking if a policy hangs, or a new leader lacks reports. */
#define RANKING_MS (API_TIMEOUT_MS / 2)

static int build_model(const struct api_context *c, struct model **ret, struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_export_fleet(leader_get_planning(c->duty), c->step, c->view, c->state, NULL);
    return model_from_fleet(fleet, ret, err);
}

/* Returns the VM's item of GET /v1/vms. `host` narrows the search, and may be NULL. */
static int find_vm(const struct api_context *c, const char *uuid, const char *host, json_t **ret,
                   struct err *err)
{
    _cleanup_(buf_done) struct buf query = {0};
    _cleanup_json_ json_t *doc = NULL;
    if (host != NULL) {
        buf_adds(&query, "host=");
        buf_add_url_encoded(&query, host, "-._");
    }
    if (api_show_vms(c, &(struct api_request){.query = or_empty(query.data)}, &doc, err) < 0)
        return -(int)err->code;
    json_t *vm = json_find_object_by_string(json_at(doc, "vms"), "uuid", uuid);
    if (vm == NULL && host != NULL)
        return find_vm(c, uuid, NULL, ret, err);
    if (vm == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no VM %.60s; try: skein vm list", uuid);
    *ret = json_incref(vm);
    return 0;
}

static int write_answer(const struct api_context *c, const struct api_request *r, json_t **ret,
                        struct err *err)
{
    _cleanup_(freep) char *to = api_query_text(r->query, "to");
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_json_ json_t *vm = NULL;
    if (build_model(c, &m, err) < 0)
        return -(int)err->code;
    int index = model_find_vm(m, r->id);
    bool has_host = index != MODEL_NONE && m->vms[index].host != MODEL_NONE;
    if (find_vm(c, r->id, has_host ? m->hosts[m->vms[index].host].name : NULL, &vm, err) < 0)
        return -(int)err->code;
    if (to != NULL && json_path_equals(vm, "host", to))
        return err_set(err, ERR_NOT_FOUND,
                       "\"%.64s\" is not a possible destination, because the VM is already there",
                       to);
    if (to != NULL && model_find_host(m, to) == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND,
                       "\"%.64s\" is not a possible destination; try: skein host list", to);

    json_t *answer = json_pack("{s:s, s:s, s:s?}", "vm", text_or(vm, "name", r->id), "uuid", r->id,
                               "host", text_at(vm, "host"));
    vm_destinations_add(m, vm, json_at(r->facts, "placement"), answer);
    vm_reasons_add(c, &(struct vm_question){vm, to, json_at(r->facts, "status")}, answer);
    *ret = answer;
    return 0;
}

/* `placement` has the member "error" if the hosts could not be ranked. */
static void answer_with_placement(struct api *api, struct api_context *c,
                                  const struct caller *caller, const json_t *question,
                                  const json_t *placement)
{
    struct api_request r = {.method = "GET",
                            .path = text_of(question, "path"),
                            .query = text_of(question, "query"),
                            .id = text_of(question, "uuid")};
    struct err err;
    if (!api_leads(c) || api->n_listings >= API_LISTINGS_MAX) {
        if (api_repeat_soon(api, c, caller, &r, &err) < 0)
            api_answer_err(c, caller, &err);
        return;
    }
    /* The status may start tasks of its own, so the task cannot compute it. */
    _cleanup_json_ json_t *facts =
        json_pack("{s:O, s:o}", "placement", placement, "status", api_status(c));
    r.facts = facts;
    api_start_listing(api, c, caller, &r, NULL, write_answer);
}

int api_explain_vm(struct api *api, struct api_context *c, const struct caller *caller,
                   const struct api_request *r, struct err *err)
{
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    const Skein__VmDetail *vm = view_vm(c->view, r->id, NULL);
    if (vm == NULL && ha_vm(state_ha(c->state), r->id) == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no VM %.60s; try: skein vm list", r->id);
    const struct placement_question question = {
        .request = json_pack("{s:s, s:i, s:b}", "vm", r->id, "reserve_seconds", 0, "copy_storage",
                             vm != NULL && vm->local_disk_mib > 0),
        .context = json_pack("{s:s, s:s, s:s}", "path", r->path, "query", r->query, "uuid", r->id),
        .deadline = MIN(caller->deadline, c->step->now.mono + RANKING_MS),
        .done = answer_with_placement,
    };
    api_ask_placement(api, c, caller, &question);
    return 0;
}
