/* skein vacate: this host empties itself, because it is about to go down. Nobody signs that: root
 * tells the agent by a signal, the agent tells the planner, and a standing order approves. */
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/common/run.h"
#include "proto/base/fd.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define STALLED_MS 600000   /* without --timeout: no VM has left for this long */
#define IDLE_MS 80000       /* without a move: a plan waits for people, say */
#define BLOCKED_MS 10000    /* ... where the planner has found no place for what is left */
#define SILENT_MS 20000     /* ... or where there is no planner: all hosts may be going down */
#define AGENT_STOP_MS 20000 /* TimeoutStopSec of skein-agent.service */
/* By default, systemd forces a shutdown after 30 minutes, and libvirt needs the rest. */
#define SHUTDOWN_MS (24 * (msec)60000)
#define LONGEST_MS (24 * (msec)3600000) /* less than TimeoutStopSec of skein-shutdown.service */

struct drain_limits {
    msec total; /* 0: none */
    msec stall; /* without a VM that leaves, unless a migration is running; 0: none */
};

static bool system_stops(void)
{
    _cleanup_(freep) char *state =
        run_read_output((const char *const[]){"systemctl", "is-system-running", NULL});
    return starts_with(or_empty(state), "stopping");
}

static char *read_property(const char *unit, const char *name)
{
    return run_read_output((const char *const[]){"systemctl", "show", "-P", name, unit, NULL});
}

/* Returns true if systemd is on its way to this target, and will not force that after some time. */
static bool is_queued_without_limit(const char *target)
{
    _cleanup_(freep) char *job = read_property(target, "Job");
    _cleanup_(freep) char *timeout = read_property(target, "JobTimeoutUSec");
    return strtoul(or_empty(job), NULL, 10) != 0 && starts_with(or_empty(timeout), "infinity");
}

/* The unit's sandbox has no network, so the UPS is not asked. Its service may have ended by now, so
 * only the state of the unit file counts. */
static bool monitors_ups(void)
{
    static const char *const units[] = {"nut-monitor.service", "apcupsd.service"};
    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        _cleanup_(freep) char *state = read_property(units[i], "UnitFileState");
        if (starts_with(or_empty(state), "enabled"))
            return true;
    }
    return false;
}

static bool may_wait_for_long_drain(void)
{
    if (is_queued_without_limit("reboot.target") || is_queued_without_limit("kexec.target"))
        return true;
    if (is_queued_without_limit("poweroff.target") || is_queued_without_limit("halt.target"))
        return !monitors_ups();
    return false;
}

static struct drain_limits choose_shutdown_limits(void)
{
    if (may_wait_for_long_drain()) {
        puts("the shutdown waits for as long as the drain makes progress");
        return (struct drain_limits){.total = LONGEST_MS, .stall = SHUTDOWN_MS};
    }
    printf("the shutdown waits at most %d minutes for the drain\n", (int)(SHUTDOWN_MS / 60000));
    return (struct drain_limits){.total = SHUTDOWN_MS};
}

/* To whoever serves the socket: the kernel lets only root and the agent's own user do that. */
static int tell_agent(const struct cli *cli, int number, struct err *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct ucred peer = {0};
    socklen_t len = sizeof peer;
    _cleanup_(closep) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", cli->socket);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) < 0 ||
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
        return err_set(err, ERR_UNAVAILABLE, "%s: %m", cli->socket);
    if (peer.pid <= 0 || kill(peer.pid, number) < 0)
        return err_set(err, ERR_DENIED,
                       "cannot signal the agent; run skein vacate as root on the agent's host");
    return 0;
}

/* The one of the answer's hosts whose member has that value; a new reference in *ret, or NULL. */
static int find(const struct cli *cli, const char *path, const char *member, const char *value,
                json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_get(cli, path, &doc, err);
    *ret = json_incref(json_find_object_by_string(json_object_get(doc, "hosts"), member, value));
    return rc;
}

/* A roll's order is for the roll's own drains. False also where it is not known. */
static bool nobody_approves(const struct cli *cli, const char *policy)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err err;
    int rc = cli_get(cli, "/v1/orders", &doc, &err);
    JSON_EACH (order, json_object_get(doc, "orders"))
        if (json_path_equals(order, "policy", policy) && text_at(order, "policy_digest") != NULL &&
            number_at(order, "moves_per_hour") > 0 && text_at(order, "problem") == NULL)
            return false;
    return rc == 0;
}

/* Returns how long a shutdown waits in this state for the next migration. */
static msec get_tolerance(const json_t *progress)
{
    if (progress_has_code(progress, "frozen") || progress_has_code(progress, "window"))
        return IDLE_MS;
    /* The other waiting states end by themselves within minutes, so only the timeout applies. */
    if (progress_has_state(progress, "running") || progress_has_state(progress, "waiting"))
        return INT64_MAX;
    if (progress_has_code(progress, "unmovable") || progress_has_code(progress, "skipped"))
        return BLOCKED_MS;
    return IDLE_MS;
}

struct vacation {
    struct progress_watch watch;
    size_t left;                       /* VMs on the host */
    msec shrank_at, ran_at, active_at; /* since the wait began */
    msec stall;
};

static int count_vms(struct vacation *v, msec now, struct err *err)
{
    _cleanup_json_ json_t *record = NULL;
    if (find(v->watch.cli, "/v1/maintenance", "host", v->watch.hosts[0], &record, err) < 0)
        return -(int)err->code;
    size_t left =
        json_array_size(json_at(record, "vms")) + (size_t)MAX(number_at(record, "unlisted"), 0);
    if (left == v->left)
        return 0;
    printf("%s: %zu VMs left\n", v->watch.hosts[0], left);
    fflush(stdout);
    v->left = left;
    v->shrank_at = v->active_at = now;
    return 0;
}

static int watch_drain(struct wait_loop *loop, struct err *err)
{
    struct vacation *v = loop->arg;
    const char *host = v->watch.hosts[0];
    msec now = loop->elapsed;
    if (progress_watch_fetch(&v->watch, loop, err) < 0)
        return -(int)err->code;
    const json_t *progress = v->watch.progress;
    /* The agent passes the request on to the leader, which takes a moment. */
    if (progress_has_code(progress, "not-ordered"))
        return err_set(
            err, ERR_UNAVAILABLE,
            "the leader did not start to drain %s; check that all voters have been upgraded", host);
    bool is_empty =
        progress_has_state(progress, "succeeded") && !progress_has_code(progress, "skipped");
    if (count_vms(v, now, err) < 0 && !is_empty)
        return -(int)err->code;
    /* The script of a rolling update may be what reboots the host, so it is no reason to wait. */
    bool is_updated =
        progress_has_code(progress, "updating") || progress_has_code(progress, "roll-stopped");
    if (is_empty || (is_updated && v->left == 0))
        return WAIT_DONE;
    if (progress_is_held_up(progress) && text_at(progress, "remedy") != NULL)
        progress_watch_print(&v->watch);

    msec tolerance = get_tolerance(progress);
    if (tolerance == INT64_MAX)
        v->active_at = now;
    wait_pending(err, "%zu VMs remain on %s: %s", v->left, host, text_of(progress, "message"));
    if (now - v->active_at >= tolerance)
        return WAIT_FAILED;
    /* The source aborts a migration that does not get closer to its end. */
    if (progress_has_state(progress, "running"))
        v->ran_at = now;
    bool has_stalled = now - v->shrank_at >= v->stall && now - v->ran_at >= IDLE_MS;
    return v->stall != 0 && has_stalled ? WAIT_FAILED : WAIT_PENDING;
}

static int follow(const struct cli *cli, const char *host, struct drain_limits limits,
                  struct err *err)
{
    struct vacation v = {
        .watch = {.cli = cli, .kind = "drain", .hosts = &host, .n_hosts = 1, .to = stdout},
        .left = SIZE_MAX,
        .stall = limits.stall};
    int rc = wait_run(&(struct wait_loop){.arg = &v, .limit = limits.total, .outage = SILENT_MS},
                      watch_drain, err);
    progress_watch_done(&v.watch);
    return rc;
}

/* The host's own summary can be older than the start of a migration to it. */
static bool expects_vm(const struct cli *cli, const char *host)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err ignored;
    if (cli_http_get_json(cli, &doc, &ignored, "/v1/vms?host=%s", host) < 0)
        return false; /* an empty host must be able to shut down without a leader */
    return json_array_size(json_at(doc, "arrivals")) > 0;
}

static int vacate(const struct cli *cli, struct drain_limits limits, struct err *err)
{
    _cleanup_json_ json_t *status = NULL, *own = NULL;
    int rc = cli_get(cli, "/v1/status", &status, err);
    const char *host = text_of(status, "host");
    if (rc < 0)
        return rc;
    if (json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_CLUSTER_SHUT_DOWN") !=
        NULL) {
        printf("%s: the whole cluster is shut down, so no VM is migrated\n", host);
        return 0;
    }
    if ((rc = find(cli, "/v1/hosts", "name", host, &own, err)) < 0 ||
        (rc = tell_agent(cli, SIGUSR1, err)) < 0)
        return rc;
    if (number_at(own, "vms") == 0 && number_at(own, "in_flight") <= 0 && !expects_vm(cli, host)) {
        printf("%s: no VMs are running\n", host);
        return 0;
    }
    _cleanup_json_ json_t *drains = NULL;
    cli_get(cli, "/v1/maintenance", &drains, &(struct err){0});
    const char *policy = text_or(drains, "policy", "maintenance_drain");
    if (nobody_approves(cli, policy) && nobody_approves(cli, "maintenance_drain")) {
        tell_agent(cli, SIGUSR2, err);
        return err_set(err, ERR_DENIED,
                       "cannot drain %s, because no standing order approves drains; try: %s", host,
                       SHELL("skein policy auto %s", policy));
    }
    return follow(cli, host, limits, err);
}

static int look_for_agent(struct wait_loop *loop, struct err *err)
{
    return tell_agent(loop->arg, 0, err) == 0 ? WAIT_PENDING : WAIT_DONE;
}

/* libvirt-guests stops the remaining VMs next, and a running agent would report them as shut down
 * by a user. Without that report they count as interrupted, so protected VMs restart. Ordering the
 * agent's unit after libvirt-guests would do the same, but would delay the agent at every boot. */
static void stop_agent_before_guests(const struct cli *cli)
{
    struct err ignored;
    struct wait_loop loop = {
        .arg = (void *)(uintptr_t)cli, .limit = AGENT_STOP_MS, .interval = WAIT_SHORT_INTERVAL_MS};
    if (tell_agent(cli, SIGTERM, &ignored) == 0)
        wait_run(&loop, look_for_agent, &ignored);
}

struct vacate_args {
    bool at_shutdown, cancel;
    const char *timeout;
};

CLI_COMMAND(
    cmd_vacate, struct vacate_args, a, (.name = "vacate", .local = true, .column = 26),
    "usage: skein vacate [--timeout TIME] [--at-shutdown] [--socket PATH]\n"
    "       skein vacate --cancel\n\n"
    "Drain this host before it shuts down. skein-shutdown.service runs this command. Run it as\n"
    "root; no key is needed, but a standing order for the drain policy must approve\n"
    "the migrations. The host accepts VMs again when its agent restarts. The exit status is 0\n"
    "only if no VM is left running on the host.\n\n",
    OPTION("--timeout TIME", a.timeout,
           "give up after this time (default: after 10m without progress); the\n"
           "command also gives up when no remaining VM can be migrated;\n"
           "auto: after 24m without progress, or after 24m in total if systemd\n"
           "sets a time limit or a host with a UPS is powering off"),
    OPTION("--at-shutdown", a.at_shutdown,
           "do nothing unless systemd is shutting the machine down, and\n"
           "stop the agent after the drain"),
    OPTION("--cancel", a.cancel, "cancel the drain and return the host to service"),
    EXAMPLES("  skein policy auto --key ada.key maintenance_drain\n"
             "  skein vacate --timeout 20m && systemctl kexec\n"))
{
    int64_t seconds = 0;
    if (cli->url != NULL)
        return cli_usage(
            cli, "this command only drains the local host; use skein drain for another host");
    bool is_auto = text_is(a.timeout, "auto");
    if (a.timeout != NULL && !is_auto &&
        duration_parse("--timeout", a.timeout, 86400, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.at_shutdown && !system_stops())
        return 0;
    struct drain_limits limits = {.total = seconds * 1000, .stall = seconds == 0 ? STALLED_MS : 0};
    if (is_auto)
        limits = choose_shutdown_limits();
    int rc = a.cancel ? tell_agent(cli, SIGUSR2, err) : vacate(cli, limits, err);
    if (a.at_shutdown && !a.cancel)
        stop_agent_before_guests(cli);
    return rc < 0 ? cli_failed(err) : 0;
}
