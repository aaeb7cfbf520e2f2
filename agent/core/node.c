/* node.c - the modules and what flows between them: events in, effects out. */
#include "agent/core/node_priv.h"
#include "agent/core/state/batch.h"

#include "agent/core/api/metrics.h"
#include "agent/core/base/task.h"
#include "agent/core/execution/stored_plans.h"
#include "agent/core/fleet/agent_versions.h"
#include "agent/core/leader/host_records.h"
#include "agent/core/sites/site_mapping.h"
#include "agent/core/state/hosts.h"
#include "proto/codec.h"

#define CHANGED_DELAY_MS 200 /* changes come in bursts: one observation after the first of them */
#define BUSY_DELAY_MS 1000   /* concurrent migrations cause many changes, and need the CPU */

int node_new(const struct node_conf *conf, uint64_t seed,
             const Skein__JournalRecord *const *journal, size_t n_journal, struct node **ret,
             struct err *err)
{
    if (conf->trust == NULL || conf->host == NULL || conf->cluster_uuid == NULL ||
        conf->own == NULL)
        return err_set(err, ERR_INTERNAL, "node: the configuration is incomplete");
    struct node *node = xcalloc(1, sizeof *node);
    node->conf = conf;
    node->rng = seed;
    node->view = view_new();
    node->membership =
        membership_new(node->view, seed ^ conf->incarnation, node_news_arrived, node);
    node->state = state_new(conf);
    node->duty = leader_new(conf);
    node->reporter = reporter_new(node->view);
    node->exec = exec_new(node->view, node->state);
    exec_reporter(node->exec, node->reporter);
    node->gate = start_gate_new(node->view, node->state, node->reporter);
    node->reserve = reserve_new(node->view, node->state);
    node->voter_wake = voter_wake_new(node->view, node->state);
    node->handmade = manual_moves_new();
    node->member = conf->manager.name != NULL ? member_new(conf) : NULL;
    node->holder = holder_new(conf, node->state);
    node->api = api_new();
    node->electorate = voter_discovery_new();
    node->fence = fence_new();
    for (size_t i = 0; i < n_journal; i++) {
        const Skein__JournalRecord whole =
            stored_plans_complete_record(journal[i], journal, n_journal);
        exec_load(node->exec, &whole);
        reserve_load(node->reserve, journal[i]);
        voter_wake_load(node->voter_wake, journal[i]);
        manual_moves_load(node->handmade, journal[i]);
        if (node->holder != NULL)
            holder_load(node->holder, journal[i]);
    }
    *ret = node;
    return 0;
}

void node_free(struct node *node)
{
    if (node == NULL)
        return;
    voter_discovery_free(node->electorate);
    fence_free(node->fence);
    api_free(node->api);
    reserve_free(node->reserve);
    voter_wake_free(node->voter_wake);
    manual_moves_free(node->handmade);
    holder_free(node->holder);
    member_free(node->member);
    exec_free(node->exec);
    start_gate_free(node->gate);
    reporter_free(node->reporter);
    leader_free(node->duty);
    state_free(node->state);
    membership_free(node->membership);
    news_done(&node->news);
    detail_parts_done(&node->detail_parts);
    sought_free(node->sought);
    skein__unwanted_copies__free_unpacked(node->unwanted_copies, NULL);
    skein__bmc_turns__free_unpacked(node->bmc.turns, NULL);
    tally_done(&node->tally);
    plan_cache_done(&node->plans);
    refusals_done(&node->refusals);
    view_free(node->view);
    free(node);
}

const struct state *node_state(const struct node *node)
{
    return node->state;
}

const Skein__Vote *node_get_ha_enable_command(const struct node *node)
{
    const Skein__Vote *reported = reporter_get_ha_enable_command(node->reporter);
    return reported != NULL ? reported : ha_consent_vote(state_ha(node->state));
}

bool node_get_ha_enable_command_from_leader(const struct node *node, const Skein__Vote **ret)
{
    *ret = reporter_get_ha_enable_command(node->reporter);
    return reporter_is_synced(node->reporter) && reporter_consent_problem(node->reporter) == NULL;
}

const char *node_get_boot_gate_denial(const struct node *node)
{
    return start_gate_get_boot_denial(node->gate);
}

bool node_vm_inventory_is_synced(const struct node *node)
{
    return reporter_is_synced(node->reporter);
}

const struct hv_clock *node_clock(const struct node *node)
{
    return &node->clock;
}

const struct view *node_view(const struct node *node)
{
    return node->view;
}

void node_find_way(const struct node *node, struct hv_move *move)
{
    view_find_way(node->view, move);
    site_mapping_find_networks(node->conf, node->view, move);
}

const struct settings *node_get_settings(const struct node *node)
{
    return node->conf->settings;
}

const struct view_host *node_own_host(const struct node *node)
{
    return view_find(node->view, node->conf->host);
}

bool node_knows_host(const struct node *node, const char *host)
{
    return view_find(node->view, host) != NULL;
}

const char *node_get_drain_policy(const struct node *node)
{
    if (!leader_leads(node->duty))
        return NULL;
    const struct evaluator *e =
        planning_get_drain_policy_evaluator(leader_get_planning(node->duty));
    return e != NULL ? e->policy : NULL;
}

const char *node_planner(const struct node *node)
{
    return node->leader;
}

uint8_t *node_image(const struct node *node, size_t *ret_len)
{
    Skein__StateImage *image = state_image(node->state);
    uint8_t *bytes = codec_pack(&image->base, ret_len);
    skein__state_image__free_unpacked(image, NULL);
    return bytes;
}

struct api_context node_api_context(const struct node *node, struct step *s)
{
    return (struct api_context){
        .step = s,
        .view = node->view,
        .membership = node->membership,
        .state = node->state,
        .duty = node->duty,
        .exec = node->exec,
        .reserve = node->reserve,
        .reporter = node->reporter,
        .fence = node->fence,
        .leader = node->leader,
        .term = node->term,
        .leader_changed_mono = node->leader_changed_mono,
        .api = node->api,
        .voter_wake = node->voter_wake,
    };
}

struct fence_context node_fence_context(const struct node *node, struct step *s)
{
    const struct ha_consent *consent = step_votes(node->conf, node->conf->host)
                                           ? ha_consent(state_ha(node->state))
                                           : reporter_consent(node->reporter);
    return (struct fence_context){s,       node->view,   node->state,
                                  consent, node->leader, node_get_current_bmc_turns(node, s)};
}

char *node_metrics(struct node *node, struct moment now)
{
    struct effects none = {0};
    struct step s = {.now = now, .conf = node->conf, .out = &none};
    struct buf text = {0};
    s.now.clock = node->clock;
    const struct api_context context = node_api_context(node, &s);
    metrics_render(&context, &node->tally, &text);
    effects_clear(&none);
    return buf_take(&text);
}

json_t *node_status(struct node *node, struct moment now)
{
    struct step s = {.now = now, .conf = node->conf};
    s.now.clock = node->clock;
    const struct api_context context = node_api_context(node, &s);
    return api_status(&context);
}

/* ---- time ---- */

/* The planner looks around all the time; the others have nothing to do but for what they began. */
static bool is_busy(const struct node *node)
{
    return leader_leads(node->duty) || exec_waits(node->exec) || reserve_waits(node->reserve) ||
           start_gate_waits(node->gate) || api_waits(node->api) ||
           voter_discovery_waits(node->electorate, node->conf) || fence_waits(node->fence);
}

msec node_deadline(const struct node *node, msec now)
{
    if (is_busy(node))
        return now;
    msec due = MIN(membership_deadline(node->membership), node->summary_at);
    due = MIN(due, node_manager_deadline(node));
    due = MIN(due, reporter_deadline(node->reporter));
    due = MIN(due, voter_wake_deadline(node->voter_wake));
    if (node->changed)
        due = MIN(due, node->look_at);
    if (node->observing == 0)
        due = MIN(due, node->observe_at);
    return MAX(due, now);
}

/* ---- events ---- */

static void tick(struct node *node, struct step *s)
{
    struct api_context context = node_api_context(node, s);
    if (s->now.mono >= node->tidy_at) {
        node->tidy_at = s->now.mono + HA_TIDY_EVERY_MS;
        state_tidy(node->state);
        plan_cache_expire(&node->plans, s->now.mono);
    }
    if (node->hosts_index != state_index(node->state)) {
        node->hosts_index = state_index(node->state);
        host_records_update_view(node->state, node->conf->host, node->view);
    }
    membership_tick(node->membership, s);
    voter_discovery_tick(node->electorate, s, node->leader[0] != '\0');
    if (voter_wake_tick(node->voter_wake, s, node->leader)) {
        node->observe_at = s->now.mono; /* renews this host's own summary in the view */
        node_tell_at_once(node, s);
    }
    node_observe_and_tell(node, s);
    node_manager_tick(node, s);
    fence_tick(node->fence, node_fence_context(node, s));
    reporter_tick(node->reporter, s);
    start_gate_tick(node->gate, s);
    /* A VM cannot be shut down while it migrates, and a shutdown may have only a battery's time. */
    if (start_gate_is_stopping_vms(node->gate))
        exec_cancel_migrations(node->exec, s, "the cluster is shutting down");
    reserve_tick(node->reserve, s);
    exec_arrivals(node->exec, reserve_count(node->reserve));
    exec_tick(node->exec, s);
    leader_tick(node->duty, s, node->view, node->state);
    api_tick(node->api, &context);
    effect_refusals_due(s, &node->refusals);
}

static void tell_applied(struct node *node, struct step *s)
{
    leader_applied(node->duty, s, node->state, state_last(node->state));
    fence_applied(node->fence, node_fence_context(node, s), state_last(node->state));
    reporter_revision(node->reporter, ha_revision(state_ha(node->state), s->conf->host));
    node->changed = true;
}

static void trace_refusal(struct step *s, const struct event *event, const struct err *err)
{
    effect_trace(s, "entry %llu refused: %s", (unsigned long long)event->index, err->msg);
}

/* The state has accepted the batch, so it also accepts each of its commands. */
static void apply_batch(struct node *node, struct step *s, const struct event *event)
{
    _cleanup_(batch_freep) struct batch *batch = state_take_batch(node->state);
    Skein__EnvelopePut put = *event->entry->envelope;
    Skein__Entry entry = *event->entry;
    entry.envelope = &put;
    for (size_t i = 0; i < batch->n; i++) {
        struct err err = {0};
        batch_put_part(batch, i, &put);
        if (state_apply_part(node->state, &entry, &batch->commands[i], event->index, event->term,
                             &err) < 0)
            trace_refusal(s, event, &err);
        tell_applied(node, s);
    }
}

static void applied(struct node *node, struct step *s, const struct event *event)
{
    struct err err = {0};
    if (state_apply(node->state, event->entry, event->index, event->term, &err) < 0) {
        trace_refusal(s, event, &err);
    } else if (batch_is_entry(event->entry)) {
        apply_batch(node, s, event);
        return;
    }
    tell_applied(node, s);
}

/* Committed is not yet accepted: what the state refused when it was applied is the answer. */
static void proposed(struct node *node, struct step *s, const struct event *event)
{
    struct api_context context = node_api_context(node, s);
    const struct state_change *last = state_last(node->state);
    const struct err *err = &event->err;
    if (err->code == ERR_OK && last->index == event->index && last->kind == STATE_REFUSED)
        err = &last->err;
    if (token_owner(event->token) == OWNER_LEADER)
        leader_proposed(node->duty, s, node->state, event->token, err);
    else if (token_owner(event->token) == OWNER_API)
        api_proposed(node->api, &context, event->token, err);
    if (term_has_proposal_backlog(leader_get_term(node->duty)))
        return; /* Raft commits entries in groups, and one pass over the plans serves them all */
    if (err->code == ERR_OK && needs_is_recovering(leader_get_needs(node->duty), s, node->state))
        leader_tick(node->duty, s, node->view, node->state);
    else if (err->code == ERR_OK)
        driver_start_next_migration(leader_get_driver(node->duty), s, node->view, node->state);
}

static void hypervisor_answered(struct node *node, struct step *s, const struct hv_result *result)
{
    if (token_owner(result->job) == OWNER_EXEC)
        exec_hv(node->exec, s, result);
    else if (token_owner(result->job) == OWNER_RESERVE)
        reserve_hv(node->reserve, s, result);
    else if (token_owner(result->job) == OWNER_LEADER)
        leader_hv(node->duty, s, result);
    else if (token_owner(result->job) == OWNER_MANAGER && node->holder != NULL)
        holder_hv(node->holder, s, result);
    else if (token_owner(result->job) == OWNER_FENCE)
        fence_hv(node->fence, node_fence_context(node, s), result);
    else if (token_owner(result->job) == OWNER_INVENTORY)
        reporter_hv(node->reporter, s, result);
    else if (token_owner(result->job) == OWNER_GATE)
        start_gate_hv(node->gate, s, result);
    else if (token_owner(result->job) == OWNER_VOTER_WAKE)
        voter_wake_hv(node->voter_wake, s, result);
    else if (result->job == node->observing)
        node_own_observed(node, s, result);
}

static void restored(struct node *node, struct step *s, const struct event *event)
{
    struct err err = {0};
    if (state_restore(node->state, event->image, &err) < 0)
        effect_trace(s, "state image refused: %s", err.msg);
    reporter_revision(node->reporter, ha_revision(state_ha(node->state), s->conf->host));
    node->changed = true;
}

/* Others than before vote: everybody is told at once that there are. */
static void voters_changed(struct node *node, struct step *s)
{
    bool known = node->voters != 0;
    voter_discovery_changed(node->electorate, s);
    state_voters_changed(node->state);
    /* A voter's log overwrites what the last bulletin said, so an equal one is news again. */
    memset(node->bulletin, 0, sizeof node->bulletin);
    membership_voters(node->membership, s);
    if (known && node->voters != s->conf->group.number)
        node_tell_at_once(node, s);
    node->voters = s->conf->group.number;
}

size_t node_count_actions(const struct node *node)
{
    return exec_active(node->exec) + reserve_count(node->reserve);
}

static void dispatch(struct node *node, struct step *s, const struct event *event)
{
    struct api_context context = node_api_context(node, s);
    switch (event->kind) {
    case EVENT_TICK:
        tick(node, s);
        break;
    case EVENT_PEER_UP:
        view_peer(node->view, event->host, true, s->now);
        membership_peer(node->membership, s, event->host, true);
        node_announce_leader(node, s, event->host);
        node_send_capability(node, s, event->host);
        break;
    case EVENT_PEER_DOWN:
        view_peer(node->view, event->host, false, s->now);
        membership_peer(node->membership, s, event->host, false);
        break;
    case EVENT_NEWER:
        membership_newer(node->membership, s, event->incarnation);
        break;
    case EVENT_FRAME:
        node_frame_received(node, s, event->host, event->frame);
        break;
    case EVENT_ROLE:
        node_set_leader(node, s, event->term, event->leader);
        for (size_t i = 0; i < view_count(node->view); i++)
            if (view_has_connection(view_at(node->view, i)))
                node_announce_leader(node, s, view_at(node->view, i)->name);
        break;
    case EVENT_APPLIED:
        applied(node, s, event);
        break;
    case EVENT_RESTORED:
        restored(node, s, event);
        break;
    case EVENT_PROPOSED:
        proposed(node, s, event);
        break;
    case EVENT_HV:
        hypervisor_answered(node, s, event->result);
        break;
    case EVENT_EVALUATED:
        if (api_on_preview_result(node->api, &context, event->token, &event->err, event->evaluated))
            break;
        if (token_owner(event->token) == OWNER_API)
            api_evaluated(node->api, &context, event->token, &event->err, event->evaluated);
        else
            leader_evaluated(node->duty, s, node->view, node->state, event->token, &event->err,
                             event->evaluated);
        driver_start_next_migration(leader_get_driver(node->duty), s, node->view, node->state);
        break;
    case EVENT_TASK:
        event->task->finish(event->task->context, s, &event->err, event->task_result);
        break;
    case EVENT_API:
        if (start_gate_is_token(event->token) && !text_is(event->call->method, "GET"))
            start_gate_ask(node->gate, s, event->token, event->call, node->leader[0] != '\0');
        else
            api_call(node->api, &context, event->token, event->call);
        break;
    case EVENT_CHANGED:
        node->observe_at =
            MIN(node->observe_at,
                s->now.mono + (node_count_actions(node) > 1 ? BUSY_DELAY_MS : CHANGED_DELAY_MS));
        break;
    case EVENT_VOTERS:
        voters_changed(node, s);
        break;
    case EVENT_RESIGN:
        leader_resign(node->duty, s, node->view, node->state);
        break;
    case EVENT_LEAVE:
        exec_leave(node->exec, s);
        membership_leave(node->membership, s);
        break;
    }
}

/* Goodbye before it sleeps, so that nobody takes it for dead; and back. */
static void follow_sleep(struct node *node, struct step *s)
{
    bool away = exec_is_away(node->exec);
    if (away == node->away)
        return;
    node->away = away;
    if (away) {
        node_tell_at_once(node, s);
        membership_leave(node->membership, s);
    } else {
        membership_return(node->membership, s);
        node->look_at = node->observe_at = s->now.mono;
    }
}

/* What a module sends to its own host comes back as a frame, without a network. Returns the frame
 * taken out of the effects, or NULL when there is none from index *i on. */
static Skein__Frame *take_own(const struct node *node, struct effects *out, size_t *i)
{
    for (; *i < out->n; (*i)++) {
        struct effect *e = &out->items[*i];
        if (e->kind != EFFECT_SEND || strcmp(e->key, node->conf->host) != 0)
            continue;
        Skein__Frame *frame = skein__frame__unpack(NULL, e->len, e->data);
        REQUIRE(frame != NULL);
        free(e->key);
        free(e->data);
        memmove(e, e + 1, (out->n - *i - 1) * sizeof *e);
        out->n--;
        return frame;
    }
    return NULL;
}

json_t *node_week(const struct node *node, int64_t *seen)
{
    return view_week(node->view, seen);
}

void node_week_take(struct node *node, const json_t *week)
{
    view_week_take(node->view, week);
}

json_t *node_hosts(const struct node *node, struct moment now)
{
    return view_hosts(node->view, node->conf->host, now);
}

void node_hosts_take(struct node *node, const json_t *hosts)
{
    view_recall(node->view, hosts);
}

void node_set_peer_version(struct node *node, const char *host, const char *version)
{
    agent_versions_set(node->view, host, version);
}

int node_admit_peer(struct node *node, const char *host, const char *version, msec mono,
                    struct err *err)
{
    int rc = agent_versions_check_peer(host, version, state_cluster_version(node->state), err);
    if (rc < 0)
        agent_versions_note_refusal(node->view, host, err->msg, mono);
    return rc;
}

void node_forget_host(struct node *node, const char *host)
{
    /* A recorded member stays until the leader has recorded its removal. */
    if (state_host_status(node->state, host) != NULL && !state_host_is_removed(node->state, host))
        view_mark_revoked(node->view, host);
    else
        view_forget(node->view, host);
}

void node_step(struct node *node, const struct event *event, struct moment now, struct effects *out)
{
    struct step s = {
        .now = now,
        .conf = node->conf,
        .cluster_version = state_cluster_version(node->state),
        .out = out,
        .rng = &node->rng,
        .next_token = &node->next_token,
        .plans = &node->plans,
        .refusals = event->kind == EVENT_FRAME || event->kind == EVENT_API ? &node->refusals : NULL,
    };
    s.now.clock = node->clock;
    size_t seen = out->n, first = seen;
    size_t arrivals = reserve_count(node->reserve);
    bool busy = is_busy(node), had_actions = node_count_actions(node) > 0;
    dispatch(node, &s, event);
    if (reserve_count(node->reserve) < arrivals || (had_actions && node_count_actions(node) == 0)) {
        node->observe_at = now.mono; /* the leader waits for the result of the action */
        node_observe_and_tell(node, &s);
    }
    node->changed |= busy != is_busy(node);
    Skein__Frame *own;
    while ((own = take_own(node, out, &seen)) != NULL) {
        node_frame_received(node, &s, node->conf->host, own);
        skein__frame__free_unpacked(own, NULL);
    }
    follow_sleep(node, &s);
    if (node->named[0] != '\0') /* not while the membership is at work */
        membership_reach(node->membership, &s, node->named);
    node->named[0] = '\0';
    for (size_t i = first; i < out->n; i++) {
        if (out->items[i].kind == EFFECT_SEND && !out->items[i].gossip)
            membership_reach(node->membership, &s, out->items[i].key);
        if (out->items[i].kind == EFFECT_AUDIT)
            tally_record(&node->tally, out->items[i].record);
    }
}
