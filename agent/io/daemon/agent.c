#include "agent/io/daemon/agent.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "agent/core/node.h"
#include "agent/io/base/sd_notify.h"
#include "agent/io/base/state_file.h"
#include "agent/io/certificates/issuer.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/certificates/revoker.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/config/devices.h"
#include "agent/io/config/policy_files.h"
#include "agent/io/consensus/voter_groups.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/api/agent_console.h"
#include "agent/io/daemon/api/agent_places.h"
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/daemon/cluster/agent_backups.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/daemon/host/agent_start_gate.h"
#include "agent/io/daemon/node_conf.h"
#include "agent/io/daemon/trust/agent_audit.h"
#include "agent/io/effects/child_tasks.h"
#include "agent/io/effects/evaluate.h"
#include "agent/io/effects/jobs.h"
#include "agent/io/effects/performer.h"
#include "agent/io/effects/recorder.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/http/doctor.h"
#include "agent/io/http/http.h"
#include "agent/io/integrations/exporter.h"
#include "agent/io/integrations/notifier.h"
#include "agent/io/store/file_identity.h"
#include "agent/io/store/space_reserve.h"
#include "agent/io/store/store.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tls/pki/creds.h"
#include "tls/pki/file.h"

#define TICK_MS 100          /* the node is ticked at multiples of it, when something is due */
#define OVERDUE_MS 1000      /* the machine slept: what fell due is done before anybody is heard */
#define RESIGN_LOOK_MS 10    /* a handing over takes a few milliseconds */
#define LEAVE_MS 100         /* what was handed to ZeroMQ is in the kernel by then */
#define TRIM_AFTER_MS 10000  /* by then the first observation, links and an election are over */
#define TIDY_SOON_MS 6000    /* by then a revoked host counts as unreachable */
#define TRIM_EVERY_MS 60000  /* what bursts (links, plans, callers) left free goes back */
#define MIGRATE_THREADS 1000 /* started on demand; the core enforces limits.outflow_per_host */
#define LARGE_BLOCK (128 << 10)

struct journal {
    Skein__JournalRecord **items;
    size_t n, cap;
};

static void stop(struct agent *a);

void agent_fail(struct agent *a, const struct err *err, const char *what)
{
    if (a->fatal.code == ERR_OK) {
        a->fatal = *err;
        err_wrap(&a->fatal, "%s", what);
    }
    stop(a);
}

/* ---- time, and the answers of jobs and evaluations ---- */

struct moment agent_now(void)
{
    return (struct moment){.mono = clock_since_power(), .wall = clock_wall()};
}

static void tick(struct agent *a);

static void on_tick_timer(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    if (!loop_meter_postpone_timer(&a->meter, timer, on_tick_timer))
        tick(a);
}

/* What is due within TICK_MS is done in one go; in a tick for which nothing is due nobody wakes. */
static void set_tick(struct agent *a)
{
    msec now = clock_since_power(), due = MAX(node_deadline(a->node, now), now + 1);
    msec at = a->began + (due - a->began + TICK_MS - 1) / TICK_MS * TICK_MS;
    /* A steady stream of events must not keep moving a tick that is about to run. */
    bool is_due = a->tick_at != 0 && a->tick_at <= now && now - a->tick_at < OVERDUE_MS / 2;
    if (is_due || at == a->tick_at || a->tick.data == NULL || a->stopping)
        return;
    a->tick_at = at;
    uv_update_time(&a->loop); /* timers count from there, and the step took its time */
    uv_timer_start(&a->tick, on_tick_timer, (uint64_t)(at - now) + 1, 0);
}

void agent_step(struct agent *a, const struct event *event)
{
    struct effects effects = {0};
    if (event->kind != EVENT_TICK && a->tick_at != 0 && !a->stopping &&
        clock_since_power() - a->tick_at >= OVERDUE_MS)
        tick(a);
    if (a->stopping)
        return;
    struct moment now = agent_now();
    node_step(a->node, event, now, &effects);
    if (event->kind == EVENT_APPLIED || event->kind == EVENT_RESTORED)
        agent_settings_applied(a);
    performer_take(a->performer, now.wall, &effects);
    set_tick(a);
}

static void tick(struct agent *a)
{
    a->tick_at = 0;
    agent_use_changed_files(a);
    agent_step(a, &(struct event){.kind = EVENT_TICK});
    loop_meter_end_tick(&a->meter);
    if (a->stopping)
        return;
    agent_audit_tick(a->audit, agent_now());
    agent_close_outdated_links(a);
}

/* Memory is given back; what was learned of the fleet's week is kept. */
static void tidy(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    if (loop_meter_postpone_timer(&a->meter, timer, tidy))
        return;
    _cleanup_json_ json_t *week = node_week(a->node, &a->week_seen);
    if (week != NULL)
        state_file_write(a->config->state_dir, STATE_FILE_WEEK, week);
    agent_keep_hosts(a);
    agent_write_and_prune_state_backups(a);
    malloc_trim(0);
}

void agent_tidy_soon(struct agent *a)
{
    if (!a->stopping && uv_is_active((uv_handle_t *)&a->trim))
        uv_timer_start(&a->trim, tidy, TIDY_SOON_MS, TRIM_EVERY_MS);
}

static void hypervisor_done(void *arg, struct hv_result *result)
{
    struct agent *a = arg;
    if (result->kind == HV_OBSERVE) /* a hung mount often makes the observation time out */
        (hostd_is_connected() ? hostd_get_hung_mount : mounts_hung)(0, result->hung_mount,
                                                                    sizeof result->hung_mount);
    if (!agent_roll_examined(a, result) && !agent_leftovers_result(a, result) &&
        (a->doctor == NULL || !doctor_result(a->doctor, result)))
        agent_step(a, &(struct event){.kind = EVENT_HV, .result = result});
    if (result->kind == HV_OBSERVE)
        agent_leftovers_observed(a, result);
    hv_result_done(result);
}

static void hypervisor_changed_soon(void *arg)
{
    agent_step(arg, &(struct event){.kind = EVENT_CHANGED});
}

static void evaluated(void *arg, uint64_t token, const struct err *err,
                      const struct evaluated *evaluated)
{
    struct event event = {.kind = EVENT_EVALUATED, .token = token, .evaluated = evaluated};
    event.err = *err;
    agent_step(arg, &event);
}

void agent_store_failed(void *arg, const struct err *err)
{
    agent_fail(arg, err, "cannot write to the state directory");
}

/* ---- the audit beyond this disk ---- */

void agent_propose_raft_entry(void *arg, const uint8_t *entry, size_t len)
{
    struct agent *a = arg;
    struct err err = {0};
    if (a->council != NULL && voter_groups_propose(a->council, entry, len, NULL, NULL, &err) < 0)
        log_debug("cannot propose a Raft log entry: %s", err.msg);
}

void agent_record(struct agent *a, const char *event, const char *fmt, ...)
{
    struct effects effects = {0};
    struct step step = {.now = agent_now(), .conf = a->node_conf, .out = &effects};
    va_list ap;
    va_start(ap, fmt);
    effect_audit(&step, event, "o", json_vpack_ex(NULL, 0, fmt, ap));
    va_end(ap);
    performer_take(a->performer, step.now.wall, &effects);
}

static bool plans(const struct agent *a)
{
    struct consensus_status status = {0};
    if (a->council != NULL)
        voter_groups_status(a->council, &status);
    return status.leader;
}

static const struct state *state_to_export(void *arg)
{
    const struct agent *a = arg;
    return plans(a) && !a->stopping ? node_state(a->node) : NULL;
}

int agent_open_senders(struct agent *a, struct err *err)
{
    const struct config *c = a->effective;
    if (a->exporter == NULL && c->n_report_export > 0)
        a->exporter =
            exporter_open(&(struct exporter_conf){.loop = &a->loop,
                                                  .state_dir = c->state_dir,
                                                  .targets = (const char *const *)c->report_export,
                                                  .n_targets = c->n_report_export,
                                                  .state = state_to_export,
                                                  .arg = a});
    if (a->notifier == NULL)
        a->notifier =
            notifier_open(&(struct notifier_conf){.loop = &a->loop,
                                                  .settings = &c->notices,
                                                  .host = a->node_conf,
                                                  .node = a->node,
                                                  .summary = &a->archive->night_summary,
                                                  .routine = &a->archive->settings.notices,
                                                  .propose = agent_propose_raft_entry,
                                                  .arg = a});
    return a->renewer == NULL ? agent_open_renewer(a, err) : 0;
}

/* ---- opening, in order; closing, in the opposite order ---- */

static int journal_each(void *arg, const char *key, const void *value, size_t len)
{
    struct journal *journal = arg;
    Skein__JournalRecord *record = NULL;
    struct err err = {0};
    if (codec_journal(value, len, &record, &err) < 0) {
        log_err(&err, "cannot read journal entry %s", key);
        return -ERR_INVALID;
    }
    ARRAY_APPEND(journal->items, journal->n, journal->cap, record);
    return 0;
}

static int open_node(struct agent *a, struct err *err)
{
    struct journal journal = {0};
    uint64_t seed;
    if (getrandom(&seed, sizeof seed, 0) != (ssize_t)sizeof seed)
        return err_set(err, ERR_IO, "cannot get random numbers: %m");
    int rc = store_journal_load(a->store, journal_each, &journal, err);
    if (rc >= 0)
        rc = node_new(a->node_conf, seed, (const Skein__JournalRecord *const *)journal.items,
                      journal.n, &a->node, err);
    _cleanup_json_ json_t *week =
        rc < 0 ? NULL : state_file_read(a->config->state_dir, STATE_FILE_WEEK);
    if (week != NULL)
        node_week_take(a->node, week);
    if (rc >= 0)
        agent_recall_hosts(a);
    codec_free_message_list(journal.items, journal.n);
    return rc;
}

static int open_stores(struct agent *a, struct err *err)
{
    _cleanup_(freep) char *consensus = xasprintf("%s/" STORE_CONSENSUS_FILE, a->config->state_dir);
    struct store_conf conf = {
        .path = a->store_path,
        .reserve = a->config->state_dir,
        .loop = &a->loop,
        .on_fail = agent_store_failed,
        .arg = a,
    };
    int rc = file_make_directory(a->config->state_dir, 0700, err);
    if (rc < 0 || (rc = file_identity_check(consensus, err)) < 0)
        return rc;
    space_reserve_prepare_start(a->config->state_dir);
    if ((rc = store_open(&conf, &a->store, err)) < 0)
        return rc;
    conf.path = consensus;
    conf.kind = STORE_OF_CONSENSUS;
    rc = store_open(&conf, &a->consensus_store, err);
    return rc < 0 ? rc : file_identity_record(consensus, err);
}

static int open_jobs(struct agent *a, struct err *err)
{
    const struct config *config = a->config;
    struct jobs_conf jobs_conf = {
        .migrate_threads = MIGRATE_THREADS,
        .done = hypervisor_done,
        .changed = hypervisor_changed_soon,
        .arg = a,
    };
    struct hypervisor *hv = NULL;
    struct manager_driver *manager = NULL;
    int rc = config_open_manager(config, &manager, err);
    /* A simulated host needs no privileges, and skein-hostd has no driver for it. */
    if (rc == 0 && hostd_is_connected() && !starts_with(config->hypervisor, "sim:"))
        rc = hostd_open_hypervisor(config, manager, &hv, err);
    else if (rc == 0)
        rc = config_open_hypervisor(config, &hypervisor_in_agent, manager, &hv, err);
    return rc < 0 ? rc : jobs_open(&a->loop, hv, &jobs_conf, &a->jobs, err);
}

static void open_evaluator(struct agent *a)
{
    struct evaluator_conf conf = {
        .loop = &a->loop,
        .lua_ms = a->config->policies_deadline_ms,
        .arg = a,
        .done = evaluated,
    };
    a->evaluator = evaluator_open(&conf);
}

/* Goodbye; then stop once that has had time to go out. */
static void left(uv_timer_t *timer)
{
    agent_keep_hosts(timer->data);
    stop(timer->data);
}

/* Who plans hands over first: the others would have to miss it, and then to vote. Longer than
 * consensus_transfer tries it is not waited for. */
static void resigned(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    if (plans(a) && (msec)uv_now(&a->loop) < a->resign_by)
        return;
    agent_step(a, &(struct event){.kind = EVENT_LEAVE});
    uv_timer_start(&a->left, left, LEAVE_MS, 0);
}

static void leave(struct agent *a)
{
    if (a->leaving)
        return;
    a->leaving = true;
    a->resign_by = (msec)uv_now(&a->loop);
    uv_timer_init(&a->loop, &a->left);
    a->left.data = a;
    if (plans(a) && a->node_conf->n_voters > 1) {
        a->resign_by += a->config->raft_election_timeout_ms;
        agent_step(a, &(struct event){.kind = EVENT_RESIGN});
    }
    uv_timer_start(&a->left, resigned, 0, RESIGN_LOOK_MS);
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct agent *a = handle->data;
    if (number == SIGHUP) {
        agent_read_again(a);
        return;
    }
    if (number == SIGUSR1 || number == SIGUSR2) {
        a->node_conf->shuts_down = number == SIGUSR1;
        log_info("this host %s",
                 number == SIGUSR1 ? "is shutting down" : "is no longer shutting down");
        agent_step(a, &(struct event){.kind = EVENT_CHANGED});
        return;
    }
    log_info("received a signal to stop");
    leave(a);
}

static void watch_signals(struct agent *a)
{
    static const int numbers[ARRAY_SIZE(a->signals)] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2};
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
        uv_signal_init(&a->loop, &a->signals[i]);
        a->signals[i].data = a;
        uv_signal_start(&a->signals[i], on_signal, numbers[i]);
    }
}

static int check_cluster(const struct config *config, struct trust_store *trust, struct err *err)
{
    const char *name = trust_cluster(trust)->name;
    if (strcmp(name, config->cluster) == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the certificates in %s belong to cluster \"%s\", but the configuration names "
                   "cluster \"%s\"",
                   config->tls_directory, name, config->cluster);
}

static int open_all(struct agent *a, struct err *err)
{
    int rc;
    if ((rc = trust_open(a->config->tls_directory, clock_wall(), &a->trust, err)) < 0)
        return rc;
    if ((rc = check_cluster(a->config, a->trust, err)) < 0)
        return rc;
    if (hostd_is_connected())
        trust_set_save_callback(a->trust, hostd_save_root_cas_and_roster);
    a->node_conf = node_conf_new(a->config, a->trust, a->incarnation);
    agent_read_cluster_membership_file(a);
    agent_open_settings(a);
    agent_open_checks(a);
    if ((rc = open_stores(a, err)) < 0 || (rc = open_node(a, err)) < 0)
        return rc;
    agent_open_performer(a);
    agent_archive_open(a);
    if ((rc = open_jobs(a, err)) < 0)
        return rc;
    open_evaluator(a);
    agent_open_tasks(a);
    if ((rc = agent_open_mesh(a, err)) < 0 || (rc = agent_open_http(a, err)) < 0 ||
        (rc = agent_audit_open(a, &a->audit, err)) < 0)
        return rc;
    agent_open_roots(a);
    if ((rc = agent_open_council(a, err)) < 0 || (rc = agent_open_senders(a, err)) < 0)
        return rc;
    agent_start_checks(a);
    a->gate_socket = gate_socket_open(a);
    uv_timer_init(&a->loop, &a->tick);
    a->tick.data = a;
    a->began = clock_since_power();
    uv_timer_start(&a->tick, on_tick_timer, 0, 0);
    uv_timer_init(&a->loop, &a->trim);
    a->trim.data = a;
    uv_timer_start(&a->trim, tidy, TRIM_AFTER_MS, TRIM_EVERY_MS);
    watch_signals(a);
    loop_meter_start(&a->meter, &a->loop);
    return 0;
}

static void close_handle(void *handle)
{
    uv_handle_t *h = handle;
    if (h->data != NULL && !uv_is_closing(h))
        uv_close(h, NULL);
}

/* The mesh and the stores outlive those that use them: consensus sends and writes to its end. */
static void council_closed(void *arg)
{
    struct agent *a = arg;
    a->council = NULL;
    if (a->mesh != NULL)
        mesh_close(a->mesh);
    if (a->store != NULL)
        store_close(a->store, NULL, NULL);
    if (a->consensus_store != NULL)
        store_close(a->consensus_store, NULL, NULL);
    a->mesh = NULL;
    a->store = a->consensus_store = NULL;
}

/* The loop runs until all parts have closed, so most of them need no callback. */
static void stop(struct agent *a)
{
    if (a->stopping)
        return;
    a->stopping = true;
    sd_notify_tell("STOPPING=1");
    close_handle(&a->tick);
    close_handle(&a->trim);
    close_handle(&a->left);
    close_handle(&a->meter.handle);
    for (size_t i = 0; i < ARRAY_SIZE(a->signals); i++)
        close_handle(&a->signals[i]);
    agent_roll_stop(a);
    agent_stop_checks(a);
    agent_stop_settings(a);
    if (a->performer != NULL)
        performer_stop(a->performer);
    if (a->audit != NULL)
        agent_audit_stop(a->audit);
    revoker_close(TAKE_PTR(a->roots.revoker));
    free(TAKE_PTR(a->roots.saved_withdrawn));
    json_decref(TAKE_PTR(a->roots.removals));
    renewer_close(TAKE_PTR(a->renewer));
    exporter_close(TAKE_PTR(a->exporter));
    notifier_close(TAKE_PTR(a->notifier));
    if (a->doctor != NULL)
        doctor_stop(a->doctor);
    gate_socket_close(TAKE_PTR(a->gate_socket));
    places_close(TAKE_PTR(a->places));
    agent_archive_stop(a);
    if (a->http != NULL)
        http_close(a->http, NULL, NULL);
    child_tasks_close(TAKE_PTR(a->children));
    if (a->evaluator != NULL)
        evaluator_close(a->evaluator);
    if (a->jobs != NULL) {
        a->abandons = jobs_load(a->jobs).running > 0;
        jobs_close(a->jobs, NULL, NULL);
    }
    if (a->council != NULL)
        voter_groups_close(a->council, council_closed, a);
    else
        council_closed(a);
}

static void agent_done(struct agent *a)
{
    stop(a);
    uv_run(&a->loop, UV_RUN_DEFAULT);
    uv_loop_close(&a->loop);
    console_free(a->console);
    doctor_free(a->doctor);
    agent_audit_free(a->audit);
    issuer_free(a->issuer);
    performer_free(a->performer);
    recorder_free(a->recorder);
    agent_archive_free(a);
    node_free(a->node);
    node_conf_free(a->node_conf);
    agent_free_checks(a);
    agent_free_settings(a);
    trust_close(a->trust);
    free(a->store_path);
}

int agent_run(const struct config *config, struct err *err)
{
    struct agent a = {.config = config, .incarnation = (uint64_t)clock_wall()};
    a.store_path = xasprintf("%s/" STORE_FILE, config->state_dir);
    mallopt(M_ARENA_MAX,
            1); /* one loop does nearly all of it: an arena a thread is 0.3 MB for nothing */
    mallopt(M_MMAP_THRESHOLD, LARGE_BLOCK); /* fixed: large blocks leave no holes in the heap */
    mallopt(M_MXFAST, 0); /* merging freed JSON values later, in bulk, causes cache misses */
    signal(SIGPIPE, SIG_IGN);
    umask(0077); /* new files are private to the agent's user */
    uv_loop_init(&a.loop);
    int rc = open_all(&a, err);
    if (rc >= 0) {
        log_info("%s of cluster %s is ready", config->host, config->cluster);
        sd_notify_tell("READY=1");
        hostd_protect_main_loop();
        uv_run(&a.loop, UV_RUN_DEFAULT);
    }
    agent_done(&a);
    if (rc >= 0 && a.fatal.code != ERR_OK) {
        *err = a.fatal;
        rc = -(int)a.fatal.code;
    }
    if (a.abandons) { /* exit() would tear libraries down under a thread that is still in them */
        if (rc < 0)
            log_err(err, "ends");
        fflush(NULL);
        _exit(rc < 0 ? 1 : 0);
    }
    return rc;
}

int agent_check(const struct config *config, struct err *err)
{
    struct trust_store *trust = NULL;
    _cleanup_(creds_unrefp) struct creds *own = NULL;
    int rc = trust_open(config->tls_directory, clock_wall(), &trust, err);
    if (rc == 0)
        rc = check_cluster(config, trust, err);
    if (rc == 0)
        rc = creds_load(config->tls_directory, trust_cluster(trust), config->host, clock_wall(),
                        &own, err);
    trust_close(trust);
    struct sensors_conf sensors_conf = sensors_conf_of(config);
    struct sensors *sensors = NULL;
    sensors_conf.bmc.bmc = NULL; /* check the sensor names without contacting the BMC */
    if (rc == 0)
        rc = sensors_open(&sensors_conf, &sensors, err);
    sensors_close(sensors);
    struct manager_driver *manager = NULL;
    if (rc == 0 && (rc = config_open_manager(config, &manager, err)) == 0 && manager != NULL)
        manager->ops->close(manager);
    return rc < 0 ? rc : policy_files_check(config, err);
}
