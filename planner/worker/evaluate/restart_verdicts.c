#include "planner/worker/evaluate/restart_verdicts.h"

#include "planner/core/recovery.h"
#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/shared/search.h"
#include "proto/canon.h"

/* Keeps the reply small. Beyond this number, each VM is judged only on its wanted host. */
#define UNWANTED_MAX 10000
#define BYSTANDER_PAIRS_MAX 20000 /* bounds the questions about VMs that might make room */

struct judging {
    struct shared *shared;
    json_t *list;
    bool *is_judged; /* [n_vms] */
    int n_unwanted;
};

/* Adds the VM's verdict unless it has one, and then counts the VM on the wanted host. */
static void add_verdict(struct judging *j, int vm, int wanted)
{
    const struct model *m = j->shared->conf.model;
    if (j->is_judged[vm])
        return;
    json_t *unwanted = json_object();
    j->shared->n_questions = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        char why[FIT_TEXT_MAX];
        bool is_usable = m->hosts[h].state == HOST_UP || m->hosts[h].state == HOST_STANDBY;
        bool is_asked = h == wanted || (is_usable && j->n_unwanted < UNWANTED_MAX);
        if (is_asked && shared_describe_objections(j->shared, vm, h, why)) {
            json_object_set_new(unwanted, m->hosts[h].name, json_string(why));
            j->n_unwanted++;
        }
    }
    json_array_append_new(j->list, json_pack("{s:s, s:s*, s:o}", "uuid", m->vms[vm].id, "wanted",
                                             wanted != MODEL_NONE ? m->hosts[wanted].name : NULL,
                                             "unwanted", unwanted));
    j->is_judged[vm] = true;
    shared_place(j->shared, vm, wanted);
}

static json_t *list_verdicts(struct shared *s, const struct recovery *r, const bool *is_asked)
{
    const struct model *m = s->conf.model;
    _cleanup_(freep) bool *is_judged = xcalloc((size_t)m->n_vms + 1, sizeof *is_judged);
    struct judging j = {.shared = s, .list = json_array(), .is_judged = is_judged};
    shared_show(s, m, NULL);
    for (int i = 0; r->room != NULL && i < r->room->n_actions; i++)
        if (!r->room->actions[i].parking)
            add_verdict(&j, r->room->actions[i].vm, r->room->actions[i].to);
    /* The starts follow in the order in which the search has checked them. */
    for (int i = 0; r->explained != NULL && i < r->explained->n_actions; i++)
        add_verdict(&j, r->explained->actions[i].vm, r->to[r->explained->actions[i].vm]);
    for (int v = 0; v < m->n_vms; v++)
        if (is_asked[v])
            add_verdict(&j, v, r->to != NULL ? r->to[v] : MODEL_NONE);
    if (r->room == NULL && r->n_missing == 0)
        return j.list;
    /* Capacity is short, so the leader may have to migrate other VMs than these. */
    for (int v = 0; v < MIN(m->n_vms, BYSTANDER_PAIRS_MAX / m->n_hosts); v++)
        if (m->vms[v].host != MODEL_NONE && vm_takes_resources(&m->vms[v]))
            add_verdict(&j, v, MODEL_NONE);
    return j.list;
}

int restart_verdicts_run(const struct worker_request *req, const json_t *uuids,
                         const struct restart_test *test, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(recovery_done) struct recovery r = {0};
    if (model_parse(req->snapshot, req->snapshot_len, &m, err) < 0)
        return -(int)err->code;
    size_t size = (size_t)MAX(m->n_hosts, m->n_vms) + 1;
    _cleanup_(freep) int *sources = xcalloc(size, sizeof *sources);
    _cleanup_(freep) bool *is_asked = xcalloc(size, sizeof *is_asked);
    _cleanup_(freep) bool *all = memset(xmalloc(size), true, size);
    int n_sources = 0;
    JSON_EACH (uuid, uuids) {
        int v = model_find_vm(m, or_empty(json_string_value(uuid)));
        if (v < 0 || m->vms[v].host == MODEL_NONE)
            continue;
        int host = m->vms[v].host;
        m->vms[v].state = VM_RUNNING;
        is_asked[v] = true;
        /* On any other host, the VM is already starting. */
        if (m->hosts[host].state == HOST_MAINTENANCE && !ARRAY_CONTAINS(sources, n_sources, host))
            sources[n_sources++] = host;
    }
    struct shared_conf conf = evaluation_shared_conf(req, m, WHY_RESTART);
    conf.sandbox.coverage = test != NULL ? test->coverage : NULL;
    _cleanup_(shared_freep) struct shared *s = evaluation_new_shared_from(&conf);
    if (s->policies == NULL && test == NULL) {
        *ret = json_pack("{s:[]}", "pairs");
        return 0;
    }
    const struct recovery_problem problem = {.model = m,
                                             .sources = sources,
                                             .n_sources = n_sources,
                                             .may_wake = all,
                                             .may_migrate = all,
                                             .search = shared_search_urgently,
                                             .search_ctx = s};
    if (n_sources > 0 && recovery_plan_restarts(&problem, &r, err) < 0)
        return -(int)err->code;
    *ret = json_pack("{s:o}", "pairs", list_verdicts(s, &r, is_asked));
    if (test != NULL)
        shared_list_errors(s, test->errors);
    return 0;
}
