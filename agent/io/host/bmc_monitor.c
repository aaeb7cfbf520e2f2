#include "agent/io/host/bmc_monitor.h"

#include "agent/io/host/bmc_poll.h"
#include "agent/io/host/device_files.h"
#include "proto/base/clock.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/machine.h"

/* At least this long between one host's checks. The turns come every ten seconds. */
#define INTERVAL_MS 25000
/* A turn that has to wait for a free run must still end within its round. */
#define TURN_MS 5000
/* With an observation every 3 s, a round over 1,000 BMCs takes about three minutes. */
#define RUNS_MAX 16
/* A failed management network must not fill the host's report with the same error. */
#define MESSAGES_MAX 100

struct watch {
    char *host;
    struct bmc_poll poll;
    msec turn_until;         /* monotonic */
    bool is_retry;           /* the turn follows a refused login, perhaps on another host */
    msec recovered_wall;     /* when such a check last succeeded, or 0 */
    Skein__Machine *machine; /* from the last successful check */
    bool ambiguous, is_powered;
};

struct bmc_monitor {
    char *program, *directory, *own_host, *state_dir;
    struct watch *watches; /* sorted by host */
    size_t n;
};

struct bmc_monitor *bmc_monitor_new(const char *program, const char *directory,
                                    const char *own_host, const char *state_dir)
{
    struct bmc_monitor *monitor = xcalloc(1, sizeof *monitor);
    monitor->program = xstrdup(program);
    monitor->directory = xstrdup(directory);
    monitor->own_host = xstrdup(own_host);
    monitor->state_dir = copy_or_null(state_dir);
    return monitor;
}

static void free_watches(struct bmc_monitor *monitor)
{
    for (size_t i = 0; i < monitor->n; i++) {
        free(monitor->watches[i].host);
        bmc_poll_reset(&monitor->watches[i].poll);
        machine_free(monitor->watches[i].machine);
    }
    free(monitor->watches);
}

void bmc_monitor_free(struct bmc_monitor *monitor)
{
    if (monitor == NULL)
        return;
    free_watches(monitor);
    free(monitor->program);
    free(monitor->directory);
    free(monitor->own_host);
    free(monitor->state_dir);
    free(monitor);
}

static struct watch *find_watch(struct bmc_monitor *monitor, const char *host)
{
    size_t at = LOWER_BOUND(i, monitor->n, strcmp(monitor->watches[i].host, host) < 0);
    if (at == monitor->n || strcmp(monitor->watches[at].host, host) != 0)
        return NULL;
    return &monitor->watches[at];
}

/* Moves the results of an unchanged record out of the old list. */
static struct watch take_watch(struct bmc_monitor *monitor, const char *host, msec now)
{
    uint64_t version = device_files_get_version(monitor->directory, host);
    struct watch fresh = {.host = xstrdup(host)}, *old = find_watch(monitor, host);
    if (old != NULL && old->poll.version == version) {
        struct watch kept = *old;
        *old = fresh;
        return kept;
    }
    _cleanup_(freep) char *memory =
        monitor->state_dir != NULL ? xasprintf("%s/bmc-refusals-%s.json", monitor->state_dir, host)
                                   : NULL;
    bmc_poll_set_credentials(&fresh.poll, version, memory, now);
    return fresh;
}

void bmc_monitor_set_hosts(struct bmc_monitor *monitor, char *const *hosts, size_t n, msec now)
{
    struct watch *watches = xcalloc(n + 1, sizeof *watches);
    size_t n_watches = 0;
    /* A host never wakes itself, and often cannot reach a BMC that shares its network port. */
    for (size_t i = 0; i < n; i++)
        if (strcmp(hosts[i], monitor->own_host) != 0)
            watches[n_watches++] = take_watch(monitor, hosts[i], now);
    free_watches(monitor);
    monitor->watches = watches;
    monitor->n = n_watches;
}

static void collect(struct watch *w, msec now)
{
    if (!bmc_poll_collect(&w->poll, INTERVAL_MS, now) || w->poll.result != BMC_OK)
        return;
    if (w->is_retry)
        w->recovered_wall = clock_wall();
    _cleanup_json_ json_t *response = json_loads(or_empty(w->poll.output.data), 0, NULL);
    Skein__Machine *machine = machine_from_json(json_at(response, "machine"));
    w->ambiguous = json_path_is_true(response, "ambiguous");
    w->is_powered = json_path_is_true(response, "powered");
    /* A response without an identity must not clear a known mismatch. */
    if (machine != NULL) {
        machine_free(w->machine);
        w->machine = machine;
    }
}

static struct watch *find_most_overdue(struct bmc_monitor *monitor, msec now)
{
    struct watch *found = NULL;
    for (size_t i = 0; i < monitor->n; i++) {
        struct watch *w = &monitor->watches[i];
        if (now < w->turn_until && bmc_poll_is_due(&w->poll, now) &&
            (found == NULL || w->poll.due_at < found->poll.due_at))
            found = w;
    }
    return found;
}

static void advance(struct bmc_monitor *monitor, msec now)
{
    size_t running = 0;
    for (size_t i = 0; i < monitor->n; i++) {
        collect(&monitor->watches[i], now);
        running += monitor->watches[i].poll.pid != 0;
    }
    for (; running < RUNS_MAX; running++) {
        struct watch *w = find_most_overdue(monitor, now);
        if (w == NULL)
            return;
        const char *const argv[] = {monitor->program, "--status", monitor->directory, w->host,
                                    NULL};
        w->turn_until = 0;
        bmc_poll_start(&w->poll, argv, now);
    }
}

static void give_turn(struct watch *w, bool is_retry, msec now)
{
    if (w == NULL || w->poll.pid != 0)
        return;
    w->turn_until = now + TURN_MS;
    w->is_retry = is_retry;
}

static void take_turns(struct bmc_monitor *monitor, const Skein__BmcTurns *turns, msec now)
{
    for (size_t i = 0; i < turns->n_checks; i++)
        give_turn(find_watch(monitor, turns->checks[i]), false, now);
    for (size_t i = 0; i < turns->n_retries; i++)
        give_turn(find_watch(monitor, turns->retries[i]), true, now);
}

void bmc_monitor_report(struct bmc_monitor *monitor, const Skein__BmcTurns *turns, msec now,
                        Skein__HostCapability *capability)
{
    if (turns != NULL)
        take_turns(monitor, turns, now);
    advance(monitor, now);
    for (size_t i = 0, messages = 0; i < monitor->n; i++) {
        const struct watch *w = &monitor->watches[i];
        Skein__BmcStatus *status = bmc_poll_get_status(&w->poll);
        status->host = xstrdup(w->host);
        CODEC_SET(status, record_ms, device_files_version_to_ms(w->poll.version));
        if (w->recovered_wall != 0)
            CODEC_SET(status, recovered_ms, (uint64_t)w->recovered_wall);
        if (w->machine != NULL)
            status->machine = CODEC_COPY(w->machine);
        if (w->ambiguous)
            CODEC_SET(status, ambiguous, 1);
        if (w->is_powered)
            CODEC_SET(status, powered, 1);
        messages += status->message != NULL;
        if (messages > MESSAGES_MAX)
            free(TAKE_PTR(status->message));
        ARRAY_PUSH(capability->bmc_statuses, capability->n_bmc_statuses, status);
    }
}
