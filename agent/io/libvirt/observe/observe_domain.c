/* observe_domain.c - describes and measures the domains one at a time, within a budget.
 *
 * These calls can wait for a QEMU or for its storage. Each domain has at most one query, so a
 * domain that hangs delays one observation and occupies one of libvirtd's workers. */
#include <stdio.h>

#include "agent/io/libvirt/observe/observer.h"
#include "agent/io/libvirt/storage/open_images.h"
#include "agent/io/libvirt/vm/autostart.h"
#include "agent/io/libvirt/vm/backup.h"
#include "agent/io/libvirt/vm/definition.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/file_changes.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"

#define URGENT_BUDGET_MS 3000 /* for the descriptions of new and changed domains */
#define STEP_BUDGET_MS 1000   /* for each other step */
#define BATCH_SIZE 128        /* domains that one observation measures, and whose disks it checks */
#define ROUTINE_BATCH_SIZE 2  /* unchanged domains that one observation describes again */
#define ROUTINE_ROUNDS 30     /* minimum age of their descriptions */
#define RECHECK_ROUNDS 3      /* for a VM that is blocked by a job, snapshots or a replaced image */

#define MEASURE_APART_MS 500 /* events can trigger ten observations in a second */
#define MEASUREMENTS_EXPIRE_MS 600000
#define DIRTY_RATES_APART_MS 500 /* between the measurements of two VMs */
#define UNRESPONSIVE_AFTER_MS 15000

/* libvirtd has 20 workers by default. Measurements stop first, because migrations need the rest. */
#define OPEN_MEASUREMENTS_MAX 8
#define OPEN_QUERIES_MAX 10

enum domain_query { DOMAIN_QUERY_JOB, DOMAIN_QUERY_DESCRIPTION, DOMAIN_QUERY_MEASUREMENTS };

/* The data of a query. */
struct domain_work {
    enum domain_query kind;
    char uuid[UUID_SIZE];
    unsigned id;
    struct host_facts *facts;
    bool is_running, is_leaving;
    bool runs_undisturbed; /* the domain is running, and is not being migrated */
    bool may_measure_dirty_rate;
    bool is_stopped_by_skein;

    struct hv_seen seen;
    struct description description;
    struct measurements measured;
};

/* ---- in the query's thread ---- */

/* A failure leaves the description valid, and the next description tries again. */
static void follow_shutdown(const struct libvirt *lv, virDomainPtr dom, const char *xml,
                            const struct domain_work *w)
{
    struct err err = {0};
    if (w->is_stopped_by_skein)
        autostart_suspend(dom, &err);
    else if (w->is_running)
        autostart_resume(lv, dom, xml, &err);
    if (w->runs_undisturbed && err.code == ERR_OK)
        libvirt_restore_poweroff_action(dom, xml, time(NULL), &err);
    if (err.code != ERR_OK)
        log_warn("%s", err.msg);
}

static int describe(const struct libvirt_call *call, virDomainPtr dom, struct domain_work *w,
                    struct err *err)
{
    const struct host_pools *pools = &w->facts->pools;
    struct domain_xml *xml = &w->description.xml;
    _cleanup_(freep) char *text = description_read(dom, &w->description);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", w->uuid);
    w->description.is_complete = true;
    if (xml->vm == NULL)
        return 0;
    w->description.may_sample_pages = xml->active && !pools->far && vm_load_may_sample_pages(text);
    if (pools->far)
        host_size_disks(dom, xml);
    else
        host_find_devices(call->conn, xml);
    libvirt_describe(dom, text, w->facts->capability, pools, xml);
    if (xml->vm->manager != NULL)
        return 0;
    if (!pools->far) {
        follow_shutdown(call->lv, dom, text, w);
        if (xml->active)
            backup_record_overlays(dom, text);
        libvirt_digest_definition(dom, text, xml->vm);
    }
    if (xml->active)
        state_describe_job(dom, xml->vm);
    backup_abort_conflicting_migration(call->lv, call->conn, xml->vm);
    return 0;
}

/* QEMU measures the dirty rate only on request. Each measurement takes one second. */
static void start_dirty_rate(virDomainPtr dom, struct measurements *m)
{
    virDomainJobInfo job;
    if (virDomainGetJobInfo(dom, &job) < 0 || job.type != VIR_DOMAIN_JOB_NONE)
        return; /* the measurement would wait up to 30 s for a migration or a save to end */
    vm_load_schedule_dirty_rate(&m->load, m->at); /* even if QEMU refuses the request */
    virDomainStartDirtyRateCalc(dom, 1, 0);
}

static int get_stats(virDomainPtr dom, bool interfaces, virDomainStatsRecordPtr **ret)
{
    virDomainPtr list[] = {dom, NULL};
    unsigned groups = VIR_DOMAIN_STATS_CPU_TOTAL | VIR_DOMAIN_STATS_BALLOON |
                      VIR_DOMAIN_STATS_VCPU | VIR_DOMAIN_STATS_DIRTYRATE;
    if (interfaces)
        groups |= VIR_DOMAIN_STATS_INTERFACE;
    int n = virDomainListGetStats(list, groups, ret, VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT);
    if (n < 0 && virGetLastErrorCode() == VIR_ERR_INVALID_ARG) /* drivers without NOWAIT */
        n = virDomainListGetStats(list, groups, ret, 0);
    return n;
}

static void measure_monitor(virDomainPtr dom, const virDomainStatsRecord *r, struct domain_work *w)
{
    struct measurements *m = &w->measured;
    msec busy_since = m->job_busy_since != 0 ? m->job_busy_since : m->at;
    virDomainControlInfo control;
    int status;
    m->monitor_busy_for = m->job_busy_since = 0;
    /* The dirty rate is present only if the monitor has just responded. */
    if (virTypedParamsGetInt(r->params, r->nparams, "dirtyrate.calc_status", &status) == 1 ||
        virDomainGetControlInfo(dom, &control, 0) < 0)
        return;
    if (control.state == VIR_DOMAIN_CONTROL_OCCUPIED)
        m->monitor_busy_for = sat_signed(control.stateTime);
    /* During a job, libvirt reports the age of the job instead of the age of the command. A
     * switchover or a snapshot may occupy the monitor for long, but pauses the VM first. */
    if (control.state == VIR_DOMAIN_CONTROL_JOB && w->is_running) {
        m->job_busy_since = busy_since;
        m->monitor_busy_for = m->at - busy_since;
    }
}

static int measure(const struct libvirt_call *call, virDomainPtr dom, struct domain_work *w,
                   struct err *err)
{
    struct measurements *m = &w->measured;
    virDomainStatsRecordPtr *records = NULL;
    unsigned long long cpu_ns;
    bool samples_load = counter_rate_is_due(&m->load.net_bytes, clock_mono());
    int n = get_stats(dom, samples_load, &records);
    if (n < 0)
        return libvirt_error(err, "cannot read the statistics of VM %s", w->uuid);
    if (n > 0) {
        const virDomainStatsRecord *r = records[0];
        m->at = clock_mono();
        measure_monitor(dom, r, w);
        virTypedParamsGetUInt(r->params, r->nparams, "vcpu.current", &m->vcpus);
        virTypedParamsGetULLong(r->params, r->nparams, "balloon.rss", &m->rss_kib);
        if (virTypedParamsGetULLong(r->params, r->nparams, "cpu.time", &cpu_ns) == 1)
            cpu_rate_add(&m->cpu, (int64_t)(cpu_ns / 1000), m->at);
        if (samples_load)
            vm_load_sample(&m->load, r, w->runs_undisturbed, libvirt_is_local(call->lv), m->at);
        if (vm_load_read_dirty_rate(&m->load, r, m->at) && w->may_measure_dirty_rate)
            start_dirty_rate(dom, m);
    }
    virDomainStatsRecordListFree(records);
    return 0;
}

static int read_job(virDomainPtr dom, struct domain_work *w, struct err *err)
{
    virDomainControlInfo control;
    /* A wait for a busy monitor would hold up the measurements that detect a hung QEMU. */
    if (w->is_leaving && virDomainGetControlInfo(dom, &control, 0) == 0 &&
        control.state == VIR_DOMAIN_CONTROL_JOB) {
        w->seen.job = true;
        return 0;
    }
    return libvirt_seen(dom, &w->seen, err);
}

static int run_work(const struct libvirt_call *call, void *data, struct err *err)
{
    struct domain_work *w = data;
    _cleanup_dom_ virDomainPtr dom = NULL;
    if (libvirt_domain(call->conn, w->uuid, &dom, err) < 0)
        return -(int)err->code;
    if (virDomainGetID(dom) != w->id)
        return err_set(err, ERR_STALE, "VM %s has started or stopped since it was listed", w->uuid);
    if (w->kind == DOMAIN_QUERY_JOB)
        return read_job(dom, w, err);
    if (w->kind == DOMAIN_QUERY_DESCRIPTION)
        return describe(call, dom, w, err);
    return measure(call, dom, w, err);
}

static void drop_work(void *data)
{
    struct domain_work *w = data;
    domain_xml_done(&w->description.xml);
    host_facts_unref(w->facts);
    free(w);
}

/* ---- one query ---- */

static void raise_need(struct known_domain *k, enum describe_need need)
{
    if (need > k->need)
        k->need = need;
}

static void take_description(struct observer *o, struct known_domain *k, struct description *d)
{
    const char *warning = d->xml.vm != NULL ? d->xml.warning : d->unreadable;
    bool is_first = !k->description.is_complete;
    if (warning[0] != '\0' && strcmp(k->warned, warning) != 0)
        log_warn("VM \"%s\": %s", d->xml.vm != NULL ? d->xml.vm->name : k->uuid, warning);
    snprintf(k->warned, sizeof k->warned, "%s", warning);
    domain_xml_done(&k->description.xml);
    k->description = *d;
    *d = (struct description){0};
    if (is_first)
        observer_note_ports(o, k);
    observer_refresh_detail(o, k);
}

static void collect(struct observer *o, struct known_domain *k, msec until)
{
    if (!query_wait(&k->query, until))
        return;
    struct domain_work *w = query_result(&k->query, NULL);
    if (w == NULL) {
        raise_need(k, DESCRIBE_OUTDATED);
    } else if (w->kind == DOMAIN_QUERY_JOB) {
        k->is_leaving = k->is_leaving && w->seen.job;
        k->is_incoming = !k->was_running && w->seen.state == SKEIN__VM_STATE__VM_INCOMING;
    } else if (w->kind == DOMAIN_QUERY_DESCRIPTION) {
        take_description(o, k, &w->description);
    } else {
        if (w->measured.load.dirty_due_at != k->measured.load.dirty_due_at)
            o->dirty_rate_at = w->measured.at;
        k->measured = w->measured;
    }
    query_close(&k->query);
}

static bool has_dirty_rate_turn(const struct observer *o, const struct known_domain *k)
{
    /* A VM's first measurement does not wait for its turn, because drains need every VM's rate. */
    return clock_mono() - o->dirty_rate_at >= DIRTY_RATES_APART_MS ||
           (k->measured.load.dirty_interval == 0 && k->measured.at != 0);
}

static void ask(struct observer *o, struct known_domain *k, enum domain_query kind, msec timeout)
{
    static const struct query_type type = {run_work, drop_work};
    struct domain_work *w = xcalloc(1, sizeof *w);
    w->kind = kind;
    memcpy(w->uuid, k->uuid, UUID_SIZE);
    w->id = k->id;
    w->facts = host_facts_ref(o->facts);
    w->measured = k->measured;
    w->is_running = k->state == VIR_DOMAIN_RUNNING;
    w->is_leaving = k->is_leaving;
    w->is_stopped_by_skein = k->state == VIR_DOMAIN_SHUTOFF && clock_mono() < k->skein_stop_until;
    w->runs_undisturbed = w->is_running && !w->is_leaving;
    w->may_measure_dirty_rate =
        w->runs_undisturbed && k->description.may_sample_pages && has_dirty_rate_turn(o, k);
    query_start(&k->query, o->lv, &type, w);
    collect(o, k, observer_wait_until(o, timeout));
}

static bool can_ask(const struct observer *o, const struct known_domain *k)
{
    /* A call that waits for a domain's lock keeps libvirt from defining or removing any domain.
     * While an unknown domain is locked, ask only those that have answered since. */
    return !k->is_gone && !query_is_open(&k->query) && k->listed_in >= o->full_list_number &&
           !libvirt_is_starting(k->state, k->reason);
}

static size_t count_open_queries(const struct observer *o)
{
    size_t n = 0;
    for (size_t i = 0; i < o->n_domains; i++)
        n += query_is_open(&o->domains[i]->query);
    return n;
}

/* ---- the steps ---- */

static void check_migrations(struct observer *o)
{
    msec began = clock_mono();
    for (size_t i = 0; i < o->n_domains; i++) {
        struct known_domain *k = o->domains[i];
        bool may_arrive = !k->was_running && libvirt_maybe_incoming(k->state, k->reason);
        if ((k->is_leaving || may_arrive) && can_ask(o, k) &&
            count_open_queries(o) < OPEN_QUERIES_MAX && observer_has_time(o, began, STEP_BUDGET_MS))
            ask(o, k, DOMAIN_QUERY_JOB, STEP_BUDGET_MS);
    }
}

static bool has_grown_disk(const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < vm->n_needs; i++)
        if (starts_with(vm->needs[i], NEED_CHANGE "@") && ends_with(vm->needs[i], ":" CHANGE_GROWN))
            return true;
    return false;
}

/* No event reports the end of a job, the deletion of a snapshot, the return of an image, or that a
 * guest has been told of its disk's new size. */
static bool has_blocker_to_recheck(const struct observer *o, const struct known_domain *k)
{
    const Skein__VmDetail *vm = k->description.xml.vm;
    if (vm == NULL)
        return false;
    bool has_backup = state_is_blocked_by(vm, FIT_BACKUP);
    if (has_backup && transfer_vm_is_migrating(o->lv, k->uuid))
        return true; /* describe() aborts the migration */
    return o->round - k->described_in >= RECHECK_ROUNDS &&
           (has_backup || state_is_blocked_by(vm, FIT_SNAPSHOTS) ||
            state_is_blocked_by(vm, FIT_JOB_RUNS) || open_images_have_blocker(vm) ||
            vm->n_lost_items > 0 || has_grown_disk(vm));
}

/* The VM may have started on a mount that was not known yet. */
static bool may_predate_its_mount(const struct observer *o, const struct known_domain *k)
{
    const Skein__VmDetail *vm = k->description.xml.vm;
    if (vm == NULL || k->described_in >= o->mounts_changed_in)
        return false;
    for (size_t i = 0; i < vm->n_disks; i++)
        if (!vm->disks[i]->shared || vm->disks[i]->n_reads > 0)
            return true;
    return false;
}

static void update_need(const struct observer *o, struct known_domain *k)
{
    if (!k->description.is_complete)
        raise_need(k, k->id == DOMAIN_INACTIVE ? DESCRIBE_NEW_INACTIVE : DESCRIBE_NEW_ACTIVE);
    if ((!o->facts->pools.far && disks_outdated(k->name, k->description.xml.vm, &k->stamp)) ||
        has_blocker_to_recheck(o, k))
        raise_need(k, DESCRIBE_OUTDATED);
    if (may_predate_its_mount(o, k))
        raise_need(k, DESCRIBE_OUTDATED);
    if (o->round - k->described_in >= ROUTINE_ROUNDS)
        raise_need(k, DESCRIBE_ROUTINE);
}

/* The most urgent need comes first, and then the oldest description. */
static int compare_urgency(const void *a, const void *b)
{
    const struct known_domain *x = *(struct known_domain *const *)a;
    const struct known_domain *y = *(struct known_domain *const *)b;
    if (x->need != y->need)
        return (int)y->need - (int)x->need;
    return (x->described_in > y->described_in) - (x->described_in < y->described_in);
}

static void describe_due_domains(struct observer *o)
{
    _cleanup_(freep) struct known_domain **due =
        xcalloc(o->n_domains + 1, sizeof(struct known_domain *));
    size_t n = 0, routine = 0;
    for (size_t i = 0; i < o->n_domains; i++) {
        struct known_domain *k = o->domains[i];
        if (!can_ask(o, k) || observer_find_hung_pool(o, k) != NULL)
            continue;
        update_need(o, k);
        if (k->need != DESCRIBE_NONE)
            due[n++] = k;
    }
    ARRAY_SORT(due, n, compare_urgency);
    msec began = clock_mono();
    for (size_t i = 0;
         i < n && routine < ROUTINE_BATCH_SIZE && count_open_queries(o) < OPEN_QUERIES_MAX; i++) {
        struct known_domain *k = due[i];
        bool is_urgent = k->need > DESCRIBE_OUTDATED;
        msec budget = is_urgent ? URGENT_BUDGET_MS : STEP_BUDGET_MS;
        if (i > 0 && !observer_has_time(o, began, budget)) {
            if (is_urgent)
                libvirt_request_observation(o->lv);
            return;
        }
        routine += k->need == DESCRIBE_ROUTINE;
        k->need = DESCRIBE_NONE;
        k->described_in = o->round;
        ask(o, k, DOMAIN_QUERY_DESCRIPTION, budget);
    }
}

static void refresh_next_details(struct observer *o)
{
    msec began = clock_mono();
    for (size_t i = 0;
         i < o->n_domains && i < BATCH_SIZE && observer_has_time(o, began, STEP_BUDGET_MS); i++)
        observer_refresh_detail(o, o->domains[o->next_refreshed++ % o->n_domains]);
}

static bool is_due_for_measurement(const struct known_domain *k)
{
    /* The QEMUs on a hung mount could use up all queries. */
    if (k->id == DOMAIN_INACTIVE ||
        (k->detail != NULL && state_is_blocked_by(k->detail, FIT_STORAGE_HUNG)))
        return false;
    return clock_mono() - k->measured.at >= MEASURE_APART_MS;
}

static void measure_next_domains(struct observer *o)
{
    msec began = clock_mono();
    size_t left = o->facts->pools.far ? SIZE_MAX : BATCH_SIZE;
    for (size_t i = 0; i < o->n_domains && left > 0 && observer_has_time(o, began, STEP_BUDGET_MS);
         i++) {
        struct known_domain *k = o->domains[o->next_measured++ % o->n_domains];
        if (!can_ask(o, k) || !is_due_for_measurement(k))
            continue;
        if (count_open_queries(o) >= OPEN_MEASUREMENTS_MAX)
            return;
        ask(o, k, DOMAIN_QUERY_MEASUREMENTS, STEP_BUDGET_MS);
        left--;
    }
}

static void check_response(const struct observer *o, struct known_domain *k)
{
    msec now = clock_mono(), waited = k->measured.monitor_busy_for;
    if (query_is_open(&k->query) && !k->is_leaving) /* it may be waiting for the migration */
        waited += now - k->query.started_at;
    if (now - k->measured.at >= MEASUREMENTS_EXPIRE_MS)
        k->measured = (struct measurements){0};
    /* A query may instead be waiting for a lock or a pool, neither of which is a hang. */
    if (o->partial_since == 0)
        k->is_unresponsive = waited >= UNRESPONSIVE_AFTER_MS && k->id != DOMAIN_INACTIVE &&
                             k->state != VIR_DOMAIN_SHUTDOWN &&
                             observer_find_hung_pool(o, k) == NULL;
}

void observe_domains(struct observer *o)
{
    refresh_next_details(o);
    for (size_t i = 0; i < o->n_domains; i++)
        collect(o, o->domains[i], 0);
    check_migrations(o);
    describe_due_domains(o);
    measure_next_domains(o);
    for (size_t i = 0; i < o->n_domains; i++)
        check_response(o, o->domains[i]);
}
