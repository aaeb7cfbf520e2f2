/* skein policy test: run the tests beside a policy. */
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "planner/worker/policy_file.h"
#include "planner/worker/worker.h"
#include "proto/base/fd.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define FIXTURE_MAX ((size_t)16 << 20)
#define FIXTURES_MAX 200
/* The tests' own time in Lua; the whole run may take longer. Sanitizers make it ten times slower.
 */
#ifdef __SANITIZE_ADDRESS__
#define TEST_MS 600000
#else
#define TEST_MS 60000
#endif

/* "dir/name.lua" -> "dir/name_test.lua" */
static char *test_path(const char *policy)
{
    size_t n = strlen(policy);
    if (n > 4 && strcmp(policy + n - 4, ".lua") == 0)
        n -= 4;
    return xasprintf("%.*s_test.lua", (int)n, policy);
}

/* "dir/name_test.lua" -> "dir/name.lua", unless the file is a policy with tests of its own. */
static char *policy_path(const char *operand)
{
    size_t n = strlen(operand), suffix = strlen("_test.lua");
    _cleanup_(freep) char *tests = test_path(operand);
    if (n <= suffix || strcmp(operand + n - suffix, "_test.lua") != 0 || file_exists(tests))
        return xstrdup(operand);
    return xasprintf("%.*s.lua", (int)(n - suffix), operand);
}

/* A pattern such as *.lua names both a policy and its test file. */
static bool is_repeated(const struct cli *cli, int operand, const char *policy)
{
    return strcmp(cli->operands[operand], policy) != 0 &&
           texts_contain_n(cli->operands, cli->n_operands, policy);
}

static char *path_beside(const char *policy, const char *name)
{
    const char *slash = strrchr(policy, '/');
    return slash != NULL ? xasprintf("%.*s/%s", (int)(slash - policy), policy, name)
                         : xstrdup(name);
}

static int add_fixture(const char *dir, const char *file, json_t *all, struct err *err)
{
    size_t n = strlen(file), len;
    if (n <= 5 || strcmp(file + n - 5, ".json") != 0)
        return 0;
    _cleanup_(freep) char *path = xasprintf("%s/%s", dir, file);
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)(n - 5), file);
    _cleanup_(freep) char *text = NULL;
    json_t *doc = NULL;
    int rc = file_read_text(path, FIXTURE_MAX, &text, &len, err);
    if (rc == 0 && (rc = canon_check_size(text, len, path, err)) == 0)
        rc = canon_parse(text, len, path, &doc, err);
    if (rc == 0 && json_object_set_new(all, name, doc) != 0)
        rc = err_set(err, ERR_INVALID, "%s: its name is not UTF-8", path);
    return rc;
}

/* The tests have no files: a policy beside them comes along if their text holds its name. */
static int add_policy(const char *dir, const char *file, const char *test, json_t *all,
                      struct err *err)
{
    size_t n = strlen(file), len;
    if (n <= 4 || strcmp(file + n - 4, ".lua") != 0 ||
        memmem(test, strlen(test), file, n - 4) == NULL)
        return 0;
    _cleanup_(freep) char *path = xasprintf("%s/%s", dir, file), *text = NULL;
    int rc = policy_file_read(path, POLICY_MAX, &text, &len, err);
    if (rc == 0 && json_object_set_new(all, file, json_stringn(text, len)) != 0)
        rc = err_set(err, ERR_INVALID, "%s is not UTF-8", path);
    return rc;
}

/* Into all: {NAME: snapshot} of DIR/fixtures, if there is such a folder; or with the tests' text,
 * {NAME.lua: text} of DIR. */
static int load_files(const char *policy, const char *test, json_t *all, struct err *err)
{
    _cleanup_(freep) char *dir = path_beside(policy, test != NULL ? "." : "fixtures");
    int rc = 0;
    FOR_EACH_DIR_ENTRY (e, d, dir)
        if (rc == 0 && json_object_size(all) < FIXTURES_MAX)
            rc = test != NULL ? add_policy(dir, e->d_name, test, all, err)
                              : add_fixture(dir, e->d_name, all, err);
    return rc;
}

static int run_tests(const char *policy, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *path = test_path(policy), *text = NULL, *test = NULL, *fixtures = NULL;
    _cleanup_json_ json_t *all = json_object();
    struct worker_request req = {.task = WORKER_TEST,
                                 .power = true,
                                 .policy_name = policy,
                                 .test_name = path,
                                 .limits = {.lua_ms = TEST_MS, .run_ms = 3 * TEST_MS}};
    if (strcmp(policy, "-") == 0)
        return err_set(err, ERR_INVALID,
                       "cannot test a policy from standard input, because the tests are in the "
                       "policy's directory; give the policy's file");
    int rc = policy_file_read(policy, POLICY_MAX, &text, &req.policy_len, err);
    if (rc == 0 && !file_exists(path))
        rc = err_set(err, ERR_NOT_FOUND, "%s has no tests; write them in %s", policy, path);
    if (rc == 0)
        rc = file_read_text(path, POLICY_MAX, &test, &req.test_len, err);
    if (rc == 0)
        rc = load_files(policy, NULL, all, err);
    if (rc == 0 && (strstr(test, "guarded_by") != NULL || strstr(test, ":beside") != NULL))
        rc = load_files(policy, test, all, err);
    if (rc == 0)
        rc = canon_dump(all, &fixtures, &req.snapshot_len, err);
    if (rc < 0)
        return rc;
    req.policy = text;
    req.test = test;
    req.snapshot = fixtures;
    _cleanup_(worker_result_done) struct worker_result r = {0};
    rc = worker_run(&req, &r, err);
    if (rc == 0)
        *ret = json_incref(r.tests);
    return rc;
}

/* "3, 5-7" */
static void print_lines(const json_t *lines)
{
    size_t n = json_array_size(lines);
    for (size_t i = 0; i < n;) {
        size_t k = i;
        long long first = (long long)json_integer_value(json_array_get(lines, i)), last = first;
        while (++k < n && (long long)json_integer_value(json_array_get(lines, k)) == last + 1)
            last++;
        printf(last > first ? "%s%lld-%lld" : "%s%lld", i > 0 ? ", " : "", first, last);
        i = k;
    }
}

static void print_coverage(const json_t *c)
{
    long long lines = (long long)json_integer_at_path(c, "lines"),
              run = (long long)json_integer_at_path(c, "run");
    if (lines == 0)
        return;
    printf(", coverage %lld %%", run * 100 / lines);
    if (run < lines) {
        printf(" (never run: ");
        print_lines(json_object_get(c, "missed"));
        printf(")");
    }
}

/* How many failed. */
static int count_failed(const json_t *r)
{
    int failed = (int)json_array_size(json_object_get(r, "failures"));
    JSON_EACH (t, json_object_get(r, "tests"))
        failed += !json_is_true(json_object_get(t, "ok"));
    return failed;
}

static void print_report(const char *policy, const json_t *r)
{
    JSON_EACH (t, json_object_get(r, "tests")) {
        bool ok = json_is_true(json_object_get(t, "ok"));
        printf("%s %s%s%s\n", ok ? "ok    " : "FAILED", text_of(t, "name"), ok ? "" : "\n       ",
               ok ? "" : text_of(t, "message"));
        JSON_EACH (line, json_object_get(t, "printed"))
            printf("       printed: %s\n", json_string_value(line));
    }
    JSON_EACH (t, json_object_get(r, "failures"))
        printf("FAILED %s: not %s: %s\n", text_of(t, "test"), text_of(t, "property"),
               text_of(t, "message"));
    size_t n_tests = json_array_size(json_object_get(r, "tests"));
    printf("%s: %zu test%s, %lld runs, %lld built-in checks, %d failed", policy, n_tests,
           n_tests == 1 ? "" : "s", (long long)json_integer_at_path(r, "runs"),
           (long long)json_integer_at_path(r, "checks"), count_failed(r));
    print_coverage(json_object_get(r, "coverage"));
    printf("\n");
}

CLI_PLAIN_COMMAND(
    cmd_policy_test, (.name = "policy test", .formats = CLI_JSON, .min = 1, .max = INT_MAX),
    "usage: skein policy test [-o json] POLICY...\n\n"
    "Run each policy's tests, which are in NAME_test.lua in the same directory.\n"
    "You can also give the test file instead of the policy.\n"
    "Every plan that a test makes must also pass the built-in checks: it is deterministic, safe "
    "after\n"
    "each step, idempotent, stable under measurement noise, and safe after a partial failure.\n\n",
    HELP_ENTRY("-o json", "Print one JSON report per policy"),
    EXAMPLES("  skein policy test policies/thermal_relief.lua\n"))
{
    int status = 0;
    int rc;
    for (int i = 0; i < cli->n_operands; i++) {
        _cleanup_(freep) char *policy = policy_path(cli->operands[i]);
        if (is_repeated(cli, i, policy))
            continue;
        _cleanup_json_ json_t *report = NULL;
        rc = run_tests(policy, &report, err);
        if (rc == 0 && cli->format == CLI_JSON)
            rc = print_canonical_json(report, err);
        else if (rc == 0)
            print_report(policy, report);
        if (rc < 0)
            status = cli_failed(err);
        else if (count_failed(report) > 0 || json_array_size(json_object_get(report, "tests")) == 0)
            status = 1;
    }
    return status;
}
