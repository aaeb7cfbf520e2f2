#include "agent/core/api/vm_findings.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/base/task.h"
#include "proto/canon.h"

#define REFRESH_MS 5000

static int compute(void *context, struct buf *result, struct err *err _unused_)
{
    _cleanup_json_ json_t *members = json_pack("{s:[]}", "health");
    api_check_all_vms(context, members, json_object_get(members, "health"));
    task_push_json(result, members);
    return 0;
}

/* After a failure, the status computes the findings itself, because old ones could hide a fault. */
static void take_result(void *context, struct step *s, const struct err *err, struct buf *result)
{
    struct vm_findings *f = context;
    json_decref(f->last);
    f->last = err->code == ERR_OK ? task_pop_json(result) : NULL;
    f->due = s->now.mono + REFRESH_MS;
    f->is_computing = false;
}

static void release_nothing(void *context _unused_)
{
}

void vm_findings_tick(struct vm_findings *f, struct api_context *c)
{
    size_t size = api_leads(c) ? view_count_vms(c->view) : 0;
    if (size < task_get_turn_budget(c->step)) {
        json_decref(TAKE_PTR(f->last));
        return;
    }
    if (f->is_computing || c->step->now.mono < f->due || task_should_yield(c->step))
        return;
    f->is_computing = true;
    task_run(c->step, TASK_ORDINARY, size, compute, c,
             &(struct task){take_result, release_nothing, f});
}

void vm_findings_add(const struct api_context *c, json_t *status, json_t *health)
{
    if (c->api == NULL || c->api->vm_findings.last == NULL) {
        api_check_all_vms(c, status, health);
        return;
    }
    _cleanup_json_ json_t *members = json_copy(c->api->vm_findings.last);
    _cleanup_json_ json_t *findings = json_deep_copy(json_object_get(members, "health"));
    json_array_extend(health, findings);
    json_object_del(members, "health");
    json_object_update(status, members);
}
