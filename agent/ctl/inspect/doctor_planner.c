#include "agent/ctl/inspect/doctor_planner.h"

#include <string.h>

#include "agent/ctl/common/preview.h"
#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/problem.h"
#include "proto/base/util.h"
#include "proto/canon.h"

/* Advice is no refusal, and hides none. */
static bool is_refused(const json_t *findings, const char *code)
{
    JSON_EACH (f, findings)
        if (json_path_equals(f, "code", code) && !json_path_is_true(f, "advice"))
            return true;
    return false;
}

static void append(json_t *findings, const char *code, const char *evidence, const char *remedy,
                   bool advice)
{
    json_array_append_new(
        findings, json_pack("{s:s, s:s, s:s, s:b}", "code", code, "evidence", evidence, "remedy",
                            remedy[0] != '\0' ? remedy : "choose another host", "advice", advice));
}

/* The planner names one reason; all that the other host lacks is to be known. What the hypervisors
 * or the planner have told already is not told twice. */
static void add_lacks(const struct model *m, const struct planner_move *move, json_t *findings)
{
    struct fit_refusal why;
    struct fit_at at = {0};
    int from = m->vms[move->vm].host;
    _cleanup_json_ json_t *told = json_copy(findings);
    if (from == MODEL_NONE || from == move->to)
        return;
    /* Assume that local disks are copied, because the hypervisor's check already reports them. */
    bool copies = fit_has_local_disk(&m->vms[move->vm], &m->hosts[from]);
    for (enum fit_code c; (c = fit_next(m, move->vm, from, move->to, copies, &at, &why)) != FIT_OK;)
        if (strncmp(fit_code_name(c), "UNKNOWN_", 8) != 0 && !is_refused(told, fit_code_name(c)))
            append(findings, fit_code_name(c), why.message, why.relax, false);
}

static void add_drawback(void *findings, enum fit_code code, const char *text)
{
    append(findings, fit_code_name(code), text, refusal_get(code)->remedy, true);
}

/* The snapshot without the rests of VMs whose moves failed: a person's request does not wait for
 * them. *ret_rest: why this VM has one; NULL: it has none. */
static json_t *without_back_off(const json_t *snapshot, const char *uuid, const char **ret_rest)
{
    json_t *kept = json_array(), *doc = json_copy((json_t *)(uintptr_t)snapshot);
    *ret_rest = NULL;
    JSON_EACH (rule, json_object_get(snapshot, "rules")) {
        const char *name = text_or(rule, "name", "");
        if (strncmp(name, MODEL_BACK_OFF, strlen(MODEL_BACK_OFF)) != 0)
            json_array_append(kept, rule);
        else if (json_list_contains(json_at(rule, "vms"), uuid))
            *ret_rest = name + strlen(MODEL_BACK_OFF);
    }
    json_object_set_new(doc, "rules", kept);
    return doc;
}

/* Previews skein migrate for the VM, with a copy of its local disks. For a shut-off VM, the preview
 * is an offline migration. */
static int add_refusals(const struct cli *cli, const json_t *snapshot, const struct model_vm *vm,
                        const char *to, json_t *findings, struct err *err)
{
    _cleanup_json_ json_t *preview = NULL;
    json_t *request = json_pack("{s:s, s:[{s:s, s:s}], s:b}", "kind", "moves", "moves", "vm",
                                vm->id, "to", to, "copy_storage", true);
    if (vm->state == VM_STOPPED)
        json_object_set_new(request, "parameters", json_pack("{s:s}", "mode", "offline"));
    if (preview_plan_from_snapshot(cli, snapshot, request, &preview, err) < 0)
        return -(int)err->code;
    JSON_EACH (one, json_object_get(preview, "refused")) {
        const char *code = text_of(one, "code");
        enum fit_code c = fit_code_from_name(code);
        /* The rest both hypervisors tell better, and of what is not known a move will tell. */
        if (c != FIT_COUNT && (refusal_get(c)->by & PASSED_ON) != 0 && !is_refused(findings, code))
            append(findings, code, text_of(one, "message"), text_of(one, "relax"), false);
    }
    return 0;
}

/* Keeps only findings about backups and jobs. The remedies of the others could damage a backup. */
static void keep_only_jobs(json_t *findings)
{
    for (size_t i = json_array_size(findings); i-- > 0;) {
        enum fit_code code = fit_code_from_name(text_or(json_array_get(findings, i), "code", ""));
        if (code != FIT_BACKUP && code != FIT_JOB_RUNS && code != FIT_BLOCK_JOB)
            json_array_remove(findings, i);
    }
}

int doctor_add_planners(const struct cli *cli, const json_t *snapshot, const char *uuid,
                        const char *to, json_t *findings, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    const char *rest;
    _cleanup_json_ json_t *doc = without_back_off(snapshot, uuid, &rest);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT);
    if (text == NULL)
        return err_set(err, ERR_INTERNAL, "cannot serialise the cluster snapshot");
    int rc = model_parse(text, strlen(text), &m, err);
    if (rc < 0)
        return rc;
    struct planner_move move = {model_find_vm(m, uuid), model_find_host(m, to)};
    if (move.vm == MODEL_NONE || move.to == MODEL_NONE)
        return 0;                           /* not known yet */
    m->vms[move.vm].reach = REACH_ANY_SITE; /* as for skein migrate */
    if ((rc = add_refusals(cli, doc, &m->vms[move.vm], to, findings, err)) < 0)
        return rc;
    add_lacks(m, &move, findings);
    drawbacks_list(m, move.vm, move.to, add_drawback, findings);
    if (rest != NULL && json_find_object_by_string(findings, "code", "BACK_OFF") == NULL)
        append(findings, "BACK_OFF", rest,
               "run skein report to see why the migrations failed; policies skip the VM until the "
               "backoff ends, but skein migrate still works",
               true);
    if (is_refused(findings, "BACKUP"))
        keep_only_jobs(findings);
    return 0;
}
