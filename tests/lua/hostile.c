/* Runs every script of a directory as a policy. The sandbox must end it at its time limit
 * ("-- lua_ms: N" in its second line, or LUA_MS), with the answer that its first line expects
 * ("-- expect: ALTERNATIVE|ALTERNATIVE", or "ok"). It must leave no child, file or memory in this
 * process, and a good policy must still run. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "planner/worker/fork_server.h"
#include "planner/worker/worker.h"
#include "tls/pki/file.h"

#define LUA_MS 500
/* A worker that uses this much CPU time beyond its limit has escaped from the sandbox's clock. The
 * time includes the kernel's work to start the worker and to free its memory, which depends on the
 * machine's load. */
#define LATE_MS 2000
/* Sanitizers make Lua's library several times slower, so any script may reach its limit. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define MAY_BE_SLOW true
#else
#define MAY_BE_SLOW false
#endif

static const char good[] = "local P = policy { name = 'good', api = 1 }\n"
                           "function P.trigger(c) return false, 'calm' end\n"
                           "function P.score(c, vm, host) return 1 end\n";

static bool is_simulated;
static char *snapshot;
static struct fork_server
    *stem; /* of each and of the good policy after it, which would meet what it left */
static size_t snapshot_len;

/* The processor's time of all children that have ended. */
static msec children_ms(void)
{
    struct rusage u;
    getrusage(RUSAGE_CHILDREN, &u);
    return (u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000 +
           (u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1000;
}

static int run(const char *text, size_t len, const char *name, msec lua_ms, struct err *err)
{
    struct worker_request req = {.stem = stem,
                                 .is_simulated = is_simulated,
                                 .task = WORKER_PLAN,
                                 .snapshot = snapshot,
                                 .snapshot_len = snapshot_len,
                                 .policy = text,
                                 .policy_len = len,
                                 .policy_name = name,
                                 .limits = {.lua_ms = lua_ms}};
    _cleanup_(worker_result_done) struct worker_result r = {0};
    return worker_run(&req, &r, err);
}

static int count_files(void)
{
    DIR *d = opendir("/proc/self/fd");
    int n = 0;
    while (d != NULL && readdir(d) != NULL)
        n++;
    closedir(d);
    return n;
}

/* Does the outcome contain one of the '|'-separated alternatives? */
static bool is_expected(const char *expect, const char *outcome)
{
    char list[256];
    snprintf(list, sizeof list, "%s", expect);
    list[strcspn(list, "\r\n")] = '\0';
    char *save = NULL;
    for (char *s = strtok_r(list, "|", &save); s != NULL; s = strtok_r(NULL, "|", &save))
        if (strstr(outcome, s) != NULL)
            return true;
    return false;
}

/* The policy meets a worker that has served a simulation before, and a good one follows it. */
static bool is_contained_in_simulation(const char *text, size_t len, const char *name, msec lua_ms,
                                       bool must_fail)
{
    struct err err = {0};
    is_simulated = true;
    bool is_well = run(good, strlen(good), "good.lua", LUA_MS, &err) == 0;
    bool has_failed = run(text, len, name, lua_ms, &(struct err){0}) < 0;
    is_well = is_well && run(good, strlen(good), "good.lua", LUA_MS, &err) == 0;
    is_simulated = false;
    fork_server_rest(stem);
    if (!is_well)
        fprintf(stderr, "%s: a good policy in the same simulation fails: %s\n", name, err.msg);
    if (must_fail && !has_failed)
        fprintf(stderr, "%s: is not refused in a simulation\n", name);
    return is_well && (has_failed || !must_fail);
}

static bool parent_is_well(int files)
{
    struct err err = {0};
    if (run(good, strlen(good), "good.lua", LUA_MS, &err) < 0)
        return fprintf(stderr, "  a good policy then fails: %s\n", err.msg), false;
    fork_server_rest(stem);
    if (count_files() != files)
        return fprintf(stderr, "  files were left open\n"), false;
    if (waitpid(-1, NULL, WNOHANG) != -1 || errno != ECHILD)
        return fprintf(stderr, "  a child was left\n"), false;
    return true;
}

static bool try_script(const char *directory, const char *name)
{
    static const char mark[] = "-- expect: ", deadline[] = "-- lua_ms: ";
    char path[512];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    _cleanup_(freep) char *text = NULL;
    size_t len;
    struct err err = {0};
    if (file_read(path, (size_t)4 << 20, &text, &len, &err) < 0)
        return fprintf(stderr, "%s: %s\n", path, err.msg), false;
    const char *expect = strstr(text, mark);
    expect = expect != NULL ? expect + strlen(mark) : "refused";
    const char *own = strstr(text, deadline);
    msec lua_ms = own != NULL ? atoi(own + strlen(deadline)) : LUA_MS;
    int files = count_files();
    msec before = children_ms();
    int rc = run(text, len, name, lua_ms, &err);
    msec took = children_ms() - before;
    /* The search's calls of filter and score may take ten times the limit in total. */
    bool has_pair_calls = strstr(text, "P.filter") != NULL || strstr(text, "P.score") != NULL;
    msec allowed = rc == 0 && has_pair_calls ? 10 * lua_ms : lua_ms;
    bool good_time = took <= allowed + LATE_MS;
    const char *outcome = rc == 0 ? "ok" : err.msg;
    bool good_answer = is_expected(expect, outcome) ||
                       (MAY_BE_SLOW && strstr(outcome, "over the time limit") != NULL);
    printf("%-24s %5lld ms  %.110s\n", name, (long long)took, outcome);
    if (!good_time)
        fprintf(stderr, "%s: used %lld ms of CPU time\n", name, (long long)took);
    if (!good_answer)
        fprintf(stderr, "%s: wanted %.100s\n", name, expect);
    bool is_contained =
        is_contained_in_simulation(text, len, name, lua_ms, !is_expected(expect, "ok") && rc < 0);
    return parent_is_well(files) && good_time && good_answer && is_contained;
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int is_lua(const struct dirent *d)
{
    size_t n = strlen(d->d_name);
    return n > 4 && strcmp(d->d_name + n - 4, ".lua") == 0;
}

static long peak_mib(void)
{
    struct rusage u;
    getrusage(RUSAGE_SELF, &u);
    return u.ru_maxrss / 1024;
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    struct err err = {0};
    struct dirent **list;
    if (argc != 3 || file_read(argv[1], (size_t)1 << 30, &snapshot, &snapshot_len, &err) < 0) {
        fprintf(stderr, "usage: lua_hostile SNAPSHOT DIRECTORY %s\n", err.msg);
        return 2;
    }
    stem = fork_server_new();
    int n = scandir(argv[2], &list, is_lua, by_name), failed = 0;
    for (int i = 0; i < n; i++) {
        failed += !try_script(argv[2], list[i]->d_name);
        free(list[i]);
    }
    if (n > 0)
        free(list);
    free(snapshot);
    fork_server_free(stem);
    printf("%d scripts, %d failed, this process took %ld MiB at most\n", n, failed, peak_mib());
    return n < 12 || failed > 0;
}
