#include "agent/ctl/power/wake_tests.h"

#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/orders/vm_holds.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "proto/wake_test.h"

#define HOSTS_PATH "/v1/snapshot?fields=hosts"
#define REPORT_TIMEOUT_MS 30000 /* for a change to show in the leader's snapshot */
#define ATTEMPTS_MAX 3          /* of a test that elections interrupt */

/* Fails if the preview of the host's drain shows that a VM cannot leave it. */
static int check_drain(const struct steps *s, const char *host, struct err *err)
{
    _cleanup_json_ json_t *preview = NULL;
    const struct drain_hosts hosts = {&host, 1};
    const struct drain_fallbacks none = {0};
    drain_preview(s->cli, &hosts, 0, &none, false, &preview, &(struct err){0});
    text_tidy_json(&preview);
    const json_t *vm = json_find_object_by_string(json_at(preview, "blocked"), "host", host);
    if (vm == NULL)
        return 0;
    return err_set(err, ERR_CONFLICT, "VM %s cannot leave it: %s", text_of(vm, "vm"),
                   text_of(vm, "message"));
}

json_t *wake_tests_list_interrupted(const struct cli *cli)
{
    _cleanup_json_ json_t *orders = fetch_optional(cli, "/v1/maintenance");
    json_t *hosts = json_array();
    JSON_EACH (order, json_at(orders, "hosts"))
        if (json_path_is_true(order, "wake_test_unfinished"))
            json_array_append(hosts, json_at(order, "host"));
    return hosts;
}

static bool has_passed(const json_t *host)
{
    return text_at(host, "power.last_wake_proof") != NULL;
}

static bool is_off(const json_t *host)
{
    return host == NULL || json_path_equals(host, "state", "standby") ||
           json_path_equals(host, "state", "offline");
}

static bool needs_test(const json_t *host, const char *voter)
{
    if (json_path_is_true(host, "voter") && !text_is(text_at(host, "name"), voter))
        return false;
    return (json_path_equals(host, "state", "up") || json_path_equals(host, "state", "standby")) &&
           json_path_is_true(host, "power.standby_allowed") &&
           strcasecmp(text_of(host, "tags.standby"), "never") != 0 && !has_passed(host);
}

/* Returns a new reference to the host in the snapshot, or NULL. */
static json_t *fetch_host(const struct steps *s, const char *name)
{
    _cleanup_json_ json_t *snapshot = NULL;
    steps_fetch(s, HOSTS_PATH, &snapshot, &(struct err){0});
    return json_incref(json_find_object_by_string(json_at(snapshot, "hosts"), "name", name));
}

static bool is_on_in_snapshot(const json_t *snapshot, const void *name)
{
    return !is_off(json_find_object_by_string(json_at(snapshot, "hosts"), "name", name));
}

static bool wait_until_on(const struct steps *s, const char *name)
{
    const struct wait_loop loop = {.limit = REPORT_TIMEOUT_MS};
    struct err ignored;
    /* The time for the report begins when there is a leader. */
    json_decref(fetch_host(s, name));
    return wait_for_response(loop, s->cli, HOSTS_PATH, is_on_in_snapshot, name, NULL, &ignored) ==
           0;
}

/* After a failed wake-up, the policy and the leader repeat the test in plans of their own. */
static bool may_be_running_test(const json_t *plan, const void *arg _unused_)
{
    if (!list_has_word("ONGOING APPROVED", ' ', text_of(plan, "state")))
        return false;
    return json_path_equals(plan, "class", "drill") || json_path_equals(plan, "class", "wake") ||
           json_path_equals(plan, "policy", POWER_POLICY);
}

static bool run_on_host(const struct steps *s, int (*command)(int, char **), const char *word,
                        const char *host, const char *progress)
{
    steps_print(s, "    %s%s\n", progress,
                s->needs_approver ? " (needs an approver; see: skein plan list)" : "");
    return steps_run(s, command, json_pack("[s, s, s]", word, "--wait", host));
}

json_t *wake_tests_find_connected_host(const struct cli *cli)
{
    _cleanup_json_ json_t *status = cli->fails_over ? NULL : fetch_optional(cli, "/v1/status");
    return json_incref(json_at(status, "host"));
}

static bool is_in_test(const struct steps *s, const char *name)
{
    _cleanup_json_ json_t *hosts = wake_tests_list_interrupted(s->cli);
    return json_list_contains(hosts, name);
}

static int restore_host(const struct steps *s, const char *name, bool has_passed_test,
                        struct err *err)
{
    if (!is_in_test(s, name))
        return 0;
    /* The policy would copy the disks away again in the first night. */
    if (s->copies_disks && has_passed_test) {
        steps_print(s, "    Restoring, without copying the VMs back\n");
        if (!steps_run(s, cmd_restore, json_pack("[s, s, s]", "restore", "--no-return", name)))
            return err_set(err, ERR_UNAVAILABLE, "%s is still drained", name);
        return 0;
    }
    if (!run_on_host(s, cmd_restore, "restore", name, "Restoring")) {
        _cleanup_json_ json_t *host = fetch_host(s, name);
        if (!json_path_equals(host, "state", "up"))
            return err_set(err, ERR_UNAVAILABLE, "%s is still drained", name);
    }
    /* A VM that cannot migrate back stays away. Its later return would wait for an unexpected
     * approval, and would postpone the night's plans until then. */
    if (is_in_test(s, name)) {
        steps_print(s, "    Leaving the VMs that cannot return on their current hosts\n");
        steps_run(s, cmd_restore, json_pack("[s, s, s]", "restore", "--no-return", name));
    }
    return 0;
}

/* The leader's own wake-up can overtake that of the drill, and proves as much. */
static bool power_cycle_host(const struct steps *s, const char *name)
{
    if (run_on_host(s, cmd_drill, "drill", name, "Powering off and on, for up to 20 minutes"))
        return true;
    steps_follow_plans(s, may_be_running_test, NULL, &(struct err){0});
    _cleanup_json_ json_t *host = fetch_host(s, name);
    return has_passed(host);
}

/* Returns 1 if the host has passed, and 0 if it has failed but is in service again. */
static int test_host(const struct steps *s, const char *name, struct err *err)
{
    _cleanup_json_ json_t *host = fetch_host(s, name);
    bool passed = has_passed(host);
    _cleanup_json_ json_t *connected = wake_tests_find_connected_host(s->cli);
    if (!passed && text_is(json_string_value(connected), name)) {
        steps_print(s,
                    "%s is not tested, because this command is connected to it; run the command on "
                    "a voter or a workstation\n",
                    name);
        return 0;
    }
    struct err obstacle;
    bool needs_drain = !passed && json_path_equals(host, "state", "up");
    if (needs_drain && check_drain(s, name, &obstacle) < 0) {
        steps_print(s, "%s is not tested, because %s\n", name, obstacle.msg);
        return 0;
    }
    if (!passed && (is_off(host) || run_on_host(s, cmd_drain, "drain", name, "Draining")))
        passed = power_cycle_host(s, name);
    if (!wait_until_on(s, name))
        return err_set(
            err, ERR_UNAVAILABLE,
            "%s has not returned, so no further host is tested; to find the cause, run: %s", name,
            SHELL("skein bmc check %s", name));
    return restore_host(s, name, passed, err) < 0 ? -(int)err->code : passed;
}

static bool has_working_leader(const json_t *status, const void *cli)
{
    _cleanup_json_ json_t *plans = fetch_optional(cli, "/v1/plans"); /* needs the leader */
    return plans != NULL && json_at(status, "planner.term") != NULL;
}

/* Waits for a leader, and returns its term, or 0. */
static int64_t fetch_term(const struct steps *s)
{
    _cleanup_json_ json_t *status = NULL;
    const struct wait_loop loop = {.limit = REPORT_TIMEOUT_MS};
    struct err ignored;
    if (wait_for_response(loop, s->cli, "/v1/status", has_working_leader, s->cli, NULL, &ignored) <
        0)
        return 0;
    /* The request for the plans may have waited for the election. */
    status = fetch_optional(s->cli, "/v1/status");
    return json_integer_at_path(status, "planner.term");
}

/* A failure during an election says nothing about the host, so the test is resumed. */
static int test_host_across_elections(const struct steps *s, const char *name, struct err *err)
{
    for (int attempt = 1;; attempt++) {
        int64_t term = fetch_term(s);
        int rc = test_host(s, name, err);
        if (rc > 0 || attempt == ATTEMPTS_MAX || fetch_term(s) == term)
            return rc;
        steps_print(s, "    Resuming, because the leader has changed\n");
        if (steps_follow_plans(s, may_be_running_test, NULL, err) < 0)
            return -(int)err->code;
    }
}

int wake_tests_run(const struct steps *s, const char *voter, json_t *result, struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL;
    _cleanup_(freep) char *reason =
        xasprintf(WAKE_TEST_DRAIN_REASON "%s%s", s->sign.reason != NULL ? ": " : "",
                  or_empty(s->sign.reason));
    struct steps marked = *s;
    marked.sign.reason = reason;
    if (steps_fetch(s, HOSTS_PATH, &snapshot, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *names = wake_tests_list_interrupted(s->cli);
    JSON_EACH (host, json_at(snapshot, "hosts"))
        if (needs_test(host, voter) && !json_list_contains(names, text_of(host, "name")))
            json_array_append(names, json_at(host, "name"));
    JSON_EACH_AT (i, item, names) {
        const char *name = or_empty(json_string_value(item));
        struct err failure;
        steps_print(s, "==> Wake test %zu of %zu: %s\n", i + 1, json_array_size(names), name);
        if (steps_follow_plans(s, may_be_running_test, NULL, err) < 0)
            return -(int)err->code;
        int rc = test_host_across_elections(&marked, name, err);
        json_array_append(json_put_array(result, rc > 0 ? "passed" : "failed"), item);
        steps_print(s, "    %s\n", rc > 0 ? "Passed" : "Not passed");
        if (rc < 0)
            return rc;
        /* The test's own migrations would otherwise keep the host awake in the first night. */
        if (rc > 0 && vm_holds_end_cooldowns_on_host(s->cli, &marked.sign, name, &failure) < 0)
            fprintf(stderr, "warning: the VMs of %s keep their cooldown: %s\n", name, failure.msg);
    }
    return 0;
}
