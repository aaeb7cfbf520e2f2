#include "agent/ctl/policy/explain_vm.h"

#include "agent/ctl/show/text.h"
#include "planner/core/model/model.h"
#include "planner/core/model/settings.h"
#include "planner/core/plan/decision.h"
#include "proto/base/suggest.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_write.h"

void explain_vm_done(struct explain_vm *x)
{
    for (size_t i = 0; i < x->n; i++) {
        free(x->policies[i].name);
        free(x->policies[i].source);
    }
    free(x->policies);
}

void explain_vm_add(struct explain_vm *x, char *name, char *source, size_t len)
{
    ARRAY_APPEND(x->policies, x->n, x->cap, (struct explained_policy){name, source, len});
}

/* ---- who is meant ---- */

static int find_vm(const struct model *m, const char *word, int *ret, struct err *err)
{
    _cleanup_(freep) const char **names = xcalloc((size_t)m->n_vms + 1, sizeof *names);
    int n = 0;
    *ret = model_find_vm(m, word);
    for (int v = 0; v < m->n_vms; v++) {
        names[v] = vm_label(&m->vms[v]);
        n += strcmp(names[v], word) == 0;
    }
    if (*ret == MODEL_NONE && n > 1)
        return err_set(err, ERR_CONFLICT, "%d VMs are named %.64s; give the UUID instead", n, word);
    if (*ret != MODEL_NONE)
        return 0;
    return err_set(err, ERR_NOT_FOUND, "there is no VM \"%.64s\"%s", word,
                   SUGGEST(word, names, "; try: skein vm list"));
}

static int check_host(const struct model *m, const char *word, struct err *err)
{
    _cleanup_(freep) const char **names = xcalloc((size_t)m->n_hosts + 1, sizeof *names);
    for (int h = 0; h < m->n_hosts; h++)
        names[h] = m->hosts[h].name;
    if (word == NULL || model_find_host(m, word) != MODEL_NONE)
        return 0;
    return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"%s", word,
                   SUGGEST(word, names, "; try: skein host list"));
}

static int begin(const struct explain_vm *x, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    int vm = MODEL_NONE, rc = model_parse(x->run.snapshot, x->run.snapshot_len, &m, err);
    if (rc == 0)
        rc = find_vm(m, x->vm, &vm, err);
    if (rc == 0)
        rc = check_host(m, x->host, err);
    if (rc < 0)
        return rc;
    const struct model_vm *v = &m->vms[vm];
    *ret = json_pack("{s:s, s:s, s:s?, s:s?}", "vm", vm_label(v), "uuid", v->id, "host",
                     v->host != MODEL_NONE ? m->hosts[v->host].name : NULL, "since",
                     v->last_move != QUANTITY_UNKNOWN ? TIME_TEXT(v->last_move) : NULL);
    return 0;
}

/* ---- what one policy says ---- */

/* Returns true if the entry is about the VM. Prefers the UUID, as VM names need not be unique. */
static bool is_about(const json_t *o, const json_t *vm)
{
    const char *key = text_at(o, "uuid") != NULL ? "uuid" : "vm";
    return strcmp(text_of(o, key), text_of(vm, key)) == 0;
}

/* Where the plan leaves the VM; the last of its actions, which may go by another host. NULL: it is
 * not in it. */
static const json_t *action_of(const json_t *body, const json_t *vm)
{
    const json_t *found = NULL;
    JSON_EACH (step, json_object_get(body, "steps"))
        JSON_EACH (action, json_object_get(step, "actions"))
            if (is_about(action, vm))
                found = action;
    return found;
}

/* Why it stays, of all hosts; NULL: nobody asked. */
static const json_t *refusal_of(const json_t *body, const json_t *vm)
{
    JSON_EACH (r, json_object_get(body, "refused"))
        if (is_about(r, vm) && !json_is_string(json_object_get(r, "host")))
            return r;
    return NULL;
}

/* Returns true if the plan refuses only other VMs, so its reason does not apply to this VM. */
static bool refuses_only_others(const json_t *body, const json_t *vm)
{
    bool others = false;
    JSON_EACH (r, json_object_get(body, "refused")) {
        if (is_about(r, vm))
            return false;
        others = others || text_at(r, "vm") != NULL;
    }
    return others;
}

/* Returns the code of the policy's decision about this VM. */
static const char *find_code(const struct worker_result *r, const json_t *vm)
{
    const json_t *refusal = refusal_of(r->body, vm);
    if (action_of(r->body, vm) != NULL || refusal == NULL)
        return text_of(r->health, "decision.code");
    enum decision_code code = decision_parse_code(text_at(refusal, "code"));
    bool is_specific = code == DECISION_COOLDOWN || code == DECISION_NO_GAIN;
    return decision_code_to_string(is_specific ? code : DECISION_BLOCKED);
}

static void set_outcome(json_t *policy, const struct worker_result *r, const json_t *vm)
{
    const json_t *body = r->body, *action = action_of(body, vm), *refusal = refusal_of(body, vm);
    const char *reason = text_or(body, "reason", "");
    bool is_about_others = false;
    json_t *outcome;
    if (action != NULL) {
        outcome = json_string(text_or(action, "reason", ""));
    } else if (refusal != NULL) {
        outcome =
            json_sprintf("%s: %s", text_or(refusal, "code", "?"), text_or(refusal, "message", ""));
    } else if (json_array_size(json_object_get(body, "steps")) > 0) {
        outcome = json_sprintf("other VMs move: %s", reason);
        is_about_others = true;
    } else if (refuses_only_others(body, vm)) {
        outcome = json_sprintf("other VMs cannot move: %s", reason);
        is_about_others = true;
    } else {
        outcome = json_string(reason);
    }
    json_object_set_new(policy, "outcome", outcome);
    json_put_string(policy, "code", find_code(r, vm));
    json_put_flag(policy, "about_other_vms", is_about_others);
    json_object_set_new(policy, "to",
                        action != NULL ? json_string(text_to(action, "?")) : json_null());
}

static int ask(const struct explain_vm *x, const struct explained_policy *p, const json_t *doc,
               json_t **ret_policy, json_t **ret_pairs, struct err *err)
{
    char digest[HASH_HEX_SIZE];
    struct worker_request req = x->run;
    _cleanup_(worker_result_done) struct worker_result r = {0};
    req.policy = p->source;
    req.policy_len = p->len;
    req.policy_name = p->name;
    req.explain_vm = text_or(doc, "uuid", "");
    req.explain_host = x->host;
    settings_digest(p->source, p->len, digest);
    int rc = worker_run(&req, &r, err);
    if (rc < 0 && (err->code != ERR_POLICY || x->n == 1))
        return rc;
    *ret_policy =
        json_pack("{s:s, s:s}", "name", text_or(r.manifest, "name", p->name), "digest", digest);
    if (rc < 0) {
        json_object_set_new(*ret_policy, "outcome", json_sprintf("fails: %s", err->msg));
        json_put_string(*ret_policy, "code", decision_code_to_string(DECISION_FAILED));
    } else {
        set_outcome(*ret_policy, &r, doc);
    }
    *ret_pairs = json_incref(r.pairs);
    return 0;
}

/* ---- what all say ---- */

/* The planner refuses most for everybody, and some for one policy's plans: a cooldown, a load. */
static json_t *said_before(const json_t *list, const json_t *pair)
{
    JSON_EACH (said, list)
        if (json_is_array(json_object_get(said, "policies")) &&
            json_equal(json_object_get(said, "code"), json_object_get(pair, "code")) &&
            json_equal(json_object_get(said, "message"), json_object_get(pair, "message")))
            return said;
    return NULL;
}

static void add_pair(json_t *hosts, json_t *pair, const char *policy)
{
    const char *host = text_or(pair, "host", "?");
    bool planner = strcmp(text_or(pair, "by", ""), "planner") == 0;
    json_t *list = json_put_array(hosts, host), *said = planner ? said_before(list, pair) : NULL;
    if (said == NULL) {
        said = json_copy(pair);
        json_object_del(said, "vm");
        json_array_append_new(list, said);
    }
    if (planner)
        json_array_append_new(json_put_array(said, "policies"), json_string(policy));
}

/* Host by host; what is said to all policies needs no list of them. */
static json_t *flatten(json_t *hosts, size_t n_answered)
{
    json_t *answers = json_array();
    JSON_EACH_MEMBER (host, list, hosts) {
        JSON_EACH (said, list) {
            if (json_array_size(json_object_get(said, "policies")) == n_answered)
                json_object_del(said, "policies");
            json_array_append(answers, said);
        }
    }
    return answers;
}

int explain_vm_run(const struct explain_vm *x, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *hosts = json_object();
    size_t answered = 0;
    int rc = begin(x, &doc, err);
    if (rc < 0)
        return rc;
    json_t *policies = json_put_array(doc, "policies");
    for (size_t p = 0; p < x->n; p++) {
        json_t *policy = NULL;
        _cleanup_json_ json_t *pairs = NULL;
        if ((rc = ask(x, &x->policies[p], doc, &policy, &pairs, err)) < 0)
            return rc;
        json_array_append_new(policies, policy);
        answered += pairs != NULL;
        JSON_EACH (pair, pairs)
            add_pair(hosts, pair, text_or(policy, "name", "?"));
    }
    json_object_set_new(doc, "answers", flatten(hosts, answered));
    *ret = TAKE_PTR(doc);
    return 0;
}
