/* observe.c - runs one observation of the host at a time, and collects libvirt's events for it.
 * observer.h describes the steps. */
#include <time.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/host/storage/pool_records.h"
#include "agent/io/libvirt/observe/observer.h"
#include "proto/base/clock.h"
#include "proto/base/texts.h"

/* The agent abandons an observation after 10 s. Both times count from the request. */
#define WORK_TIMEOUT_MS 6000
#define TURN_TIMEOUT_MS 8000 /* for an earlier observation to end */

#define SHORT_WAIT_MS 300 /* enough for a healthy libvirt, so granted even after the deadline */
#define SURVEY_TIMEOUT_MS 86400000 /* a survey needs complete results, and has its own timeout */
#define SKEIN_STOP_MS (25 * (msec)60000) /* as long as the leader waits for the shutdown */
#define TERMINATED_MAX 4096              /* more than a host runs */
#define EVENTS_MAX 8192

struct observer *observer_new(struct libvirt *lv)
{
    if (lv->state_dir != NULL)
        pool_records_open(lv->state_dir);
    struct observer *o = xcalloc(1, sizeof *o);
    pthread_mutex_init(&o->lock, NULL);
    pthread_cond_init(&o->idle, NULL);
    o->lv = lv;
    return o;
}

void observer_free(struct observer *o)
{
    observe_list_done(o);
    observe_host_done(o);
    free(o->events);
    texts_free(o->terminated, o->n_terminated);
    texts_free(o->stopped, o->n_stopped);
    pthread_cond_destroy(&o->idle);
    pthread_mutex_destroy(&o->lock);
    free(o);
}

/* ---- events ---- */

/* Locked. A running observation may already list the domain as shut off, so this cannot wait for
 * the next one. */
static void note_termination(struct observer *o, const char *uuid, enum libvirt_event kind)
{
    size_t at = texts_index_n(o->terminated, o->n_terminated, uuid);
    if (kind == LIBVIRT_EVENT_TERMINATED)
        strings_add(&o->terminated, &o->n_terminated, uuid);
    else if (kind == LIBVIRT_EVENT_STARTED && at < o->n_terminated)
        strings_remove(o->terminated, &o->n_terminated, at);
    /* Nothing removes the UUID of a domain that has been deleted. */
    if (o->n_terminated > TERMINATED_MAX)
        strings_remove(o->terminated, &o->n_terminated, 0);
}

bool observer_was_terminated(const struct observer *o, const char *uuid)
{
    pthread_mutex_t *lock = (pthread_mutex_t *)&o->lock;
    pthread_mutex_lock(lock);
    bool was_terminated = texts_contain_n(o->terminated, o->n_terminated, uuid);
    pthread_mutex_unlock(lock);
    return was_terminated;
}

void observer_note_stop(struct observer *o, const char *uuid, bool is_stopped)
{
    pthread_mutex_lock(&o->lock);
    size_t at = texts_index_n(o->stopped, o->n_stopped, uuid);
    if (is_stopped)
        strings_add(&o->stopped, &o->n_stopped, uuid);
    else if (at < o->n_stopped)
        strings_remove(o->stopped, &o->n_stopped, at);
    if (o->n_stopped > TERMINATED_MAX)
        strings_remove(o->stopped, &o->n_stopped, 0);
    pthread_mutex_unlock(&o->lock);
}

bool observer_was_stopped(struct observer *o, const char *uuid)
{
    pthread_mutex_lock(&o->lock);
    bool was_stopped = texts_contain_n(o->stopped, o->n_stopped, uuid);
    pthread_mutex_unlock(&o->lock);
    return was_stopped;
}

void libvirt_note_event(struct libvirt *lv, const char *uuid, enum libvirt_event kind)
{
    struct observer *o = lv->observer;
    pthread_mutex_lock(&o->lock);
    if (uuid != NULL)
        note_termination(o, uuid, kind);
    /* A domain may have started and left again while the events were lost. */
    while (uuid == NULL && o->n_stopped > 0)
        strings_remove(o->stopped, &o->n_stopped, o->n_stopped - 1);
    if (uuid == NULL || o->n_events == EVENTS_MAX) {
        o->has_lost_events = true;
    } else {
        struct domain_event event = {.kind = kind};
        memcpy(event.uuid, uuid, UUID_SIZE);
        ARRAY_APPEND(o->events, o->n_events, o->cap_events, event);
    }
    pthread_mutex_unlock(&o->lock);
}

static void apply_event(struct observer *o, const struct domain_event *event)
{
    struct known_domain *k = observer_find_domain(o, event->uuid);
    if (event->kind == LIBVIRT_EVENT_SETTLED || event->kind == LIBVIRT_EVENT_STARTED)
        strings_add(&o->to_relist, &o->n_to_relist, event->uuid);
    if (k == NULL)
        return;
    k->need = DESCRIBE_CHANGED;
    if (event->kind == LIBVIRT_EVENT_STOPS_FOR_NOW)
        k->skein_stop_until = clock_mono() + SKEIN_STOP_MS;
    if (event->kind == LIBVIRT_EVENT_LEAVES)
        k->is_leaving = true;
    /* While its QEMU exits, the domain cannot be listed. It must not seem to run on both hosts. */
    if (event->kind == LIBVIRT_EVENT_SWITCHES_OVER && k->state == VIR_DOMAIN_RUNNING) {
        k->state = VIR_DOMAIN_PAUSED;
        k->reason = VIR_DOMAIN_PAUSED_MIGRATION;
    }
}

static void apply_events(struct observer *o)
{
    pthread_mutex_lock(&o->lock);
    for (size_t i = 0; i < o->n_events; i++)
        apply_event(o, &o->events[i]);
    if (o->has_lost_events) { /* libvirtd may have been restarted or upgraded */
        for (size_t i = 0; i < o->n_domains; i++)
            if (o->domains[i]->need < DESCRIBE_OUTDATED)
                o->domains[i]->need = DESCRIBE_OUTDATED;
        o->capability_at = o->facts_at = 0;
    }
    o->n_events = 0;
    o->has_lost_events = false;
    pthread_mutex_unlock(&o->lock);
}

/* ---- time ---- */

msec observer_wait_until(const struct observer *o, msec timeout)
{
    msec now = clock_mono();
    if (o->lv->far_mounts != NULL)
        return now + SURVEY_TIMEOUT_MS;
    msec until = MIN(now + timeout, o->deadline);
    return MAX(until, now + SHORT_WAIT_MS);
}

bool observer_has_time(struct observer *o, msec began, msec budget)
{
    msec now = clock_mono();
    pthread_mutex_lock(&o->lock);
    if (o->waiting > 0) /* probably a reservation, which a migration or a restart waits for */
        budget = SHORT_WAIT_MS;
    pthread_mutex_unlock(&o->lock);
    return o->lv->far_mounts != NULL || (now - began < budget && now < o->deadline);
}

static bool take_turn(struct observer *o, msec end)
{
    const struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    pthread_mutex_lock(&o->lock);
    o->waiting++;
    while (o->is_busy && pthread_cond_clockwait(&o->idle, &o->lock, CLOCK_MONOTONIC, &until) == 0)
        ;
    o->waiting--;
    bool was_idle = !o->is_busy;
    o->is_busy = true;
    pthread_mutex_unlock(&o->lock);
    return was_idle;
}

static void end_turn(struct observer *o)
{
    pthread_mutex_lock(&o->lock);
    o->is_busy = false;
    pthread_cond_signal(&o->idle);
    pthread_mutex_unlock(&o->lock);
}

/* ---- one observation ---- */

static void detail_drop(Skein__HostDetail **p)
{
    skein__host_detail__free_unpacked(TAKE_PTR(*p), NULL);
}

static int observe(struct observer *o, struct libvirt_call *call, Skein__HostDetail **ret,
                   struct err *err)
{
    _cleanup_(detail_drop) Skein__HostDetail *detail =
        codec_new_message(&skein__host_detail__descriptor);
    detail->summary = codec_new_message(&skein__host_summary__descriptor);
    o->round++;
    apply_events(o);
    if (observe_host(o, call->conn, detail->summary, err) < 0)
        return -(int)err->code;
    libvirt_end(call); /* so that the queries can reuse the connection */
    observe_edits(o);
    if (observe_list(o, err) < 0)
        return -(int)err->code;
    if (o->partial_since != 0) /* the wait for the list was long */
        apply_events(o);
    observe_domains(o);
    observer_report(o, detail);
    if (libvirt_is_local(o->lv))
        observe_leftovers(o, detail);
    if (o->lv->sensors != NULL) {
        sensors_tell_curve(o->lv->sensors, detail);
        sensors_report_cooling(o->lv->sensors, detail->capability);
    }
    *ret = TAKE_PTR(detail);
    return 0;
}

int libvirt_observe(struct hypervisor *hv, Skein__HostDetail **ret,
                    struct hv_clock *ret_clock _unused_, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    struct observer *o = lv->observer;
    msec requested_at = clock_mono();
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(freep) char *mounts = libvirt_is_local(lv) ? probe_mounts() : NULL;
    if (mounts != NULL)
        mounts_poll(mounts);
    if (libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    if (!take_turn(o, requested_at + TURN_TIMEOUT_MS))
        return err_set(err, ERR_UNAVAILABLE,
                       "an earlier query of the host's state has not finished");
    o->deadline = requested_at + WORK_TIMEOUT_MS;
    int rc = observe(o, &call, ret, err);
    end_turn(o);
    return rc;
}
