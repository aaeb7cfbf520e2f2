#include "planner/core/obstacles.h"

#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/problem.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

static void add_finding(json_t *findings, enum fit_code code, const char *evidence,
                        const char *remedy, bool advice)
{
    json_array_append_new(findings, json_pack("{s:s, s:s, s:s, s:b}", "code", fit_code_name(code),
                                              "evidence", evidence, "remedy",
                                              remedy[0] != '\0' ? remedy : "choose another host",
                                              "advice", advice));
}

/* A plan names only the first reason. */
static void add_lacks(const struct model *m, int vm, int to, json_t *findings)
{
    struct fit_refusal why;
    struct fit_at at = {0};
    int from = m->vms[vm].host;
    if (from == MODEL_NONE || from == to)
        return;
    /* Assume that local disks are copied, because the hypervisor's check already reports them. */
    bool copies = fit_has_local_disk(&m->vms[vm], &m->hosts[from]);
    for (enum fit_code code; (code = fit_next(m, vm, from, to, copies, &at, &why)) != FIT_OK;)
        if (!starts_with(fit_code_name(code), "UNKNOWN_"))
            add_finding(findings, code, why.message, why.relax, false);
}

static void add_drawback(void *findings, enum fit_code code, const char *text)
{
    add_finding(findings, code, text, refusal_get(code)->remedy, true);
}

/* A back-off is a keep rule whose name has the reason. */
static void add_back_off(const struct model *m, int vm, json_t *findings)
{
    for (const struct model_rule *r = m->rules; r < m->rules + m->n_rules; r++)
        if (starts_with(r->name, MODEL_BACK_OFF) && ARRAY_CONTAINS(r->vms, r->n_vms, vm))
            add_finding(findings, FIT_BACK_OFF, r->name + strlen(MODEL_BACK_OFF),
                        "run skein report to see why the migrations failed; policies skip the VM "
                        "until the backoff ends, but skein migrate still works",
                        true);
}

json_t *obstacles_list(struct model *m, int vm, int to)
{
    json_t *findings = json_array();
    m->vms[vm].reach = REACH_ANY_SITE;
    add_lacks(m, vm, to, findings);
    drawbacks_list(m, vm, to, add_drawback, findings);
    add_back_off(m, vm, findings);
    return findings;
}
