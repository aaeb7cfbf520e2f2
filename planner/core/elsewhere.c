#include "planner/core/elsewhere.h"

#include "planner/core/constraints/places.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* A user's request overrides a hold and a back-off, and takes the rest of an affinity group along.
 */
static bool may_be_requested(enum fit_code code)
{
    return code == FIT_OK || code == FIT_HOLD || code == FIT_BACK_OFF || code == FIT_RULE_AFFINITY;
}

/* hold is the refusal for the VM's hold or back-off, or NULL. It counts only if the host has no
 * obstacle. */
static json_t *answer_of(struct places *places, const struct model *m, int vm, int host,
                         const struct fit_refusal *hold)
{
    struct fit_refusal why = {0};
    enum fit_code code = places_ask(places, vm, host, &why);
    if (code == FIT_OK && hold != NULL) {
        code = hold->code;
        why = *hold;
    }
    if (code == FIT_OK)
        return json_pack("{s:s, s:n, s:n, s:n, s:b}", "host", m->hosts[host].name, "code",
                         "message", "relax", "possible", true);
    return json_pack("{s:s, s:s, s:s, s:s?, s:b}", "host", m->hosts[host].name, "code",
                     fit_code_name(code), "message", why.message, "relax",
                     why.relax[0] != '\0' ? why.relax : NULL, "possible", may_be_requested(code));
}

/* A back-off is a keep rule, behind which a user's keep rule may follow. */
static void end_back_off(struct model *m, int vm)
{
    m->vms[vm].keep_rule = MODEL_NONE;
    for (int i = m->n_rules - 1; i >= 0; i--) {
        const struct model_rule *r = &m->rules[i];
        if (!r->must || r->type != RULE_KEEP || starts_with(r->name, MODEL_BACK_OFF))
            continue;
        if (ARRAY_CONTAINS(r->vms, r->n_vms, vm))
            m->vms[vm].keep_rule = i;
    }
}

json_t *elsewhere_list_places(struct model *m, int vm, bool copy_storage)
{
    struct fit_refusal hold = {0};
    enum fit_code kept = fit_movable(m, vm, m->taken_at, 0, false, &hold);
    bool is_held = kept == FIT_HOLD || kept == FIT_BACK_OFF;
    m->vms[vm].hold_until = QUANTITY_UNKNOWN;
    if (kept == FIT_BACK_OFF)
        end_back_off(m, vm);
    struct planner_problem problem = {.model = m,
                                      .mode = PLANNER_MOVES,
                                      .now = m->taken_at,
                                      .copy_storage = copy_storage,
                                      .n_plus = QUANTITY_UNKNOWN,
                                      .seed = m->seed};
    _cleanup_(places_freep) struct places *places = places_new(&problem);
    json_t *list = json_array();
    for (int host = 0; host < m->n_hosts; host++)
        if (host != m->vms[vm].host)
            json_array_append_new(list, answer_of(places, m, vm, host, is_held ? &hold : NULL));
    return list;
}

int elsewhere_ask(const char *snapshot, size_t len, const char *uuid, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    int rc = model_parse(snapshot, len, &m, err);
    if (rc < 0)
        return rc;
    int vm = model_find_vm(m, uuid);
    if (vm == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "there is no VM %.60s; try: skein vm list", uuid);
    *ret = json_pack("{s:o}", "places", elsewhere_list_places(m, vm, false));
    return 0;
}
