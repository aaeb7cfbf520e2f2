/* node_own.c - this host: observed, completed, told. */
#include "agent/core/execution/guest_check.h"
#include "agent/core/fleet/history.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/wake_on_lan.h"
#include "agent/core/leader/upgrade.h"
#include "agent/core/node_priv.h"
#include "agent/core/orders/tags.h"
#include "planner/core/model/policy_text.h"
#include "proto/codec.h"

#define LOOK_EVERY_MS 1000   /* while this host does something: has it become important? */
#define OBSERVE_PAUSE_MS 100 /* minimum interval between two polls of the hypervisor */
#define RELAYED_HOSTS_MIN 8  /* fewer hosts are all linked with each other */
#define CLOCK_SLACK_MS 500   /* real time */

static void complete_clock(const struct node *node, const struct step *s,
                           Skein__HostSummary *summary)
{
    msec apart;
    CODEC_SET(summary, told_at_ms, (uint64_t)s->now.wall);
    summary->has_clock_offset_ms = skew_known(&node->skew, node->leader, &apart);
    if (summary->has_clock_offset_ms)
        summary->clock_offset_ms = (int32_t)MAX(MIN(apart, (msec)INT32_MAX), (msec)INT32_MIN);
}

static void complete_summary(struct node *node, struct step *s, Skein__HostSummary *summary)
{
    complete_clock(node, s, summary);
    CODEC_SET(summary, incarnation, membership_incarnation(node->membership, s->conf));
    CODEC_SET(summary, sequence, ++node->sequence);
    CODEC_SET(summary, state,
              membership_cloned(node->membership, s->conf) ? SKEIN__HOST_STATE__HOST_QUARANTINE
              : exec_is_sleeping(node->exec)
                  ? SKEIN__HOST_STATE__HOST_STANDBY
                  : admin_host_state(state_admin(node->state), s->conf->host));
    summary->has_shuts_down = summary->shuts_down = s->conf->shuts_down;
    if (summary->shuts_down && summary->state <= SKEIN__HOST_STATE__HOST_CORDONED)
        summary->state = SKEIN__HOST_STATE__HOST_DRAINING; /* which is told at once */
    CODEC_SET(summary, in_flight, (uint32_t)node_count_actions(node));
    reports_put_hypervisor_state(summary, node->hypervisor_responds);
    if (!node->hypervisor_responds && (!node->poll_failed || node->hypervisor_busy))
        CODEC_SET(summary, hypervisor_busy, 1);
    replace_copy(&summary->wakes_voter, voter_wake_get_sleeper(node->voter_wake));
    replace_copy(&summary->hung_mount, null_if_empty(node->hung_mount));
    if (!summary->has_observed_at_ms)
        CODEC_SET(summary, observed_at_ms, (uint64_t)s->now.wall);
    summary->has_voters = s->conf->group.number != 0;
    summary->voters = s->conf->begins ? 0 : s->conf->group.number;
    summary->has_trust = s->conf->trust_number != 0;
    summary->trust = s->conf->trust_number;
    summary->has_trust_digest = s->conf->trust_digest != 0;
    summary->trust_digest = s->conf->trust_digest;
    summary->has_renewed = summary->has_trust;
    summary->renewed = s->conf->renewed;
    if (node->leader[0] != '\0' && summary->planner == NULL) {
        summary->planner = xstrdup(node->leader);
        CODEC_SET(summary, term, node->term);
    }
}

/* The line that ends went from its beginning to where it was seen last. */
static void remember_clock(struct node *node)
{
    struct hv_past *past = &node->past;
    const struct hv_clock *clock = &node->clock;
    size_t kept = ARRAY_SIZE(past->corners) - 2;
    if (clock->speed_milli == 0)
        return;
    msec seen = hv_clock_at(clock, node->clock_agreed);
    memmove(&past->corners[2], &past->corners[0], kept * sizeof past->corners[0]);
    past->corners[0].wall = node->clock_agreed;
    past->corners[0].world = seen;
    past->corners[1].wall = clock->wall;
    past->corners[1].world = clock->world;
    past->n = MIN(past->n + 2, (unsigned)ARRAY_SIZE(past->corners));
}

/* An answer says the world's time a little late, by what it took to come. A clock that wavers would
 * be worse than one that is a little off: the first is kept as long as it agrees. */
static void follow_clock(struct node *node, const struct hv_clock *seen)
{
    struct hv_clock *clock = &node->clock;
    int64_t off = sat_sub(hv_clock_at(clock, seen->wall), seen->world);
    int64_t slack = hv_clock_span(seen, CLOCK_SLACK_MS);
    bool has_changed = clock->speed_milli != seen->speed_milli || clock->ends_at != seen->ends_at;
    /* A restarted agent needs the earlier speeds for the times of stored plans. */
    if (clock->speed_milli == 0 && seen->past != NULL)
        node->past = *seen->past;
    if (has_changed || off > slack || off < -slack) {
        remember_clock(node);
        *clock = *seen;
        clock->past = &node->past;
    }
    node->clock_agreed = seen->wall;
}

/* The leader needs each host's protocol version, but a capability requires a working hypervisor.
 * This sends the version alone, in a capability without a host. */
static void send_protocol_version(struct step *s, const char *to)
{
    Skein__HostCapability version = SKEIN__HOST_CAPABILITY__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    CODEC_SET(&version, speaks, upgrade_get_own_version(s->conf));
    frame.kind_case = SKEIN__FRAME__KIND_CAPABILITY;
    frame.capability = &version;
    effect_send(s, to, &frame);
}

void node_send_capability(const struct node *node, struct step *s, const char *to)
{
    const struct view_host *own = view_find(node->view, s->conf->host);
    if (own == NULL || own->capability == NULL) {
        send_protocol_version(s, to);
        return;
    }
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_CAPABILITY;
    frame.capability = (Skein__HostCapability *)own->capability;
    effect_send(s, to, &frame);
}

/* Links that were there before the first observation brought none. */
static void send_capability_to_all(const struct node *node, struct step *s)
{
    FOR_EACH_VIEW_HOST (host, node->view)
        if (view_has_connection(host))
            node_send_capability(node, s, host->name);
}

static void send_protocol_version_to_all(struct node *node, struct step *s)
{
    view_protocol_version(node->view, s->conf->host, upgrade_get_own_version(s->conf));
    FOR_EACH_VIEW_HOST (host, node->view)
        if (view_has_connection(host))
            send_protocol_version(s, host->name);
}

Skein__HostSummary *node_own_summary(struct node *node, struct step *s)
{
    const struct view_host *own = view_find(node->view, s->conf->host);
    bool known = own != NULL && own->summary != NULL && node->hypervisor_responds;
    Skein__HostSummary *summary = (Skein__HostSummary *)codec_copy(
        known ? &own->summary->base : &s->conf->own->summary->base);
    free(TAKE_PTR(summary->planner));
    complete_summary(node, s, summary);
    return summary;
}

/* The voters compare their clocks with the leader's summary, and the leader resigns if they differ.
 * Time that a relayed summary spends in the input queues of busy hosts would look like that. */
static void send_summary_to_voters(const struct node *node, struct step *s,
                                   const Skein__HostSummary *summary)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    if (!leader_leads(node->duty) || membership_alive(node->membership) < RELAYED_HOSTS_MIN)
        return;
    frame.kind_case = SKEIN__FRAME__KIND_SUMMARY;
    frame.summary = (Skein__HostSummary *)summary;
    for (size_t i = 0; i < s->conf->n_voters; i++)
        if (strcmp(s->conf->voters[i], s->conf->host) != 0)
            effect_gossip(s, s->conf->voters[i], &frame);
}

static void tell_summary(struct node *node, struct step *s, const Skein__HostSummary *summary,
                         bool urgent)
{
    /* Not all hosts at the same moment, though all were started at once. */
    msec early = (msec)(step_random(s) % (uint64_t)(s->conf->summary_every / 8 + 1));
    node->summary_at = s->now.mono + s->conf->summary_every - early;
    news_told(&node->news, summary, urgent, s->now.mono);
    membership_tell(node->membership, s, summary, urgent);
    send_summary_to_voters(node, s, summary);
    /* Without observations, this host would take itself for unreachable. */
    if (node->poll_failed)
        view_own_summary(node->view, summary, s->now);
}

/* At once what is important, the rest when it is due. */
static void tell_everybody(struct node *node, struct step *s)
{
    bool due = s->now.mono >= node->summary_at;
    Skein__HostSummary *summary = node_own_summary(node, s);
    bool urgent = news_is_important(&node->news, summary, s->now.mono);
    if (urgent || due)
        tell_summary(node, s, summary, urgent);
    skein__host_summary__free_unpacked(summary, NULL);
}

void node_tell_at_once(struct node *node, struct step *s)
{
    Skein__HostSummary *summary = node_own_summary(node, s);
    tell_summary(node, s, summary, true);
    skein__host_summary__free_unpacked(summary, NULL);
}

static bool should_send_detail(const struct node *node, const struct step *s)
{
    const struct view_host *own = view_find(node->view, s->conf->host);
    return own != NULL && own->summary != NULL && node->leader[0] != '\0' &&
           strcmp(node->leader, s->conf->host) != 0 && node->hypervisor_responds;
}

/* To the planner: when something changed beyond the deadband, or it was told long ago. */
static void send_detail(struct node *node, struct step *s)
{
    const struct view_host *own = view_find(node->view, s->conf->host);
    if (!should_send_detail(node, s))
        return;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = *own->summary;
    CODEC_SET(&summary, told_at_ms, (uint64_t)s->now.wall); /* it shows the list's age */
    detail.summary = &summary;
    detail.capability = (Skein__HostCapability *)own->capability;
    detail.n_vms = own->n_vms;
    detail.vms = (Skein__VmDetail **)own->vms;
    detail.has_partial = detail.partial = view_list_is_partial(own);
    size_t members = membership_alive(node->membership);
    if (!news_detail_is_due(&node->news, &detail, node->leader, members, s->now.mono))
        return;
    _cleanup_(freep) uint32_t *idle_s = xcalloc(own->n_vms + 1, sizeof *idle_s);
    _cleanup_(freep) protobuf_c_boolean *is_exact = xcalloc(own->n_vms + 1, sizeof *is_exact);
    for (size_t i = 0; i < own->n_vms; i++) {
        struct idle_time idle = history_get_idle_time(view_get_history(node->view),
                                                      own->vms[i]->uuid, moment_world(&s->now));
        idle_s[i] = (uint32_t)MIN(idle.length / 1000, (msec)UINT32_MAX);
        is_exact[i] = idle.is_exact;
    }
    detail.n_idle_s = detail.n_idle_is_exact = own->n_vms;
    detail.idle_s = idle_s;
    detail.idle_is_exact = is_exact;
    detail_parts_send(&node->detail_parts, s, node->leader, &detail);
}

static void tell(struct node *node, struct step *s)
{
    node->look_at = s->now.mono + LOOK_EVERY_MS;
    view_set_own_domain(node->view, s->conf);
    view_apply_failure_domains(node->view, s->conf->settings);
    tell_everybody(node, s);
    /* What was important a moment ago may be followed by more, which is paced. */
    node->changed = s->now.mono - node->news.urgent_at < LOOK_EVERY_MS;
    if (s->now.mono < node->detail_at)
        return;
    node->detail_at = s->now.mono + s->conf->detail_every;
    send_detail(node, s);
}

void node_take_sought(struct node *node, const struct step *s, const Skein__Sought *sought)
{
    bool any = sought->n_paths > 0 && sought->n_paths <= SOUGHT_MAX;
    if (any && sought_has_more(sought, node->sought)) { /* people may be about to approve a move */
        node->to_seek = true;
        node->observe_at = s->now.mono;
    }
    sought_free(node->sought);
    node->sought = any ? CODEC_COPY(sought) : NULL;
}

/* The planner tells all hosts when it has changed. */
static void renew_sought(struct node *node, struct step *s)
{
    Skein__Sought *now = sought_gather(node->view, state_ha(node->state));
    if (node->sought != NULL ? !codec_equal(&now->base, &node->sought->base) : now->n_paths > 0) {
        node_take_sought(node, s, now);
        FOR_EACH_VIEW_HOST (host, node->view)
            if (view_linked(host) && strcmp(host->name, s->conf->host) != 0)
                sought_send(s, host->name, now);
    }
    sought_free(now);
}

void node_note_sought(struct node *node, struct step *s, const Skein__HostDetail *detail)
{
    if (strcmp(node->leader, s->conf->host) == 0 &&
        sought_lacks(node->sought, detail->vms, detail->n_vms))
        renew_sought(node, s);
}

/* Has a VM arrived, left or changed its state? Both lists are sorted by UUID. */
static bool vms_changed(const struct view_host *before, const Skein__HostDetail *now)
{
    for (size_t i = 0; i < MIN(before->n_vms, now->n_vms); i++)
        if (before->vms[i]->state != now->vms[i]->state)
            return true;
    return before->n_vms != now->n_vms;
}

/* A command that has just kept or deleted a file should find that in the leader's list. */
static bool files_changed(const Skein__HostCapability *before, const Skein__HostCapability *now)
{
    return before->n_kept_copies != now->n_kept_copies || before->n_leftovers != now->n_leftovers;
}

static void take_detail(struct node *node, struct step *s, const struct hv_result *result)
{
    follow_clock(node, &result->clock);
    Skein__HostDetail *detail = step_own_detail(s, result->detail);
    if (detail->capability != NULL && detail->summary != NULL) {
        const struct view_host *before = view_find(node->view, s->conf->host);
        bool first = before == NULL || before->capability == NULL;
        /* A source needs its destination's current version to decide about post-copy. */
        bool has_other_libvirt = !first && strcmp(or_empty(before->capability->libvirt),
                                                  or_empty(detail->capability->libvirt)) != 0;
        if (node->member != NULL)
            member_lay_over(node->member, s, detail);
        manual_moves_look(node->handmade, s, view_has_list(before) ? before : NULL, node->reserve,
                          detail);
        if (!first && vms_changed(before, detail))
            node->detail_at = s->now.mono; /* until then, the leader has the VM on the wrong host */
        if (!first && files_changed(before->capability, detail->capability))
            node->detail_at = s->now.mono;
        wake_on_lan_apply(s->conf->settings, s->conf->host, detail->capability);
        guest_check_report(node->exec, s->now.wall, detail->capability);
        complete_summary(node, s, detail->summary);
        view_detail(node->view, detail, s->now, true);
        if (!detail->partial) /* otherwise, the claim of a VM that is starting would be released */
            reporter_observed(node->reporter, s);
        if (first || has_other_libvirt)
            send_capability_to_all(node, s);
        else if (node->seeking && should_send_detail(node, s))
            node_send_capability(node, s, node->leader);
        node_note_sought(node, s, detail);
    }
    skein__host_detail__free_unpacked(detail, NULL);
}

void node_own_observed(struct node *node, struct step *s, const struct hv_result *result)
{
    node->observing = 0;
    /* Poll again soon if an event arrived during this poll, which may have missed the change. */
    msec pause = MAX(node->observe_at - s->now.mono, (msec)OBSERVE_PAUSE_MS);
    node->observe_at = s->now.mono + (node->to_seek ? 0 : MIN(pause, s->conf->observe_every));
    bool ok = result->err.code == ERR_OK && result->detail != NULL;
    if (!ok && !node->poll_failed)
        effect_notice(s, "cannot query the hypervisor: %s", result->err.msg);
    else if (ok && node->poll_failed)
        effect_notice(s, "the hypervisor responds again");
    node->poll_failed = !ok;
    node->hypervisor_responds = ok;
    node->hypervisor_busy = strcmp(result->err.cause, "HYPERVISOR_BUSY") == 0;
    memcpy(node->hung_mount, result->hung_mount, sizeof node->hung_mount);
    if (ok)
        take_detail(node, s, result);
    else
        send_protocol_version_to_all(node, s);
    if (node->confirms_order)
        node_tell_at_once(node, s);
    tell(node, s); /* now, so that nobody wakes for it */
}

static bool reads_day(const char *name, const Skein__PolicyVersion *version)
{
    return version != NULL &&
           policy_text_reads_day(name, (const char *)version->source.data, version->source.len);
}

/* Passes the archive's last day to the view, if that day or the policies have changed. */
static void update_day_history(struct node *node)
{
    const struct library *library = state_library(node->state);
    json_t *day = node->conf->day_history;
    bool is_read = false;
    if (day == view_get_day(node->view) && node->day_generation == library_generation(library))
        return;
    node->day_generation = library_generation(library);
    Skein__PolicyRecord *const *records = NULL;
    size_t n_records = library_records(library, &records);
    for (size_t i = 0; day != NULL && i < n_records; i++) {
        const Skein__PolicyRecord *r = records[i];
        is_read |= reads_day(r->name, r->active) || reads_day(r->name, r->shadow);
    }
    view_set_day(node->view, day, is_read);
}

/* A drain or a removal ends only on a poll that began after its order, so the host polls at once.
 */
static bool has_new_order(const struct node *node, const struct step *s, uint64_t *ret_since)
{
    const struct admin *admin = state_admin(node->state);
    *ret_since = 0;
    if (admin_drains(admin, s->conf->host))
        *ret_since = admin_host(admin, s->conf->host)->since_ms;
    return *ret_since != 0 && *ret_since != node->order_since;
}

void node_observe_and_tell(struct node *node, struct step *s)
{
    update_day_history(node);
    node_give_bmc_turns(node, s);
    node_judge_kept_copies(node, s);
    uint64_t order_since;
    bool confirms_order = has_new_order(node, s, &order_since);
    if (node->observing == 0 && (s->now.mono >= node->observe_at || confirms_order)) {
        node->order_since = order_since;
        node->confirms_order = confirms_order;
        Skein__SensorSettings sensors = tags_get_sensor_settings(s->conf->settings, s->conf->host);
        struct hv_job job = {.kind = HV_OBSERVE, .sensors = CODEC_COPY(&sensors)};
        if (strcmp(node->leader, s->conf->host) == 0)
            renew_sought(node, s);
        if (node->sought != NULL)
            job.sought = CODEC_COPY(node->sought);
        job.unwanted = TAKE_PTR(node->unwanted_copies);
        job.bmc_turns = node_use_bmc_turns(node, s);
        node->seeking = node->to_seek;
        node->to_seek = false;
        node->observe_at = INT64_MAX; /* an event during this poll sets an earlier time */
        reporter_observation_begins(node->reporter);
        node->observing = effect_job(s, OWNER_NODE, &job);
    }
    if (s->now.mono >= node->look_at || s->now.mono >= node->summary_at)
        tell(node, s);
}
