#include "agent/io/daemon/archive/agent_archive.h"

#include "agent/core/base/health_report.h"
#include "agent/core/findings/quorum.h"
#include "agent/core/model/file_params.h"
#include "agent/core/notices/wanted.h"
#include "agent/core/orders/settings.h"
#include "agent/io/archive/alarms.h"
#include "agent/io/archive/restore.h"
#include "planner/core/model/settings.h"
#include "planner/core/standby_bound.h"
#include "proto/base/log.h"
#include "proto/canon.h"

#define SAMPLE_MS 3000        /* as often as hosts observe themselves */
#define SAMPLE_LARGE_MS 10000 /* from LARGE_VMS on */
#define SAMPLE_MIN_MS 250     /* in a simulation with a fast clock */
#define LARGE_VMS 2000
#define GAP_MS 30000 /* a sample does not stand for a longer time, such as a suspension */
#define SAMPLE_SECONDS_MAX 86400
#define COMMIT_MS 60000
#define PULL_MS 5000
#define IMPORT_MS 200 /* for each sample; queries wait for this long */

#define STARTUP_MS 8000    /* by then, the summaries of all running hosts have arrived */
#define TAKEOVER_MS 2500   /* by then, a new leader has the details of most hosts */
#define ALL_KNOWN_MS 15000 /* by then, it has found the previous leader's alarms again */

#define DAY_REFRESH_MS 300000
#define NOTICE_REFRESH_MS 600000
#define BOUND_REFRESH_MS 300000
#define BOUND_SNAPSHOT_MAX ((size_t)16 << 20)

/* Returns true at most once in each interval. */
static bool is_due(msec *due, msec now, msec interval)
{
    if (now < *due)
        return false;
    *due = now + interval;
    return true;
}

/* Converts a duration on the clock of the measurements to real time. */
static msec real_duration(const struct hv_clock *clock, msec duration)
{
    return clock->speed_milli > 1000 ? duration * 1000 / clock->speed_milli : duration;
}

bool agent_archive_is_leader(const struct agent *a)
{
    return strcmp(node_planner(a->node), a->config->host) == 0;
}

static bool has_led_for(const struct agent_archive *r, msec now, msec duration)
{
    return r->leader_since != 0 && now - r->leader_since >= duration &&
           now - r->started_at >= STARTUP_MS;
}

/* Returns the version of the power policy that defines the night, or NULL. */
static const Skein__PolicyVersion *find_night_policy(const struct agent *a)
{
    const Skein__PolicyRecord *policy =
        library_find(state_library(node_state(a->node)), SUMMARY_POWER_POLICY);
    if (policy == NULL || settings_get(a->node_conf->settings, SUMMARY_NIGHT_KEY) != NULL)
        return NULL;
    return policy->active != NULL ? policy->active : policy->shadow;
}

static void follow_night_policy(const struct agent *a, const Skein__PolicyVersion *policy,
                                struct window *night)
{
    _cleanup_json_ json_t *params = json_object(), *signed_params = NULL;
    settings_read((const char *)policy->source.data, policy->source.len, &signed_params, NULL,
                  &(struct err){0});
    json_object_update(params,
                       file_params_get(a->node_conf, node_state(a->node), SUMMARY_POWER_POLICY));
    json_object_update(params, signed_params);
    summary_follow_power_policy(params, night);
}

const struct summary_settings *agent_archive_get_settings(struct agent *a)
{
    struct agent_archive *r = a->archive;
    msec version = settings_changed_at(a->node_conf->settings);
    const Skein__PolicyVersion *policy = find_night_policy(a);
    const char *digest = policy != NULL ? or_empty(policy->digest) : "";
    if (version != r->settings_version || strcmp(digest, r->power_policy_digest) != 0) {
        r->settings = summary_read_settings(a->node_conf->settings);
        if (policy != NULL)
            follow_night_policy(a, policy, &r->settings.night);
        snprintf(r->power_policy_digest, sizeof r->power_policy_digest, "%s", digest);
        r->settings_version = version;
        r->notice_due = 0;
    }
    return &r->settings;
}

/* ---- events ---- */

static void store_events(struct archive *archive, void *data)
{
    struct archive_events *events = data;
    for (size_t i = 0; i < events->n; i++)
        archive_db_put_event(archive->db, &events->items[i]);
    archive_events_done(events);
}

bool agent_archive_collect_events(struct agent *a)
{
    struct agent_archive *r = a->archive;
    struct archive_events events = {0};
    if (archive_queue_is_full(r->queue) || !step_votes(a->node_conf, a->config->host))
        return false;
    bool is_complete = archive_collect_events(&r->collector, node_state(a->node),
                                              node_view(a->node), node_clock(a->node), &events);
    if (events.n > 0)
        archive_queue_submit(
            r->queue, (struct archive_job){store_events, free, xmemdup(&events, sizeof events)});
    return is_complete;
}

/* ---- the bound of the saving ---- */

struct bound_job {
    struct agent_archive *owner;
    struct buf snapshot;
    milli hosts;
};

static void compute_bound(struct archive *archive _unused_, void *data)
{
    struct bound_job *job = data;
    _cleanup_(model_freep) struct model *m = NULL;
    struct err err = {0};
    job->hosts = QUANTITY_UNKNOWN;
    if (model_parse(job->snapshot.data, job->snapshot.len, &m, &err) == 0)
        job->hosts = (milli)standby_compute_max_standby_hosts(m, QUANTITY_UNKNOWN) * 1000;
    buf_done(&job->snapshot);
}

static void finish_bound(void *data)
{
    _cleanup_(freep) struct bound_job *job = data;
    job->owner->standby_bound = job->hosts;
    job->owner->bound_expires = agent_now().mono + (msec)3 * BOUND_REFRESH_MS;
}

void agent_archive_offer_snapshot(struct agent *a, const char *text, size_t len)
{
    struct agent_archive *r = a->archive;
    msec interval = real_duration(node_clock(a->node), BOUND_REFRESH_MS);
    if (len > BOUND_SNAPSHOT_MAX || archive_queue_is_full(r->queue) ||
        !is_due(&r->bound_due, agent_now().mono, interval))
        return;
    struct bound_job *job = xcalloc(1, sizeof *job);
    job->owner = r;
    buf_add(&job->snapshot, text, len);
    archive_queue_submit(r->queue, (struct archive_job){compute_bound, finish_bound, job});
}

/* ---- samples and alarms ---- */

struct recording {
    struct agent_archive *owner;
    msec wall, world;
    struct archive_sample sample;
    int64_t seconds; /* for which the sample stands; they end at `world` */
    json_t *alarms;  /* NULL: not checked this time */
    bool has_all_alarms;
    bool commits;
    struct err failure;
};

static void store_recording(struct archive *archive, void *data)
{
    struct recording *job = data;
    int64_t now = job->world / 1000;
    archive_record(archive, &job->sample, now - job->seconds, now);
    if (job->alarms != NULL)
        archive_update_alarms(archive, job->alarms, job->has_all_alarms, job->wall, job->world);
    archive_import_continue(archive, &job->owner->import, job->sample.standby_watts, IMPORT_MS);
    archive_restore_continue(archive, job->owner->state_dir, job->wall, IMPORT_MS);
    job->commits |= archive_db_check(archive->db, &job->failure) < 0;
    if (job->commits)
        archive_maintain(archive, now, job->wall, &job->failure);
}

static void finish_recording(void *data)
{
    _cleanup_(freep) struct recording *job = data;
    struct agent_archive *r = job->owner;
    if (job->failure.code != ERR_OK && r->failure.code == ERR_OK)
        log_warn("cannot store measurements and events: %s", job->failure.msg);
    if (job->failure.code != ERR_OK)
        archive_collector_reset(&r->collector); /* the uncommitted events may be lost */
    if (job->commits)
        r->failure = job->failure;
    archive_sample_done(&job->sample);
    json_decref(job->alarms);
}

static void take_sample(struct agent *a, struct moment now, struct recording *job)
{
    struct agent_archive *r = a->archive;
    const struct step step = {.now = now, .conf = a->node_conf};
    int64_t until = job->world / 1000, seconds = until - r->sampled_until;
    int64_t longest = MIN(hv_clock_span(&now.clock, GAP_MS) / 1000, SAMPLE_SECONDS_MAX);
    job->seconds = seconds >= 0 && seconds <= longest ? seconds : 1;
    r->sampled_until = until;
    job->sample = (struct archive_sample){
        .standby_watts = agent_archive_get_settings(a)->standby_watts,
        .standby_bound = now.mono < r->bound_expires ? r->standby_bound : QUANTITY_UNKNOWN,
        .has_all_reports = has_led_for(r, now.mono, TAKEOVER_MS),
        .origins = r->origins,
    };
    archive_sample_add_view(&job->sample, node_view(a->node), node_state(a->node), &step,
                            r->leader_since != 0);
    r->energy.saving_watts = (double)job->sample.saved_watts / 1000;
    r->net_saved_joules += r->energy.saving_watts * (double)job->seconds;
    r->energy.saved_joules = MAX(r->energy.saved_joules, r->net_saved_joules);
}

/* Without a leader, one host records that fact, but its other findings are not reliable. */
static void check_alarms(struct agent *a, struct moment now)
{
    struct agent_archive *r = a->archive;
    const struct view *view = node_view(a->node);
    bool leads = has_led_for(r, now.mono, TAKEOVER_MS);
    if (!leads && (now.mono - r->started_at < ALL_KNOWN_MS ||
                   !quorum_reports_loss(view, a->node_conf, node_planner(a->node), now)))
        return;
    _cleanup_json_ json_t *status = node_status(a->node, now);
    _cleanup_json_ json_t *alarms = archive_select_alarms(json_object_get(status, "health"), view);
    r->has_all_alarms = has_led_for(r, now.mono, ALL_KNOWN_MS);
    if (leads)
        r->alarms = TAKE_PTR(alarms);
    else
        r->alarms =
            json_pack("{s:O*}", WANTED_NO_PLANNER, json_object_get(alarms, WANTED_NO_PLANNER));
}

static void record(struct agent *a, struct moment now)
{
    struct agent_archive *r = a->archive;
    struct recording *job = xcalloc(1, sizeof *job);
    job->owner = r;
    job->wall = now.wall;
    job->world = moment_world(&now);
    /* After a failure, the warning should end as soon as the disk works again. */
    job->commits = is_due(&r->commit_due, now.mono, COMMIT_MS) || r->failure.code != ERR_OK;
    take_sample(a, now, job);
    job->alarms = TAKE_PTR(r->alarms);
    job->has_all_alarms = r->has_all_alarms;
    archive_queue_submit(r->queue, (struct archive_job){store_recording, finish_recording, job});
}

/* ---- what the leader reads for itself ---- */

static void refresh_night_summary(struct agent *a, struct moment now)
{
    struct agent_archive *r = a->archive;
    const struct summary_settings *settings = agent_archive_get_settings(a);
    int64_t seconds = moment_world(&now) / 1000, from, until;
    summary_find_night(&settings->night, seconds, &from, &until);
    if (until > seconds)
        summary_find_night(&settings->night, from - 1, &from, &until);
    if (settings->notices.send == SUMMARY_NEVER || r->leader_since == 0 ||
        (seconds - until) * 1000 >= WANTED_EVENT_MS) {
        json_decref(TAKE_PTR(r->night_summary));
        r->notice_due = 0;
    } else if (is_due(&r->notice_due, now.mono, NOTICE_REFRESH_MS)) {
        _cleanup_(freep) char *period =
            xasprintf("from=%lld&until=%lld&plans=1&night=1", (long long)from, (long long)until);
        agent_archive_refresh(a, archive_query_summary, period, &r->night_summary);
    }
}

static void refresh_day_and_origins(struct agent *a, struct moment now)
{
    struct agent_archive *r = a->archive;
    if (r->leader_since == 0) {
        json_decref(TAKE_PTR(a->node_conf->day_history));
        json_decref(TAKE_PTR(r->origins));
        r->day_due = 0;
        return;
    }
    /* A new leader refreshes more often, because its copy may still be filling. */
    msec interval = MIN(real_duration(&now.clock, DAY_REFRESH_MS), now.mono - r->leader_since);
    if (!is_due(&r->day_due, now.mono, MAX(interval, SAMPLE_MS)))
        return;
    agent_archive_refresh(a, archive_query_policy_day, "", &a->node_conf->day_history);
    agent_archive_refresh(a, archive_query_origins, "", &r->origins);
}

/* ---- the timer, whose three steps can run in separate turns of the loop ---- */

static void on_timer(uv_timer_t *timer);

static msec get_sample_interval(const struct agent *a)
{
    return view_count_vms(node_view(a->node)) < LARGE_VMS ? SAMPLE_MS : SAMPLE_LARGE_MS;
}

/* Updates leader_since, and returns the current time. */
static struct moment begin_step(struct agent *a)
{
    struct moment now = agent_now();
    now.clock = *node_clock(a->node);
    if (!agent_archive_is_leader(a))
        a->archive->leader_since = 0;
    else if (a->archive->leader_since == 0)
        a->archive->leader_since = now.mono;
    return now;
}

static void sample_and_refresh(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    if (loop_meter_postpone_timer(&a->meter, timer, sample_and_refresh))
        return;
    struct agent_archive *r = a->archive;
    struct moment now = begin_step(a);
    msec half_minute = MAX(real_duration(&now.clock, 30000), SAMPLE_MIN_MS);
    uv_timer_start(timer, on_timer, (uint64_t)MIN(get_sample_interval(a), half_minute), 0);

    r->energy.saving_watts = 0;
    if (archive_queue_is_full(r->queue))
        return;
    if (agent_archive_is_keeper(a, a->config->host)) {
        record(a, now);
        if (is_due(&r->pull_due, now.mono, PULL_MS))
            agent_archive_pull(a);
    }
    refresh_night_summary(a, now);
    refresh_day_and_origins(a, now);
}

static void check_alarms_and_sample(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    if (loop_meter_postpone_timer(&a->meter, timer, check_alarms_and_sample))
        return;
    struct moment now = begin_step(a);
    json_decref(TAKE_PTR(a->archive->alarms));
    /* The status costs more than a sample, so only every second sample includes it. */
    if (agent_archive_is_keeper(a, a->config->host) &&
        is_due(&a->archive->alarms_due, now.mono, get_sample_interval(a) * 3 / 2))
        check_alarms(a, now);
    sample_and_refresh(timer);
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    if (loop_meter_postpone_timer(&a->meter, timer, on_timer))
        return;
    if (agent_archive_is_keeper(a, a->config->host))
        agent_archive_collect_events(a);
    check_alarms_and_sample(timer);
}

void agent_archive_report(const struct agent *a, Skein__HostChecks *checks)
{
    const struct agent_archive *r = a->archive;
    if (r == NULL || !agent_archive_is_keeper(a, a->config->host))
        return;
    if (r->failure.code != ERR_OK)
        health_report(checks, CHECK_HISTORY_NOT_STORED, "history", "%s", r->failure.msg);
    else if (archive_queue_is_full(r->queue))
        health_report(checks, CHECK_HISTORY_NOT_STORED, "history",
                      "the disk is too slow for the archive, so measurements are dropped");
}

void agent_archive_open(struct agent *a)
{
    struct agent_archive *r = a->archive = xcalloc(1, sizeof *r);
    struct moment now = agent_now();
    r->queue = archive_queue_new(&a->loop, a->config->state_dir);
    r->state_dir = xstrdup(a->config->state_dir);
    r->import = (struct archive_import){.directory = xasprintf("%s/recorded", a->config->state_dir),
                                        .started_at = now.wall,
                                        .interval = (msec)a->config->record_every_s * 1000};
    r->settings_version = -1;
    r->started_at = now.mono;
    uv_timer_init(&a->loop, &r->timer);
    r->timer.data = a;
    uv_timer_start(&r->timer, on_timer, SAMPLE_MS, 0);
}

void agent_archive_stop(struct agent *a)
{
    if (a->archive != NULL)
        uv_close((uv_handle_t *)&a->archive->timer, NULL);
}

void agent_archive_free(struct agent *a)
{
    _cleanup_(freep) struct agent_archive *r = TAKE_PTR(a->archive);
    if (r == NULL)
        return;
    archive_queue_free(r->queue);
    archive_import_done(&r->import);
    archive_collector_reset(&r->collector);
    free(r->state_dir);
    json_decref(r->alarms);
    json_decref(r->origins);
    json_decref(r->night_summary);
    json_decref(TAKE_PTR(a->node_conf->day_history));
}
