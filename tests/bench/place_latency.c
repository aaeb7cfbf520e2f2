/* place_latency - the CPU time of one placement in the leader and its policy worker, from the API
 * call to the encoded response.
 *
 * usage: place_latency [-h HOSTS] [-v VMS] [-n REQUESTS] [-s TEXT | -p POLICY]
 *
 * The cluster has an hour of history, and the shipped policies are active. Requests are 15 s apart,
 * except in a burst. In between, the hosts report at their real rate. Before every tenth request,
 * one VM starts or stops each second. -s runs only the scenarios whose name contains the text.
 * -p places new VMs while that policy file is active, too.
 *
 * The leader serves no request while it takes the snapshot for the policies' evaluations.
 * "p99 with waits" is for requests that arrive at any moment.
 * "answers" is a hash of all responses. The requests are seeded, so an optimisation must leave the
 * hash unchanged. */
#include <malloc.h>
#include <sys/resource.h>

#include "agent/core/base/future_snapshot.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/planning/placement_watch.h"
#include "proto/base/file_read.h"
#include "tests/bench/made.h"
#include "tests/lib/placement_cluster.h"

#define TICK_MS 100
#define REPORTS_PER_TICK 2
#define TICKS_BETWEEN 150
#define BURST_GAP_MS 20
#define EVALUATE_MS 30000 /* the defaults of agent.conf */
#define RECORD_MS 60000
#define ROUNDS 4 /* of evaluations */

#define GUARD(filter)                                                                              \
    "local P = policy { name = 'extra', api = 1, goal = 'balance', class = 'optimise', "           \
    "guards = true }\nfunction P.trigger(c) return #c.hosts == 0 end\n"                            \
    "function P.filter(c, vm, host) return " filter " end\nreturn P"

#define HOOKS(allow, prefer)                                                                       \
    "local P = policy { name = 'extra', api = 2 }\n"                                               \
    "function P.allow(c, vm, host) return " allow " end\n"                                         \
    "function P.prefer(c, vm, host) return " prefer " end\nreturn P"

enum request { NEW_VM, NEW_TAGS, LIKE, DEFINITION, GROUP, SHUT_OFF_VM, RUNNING_VM };

static const struct scenario {
    const char *name;
    enum request request;
    const char *policy;
    bool after_change; /* the best host changes just before each request */
    bool has_rules;
    bool is_burst; /* the requests follow each other at once, so their reservations add up */
    int percent;   /* of the number of requests; 0 means 100 */
} scenarios[] = {
    {.name = "new VM"},
    {.name = "new VM with new tags", .request = NEW_TAGS},
    {.name = "like another VM", .request = LIKE},
    {.name = "from a definition", .request = DEFINITION},
    {.name = "group of 10", .request = GROUP},
    {.name = "just after a change", .after_change = true},
    {.name = "shut-off VM", .request = SHUT_OFF_VM},
    {.name = "running VM", .request = RUNNING_VM},
    {.name = "rules", .request = NEW_TAGS, .has_rules = true},
    {.name = "rules, after a change", .request = NEW_TAGS, .has_rules = true, .after_change = true},
    {.name = "burst", .request = NEW_TAGS, .is_burst = true, .percent = 1000},
    {.name = "guard rejects 1 host in 10", .policy = GUARD("host.name:sub(-1) ~= '0'")},
    {.name = "guard rejects 9 hosts in 10",
     .policy = GUARD("host.name:sub(-1) == '0'"),
     .percent = 10},
    {.name = "guard reads the rack", .policy = GUARD("#host.neighbours > 0"), .percent = 10},
    {.name = "guard reads all hosts", .policy = GUARD("#c.hosts > 1"), .percent = 2},
    {.name = "hooks: none"},
    {.name = "hooks: tags", .policy = HOOKS("host.tags.disk", "host.tags.disk == 'nvme'")},
    {.name = "hooks: allow reads the load",
     .policy = HOOKS("#host.vms < 40", "host.tags.disk == 'nvme'")},
    {.name = "hooks: prefer reads the rack",
     .policy = HOOKS("host.tags.disk", "host.failure_domain == 'rack7'"),
     .percent = 20},
    {.name = "hooks: prefer reads the load",
     .policy = HOOKS("host.tags.disk", "host.mem.util"),
     .percent = 2},
};

/* A must rule for every service, a should rule across racks, and 100 rules about hosts. */
static void add_rules(struct cluster *c)
{
    cluster_add_rule(c, "\"name\":\"hosts\",\"type\":\"anti-affinity\",\"enforcement\":\"must\","
                        "\"select\":{},\"each\":\"tag:ha\"");
    cluster_add_rule(c, "\"name\":\"racks\",\"type\":\"anti-affinity\",\"enforcement\":\"should\","
                        "\"select\":{},\"each\":\"tag:ha\",\"scope\":\"failure_domain\"");
    for (size_t i = 0; i < 100; i++) {
        _cleanup_(freep) char *rule =
            xasprintf("\"name\":\"not-%zu\",\"type\":\"not-on\",\"enforcement\":\"must\","
                      "\"select\":{\"ha\":\"s%zu\"},\"hosts\":[\"hv%04zu\"]",
                      i, i, (c->n_hosts / 2 + i) % c->n_hosts);
        cluster_add_rule(c, rule);
    }
}

static double all_cpu_ms(void)
{
    struct rusage r;
    getrusage(RUSAGE_CHILDREN, &r);
    return 1000 * (cpu_seconds() + (double)(r.ru_utime.tv_sec + r.ru_stime.tv_sec)) +
           (double)(r.ru_utime.tv_usec + r.ru_stime.tv_usec) / 1000;
}

/* Returns the CPU time of the API's ticks, in ms for each second. */
static double pass_time(struct cluster *c, bool vms_change)
{
    double used = 0;
    for (int tick = 0; tick < TICKS_BETWEEN; tick++) {
        cluster_wait(c, TICK_MS);
        for (int i = 0; i < REPORTS_PER_TICK; i++) {
            size_t h = c->sequence % c->n_hosts;
            if (vms_change && i == 0 && tick % (1000 / TICK_MS) == 0)
                c->hosts[h].n_stopped = 3 - c->hosts[h].n_stopped;
            cluster_report(c, h);
        }
        double start = cpu_seconds();
        api_tick(c->api, &c->context);
        used += cpu_seconds() - start;
    }
    return used * 1e6 / (TICKS_BETWEEN * TICK_MS);
}

static char *request_text(struct cluster *c, enum request kind, int i)
{
    const struct cluster_host *h = &c->hosts[step_random(&c->step) % c->n_hosts];
    int vcpus = 1 << i % 4, mib = vcpus * (1024 << i % 3);
    if (kind == SHUT_OFF_VM || kind == RUNNING_VM)
        return xasprintf("{\"vm\":\"vm%u\"}", h->vms[kind == SHUT_OFF_VM ? 0 : h->n_vms - 1]);
    if (kind == LIKE)
        return xasprintf("{\"like\":\"vm%u\"}", h->vms[h->n_vms - 1]);
    if (kind == DEFINITION) /* as skein place --xml sends it */
        return xasprintf("{\"name\":\"new%d\",\"vcpus\":%d,\"memory_mib\":%d,\"arch\":\"x86_64\","
                         "\"machine\":\"pc-q35-7.2\",\"cpu_model\":\"EPYC-Milan\","
                         "\"networks\":[\"br0\"],\"storage\":[\"ceph\"]}",
                         i, vcpus, mib);
    if (kind == GROUP)
        return xasprintf("{\"vcpus\":%d,\"memory_mib\":%d,\"count\":10}", vcpus, mib);
    if (kind == NEW_TAGS)
        return xasprintf("{\"vcpus\":%d,\"memory_mib\":%d,\"tags\":{\"ha\":\"s%d\"}}", vcpus, mib,
                         i);
    return xasprintf("{\"vcpus\":%d,\"memory_mib\":%d}", vcpus, mib);
}

/* The request then has to wait for an update of the model. */
static void change_best_host(struct cluster *c, const char *request)
{
    _cleanup_(freep) char *dry_run = xasprintf("{\"reserve_seconds\":0,%s", request + 1);
    const struct effect *e = cluster_place(c, dry_run);
    _cleanup_json_ json_t *answer = json_loadb((const char *)e->data, e->len, 0, NULL);
    const char *host = json_string_value(json_object_get(answer, "host"));
    size_t h = host != NULL ? strtoul(host + strlen("hv"), NULL, 10) : 0;
    c->hosts[h].n_stopped = 3 - c->hosts[h].n_stopped;
    cluster_report(c, h);
}

/* Fills ret with the CPU time that each round of evaluations takes in the leader. */
static void measure_pauses(struct cluster *c, double ret[ROUNDS])
{
    c->conf.evaluate_every = EVALUATE_MS;
    for (int round = 0; round < ROUNDS; round++) {
        pass_time(c, false);
        pass_time(c, false);
        effects_clear(&c->out);
        double start = cpu_seconds();
        needs_tick(leader_get_needs(c->leader), &c->step, c->view, c->state);
        const struct question *q = &c->leader->planning->evaluators[0].q;
        REQUIRE(q->token != 0);
        bool records = round % (RECORD_MS / EVALUATE_MS) == 0; /* a thread compresses a copy */
        _cleanup_(freep) char *copy = records ? xmemdup(q->future->text, q->future->len) : NULL;
        ret[round] = 1000 * (cpu_seconds() - start);
        for (size_t i = 0; i < c->leader->planning->n_evaluators; i++)
            question_forget(&c->leader->planning->evaluators[i].q);
    }
}

/* The time that 1 % of the requests exceed, if they arrive uniformly and wait for a pause to end.
 */
static double p99_with_waits(const double *ms, int n, const double pauses[ROUNDS])
{
    for (int limit = 1;; limit++) {
        double late = 0;
        for (int i = 0; i < n; i++)
            for (int round = 0; round < ROUNDS; round++)
                late += ms[i] > limit ? 1 : MAX(pauses[round] - (limit - ms[i]), 0.0) / EVALUATE_MS;
        if (late <= 0.01 * n * ROUNDS)
            return limit;
    }
}

static int ascending(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static bool measure(const struct made *size, const struct scenario *s, int n)
{
    struct cluster *c =
        cluster_new((size_t)size->n_hosts, (size_t)(size->n_vms / size->n_hosts), 60, s->policy);
    _cleanup_(freep) double *ms = xcalloc((size_t)n, sizeof *ms);
    uint64_t answers = PLACEMENT_HASH_START;
    bool placed = true;
    int busy_periods = (n + 9) / 10;
    if (s->has_rules)
        add_rules(c);
    double start = all_cpu_ms();
    api_tick(c->api, &c->context);
    double build = all_cpu_ms() - start, idle = pass_time(c, false), busy = 0;
    for (int i = 0; i < n && placed; i++) {
        _cleanup_(freep) char *request = request_text(c, s->request, i);
        if (s->is_burst)
            cluster_wait(c, BURST_GAP_MS);
        else
            busy += pass_time(c, i % 10 == 0) * (i % 10 == 0);
        if (s->after_change)
            change_best_host(c, request);
        start = all_cpu_ms();
        const struct effect *answer = cluster_place(c, request);
        ms[i] = all_cpu_ms() - start;
        placement_hash(&answers, answer->data, answer->len);
        placed = memmem(answer->data, answer->len, "\"hosts\":[\"hv", 12) != NULL;
        if (!placed)
            fprintf(stderr, "place_latency: %s: %.600s\n", request, (const char *)answer->data);
    }
    qsort(ms, (size_t)n, sizeof *ms, ascending);
    double pauses[ROUNDS];
    measure_pauses(c, pauses);
    printf("%-28s %8d %6.1f %6.1f %14.0f %4.0f, %3.0f %5.0f %6.2f %10.1f %08x\n", s->name, n,
           ms[n / 2], ms[(n * 99 + 99) / 100 - 1], p99_with_waits(ms, n, pauses),
           pauses[ROUNDS - 1], pauses[ROUNDS - 2], build, idle, busy / busy_periods,
           (uint32_t)answers);
    fflush(stdout);
    cluster_free(c);
    return placed;
}

static bool measure_policy(const struct made *size, const char *path, int n)
{
    _cleanup_(freep) char *source = NULL;
    struct err err;
    if (file_read_text(path, (size_t)1 << 20, &source, NULL, &err) < 0) {
        fprintf(stderr, "place_latency: %s\n", err.msg);
        return false;
    }
    return measure(size, &(struct scenario){.name = path, .policy = source}, n);
}

static int requests_of(const struct scenario *s, int n)
{
    int scaled = s->percent > 0 ? n * s->percent / 100 : n;
    return MAX(s->is_burst ? MIN(scaled, RESERVATIONS_MAX) : scaled, 1);
}

int main(int argc, char **argv)
{
    struct made size = {.n_hosts = 1000, .n_vms = 15000};
    long n = 200;
    const char *only = "", *path = NULL;
    bool valid = true;
    worker_main_if_asked(argc, argv);
    mallopt(M_MMAP_THRESHOLD, 128 << 10); /* both as in the agent */
    mallopt(M_MXFAST, 0);
    for (int c; (c = getopt(argc, argv, "h:v:n:s:p:")) != -1;)
        if (c == 'n')
            n = strtol(optarg, NULL, 10);
        else if (c == 's')
            only = optarg;
        else if (c == 'p')
            path = optarg;
        else
            valid = made_option(&size, c) && valid;
    if (!valid || n < 1 || n > 100000 || size.n_hosts < 2 || size.n_vms / size.n_hosts < 3 ||
        size.n_vms / size.n_hosts > CLUSTER_VMS_MAX) {
        fprintf(stderr,
                "usage: place_latency [-h HOSTS] [-v VMS] [-n REQUESTS] [-s TEXT | -p POLICY], "
                "with 3 to %d "
                "VMs for each host\n",
                CLUSTER_VMS_MAX);
        return 2;
    }
    printf(
        "%-28s requests median    p99 p99 with waits    pauses build idle/s changing/s  answers\n",
        "CPU time in ms");
    if (path != NULL)
        return measure_policy(&size, path, (int)n) ? 0 : 1;
    for (size_t i = 0; i < ARRAY_SIZE(scenarios) && valid; i++)
        if (strstr(scenarios[i].name, only) != NULL)
            valid = measure(&size, &scenarios[i], requests_of(&scenarios[i], (int)n));
    return valid ? 0 : 1;
}
