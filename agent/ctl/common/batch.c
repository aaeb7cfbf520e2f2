#include "agent/ctl/common/batch.h"

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/wait_loop.h"
#include "proto/batch_limits.h"
#include "proto/canon.h"
#include "proto/cluster_version.h"

#define VALUES_MAX 100      /* in one signed command */
#define VALUES_BYTES 8192   /* of their JSON; leaves room for the certificate and a reason */
#define ENVELOPE_BYTES 4096 /* around a command, with an RSA certificate and a reason */
#define PLANNING_MS 60000   /* for the plan of one request; outlasts an election */

bool cluster_is_upgrading(const struct cli *cli)
{
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    if (status != NULL && json_object_get(status, "cluster_version") == NULL)
        return true; /* an agent of 0.7.0 */
    return json_path_equals(status, "cluster_version.version",
                            cluster_version_name(CLUSTER_VERSION_0_7));
}

json_t *batch_add(json_t *steps, const char *route, json_t *command)
{
    json_t *step = json_pack("{s:s, s:o}", "route", route, "command", command);
    json_array_append_new(steps, step);
    return step;
}

void batch_add_values(json_t *steps, const json_t *values)
{
    json_t *part = NULL;
    size_t bytes = 0;
    JSON_EACH_MEMBER (key, value, values) {
        if (part == NULL || json_object_size(part) == VALUES_MAX || bytes >= VALUES_BYTES) {
            part = json_object();
            bytes = 0;
            batch_add(steps, "/v1/config",
                      json_pack("{s:s, s:o}", "type", "config-set", "values", part));
        }
        bytes += strlen(key) + json_dumpb(value, NULL, 0, JSON_ENCODE_ANY);
        json_object_set(part, key, value);
    }
}

void batch_add_order_removal(json_t *steps, const json_t *order)
{
    batch_add(steps, "/v1/orders",
              json_pack("{s:s, s:s}", "type", "order-remove", "order", text_of(order, "digest")));
}

/* Returns a new list with as many steps from `first` on as fit into a batch. */
static json_t *take_steps(const json_t *steps, size_t first, size_t max)
{
    json_t *taken = json_array();
    size_t bytes = 0, n_values = 0;
    for (size_t i = first; i < MIN(json_array_size(steps), first + max); i++) {
        json_t *command = json_at(json_array_get(steps, i), "command");
        bytes += ENVELOPE_BYTES + json_dumpb(command, NULL, 0, JSON_COMPACT);
        n_values += json_object_size(json_at(command, "values"));
        if (i > first && (bytes > BATCH_BYTES_MAX || n_values > BATCH_VALUES_MAX))
            break;
        json_array_append(taken, json_array_get(steps, i));
    }
    return taken;
}

/* The source of a policy version is not signed, and stands beside the members of its envelope. */
static char *attach_sources(const char *signed_list, const json_t *steps)
{
    _cleanup_json_ json_t *envelopes = json_loads(signed_list, 0, NULL);
    JSON_EACH_AT (i, step, steps)
        json_object_set(json_array_get(envelopes, i), "source", json_at(step, "source"));
    return json_dumps(envelopes, JSON_COMPACT);
}

static int post_together(const struct cli *cli, const struct signer *signer, const json_t *steps,
                         struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    _cleanup_(freep) char *envelopes = NULL;
    json_t *first = json_array_get(steps, 0);
    if (json_array_size(steps) == 1 && json_at(first, "source") == NULL) {
        if (sign_post_for(cli, signer, number_at(first, "needed_ms"),
                          json_incref(json_at(first, "command")), text_of(first, "route"),
                          &response, err) < 0)
            return -(int)err->code;
        return json_object_set(first, "response", response);
    }
    if (sign_seal_batch(signer, steps, &envelopes, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *body = attach_sources(envelopes, steps);
    if (sign_post_signed_command(cli, BATCH_ROUTE, body, &response, err) < 0)
        return -(int)err->code;
    JSON_EACH_AT (i, request, json_at(response, "requests"))
        json_object_set(json_array_get(steps, i), "request", request);
    return 0;
}

int batch_post(const struct cli *cli, const struct signer *signer, const json_t *steps,
               struct err *err)
{
    size_t total = json_array_size(steps);
    if (total > 0 && sign_is_dry_run(signer))
        return sign_seal_batch(signer, steps, NULL, err);
    size_t max = total > 1 && !cluster_is_upgrading(cli) ? BATCH_COMMANDS_MAX : 1;
    for (size_t sent = 0; sent < total;) {
        _cleanup_json_ json_t *part = take_steps(steps, sent, max);
        int rc = post_together(cli, signer, part, err);
        if (rc < 0 && sent > 0)
            return err_wrap(err, "only %zu of %zu commands were applied", sent, total);
        if (rc < 0)
            return rc;
        sent += json_array_size(part);
    }
    return 0;
}

int batch_post_changes(const struct cli *cli, const struct signer *signer, const json_t *steps,
                       struct err *err)
{
    _cleanup_json_ json_t *changes = json_array();
    JSON_EACH (step, steps) {
        int rc = command_preview(cli, signer, json_at(step, "command"), err);
        if (rc < 0)
            return rc;
        if (rc > 0)
            json_array_append(changes, step);
    }
    int rc = batch_post(cli, signer, changes, err);
    return rc < 0 ? rc : json_array_size(changes) > 0;
}

static bool has_plan(const json_t *response, const void *arg _unused_)
{
    return text_at(response, "plan") != NULL;
}

int batch_wait_for_plan(const struct cli *cli, json_t *step, struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    _cleanup_(freep) char *path = xasprintf("/v1/requests/%s", text_of(step, "request"));
    const struct wait_loop loop = {.limit = PLANNING_MS,
                                   .is_prompt = true,
                                   .continuation = "the request is recorded; try: skein plan list"};
    if (json_at(step, "response") != NULL)
        return 0;
    if (wait_for_response(loop, cli, path, has_plan, NULL, &response, err) < 0)
        return -(int)err->code;
    return json_object_set(step, "response", response);
}
