#include "agent/core/fleet/view.h"

#include "agent/core/fleet/history.h"
#include "agent/core/fleet/trend.h"
#include "agent/core/fleet/view_priv.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/fleet/vm_index.h"
#include "agent/core/orders/tags.h"
#include "planner/core/model/profile.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/json_read.h"

/* Temperatures of machines that work, in thousandths of a degree: a sensor that says 0, -3, 150 or
 * 900 is broken or not connected. */
#define TEMPERATURE_ABOVE 0
#define TEMPERATURE_BELOW 150000
#define TREND_LIMIT 100000 /* per minute; beyond it a sensor jumps, no machine heats */

/* A life that is older by its clock is believed when the newer one has been silent for this long:
 * a host whose clock was set back and that was then restarted must not be ignored for ever. Links
 * do not hold messages back this long. */
#define VIEW_FORGET 30000

/* The fleet's load is looked at once a minute of the world's time, over what was heard of hosts
 * this lately; not in the first minutes of a life, in which some were not heard of yet. */
#define LOAD_EVERY 60000
#define LOAD_FRESH 60000
#define LOAD_AFTER 120000

/* A small cluster's thermal states follow every report. A large cluster's are updated on a timer.
 */
#define THERMAL_EAGER_HOSTS 64
#define THERMAL_EVERY 1000
#define THERMAL_EVERY_PER_HOST 3

struct view *view_new(void)
{
    struct view *view = xcalloc(1, sizeof *view);
    view->history = history_new();
    profile_init(&view->profile);
    return view;
}

static void copy_day_of_subset(struct view *subset, const struct view *view)
{
    json_t *hosts = json_object();
    FOR_EACH_VIEW_HOST (host, subset)
        json_object_set(hosts, host->name,
                        json_object_get(json_object_get(view->day, "hosts"), host->name));
    subset->day = json_copy(view->day);
    subset->policies_read_day = true;
    json_object_set_new(subset->day, "hosts", hosts);
}

struct view *view_subset(const struct view *view, const bool *wanted, bool with_history)
{
    struct view *subset = view_new();
    subset->is_subset = true;
    subset->index = view->index;
    subset->profile = view->profile;
    subset->entries = xcalloc(view->n + 1, sizeof(struct entry *));
    for (size_t i = 0; i < view->n; i++)
        if (wanted[i])
            subset->entries[subset->n++] = view->entries[i];
    for (size_t i = 0; with_history && i < subset->n; i++) {
        const struct view_host *host = &subset->entries[i]->host;
        history_copy_host(subset->history, view->history, host->name);
        for (size_t k = 0; k < host->n_vms; k++)
            if (host->vms[k]->uuid != NULL)
                history_copy_vm(subset->history, view->history, host->vms[k]->uuid);
    }
    if (with_history && view->policies_read_day)
        copy_day_of_subset(subset, view);
    return subset;
}

static void entry_free(struct view *view, struct entry *e)
{
    vm_index_remove_host(&view->index, e->copies, e->host.n_vms);
    view_thermal_clear(&e->host);
    free(e->host.incoming);
    skein__host_summary__free_unpacked(e->summary, NULL);
    skein__host_capability__free_unpacked(e->capability, NULL);
    skein__host_detail__free_unpacked(e->detail, NULL);
    free(e->name);
    free(e->domain);
    free(e->signed_domain);
    free(e->agent_version);
    free(e->evidence.runs_since);
    free(e->evidence.active_since);
    free(e);
}

void view_free(struct view *view)
{
    if (view == NULL)
        return;
    for (size_t i = 0; i < view->n && !view->is_subset; i++)
        entry_free(view, view->entries[i]);
    history_free(view->history);
    json_decref(view->day);
    json_decref(view->recalled);
    json_decref(view->refusals);
    free(view->entries);
    free(view);
}

/* Where name is, or where it would stand. */
size_t view_find_entry_index(const struct view *view, const char *name, bool *ret_found)
{
    size_t at = LOWER_BOUND(i, view->n, strcmp(view->entries[i]->name, name) < 0);
    *ret_found = at < view->n && strcmp(view->entries[at]->name, name) == 0;
    return at;
}

struct entry *view_get_entry(struct view *view, const char *name)
{
    bool found;
    size_t at = view_find_entry_index(view, name, &found);
    if (found)
        return view->entries[at];
    struct entry *e = xcalloc(1, sizeof *e);
    ARRAY_INSERT(view->entries, view->n, view->cap, at, e);
    e->name = xstrdup(name);
    e->host.name = e->name;
    e->host.evidence = &e->evidence;
    e->evidence.view = view;
    e->evidence.added_mono = view->last_mono;
    return e;
}

/* Is a message of this stamp newer than what is there? */
static bool stamp_advance(struct stamp *have, uint64_t incarnation, uint64_t sequence,
                          struct moment now, bool own)
{
    bool newer = incarnation > have->incarnation ||
                 (incarnation == have->incarnation && sequence > have->sequence);
    bool forgotten = incarnation != have->incarnation && now.mono - have->mono > VIEW_FORGET;
    if (have->mono != 0 && !newer && !forgotten && !own)
        return false;
    *have = (struct stamp){incarnation, sequence, MAX(now.mono, (msec)1)};
    return true;
}

static void keep_plausible(protobuf_c_boolean *has, int32_t value)
{
    if (value <= TEMPERATURE_ABOVE || value >= TEMPERATURE_BELOW)
        *has = 0;
}

static void summary_sanitize(Skein__HostSummary *s)
{
    keep_plausible(&s->has_inlet_millicelsius, s->inlet_millicelsius);
    keep_plausible(&s->has_inlet_max_millicelsius, s->inlet_max_millicelsius);
    keep_plausible(&s->has_outlet_millicelsius, s->outlet_millicelsius);
    keep_plausible(&s->has_cpu_millicelsius, s->cpu_millicelsius);
    keep_plausible(&s->has_cpu_max_millicelsius, s->cpu_max_millicelsius);
    if (s->trend_millicelsius_per_min > TREND_LIMIT || s->trend_millicelsius_per_min < -TREND_LIMIT)
        s->has_trend_millicelsius_per_min = 0;
}

/* What all hosts together use, in millicores; unknown where one of them does not say. Hosts that
 * nothing was heard of lately are taken for off. */
static milli fleet_load(const struct view *view, struct moment now)
{
    milli sum = QUANTITY_UNKNOWN;
    for (size_t i = 0; i < view->n; i++) {
        const struct view_host *h = &view->entries[i]->host;
        if (!view_was_heard_within(h, now, LOAD_FRESH) || h->evidence->gone ||
            (h->summary->has_state && h->summary->state == SKEIN__HOST_STATE__HOST_STANDBY))
            continue;
        if (!h->summary->has_used_millicores)
            return QUANTITY_UNKNOWN;
        sum = sat_add(MAX(sum, (milli)0), h->summary->used_millicores);
    }
    return sum;
}

static void load_look(struct view *view, struct moment now)
{
    msec world = moment_world(&now);
    if (now.mono - view->first_mono < LOAD_AFTER ||
        (world < view->load_world + LOAD_EVERY && world >= view->load_world))
        return;
    view->load_world = world;
    history_expire(view->history, world);
    profile_add(&view->profile, fleet_load(view, now), world);
}

void view_set_entry_domain(struct entry *e, const char *domain)
{
    free(e->domain);
    e->domain = is_nonempty(domain) ? xstrdup(domain) : NULL;
    e->host.failure_domain = e->signed_domain != NULL ? e->signed_domain : e->domain;
}

#define OUTAGE_MS 60000 /* longer than the restart of an agent */

/* Call this before `next` replaces the host's summary. */
static void note_start(struct entry *e, const Skein__HostSummary *next, struct moment now)
{
    struct host_evidence *host = &e->evidence;
    const Skein__HostSummary *last = e->summary;
    bool was_in_standby = last != NULL && last->state == SKEIN__HOST_STATE__HOST_STANDBY;
    bool has_woken = was_in_standby && next->state != SKEIN__HOST_STATE__HOST_STANDBY;
    bool is_new_life = last == NULL || last->incarnation != next->incarnation;
    bool is_young = sat_sub(now.wall, sat_signed(next->incarnation)) < VIEW_BOOT_MS;
    /* After a long outage, the VMs' state is unknown until the hypervisor responds. */
    bool ends_outage = last != NULL && last->vms > 0 && now.mono - host->summary_mono > OUTAGE_MS;
    if (has_woken || (is_new_life && is_young)) {
        host->started_mono = now.mono;
        /* An agent that keeps restarting must not extend the time for a broken hypervisor. */
        if (last == NULL || has_woken || (last->hypervisor_ok && !ends_outage))
            host->booting_mono = now.mono;
    }
    /* The first report after a suspension can still rest on a poll from before it. */
    if (next->hypervisor_ok && !has_woken)
        host->booting_mono = 0;
}

/* Call this after note_start(). An outage from before a boot or a wake-up does not count. */
static void note_outage(struct host_evidence *host, const Skein__HostSummary *next,
                        struct moment now)
{
    if (!next->has_hypervisor_ok || next->hypervisor_ok)
        host->outage_mono = 0;
    else if (host->outage_mono == 0 || host->outage_mono < host->booting_mono)
        host->outage_mono = MAX(now.mono, (msec)1);
}

/* Returns when the host began the observation that a summary, sent at `now`, rests on. Both of the
 * summary's times come from the host's clock, so that clock need not be right. */
static msec get_observation_time(const Skein__HostSummary *summary, struct moment now)
{
    msec age = 0;
    if (summary->has_told_at_ms && summary->has_observed_at_ms)
        age = sat_sub(sat_signed(summary->told_at_ms), sat_signed(summary->observed_at_ms));
    return MAX(now.mono - MAX(age, (msec)0), (msec)1);
}

static void note_observation(struct host_evidence *host, const Skein__HostSummary *summary,
                             struct moment now)
{
    if (summary->has_hypervisor_ok && !summary->hypervisor_ok)
        return;
    host->observed_mono = get_observation_time(summary, now);
    if (!host->has_partial_list)
        host->counted_mono = host->observed_mono;
}

static void note_sensors(struct entry *e, const Skein__HostSummary *summary)
{
    struct host_evidence *host = &e->evidence;
    if (e->summary != NULL && e->summary->incarnation != summary->incarnation)
        host->had_cpu_temperature = host->had_inlet_temperature = false;
    if (summary->has_cpu_millicelsius)
        host->had_cpu_temperature = true;
    if (summary->has_inlet_millicelsius)
        host->had_inlet_temperature = true;
}

static void summary_take(struct view *view, struct entry *e, const Skein__HostSummary *summary,
                         struct moment now, bool own)
{
    e->evidence.own = e->evidence.own || own;
    if (!stamp_advance(&e->summary_stamp, summary->incarnation, summary->sequence, now, own))
        return;
    e->evidence.revoked = false;
    note_start(e, summary, now);
    note_outage(&e->evidence, summary, now);
    note_observation(&e->evidence, summary, now);
    if (!own && summary->has_told_at_ms)
        e->evidence.clock_offset =
            MAX(sat_sub(sat_signed(summary->told_at_ms), now.wall), -INT64_MAX);
    view->last_mono = MAX(view->last_mono, now.mono);
    Skein__HostSummary *copy = CODEC_COPY(summary);
    summary_sanitize(copy);
    note_sensors(e, copy);
    if (view->n <= THERMAL_EAGER_HOSTS || e->summary == NULL)
        view->thermal_due = 0;
    trend_add(&e->trend, copy, now);
    history_host(view->history, copy, moment_world(&now));
    int64_t slope;
    if (!copy->has_trend_millicelsius_per_min && trend_slope(&e->trend, now, &slope) &&
        slope >= -TREND_LIMIT && slope <= TREND_LIMIT)
        CODEC_SET(copy, trend_millicelsius_per_min, (int32_t)slope);
    skein__host_summary__free_unpacked(e->summary, NULL);
    e->host.summary = e->summary = copy;
    e->evidence.summary_mono = e->summary_stamp.mono;
    e->evidence.revisions.summary++;
    view_add_recalled_hosts(view, now);
    load_look(view, now);
}

static void capability_take(struct entry *e, const Skein__HostCapability *capability,
                            struct moment now)
{
    Skein__HostCapability *copy = CODEC_COPY(capability);
    skein__host_capability__free_unpacked(e->capability, NULL);
    e->host.capability = e->capability = copy;
    e->evidence.capability_mono = MAX(now.mono, (msec)1);
    e->evidence.revisions.capability++;
}

void view_summary(struct view *view, const Skein__HostSummary *summary, struct moment now, msec age)
{
    struct moment then = {
        .mono = MAX(now.mono - age, (msec)1), .wall = now.wall - age, .clock = now.clock};
    history_follow_clock(view->history, moment_world(&now));
    if (is_nonempty(summary->host))
        summary_take(view, view_get_entry(view, summary->host), summary, then, false);
}

void view_own_summary(struct view *view, const Skein__HostSummary *summary, struct moment now)
{
    history_follow_clock(view->history, moment_world(&now));
    summary_take(view, view_get_entry(view, summary->host), summary, now, true);
}

void view_capability(struct view *view, const Skein__HostCapability *capability, struct moment now)
{
    if (is_nonempty(capability->host))
        capability_take(view_get_entry(view, capability->host), capability, now);
}

void view_protocol_version(struct view *view, const char *host, unsigned version)
{
    struct entry *e = view_get_entry(view, host);
    e->known_speaks = version;
    if (e->capability != NULL) /* it may date from before an upgrade */
        CODEC_SET(e->capability, speaks, version);
}

static bool is_running(const Skein__VmDetail *vm)
{
    return vm->uuid != NULL && vm->has_state && vm->state == SKEIN__VM_STATE__VM_RUNNING;
}

static bool is_active(const Skein__VmDetail *vm)
{
    bool can_resume = vm->uuid != NULL && vm->state == SKEIN__VM_STATE__VM_PAUSED &&
                      (vm->paused_by_user || vm->paused_by_io_error);
    return is_running(vm) || can_resume;
}

/* Returns, for each VM of the new list, since when it has met the condition, or 0. `times` holds
 * the same for the host's previous list. */
static msec *continue_times(const struct view *view, const struct entry *e,
                            const Skein__HostDetail *list, const msec *times,
                            bool (*condition)(const Skein__VmDetail *vm))
{
    msec *since = xcalloc(list->n_vms, sizeof *since);
    for (size_t i = 0; i < list->n_vms; i++) {
        if (!condition(list->vms[i]))
            continue;
        const struct vm_copy *c = vm_index_find(&view->index, list->vms[i]->uuid);
        while (c != NULL && (c->host != &e->host || times[c->position] == 0))
            c = c->next;
        since[i] = c != NULL ? times[c->position] : e->detail_stamp.mono;
    }
    return since;
}

static void list_incoming_vms(struct view_host *host)
{
    host->n_incoming = 0;
    for (size_t i = 0; i < host->n_vms; i++) {
        const Skein__VmDetail *vm = host->vms[i];
        if (vm->has_state && vm->state == SKEIN__VM_STATE__VM_INCOMING && vm->uuid != NULL)
            ARRAY_PUSH(host->incoming, host->n_incoming, vm);
    }
}

static void take_vms(struct view *view, struct entry *e, const Skein__HostDetail *detail,
                     struct moment arrival)
{
    Skein__HostDetail *copy = CODEC_COPY(detail);
    msec *since = continue_times(view, e, copy, e->evidence.runs_since, is_running);
    msec *active_since = continue_times(view, e, copy, e->evidence.active_since, is_active);
    vm_index_remove_host(&view->index, e->copies, e->host.n_vms);
    skein__host_detail__free_unpacked(e->detail, NULL);
    free(e->evidence.runs_since);
    free(e->evidence.active_since);
    e->detail = copy;
    e->host.vms = copy->vms;
    e->host.n_vms = copy->n_vms;
    e->evidence.runs_since = since;
    e->evidence.active_since = active_since;
    e->evidence.detail_mono = e->detail_stamp.mono;
    e->evidence.has_partial_list = detail->partial;
    if (!detail->partial) {
        e->evidence.listed_mono = get_observation_time(detail->summary, arrival);
        e->evidence.counted_mono = MAX(e->evidence.counted_mono, e->evidence.listed_mono);
    }
    e->evidence.list_incarnation = detail->summary->incarnation;
    e->evidence.revisions.list++;
    e->copies = vm_index_add_host(&view->index, &e->host);
    list_incoming_vms(&e->host);
}

static void add_vms_to_history(struct view *view, const Skein__HostDetail *detail, msec wall)
{
    bool has_idle_times =
        detail->n_idle_s == detail->n_vms && detail->n_idle_is_exact == detail->n_vms;
    for (size_t i = 0; i < detail->n_vms; i++) {
        const Skein__VmDetail *vm = detail->vms[i];
        if (vm->uuid == NULL)
            continue;
        if (vm->state == SKEIN__VM_STATE__VM_STOPPED) {
            /* This may be only a definition of a VM that runs on another host. */
            const Skein__VmDetail *copy = view_vm(view, vm->uuid, NULL);
            if (copy == NULL || copy->state == SKEIN__VM_STATE__VM_STOPPED)
                history_note_stopped_vm(view->history, vm->uuid);
        }
        if (!is_running(vm) || !vm->has_cpu_used_millicores)
            continue;
        history_vm(view->history, vm->uuid, vm->cpu_used_millicores, wall);
        if (has_idle_times)
            history_merge_idle_time(
                view->history, vm->uuid,
                (struct idle_time){(msec)detail->idle_s[i] * 1000, detail->idle_is_exact[i]}, wall);
    }
}

void view_detail(struct view *view, const Skein__HostDetail *detail, struct moment now, bool own)
{
    const Skein__HostSummary *summary = detail->summary;
    if (summary == NULL || !is_nonempty(summary->host))
        return;
    struct entry *e = view_get_entry(view, summary->host);
    msec counted = e->evidence.counted_mono;
    history_follow_clock(view->history, moment_world(&now));
    summary_take(view, e, summary, now, own);
    if (detail->partial) /* the summary does not show that it lacks a VM */
        e->evidence.counted_mono = counted;
    if (!stamp_advance(&e->detail_stamp, summary->incarnation, summary->sequence, now, own))
        return;
    if (detail->capability != NULL)
        capability_take(e, detail->capability, now);
    take_vms(view, e, detail, now);
    add_vms_to_history(view, detail, moment_world(&now));
}

void view_peer(struct view *view, const char *host, bool up, struct moment now)
{
    struct entry *e = view_get_entry(view, host);
    if (e->evidence.linked == up && e->evidence.link_changed_mono != 0)
        return;
    e->evidence.linked = up;
    e->evidence.mute = false;
    e->evidence.link_changed_mono = MAX(now.mono, (msec)1);
}

void view_set_day(struct view *view, json_t *day, bool policies_read_it)
{
    json_incref(day);
    json_decref(view->day);
    view->day = day;
    view->policies_read_day = day != NULL && policies_read_it;
}

const json_t *view_get_day(const struct view *view)
{
    return view->day;
}

const struct history *view_get_history(const struct view *view)
{
    return view->history;
}

json_t *view_history(const struct view *view, struct moment now)
{
    json_t *all = history_json(view->history, moment_world(&now));
    json_t *week = profile_json(&view->profile);
    if (week != NULL)
        json_object_set_new(all, "week", week);
    json_object_set(all, "day", view->day);
    return all;
}

void view_write_history(const struct view *view, struct moment now, struct buf *out)
{
    json_t *week = profile_json(&view->profile);
    history_write(view->history, moment_world(&now), view->policies_read_day ? view->day : NULL,
                  week, out);
    json_decref(week);
}

json_t *view_week(const struct view *view, int64_t *seen)
{
    if (view->profile.slot == *seen)
        return NULL;
    *seen = view->profile.slot;
    return profile_json(&view->profile);
}

void view_week_take(struct view *view, const json_t *week)
{
    profile_take(&view->profile, week);
}

void view_member(struct view *view, const char *host, const struct view_member *member)
{
    struct entry *e = view_get_entry(view, host);
    e->evidence.member = true;
    e->evidence.mute = member->gone && (e->evidence.gone ? e->evidence.mute : e->evidence.linked);
    e->evidence.gone = member->gone;
    e->evidence.left = member->left;
    e->evidence.suspected = member->suspected;
    e->evidence.cloned = member->cloned;
    view_set_entry_domain(e, member->failure_domain);
}

void view_set_own_domain(struct view *view, const struct node_conf *conf)
{
    const Skein__HostCapability *configured = conf->own->capability;
    if (configured != NULL && view_find(view, conf->host) != NULL)
        view_set_entry_domain(view_get_entry(view, conf->host), configured->failure_domain);
}

void view_apply_failure_domains(struct view *view, const struct settings *settings)
{
    msec version = settings_changed_at(settings);
    for (size_t i = 0; i < view->n; i++) {
        struct entry *e = view->entries[i];
        if (e->settings_version == version)
            continue;
        e->settings_version = version;
        free(e->signed_domain);
        e->signed_domain = tags_copy_failure_domain(settings, e->name);
        e->host.failure_domain = e->signed_domain != NULL ? e->signed_domain : e->domain;
    }
}

const char *view_get_failure_domain(const struct view_host *host)
{
    if (entry_of(host)->signed_domain == NULL && host->capability != NULL)
        return host->capability->failure_domain;
    return host->failure_domain;
}

/* ---- thermal states ---- */

struct view_thermal *view_thermal_of(const struct view_host *host, bool create)
{
    struct entry *e = entry_of(host);
    if (e->thermal == NULL && create)
        e->thermal = xcalloc(1, sizeof *e->thermal);
    return e->thermal;
}

void view_thermal_clear(const struct view_host *host)
{
    struct entry *e = entry_of(host);
    if (e->thermal == NULL)
        return;
    free(e->thermal->reason);
    free(e->thermal->zone);
    free(TAKE_PTR(e->thermal));
}

bool view_thermal_begin_update(const struct view *view, msec mono)
{
    if (view->is_subset || mono < view->thermal_due)
        return false;
    ((struct view *)view)->thermal_due =
        mono + THERMAL_EVERY + THERMAL_EVERY_PER_HOST * (msec)view->n;
    return true;
}

void view_read_series(const struct view *view, const char *host, const char *name,
                      struct moment now, struct thermal_series *ret)
{
    _Static_assert(THERMAL_SAMPLES == HISTORY_OF_HOST, "a series holds the whole history");
    ret->n = history_read_host(view->history, host, name, moment_world(&now), ret->values);
}

/* ---- the list of hosts ---- */

json_t *view_list_host_names(const struct view *view)
{
    json_t *names = json_array();
    for (size_t i = 0; i < view->n; i++)
        json_array_append_new(names, json_string(view->entries[i]->name));
    return names;
}

void view_forget(struct view *view, const char *host)
{
    bool found;
    size_t at = view_find_entry_index(view, host, &found);
    if (!found || view_reachable(&view->entries[at]->host))
        return;
    entry_free(view, view->entries[at]);
    view->n--;
    memmove(&view->entries[at], &view->entries[at + 1], (view->n - at) * sizeof *view->entries);
}

void view_mark_revoked(struct view *view, const char *host)
{
    if (view_find(view, host) != NULL)
        view_get_entry(view, host)->evidence.revoked = true;
}

size_t view_count(const struct view *view)
{
    return view->n;
}

size_t view_count_vms(const struct view *view)
{
    size_t n = 0;
    for (size_t i = 0; i < view->n; i++)
        n += view->entries[i]->host.n_vms;
    return n;
}

const struct view_host *view_at(const struct view *view, size_t i)
{
    REQUIRE(i < view->n);
    return &view->entries[i]->host;
}

const struct view_host *view_find(const struct view *view, const char *host)
{
    bool found;
    size_t at = view_find_entry_index(view, host, &found);
    return found ? &view->entries[at]->host : NULL;
}

/* How much a copy in this state counts; 0: not at all. */
static int state_weight(const Skein__VmDetail *vm)
{
    static const int weights[] = {
        [SKEIN__VM_STATE__VM_RUNNING] = 5,
        [SKEIN__VM_STATE__VM_PAUSED] = 4,
        [SKEIN__VM_STATE__VM_CRASHED] = 3,
        [SKEIN__VM_STATE__VM_STOPPED] = 2,
    };
    if (!vm->has_state)
        return 1;
    return (size_t)vm->state < ARRAY_SIZE(weights) ? weights[vm->state] : 0;
}

bool view_counts(const Skein__VmDetail *vm)
{
    return state_weight(vm) > 0;
}

bool view_prefers(const Skein__VmDetail *a, const struct view_host *a_host,
                  const Skein__VmDetail *b, const struct view_host *b_host)
{
    int gain = state_weight(a) - state_weight(b);
    if (gain != 0)
        return gain > 0;
    if (a->last_run_ms != b->last_run_ms)
        return a->last_run_ms > b->last_run_ms;
    return evidence_of(a_host)->detail_mono > evidence_of(b_host)->detail_mono;
}

const Skein__VmDetail *view_vm(const struct view *view, const char *uuid,
                               const struct view_host **ret_host)
{
    const Skein__VmDetail *best = NULL;
    const struct view_host *where = NULL;
    for (const struct vm_copy *c = vm_index_find(&view->index, uuid); c != NULL; c = c->next) {
        if (!view_counts(c->vm) || (view->is_subset && view_find(view, c->host->name) == NULL))
            continue;
        if (best == NULL || view_prefers(c->vm, c->host, best, where)) {
            best = c->vm;
            where = c->host;
        }
    }
    if (ret_host != NULL)
        *ret_host = where;
    return best;
}
