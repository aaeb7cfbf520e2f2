#include "agent/ctl/common/preview.h"

#include <unistd.h>

#include "agent/ctl/common/wait_loop.h"
#include "proto/canon.h"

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
    _cleanup_json_ json_t *doc = request;
    if (doc == NULL)
        return err_set(err, ERR_INVALID, "a name is not valid UTF-8 text");
    _cleanup_(freep) char *body = json_dumps(doc, JSON_COMPACT);
    struct preview_call call = {.cli = cli, .body = body, .ret = ret};
    struct wait_loop loop = {.arg = &call, .interval = WAIT_SHORT_INTERVAL_MS};
    return wait_run(&loop, request_preview, err);
}
