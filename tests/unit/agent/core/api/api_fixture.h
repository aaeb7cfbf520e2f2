/* api_fixture.h - one agent's API with a hand-built view and state; people's envelopes are plain
 * JSON here, and the planner's duty is a stand-in. */
#ifndef SKEIN_TESTS_UNIT_AGENT_CORE_API_API_FIXTURE_H
#define SKEIN_TESTS_UNIT_AGENT_CORE_API_API_FIXTURE_H

#include "tests/lib/test.h"

#include <stdio.h>

#include "agent/core/api/api.h"
#include "agent/core/arbiter/saturation.h"
#include "agent/core/leader/leader_progress.h"
#include "agent/core/leader/protection.h"
#include "agent/core/model/fleet.h"
#include "agent/core/needs/returns.h"
#include "agent/core/needs/wake_duty.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/exported.h"
#include "agent/core/planning/missed_night.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/placement.h"
#include "agent/core/planning/schedules.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tests/lib/cluster_version.h"

#define WALL 1795000000000
#define UUID "0f5b9a70-1f7c-4c1e-9c8b-3d1b6a2e4f01"
#define UUID2 "0f5b9a70-1f7c-4c1e-9c8b-3d1b6a2e4f02"
#define CLUSTER_UUID "3c9c1f7a-1111-4222-8333-0123456789ab"

/* ---- stand-ins for the planner's duty ---- */

static Skein__Progress progress = SKEIN__PROGRESS__INIT;

const Skein__Progress *driver_progress_of(const struct driver *d _unused_,
                                          const char *plan _unused_, const char *action _unused_)
{
    return progress.has_percent ? &progress : NULL;
}

void driver_find_obstacle(const struct driver *d _unused_, const struct step *s _unused_,
                          const struct view *view _unused_, const struct state *state _unused_,
                          const struct plan *p _unused_, struct admission *ret)
{
    *ret = (struct admission){.verdict = ADMISSION_GO};
}

static bool preview_is_pending;

bool driver_preview(struct driver *d _unused_, struct step *s _unused_,
                    const struct view *view _unused_, const struct state *state _unused_,
                    const struct plan *p _unused_)
{
    return preview_is_pending;
}

json_t *driver_objections(const struct driver *d _unused_, const struct step *s _unused_,
                          const struct view *view _unused_, const struct state *state _unused_,
                          const struct plan *p _unused_)
{
    return json_array();
}

const struct saturation *leader_get_saturation(const struct leader *d _unused_)
{
    static const struct saturation none;
    return &none;
}

const char *wake_duty_describe(const struct needs *d _unused_)
{
    return NULL;
}

bool planning_host_is_in_standby(const struct step *s _unused_, const struct view *view _unused_,
                                 const struct state *state _unused_, const char *host _unused_)
{
    return false;
}

void planning_add_host_power_info(const struct planning *planning _unused_,
                                  const struct step *s _unused_, const struct state *state _unused_,
                                  struct fleet_model *fleet _unused_)
{
}

bool leader_leads(const struct leader *d _unused_)
{
    return true;
}

const char *needs_restart_waits(const struct needs *d _unused_, const char *uuid _unused_)
{
    return NULL;
}

const struct protection *leader_get_ha_restart_forecast(const struct leader *d _unused_,
                                                        const struct state *state _unused_)
{
    return NULL;
}

static const json_t *state_of_each_rule;

const json_t *leader_get_rule_state(const struct leader *d _unused_, const char *rule _unused_)
{
    return state_of_each_rule;
}

void leader_filter_preexisting_ha_risks(const struct leader *d _unused_,
                                        const json_t *request _unused_, json_t *outcome _unused_)
{
}

struct reservations *planning_reservations(const struct planning *d _unused_)
{
    return NULL;
}

void planning_load_reservations(const struct planning *d _unused_, const struct step *s _unused_,
                                const struct state *state _unused_)
{
}

uint64_t planning_replicate_reservations(const struct planning *d _unused_, struct step *s _unused_,
                                         const struct view *view _unused_,
                                         enum owner owner _unused_)
{
    return 0;
}

bool term_has_just_migrated(const struct step *s _unused_, const struct plan_item *item)
{
    return plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
}

int planning_placement_ready(const struct planning *d _unused_, const struct step *s _unused_,
                             const struct view *view _unused_, const struct state *state _unused_,
                             struct err *err)
{
    return err_set(err, ERR_UNAVAILABLE, "the fixture has no snapshot");
}

struct fleet_model *planning_placement_fleet(const struct planning *d _unused_,
                                             const struct step *s _unused_,
                                             const struct view *view _unused_,
                                             const struct state *state _unused_)
{
    return NULL;
}

json_t *planning_placement_policies(const struct planning *d _unused_,
                                    const struct state *state _unused_)
{
    return json_array();
}

void planning_wake_hosts_for_placement(const struct planning *d _unused_,
                                       const struct step *s _unused_,
                                       const struct view *view _unused_,
                                       const struct state *state _unused_, json_t *wake _unused_)
{
}

json_t *schedules_list(const struct planning *planning _unused_, bool starts _unused_)
{
    return NULL;
}

bool planning_note_hung_policy(struct planning *d _unused_, const struct step *s _unused_,
                               uint64_t token _unused_, const struct err *failure _unused_)
{
    return false;
}

const char *planning_get_drain_policy(const struct planning *d _unused_)
{
    return ADMIN_DRAIN_POLICY;
}

bool planning_is_drain_policy(const struct planning *d _unused_, const char *policy)
{
    return text_is(policy, ADMIN_DRAIN_POLICY);
}

const struct evaluator *planning_get_drain_policy_evaluator(const struct planning *d _unused_)
{
    static const struct evaluator evaluator = {.policy = (char *)ADMIN_DRAIN_POLICY};
    return &evaluator;
}

struct arbiter planning_get_arbiter(const struct planning *d _unused_, const struct step *s,
                                    const struct view *view, const struct state *state)
{
    return (struct arbiter){
        .s = s, .view = view, .state = state, .drain_policy = ADMIN_DRAIN_POLICY};
}

static bool lacks_reports;

int term_check_can_plan(const struct term *term _unused_, const struct step *s _unused_,
                        const struct view *view _unused_, const struct state *state _unused_,
                        struct err *err)
{
    return lacks_reports ? err_set(err, ERR_UNAVAILABLE, "the hosts have not reported") : 0;
}

const char *needs_get_stop_reason(const struct needs *d _unused_)
{
    return NULL;
}

const struct plan *needs_find_plan_delaying_return(const struct state *state _unused_,
                                                   const char *host _unused_)
{
    return NULL;
}

const json_t *needs_find_failed_return(const struct needs *d _unused_,
                                       const Skein__HostAdmin *order _unused_)
{
    return NULL;
}

bool planning_has_chosen_drain_policy(const struct planning *d _unused_)
{
    return true;
}

int planning_reject_drain_self_approval(const struct planning *d _unused_,
                                        const struct state *state _unused_,
                                        const struct gate_vote *vote _unused_,
                                        struct err *err _unused_)
{
    return 0;
}

const char *needs_site_drain_obstacle(const struct needs *d _unused_, const char *digest _unused_)
{
    return NULL;
}

bool leader_roll_host_must_stay_up(const struct leader *d _unused_,
                                   const struct state *state _unused_, const char *host _unused_)
{
    return false;
}

const char *leader_roll_news(const struct leader *d _unused_, const struct step *s _unused_,
                             const struct state *state _unused_, const char *host _unused_)
{
    return "";
}

json_t *planning_get_rolling_update_drain_options(const struct state *state _unused_)
{
    return NULL;
}

int planning_build_job(const struct planning *d _unused_, struct step *s _unused_,
                       const struct view *view _unused_, const struct state *state _unused_,
                       json_t *request _unused_, struct evaluation **ret _unused_, struct err *err)
{
    return err_set(err, ERR_UNAVAILABLE, "the fixture has no snapshot");
}

struct evaluation *
planning_build_policy_preview(const struct planning *d _unused_, struct step *s _unused_,
                              const struct view *view _unused_, const struct state *state _unused_,
                              json_t *request _unused_, const struct evaluation *version _unused_)
{
    return xcalloc(1, sizeof(struct evaluation));
}

struct term *leader_get_term(const struct leader *d _unused_)
{
    static struct term term;
    return &term;
}

struct planning *leader_get_planning(const struct leader *d _unused_)
{
    return NULL;
}

struct needs *leader_get_needs(const struct leader *d _unused_)
{
    static struct needs needs;
    return &needs;
}

struct driver *leader_get_driver(const struct leader *d _unused_)
{
    return NULL;
}

void planning_add_policy_memory(const struct planning *d _unused_,
                                const struct state *state _unused_, json_t *snapshot _unused_)
{
}

json_t *missed_night_read_cause(const Skein__NightRecord *record _unused_)
{
    return NULL;
}

void awake_hosts_init(struct awake_hosts *a, const struct planning *planning _unused_,
                      const struct step *s _unused_, const struct state *state _unused_)
{
    *a = (struct awake_hosts){0};
}

void awake_hosts_done(struct awake_hosts *a _unused_)
{
}

json_t *awake_hosts_explain(const struct awake_hosts *a _unused_, const char *host _unused_,
                            json_t *obstacle)
{
    return obstacle;
}

struct fleet_model *planning_export_fleet(const struct planning *d _unused_, struct step *s,
                                          const struct view *view, const struct state *state,
                                          const char *policy)
{
    struct fleet_model *fleet = fleet_build(view, state, s, step_random(s));
    fleet_add_alerts(fleet, state, policy, &s->now);
    departure_mark_fleet(s, view, state, fleet);
    return fleet;
}

static bool policy_is_blocked;

json_t *leader_status(const struct leader *d _unused_)
{
    if (policy_is_blocked)
        return json_pack("{s:[{s:s, s:s, s:b}]}", "policies", "name", "thermal_relief", "outcome",
                         "hv1 is hot", "blocked", true);
    return json_pack("{s:s, s:[{s:s, s:s, s:i}]}", "idle_reason", "nothing is hot", "policies",
                     "name", "thermal_relief", "outcome", "line 3: no such field", "failures", 2);
}

/* ---- people: {"person", "roles", "nonce", "command"} ---- */

static inline int fake_verify(void *arg _unused_, const uint8_t *bytes, size_t len, msec wall,
                              struct trust_command *ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (canon_parse((const char *)bytes, len, "envelope", &doc, err) < 0)
        return -(int)err->code;
    const char *person = json_string_value(json_object_get(doc, "person"));
    if (person == NULL)
        return err_set(err, ERR_UNAUTHENTICATED, "the signature does not fit");
    *ret = (struct trust_command){
        .roles = (unsigned)json_integer_value(json_object_get(doc, "roles")),
        .issued_at = wall,
        .expires_at = wall + 60000,
        .command = json_incref(json_object_get(doc, "command")),
    };
    snprintf(ret->person, sizeof ret->person, "%s", person);
    snprintf(ret->nonce, sizeof ret->nonce, "%s", json_string_value(json_object_get(doc, "nonce")));
    uint8_t hash[HASH_SIZE];
    hash_sha256(person, strlen(person), hash);
    hash_hex(hash, ret->key);
    hash_sha256(bytes, len, hash);
    hash_hex(hash, ret->digest);
    return 0;
}

static const struct trust trust = {.verify = fake_verify};

/* ---- one agent ---- */

struct world {
    struct node_conf conf;
    struct step step;
    struct effects out;
    uint64_t rng, token, index;
    struct api *api;
    struct api_context c;
    struct view *view;
    struct state *state;
};

static const char *const voters[] = {"hv1", "hv2", "hv3"};

static inline void add_host(struct world *w, const char *name, bool own)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    summary.host = (char *)name;
    summary.has_incarnation = summary.has_sequence = summary.has_state = 1;
    summary.incarnation = summary.sequence = 1;
    summary.state = SKEIN__HOST_STATE__HOST_UP;
    summary.has_vms = 1;
    summary.vms = own;
    vm.uuid = (char *)UUID;
    vm.name = (char *)"web1";
    vm.has_state = 1;
    vm.state = SKEIN__VM_STATE__VM_RUNNING;
    detail.summary = &summary;
    detail.vms = vms;
    detail.n_vms = own;
    if (!own)
        view_peer(w->view, name, true, w->step.now);
    view_detail(w->view, &detail, w->step.now, own);
}

static inline struct world *world_new(const char *leader)
{
    struct world *w = xcalloc(1, sizeof *w);
    w->conf = (struct node_conf){
        .cluster = "dc1",
        .cluster_uuid = CLUSTER_UUID,
        .host = "hv1",
        .voters = voters,
        .n_voters = ARRAY_SIZE(voters),
        .stale_after = 15000,
        .clock_skew_limit = 2000,
        .limit_total = 5,
        .trust = &trust,
    };
    w->step = (struct step){
        .now = {.mono = 1000000, .wall = WALL},
        .conf = &w->conf,
        .out = &w->out,
        .rng = &w->rng,
        .next_token = &w->token,
    };
    w->view = view_new();
    w->state = test_state_new(&w->conf);
    w->api = api_new();
    w->c = (struct api_context){
        .step = &w->step,
        .view = w->view,
        .state = w->state,
        .leader = leader,
        .term = leader[0] != '\0' ? 4 : 0,
    };
    add_host(w, "hv1", true);
    add_host(w, "hv2", false);
    return w;
}

static inline void world_free(struct world *w)
{
    effects_clear(&w->out);
    api_free(w->api);
    state_free(w->state);
    view_free(w->view);
    free(w);
}

static inline struct effect *find_effect(struct world *w, enum effect_kind kind)
{
    struct effect *found = NULL;
    for (size_t i = 0; i < w->out.n; i++)
        if (w->out.items[i].kind == kind) {
            assert_null(found); /* one of a kind */
            found = &w->out.items[i];
        }
    return found;
}

static inline void call(struct world *w, const char *method, const char *path, const char *query,
                        const char *body)
{
    Skein__ApiCall c = SKEIN__API_CALL__INIT;
    c.guest = "gus";
    c.method = (char *)method;
    c.path = (char *)path;
    c.query = (char *)query;
    c.has_body = body != NULL;
    c.body = (ProtobufCBinaryData){.data = (uint8_t *)body, .len = body != NULL ? strlen(body) : 0};
    effects_clear(&w->out);
    api_call(w->api, &w->c, 77, &c);
}

/* The answer that was given, which has this status; a new reference. */
static inline json_t *answered(struct world *w, unsigned status)
{
    struct effect *e = find_effect(w, EFFECT_ANSWER);
    assert_non_null(e);
    assert_int_equal(e->token, 77);
    json_t *body = json_loadb((char *)e->data, e->len, 0, NULL);
    assert_non_null(body);
    if (e->status != status)
        fail_msg("status %u, not %u: %s", e->status, status, (char *)e->data);
    return body;
}

static inline const char *text_in(const json_t *o, const char *path)
{
    char part[64];
    while (*path != '\0') {
        size_t n = strcspn(path, ".");
        snprintf(part, sizeof part, "%.*s", (int)n, path);
        bool index = json_is_array(o);
        o = index ? json_array_get(o, (size_t)strtoul(part, NULL, 10)) : json_object_get(o, part);
        path += n + (path[n] == '.');
    }
    return json_string_value(o);
}

static inline void assert_refused(struct world *w, unsigned status, const char *code,
                                  const char *part)
{
    _cleanup_json_ json_t *body = answered(w, status);
    assert_string_equal(text_in(body, "error.code"), code);
    if (strstr(text_in(body, "error.message"), part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", text_in(body, "error.message"), part);
}

/* ---- plans ---- */

static inline char *body_text(const char *class)
{
    _cleanup_json_ json_t *body = json_pack(
        "{s:s, s:s, s:{s:s}, s:s, s:[{s:[{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:{s:i}}]}]}", "class",
        class, "reason", "hv1 is hot", "policy", "name", "thermal_relief", "snapshot_digest",
        "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef", "steps", "actions",
        "id", "s1-1", "type", "migrate", "vm", "web1", "uuid", UUID, "from", "hv1", "to", "hv2",
        "reason", "coolest", "estimate", "ms", 14000);
    assert_non_null(body);
    char *text;
    size_t len;
    struct err err = {0};
    assert_ok(canon_dump(body, &text, &len, &err), &err);
    return text;
}

static inline void apply(struct world *w, Skein__Entry *entry)
{
    struct err err = {0};
    entry->has_at_ms = 1;
    entry->at_ms = (uint64_t)w->step.now.wall;
    assert_ok(state_apply(w->state, entry, ++w->index, 4, &err), &err);
}

/* A plan in the state; its digest in ret. */
static inline void add_plan_with_body(struct world *w, char *text, const char *request,
                                      char ret[HASH_HEX_SIZE])
{
    _cleanup_json_ json_t *body = json_loads(text, 0, NULL);
    struct err err = {0};
    assert_ok(canon_digest(PLAN_SCHEMA, body, ret, &err), &err);
    char id[PLAN_ID_SIZE];
    snprintf(id, sizeof id, "%.12s", ret);
    Skein__PlanPut put = SKEIN__PLAN_PUT__INIT;
    put.id = id;
    put.digest = ret;
    put.has_body = put.has_state = put.has_expires_at_ms = 1;
    put.body = (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
    put.state = SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL;
    put.expires_at_ms = WALL + 3600000;
    put.author = request != NULL ? (char *)"olga" : (char *)"planner";
    put.request = (char *)request;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.kind_case = SKEIN__ENTRY__KIND_PLAN;
    entry.plan = &put;
    apply(w, &entry);
}

static inline void add_plan(struct world *w, const char *class, const char *request,
                            char ret[HASH_HEX_SIZE])
{
    _cleanup_(freep) char *text = body_text(class);
    add_plan_with_body(w, text, request, ret);
}

#define NONCE "00112233445566778899aabbccddeeff"

static inline char *approval(const char *person, unsigned roles, const char *type,
                             const char *digest)
{
    return xasprintf("{\"person\":\"%s\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":"
                     "{\"type\":\"%s\",\"plan\":\"%.12s\",\"digest\":\"%s\"}}",
                     person, roles, type, digest, digest);
}

static inline char *migration(const char *uuid, const char *to)
{
    return xasprintf("{\"person\":\"olga\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":"
                     "{\"type\":\"migrate\",\"vm\":\"web1\",\"uuid\":\"%s\",\"to\":\"%s\"}}",
                     TRUST_OPERATOR, uuid, to);
}

/* Commits what was proposed, as the voters would, and tells the API. */
static inline void commit_proposal(struct world *w)
{
    struct effect *e = find_effect(w, EFFECT_PROPOSE);
    assert_non_null(e);
    assert_int_equal(token_owner(e->token), OWNER_API);
    struct err err = {0};
    Skein__Entry *entry;
    assert_ok(codec_entry(e->data, e->len, &entry, &err), &err);
    uint64_t token = e->token;
    entry->has_at_ms = 1;
    entry->at_ms = (uint64_t)w->step.now.wall;
    err = (struct err){0};
    state_apply(w->state, entry, ++w->index, 4, &err);
    skein_entry_free(entry);
    effects_clear(&w->out);
    api_proposed(w->api, &w->c, token, &err);
}

/* Refused before anything is proposed, and in the audit. */
static inline void assert_refused_here(struct world *w, const char *path, const char *body,
                                       unsigned status, const char *code, const char *part)
{
    call(w, "POST", path, NULL, body);
    assert_null(find_effect(w, EFFECT_PROPOSE));
    assert_refused(w, status, code, part);
    struct effect *audit = find_effect(w, EFFECT_AUDIT);
    assert_non_null(audit);
    assert_string_equal(text_in(audit->record, "event"), "approval.refused");
    assert_string_equal(text_in(audit->record, "code"), code);
    assert_string_equal(text_in(audit->record, "path"), path);
    assert_string_equal(text_in(audit->record, "guest"), "gus");
}

static inline void set_speaks(struct world *w, const char *host, unsigned version)
{
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    capability.host = (char *)host;
    capability.has_speaks = 1;
    capability.speaks = version;
    view_capability(w->view, &capability, w->step.now);
}

#endif
