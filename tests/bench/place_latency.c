/* place_latency - the time that the leader spends on one placement while its cache is filled.
 *   place_latency [-n REQUESTS] SNAPSHOT [POLICY.lua...]
 * `scale -h 1000 -v 15000 -w SNAPSHOT` writes a snapshot. The requests have random sizes and
 * require N+1, and every answer becomes a reservation. The time to fill the cache is printed
 * separately. */
#include <unistd.h>

#include "planner/core/place.h"
#include "planner/worker/evaluate/placement.h"
#include "proto/canon.h"
#include "tests/bench/made.h"

static _Noreturn void die(const char *message)
{
    fprintf(stderr, "place_latency: %s\n", message);
    exit(2);
}

static char *read_whole(const char *path)
{
    char *text = NULL;
    size_t size = 0;
    FILE *f = fopen(path, "r");
    if (f == NULL || getdelim(&text, &size, '\0', f) < 0)
        die("a file cannot be read");
    fclose(f);
    return text;
}

static json_t *request_of(int i)
{
    int vcpus = 1 << (i * 7 % 4);
    return json_pack("{s:i, s:i, s:i}", "vcpus", vcpus, "memory_mib", vcpus * (1024 << (i % 3)),
                     "n_plus", 1);
}

static json_t *consult(const char *snapshot, char **files, int n)
{
    json_t *policies = json_array();
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *source = read_whole(files[i]);
        json_array_append_new(policies,
                              json_pack("{s:s, s:s}", "name", "policy", "source", source));
    }
    _cleanup_json_ json_t *task =
        json_pack("{s:o, s:o}", "request", request_of(0), "policies", policies);
    _cleanup_(freep) char *text = json_dumps(task, 0);
    _cleanup_json_ json_t *reply = NULL;
    const struct worker_request req = {.snapshot = snapshot,
                                       .snapshot_len = strlen(snapshot),
                                       .moves = text,
                                       .limits = {.lua_ms = 30000, .lua_mib = 256}};
    struct err err;
    if (placement_run(&req, NULL, &reply, &err) < 0)
        die(err.msg);
    return json_incref(json_object_get(json_object_get(reply, "notes"), "terms"));
}

static void place(struct model_base *base, const json_t *terms, int i, json_t *reserved)
{
    _cleanup_(place_job_done) struct place_job job = {0};
    _cleanup_json_ json_t *request = request_of(i);
    struct err err;
    if (place_job_init(base, request, reserved, &job, &err) < 0)
        die(err.msg);
    _cleanup_json_ json_t *answer = place_run(&job, &(struct place_policies){.terms = terms});
    if (!json_is_string(json_object_get(answer, "host")))
        die("a VM found no host");
    free(json_dumps(answer, JSON_COMPACT));
    json_array_append_new(reserved, json_pack("{s:O, s:O}", "host", json_object_get(answer, "host"),
                                              "vm", json_array_get(job.vms, 0)));
}

static int ascending(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

int main(int argc, char **argv)
{
    int n = 500;
    for (int c; (c = getopt(argc, argv, "n:")) != -1;)
        n = c == 'n' ? (int)strtol(optarg, NULL, 10) : 0;
    if (n < 1 || optind == argc)
        die("usage: place_latency [-n REQUESTS] SNAPSHOT [POLICY.lua...]");
    _cleanup_(freep) char *snapshot = read_whole(argv[optind]);
    _cleanup_(model_base_freep) struct model_base *base = NULL;
    _cleanup_(freep) double *ms = xcalloc((size_t)n, sizeof *ms);
    _cleanup_json_ json_t *reserved = json_array();
    struct err err;
    double start = cpu_seconds();
    if (model_base_parse(snapshot, strlen(snapshot), &base, &err) < 0)
        die(err.msg);
    double parsed = cpu_seconds();
    _cleanup_json_ json_t *terms = consult(snapshot, argv + optind + 1, argc - optind - 1);
    printf("filling the cache: %.0f ms to parse the snapshot, %.0f ms in the policy worker\n",
           1000 * (parsed - start), 1000 * (cpu_seconds() - parsed));
    for (int i = 0; i < n; i++) {
        start = cpu_seconds();
        place(base, terms, i, reserved);
        ms[i] = 1000 * (cpu_seconds() - start);
    }
    qsort(ms, (size_t)n, sizeof *ms, ascending);
    printf("%d placements on %d hosts: median %.1f ms, p99 %.1f ms of CPU time\n", n,
           model_base_model(base)->n_hosts, ms[n / 2], ms[n * 99 / 100]);
    return 0;
}
