#include "agent/ctl/common/preview.h"

#include <unistd.h>

#include "agent/ctl/common/wait_loop.h"
#include "planner/core/model/shipped.h"
#include "planner/core/model/sites.h"
#include "planner/core/plan_request.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"

#define DRAIN_POLICY "maintenance_drain"
#define REQUEST_BYTES_MAX (256u << 10) /* safely below the limit of POST /v1/previews */

/* Fetches the snapshot for a local preview, and moves its "site_refusals" into `order`. */
static int fetch_snapshot(const struct cli *cli, json_t *order, char **ret, size_t *ret_len,
                          struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL;
    const char *site = text_or(order, "site", ""), *to_site = text_or(order, "to_site", "");
    _cleanup_(freep) char *path = site_is_name(site) && site_is_name(to_site)
                                      ? xasprintf("/v1/snapshot?site=%s&to_site=%s", site, to_site)
                                      : xstrdup("/v1/snapshot");
    if (cli_call(cli, path, NULL, &snapshot, err) < 0)
        return -(int)err->code;
    json_object_set(order, "refusals", json_object_get(snapshot, "site_refusals"));
    json_object_del(snapshot, "site_refusals");
    return canon_dump(snapshot, ret, ret_len, err);
}

/* Sets the task's policy to the active or else the shipped drain policy, without copying it. */
static void fetch_drain_policy(const struct cli *cli, json_t **ret_record,
                               struct worker_request *task)
{
    struct err ignored;
    if (cli != NULL)
        cli_call(cli, "/v1/policies/" DRAIN_POLICY, NULL, ret_record, &ignored);
    const char *source = text_at(*ret_record, "active.source");
    task->policy_name = DRAIN_POLICY ".lua";
    task->policy = source;
    if (source != NULL)
        task->policy_len = strlen(source);
    else
        task->policy = shipped_policy(DRAIN_POLICY, &task->policy_len);
}

static int plan_locally(const struct cli *cli, const json_t *known, json_t *doc, json_t **ret,
                        struct err *err)
{
    _cleanup_(worker_result_done) struct worker_result result = {0};
    _cleanup_(freep) char *snapshot = NULL, *text = NULL;
    _cleanup_json_ json_t *record = NULL;
    struct plan_request request;
    struct worker_request task = {.task = WORKER_REQUEST,
                                  .policy = "",
                                  .policy_name = "planner",
                                  .has_seed = true,
                                  .seed = PLAN_REQUEST_SEED,
                                  .power = true,
                                  .limits.run_ms = PLAN_REQUEST_LONG_MS};
    json_object_set_new(doc, "preview", json_true());
    if (plan_request_parse(doc, &request, err) < 0)
        return -(int)err->code;
    int rc = known != NULL ? canon_dump(known, &snapshot, &task.snapshot_len, err)
                           : fetch_snapshot(cli, json_object_get(doc, "order"), &snapshot,
                                            &task.snapshot_len, err);
    if (rc < 0)
        return rc;
    if (plan_request_uses_drain_policy(&request))
        fetch_drain_policy(cli, &record, &task);
    task.snapshot = snapshot;
    task.moves = text = json_dumps(doc, JSON_COMPACT);
    if (worker_run(&task, &result, err) < 0)
        return -(int)err->code;
    *ret = json_incref(result.notes);
    return 0;
}

struct preview_call {
    const struct cli *cli;
    const char *body;
    json_t **ret;
};

static int request_preview(struct wait_loop *loop, struct err *err)
{
    const struct preview_call *call = loop->arg;
    _cleanup_json_ json_t *answer = NULL;
    if (cli_call(call->cli, "/v1/previews", call->body, &answer, err) < 0)
        return WAIT_FAILED;
    if (!json_is_true(json_object_get(answer, "pending"))) {
        *call->ret = TAKE_PTR(answer);
        return WAIT_DONE;
    }
    if (loop->looks == 0 && isatty(STDERR_FILENO))
        fputs("the leader is still planning; press Ctrl-C to stop waiting\n", stderr);
    return WAIT_PENDING;
}

int preview_fetch_plan(const struct cli *cli, json_t *request, json_t **ret, struct err *err)
{
    return preview_plan_from_snapshot(cli, NULL, request, ret, err);
}

int preview_plan_from_snapshot(const struct cli *cli, const json_t *snapshot, json_t *request,
                               json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = request;
    if (doc == NULL)
        return err_set(err, ERR_INVALID, "a name is not valid UTF-8 text");
    _cleanup_(freep) char *body = json_dumps(doc, JSON_COMPACT);
    if (cli == NULL || strlen(body) > REQUEST_BYTES_MAX)
        return plan_locally(cli, snapshot, doc, ret, err);
    struct preview_call call = {.cli = cli, .body = body, .ret = ret};
    struct wait_loop loop = {.arg = &call, .interval = WAIT_SHORT_INTERVAL_MS};
    return wait_run(&loop, request_preview, err);
}
