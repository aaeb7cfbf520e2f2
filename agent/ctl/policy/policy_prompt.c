#include "agent/ctl/policy/policy_prompt.h"

#include <stdio.h>
#include <unistd.h>

#include "planner/worker/worker.h"
#include "proto/base/file_read.h"
#include "proto/canon.h"

int policy_read_snapshot(const struct cli *cli, const char *path, const char *policy, char **ret,
                         size_t *ret_len, struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL;
    bool is_name = policy != NULL && policy[strspn(policy, POLICY_NAME_CHARS)] == '\0';
    _cleanup_(freep) char *route =
        is_name ? xasprintf("/v1/snapshot?policy=%s", policy) : xstrdup("/v1/snapshot");
    if (path != NULL)
        return file_read_text(path, SNAPSHOT_MAX, ret, ret_len, err);
    if (cli_call(cli, route, NULL, &snapshot, err) < 0)
        return err_wrap(err, "without --snapshot, the running cluster is needed");
    return canon_dump(snapshot, ret, ret_len, err);
}

static const char help[] =
    "Enter a Lua expression or statement. c is the cluster, and P is the policy.\n"
    "  c.hosts[1]                                Show a host with all its fields\n"
    "  c.vms:where{ host = \"hv1\" }:map(\"name\")   Query a list\n"
    "  vm = c:vm(\"web1\")                         Keep a value for later inputs\n"
    "  P.allow(c, vm, c:host(\"hv2\"))             Call a hook; the VM still counts on its host\n"
    "  exit                                      Leave the prompt\n";

struct prompt {
    struct plan_args args;
    const char *snapshot;
    size_t len;
    /* A worker serves one request, so the earlier inputs run again to restore the variables. */
    json_t *inputs;
};

static int evaluate(struct prompt *p, const char *input, struct err *err)
{
    _cleanup_(worker_result_done) struct worker_result result = {0};
    if (json_array_append_new(p->inputs, json_string(input)) < 0)
        return err_set(err, ERR_INVALID, "the input is not UTF-8");
    _cleanup_(freep) char *inputs = json_dumps(p->inputs, JSON_COMPACT);
    p->args.expressions = inputs;
    if (plan_args_run_policy(&p->args, p->snapshot, p->len, &result, err) < 0) {
        json_array_remove(p->inputs, json_array_size(p->inputs) - 1);
        return -(int)err->code;
    }
    if (p->args.json) {
        _cleanup_json_ json_t *doc =
            json_pack("{s:s, s:O?}", "input", input, "printed", result.log);
        return print_canonical_json(doc, err);
    }
    JSON_EACH (line, result.log)
        puts(json_string_value(line));
    return 0;
}

static int read_inputs(struct prompt *p)
{
    _cleanup_(buf_done) struct buf input = {0};
    _cleanup_(freep) char *line = NULL;
    bool is_terminal = isatty(STDIN_FILENO);
    struct err err;
    size_t size = 0;
    int status = 0;
    if (is_terminal)
        fputs("Enter Lua, such as c.hosts[1], or help. Press Ctrl-D to leave.\n", stderr);
    for (;;) {
        fflush(stdout);
        if (is_terminal)
            fputs(input.len == 0 ? "> " : ">> ", stderr);
        if (getline(&line, &size, stdin) < 0 || text_is(line, "exit\n") || text_is(line, "quit\n"))
            break;
        if (input.len == 0 && (text_is(line, "help\n") || text_is(line, "help"))) {
            fputs(help, stdout);
            continue;
        }
        buf_adds(&input, line);
        int rc = evaluate(p, input.data, &err);
        bool is_incomplete = rc < 0 && ends_with(err.msg, "<eof>") && line[0] != '\n';
        if (is_incomplete)
            continue;
        if (rc < 0)
            status = cli_failed(&err);
        input.len = 0;
    }
    if (input.len > 0)
        status = cli_failed(&err);
    return is_terminal ? 0 : status;
}

int policy_prompt_run(const struct plan_args *a, const char *snapshot, size_t len,
                      const char *const *expressions)
{
    _cleanup_json_ json_t *inputs = json_array();
    struct prompt p = {*a, snapshot, len, inputs};
    struct err err;
    if (expressions[0] == NULL)
        return read_inputs(&p);
    for (; *expressions != NULL; expressions++)
        if (evaluate(&p, *expressions, &err) < 0)
            return cli_failed(&err);
    return 0;
}
