#include "planner/worker/evaluate/restart_verdicts.h"

#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/shared/search.h"
#include "proto/canon.h"

/* Keeps the reply small. Beyond this number, each VM is judged only on its wanted host. */
#define UNWANTED_MAX 10000

static json_t *judge_hosts(struct shared *s, int vm, int wanted, int *n_unwanted)
{
    const struct model *m = s->conf.model;
    json_t *unwanted = json_object();
    s->n_questions = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        char why[FIT_TEXT_MAX];
        bool is_asked = h == wanted || (m->hosts[h].state == HOST_UP && *n_unwanted < UNWANTED_MAX);
        if (is_asked && shared_describe_objections(s, vm, h, why)) {
            json_object_set_new(unwanted, m->hosts[h].name, json_string(why));
            (*n_unwanted)++;
        }
    }
    return json_pack("{s:s, s:s*, s:o}", "uuid", m->vms[vm].id, "wanted",
                     wanted != MODEL_NONE ? m->hosts[wanted].name : NULL, "unwanted", unwanted);
}

int restart_verdicts_run(const struct worker_request *req, const json_t *uuids, json_t **ret,
                         struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    if (model_parse(req->snapshot, req->snapshot_len, &m, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) int *sources = xcalloc((size_t)m->n_hosts + 1, sizeof *sources);
    _cleanup_(freep) bool *is_open = xcalloc((size_t)m->n_vms + 1, sizeof *is_open);
    int n_sources = 0, n_unwanted = 0;
    JSON_EACH (uuid, uuids) {
        int v = model_find_vm(m, or_empty(json_string_value(uuid)));
        if (v < 0 || m->vms[v].host == MODEL_NONE)
            continue;
        m->vms[v].state = VM_RUNNING;
        is_open[v] = true;
        if (!ARRAY_CONTAINS(sources, n_sources, m->vms[v].host))
            sources[n_sources++] = m->vms[v].host;
    }
    _cleanup_(shared_freep) struct shared *s = evaluation_new_shared(req, m, WHY_RESTART);
    if (s->policies == NULL) {
        *ret = json_pack("{s:[]}", "pairs");
        return 0;
    }
    const struct planner_problem problem = {.model = m,
                                            .mode = PLANNER_RESTART,
                                            .now = s->conf.now,
                                            .sources = sources,
                                            .n_sources = n_sources,
                                            .override_holds = true,
                                            .seed = m->seed};
    if (shared_search(s, &problem, (struct shared_terms){.authority = SHARED_LAST_RESORT}, &r,
                      err) < 0)
        return -(int)err->code;

    json_t *list = json_array();
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_action *a = &r->actions[i];
        json_array_append_new(list, judge_hosts(s, a->vm, a->to, &n_unwanted));
        shared_place(s, a->vm, a->to);
        is_open[a->vm] = false;
    }
    for (int v = 0; v < m->n_vms; v++)
        if (is_open[v])
            json_array_append_new(list, judge_hosts(s, v, MODEL_NONE, &n_unwanted));
    *ret = json_pack("{s:o}", "pairs", list);
    return 0;
}
