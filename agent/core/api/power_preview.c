#include "agent/core/api/power_preview.h"

#include "agent/core/api/listing.h"
#include "agent/core/api/obstacles.h"
#include "agent/core/api/power.h"
#include "agent/core/planning/power_pause.h"
#include "agent/core/saving/proposal_json.h"
#include "agent/core/state/policy_level.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/settings.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define REQUEST_MAX (256u << 10) /* bytes; enough for the names of all hosts */
#define DRAINS_MAX 32            /* each takes a planning run; the other tests count as the mean */
#define PROPOSAL_MS 2000         /* the drains' previews leave this much time for the task */

/* ---- the proposal ---- */

static bool is_any_vm_protected(const struct state *state)
{
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms(state_ha(state), &vms); i < n; i++)
        if (vms[i]->protect)
            return true;
    return false;
}

/* Returns a new reference, or NULL. */
static json_t *read_active_params(const struct state *state)
{
    const Skein__PolicyRecord *record = library_find(state_library(state), SAVING_POLICY);
    json_t *params = NULL;
    if (record != NULL && record->active != NULL)
        settings_read((const char *)record->active->source.data, record->active->source.len,
                      &params, NULL, &(struct err){0});
    return params;
}

/* r->facts has the "request" and the "drains". */
static int write_proposal(const struct api_context *c, const struct api_request *r, json_t **ret,
                          struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = api_build_fleet(c, NULL);
    _cleanup_(model_freep) struct model *m = NULL;
    if (model_from_fleet(fleet, &m, err) < 0)
        return -(int)err->code;
    if (m->n_hosts == 0)
        return err_set(err, ERR_UNAVAILABLE, "no host has reported yet; try: skein status");
    sleeping_reserve_mark_spare_voter(m);

    msec now = c->step->now.wall;
    _cleanup_json_ json_t *interrupted = json_array(), *params = read_active_params(c->state);
    for (struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (api_wake_test_is_unfinished(c->state, h->name))
            json_array_append_new(interrupted, json_string(h->name));
        /* The proposal is for the nights after the pause. */
        if (power_pause_has_marked(c->state, now, h)) {
            h->standby_allowed = TRI_YES;
            h->stays_awake = NULL;
        }
    }
    const struct gate_rules *rules = state_gates(c->state);
    const struct saving_facts facts = {
        .request = json_at(r->facts, "request"),
        .active_params = params,
        .drains = json_at(r->facts, "drains"),
        .interrupted = interrupted,
        .voters = (int)c->step->conf->n_voters,
        .is_automatic = policy_level_find_order(c->state, SAVING_POLICY, now) != NULL,
        .is_paused = power_pause_get_end(c->state, now) > 0,
        .has_protected_vms = is_any_vm_protected(c->state),
        .needs_approver = rules == NULL || !rules->one_person,
    };
    _cleanup_(saving_proposal_done) struct saving_proposal proposal;
    saving_propose(m, &facts, &proposal);
    *ret = saving_proposal_to_json(&proposal);
    return 0;
}

/* ---- the previews of the drains ---- */

struct drain_survey {
    struct caller caller;
    json_t *facts; /* {"request", "drains": {HOST: preview}} */
    json_t *hosts; /* whose drains remain to be previewed, the next one first */
};

static void drain_survey_free(void *context)
{
    struct drain_survey *q = context;
    json_decref(q->facts);
    json_decref(q->hosts);
    free(q);
}

static void answer(struct api *api, struct api_context *c, const struct drain_survey *q)
{
    _cleanup_(freep) char *body = json_dumps(json_at(q->facts, "request"), JSON_COMPACT);
    const struct api_request r = {.method = "POST",
                                  .path = "/v1/power/preview",
                                  .query = "",
                                  .body = (const uint8_t *)body,
                                  .body_len = strlen(body),
                                  .facts = q->facts};
    struct err err;
    if (api_leads(c) && api->n_listings < API_LISTINGS_MAX)
        api_start_listing(api, c, &q->caller, &r, NULL, write_proposal);
    else if (api_repeat_soon(api, c, &q->caller, &r, &err) < 0)
        api_answer_err(c, &q->caller, &err);
}

static void preview_next_drain(struct api *api, struct api_context *c, struct drain_survey *q);

/* A host without a preview is not known to be pinned, so a client checks again before its test. */
static void take_drain(struct api *api, struct api_context *c, const struct caller *caller _unused_,
                       void *context, const json_t *outcome, const struct err *failure)
{
    struct drain_survey *q = context;
    json_object_set(json_at(q->facts, "drains"), json_string_value(json_array_get(q->hosts, 0)),
                    json_unconst(outcome));
    json_array_remove(q->hosts, 0);
    if (failure->code == ERR_TIMEOUT || failure->code == ERR_NOT_LEADER)
        json_array_clear(q->hosts);
    preview_next_drain(api, c, q);
}

/* Takes q. */
static void preview_next_drain(struct api *api, struct api_context *c, struct drain_survey *q)
{
    if (json_array_size(q->hosts) > 0) {
        _cleanup_json_ json_t *request =
            json_pack("{s:s, s:[O]}", "kind", "drain", "hosts", json_array_get(q->hosts, 0));
        const struct preview_question question = {q, take_drain, drain_survey_free};
        struct caller hurried = q->caller;
        hurried.deadline -= PROPOSAL_MS;
        if (api_ask_preview(api, c, &hurried, request, &question, &(struct err){0}) == 0)
            return;
    }
    answer(api, c, q);
    drain_survey_free(q);
}

static json_t *list_untested_hosts(const struct api_context *c)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = api_build_fleet(c, NULL);
    json_t *names = json_array();
    FOR_EACH_FLEET_HOST (h, fleet) {
        bool is_running = h->state == HOST_UP || api_wake_test_is_unfinished(c->state, h->name);
        if (!is_running || h->can_wake == TRI_YES || h->standby_allowed == TRI_UNKNOWN)
            continue;
        if (json_array_size(names) < DRAINS_MAX)
            json_array_append_new(names, json_string(h->name));
    }
    return names;
}

/* ---- the request ---- */

static int check_request(const struct api_context *c, json_t *request, struct err *err)
{
    json_t *params = NULL, *ssh_hosts = NULL;
    const char *text;
    json_int_t voters = 0;
    int flag;
    json_error_t error;
    if (json_unpack_ex(request, &error, JSON_STRICT, "{s?o, s?s, s?b, s?I, s?s, s?o}", "params",
                       &params, "default_zone", &text, "copy_disks", &flag, "voters", &voters,
                       "connected_to", &text, "ssh_hosts", &ssh_hosts) < 0)
        return err_set(err, ERR_INVALID, "the request is not valid: %s", error.text);
    if (params != NULL && !json_is_object(params))
        return err_set(err, ERR_INVALID, "\"params\" must be an object");
    if (ssh_hosts != NULL && !json_is_array(ssh_hosts))
        return err_set(err, ERR_INVALID, "\"ssh_hosts\" must be a list");
    int64_t n_plus = number_at(params, "n_plus");
    if (n_plus != QUANTITY_UNKNOWN && (n_plus < 0 || n_plus > INT16_MAX))
        return err_set(err, ERR_INVALID, "the parameter n_plus must be a number of hosts");

    if (json_at(request, "voters") == NULL)
        return 0;
    if (voters != 3 && voters != 5 && voters != 7)
        return err_set(err, ERR_INVALID, "\"voters\" must be 3, 5 or 7");
    if ((size_t)voters > c->step->conf->n_voters)
        return err_set(err, ERR_INVALID,
                       "the cluster has %zu voters; to add more, use skein config set raft.wanted",
                       c->step->conf->n_voters);
    return 0;
}

int api_preview_power_saving(struct api *api, struct api_context *c, const struct caller *caller,
                             const struct api_request *r, struct err *err)
{
    _cleanup_json_ json_t *request = NULL;
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    if (r->body_len == 0 || r->body_len > REQUEST_MAX)
        return err_set(err, ERR_INVALID, "the request must be a JSON object of at most %u KiB",
                       REQUEST_MAX >> 10);
    if (canon_parse((const char *)r->body, r->body_len, "request", &request, err) < 0 ||
        check_request(c, request, err) < 0)
        return -(int)err->code;
    const struct drain_survey q = {.caller = *caller,
                                   .facts = json_pack("{s:O, s:{}}", "request", request, "drains"),
                                   .hosts = list_untested_hosts(c)};
    preview_next_drain(api, c, xmemdup(&q, sizeof q));
    return 0;
}
