#include "agent/ctl/common/batch.h"

#include "agent/ctl/common/fetch.h"
#include "proto/batch_limits.h"
#include "proto/canon.h"
#include "proto/cluster_version.h"

#define VALUES_MAX 100      /* in one signed command */
#define VALUES_BYTES 8192   /* of their JSON; leaves room for the certificate and a reason */
#define ENVELOPE_BYTES 4096 /* around a command, with an RSA certificate and a reason */

bool cluster_is_upgrading(const struct cli *cli)
{
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    const char *version = text_at(status, "cluster_version.version");
    return version == NULL || text_is(version, cluster_version_name(CLUSTER_VERSION_0_7));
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

/* Returns a new list with as many commands from `first` on as fit into a batch. */
static json_t *take_commands(const json_t *steps, size_t first, size_t max)
{
    json_t *commands = json_array();
    size_t bytes = 0, n_values = 0;
    for (size_t i = first; i < MIN(json_array_size(steps), first + max); i++) {
        json_t *command = json_at(json_array_get(steps, i), "command");
        bytes += ENVELOPE_BYTES + json_dumpb(command, NULL, 0, JSON_COMPACT);
        n_values += json_object_size(json_at(command, "values"));
        if (i > first && (bytes > BATCH_BYTES_MAX || n_values > BATCH_VALUES_MAX))
            break;
        json_array_append(commands, command);
    }
    return commands;
}

int batch_post(const struct cli *cli, const struct signer *signer, msec needed, const json_t *steps,
               json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    size_t total = json_array_size(steps), sent = 0;
    size_t max = total > 1 && !cluster_is_upgrading(cli) ? BATCH_COMMANDS_MAX : 1;
    while (sent < total) {
        _cleanup_json_ json_t *commands = take_commands(steps, sent, max);
        const json_t *step = json_array_get(steps, sent);
        bool is_alone = json_array_size(commands) == 1;
        json_decref(TAKE_PTR(response));
        int rc = sign_post_for(cli, signer, needed,
                               json_incref(is_alone ? json_at(step, "command") : commands),
                               is_alone ? text_of(step, "route") : BATCH_ROUTE, &response, err);
        if (rc < 0 && sent > 0)
            return err_wrap(err, "only %zu of %zu commands were applied", sent, total);
        if (rc < 0)
            return rc;
        sent += json_array_size(commands);
    }
    if (ret != NULL)
        *ret = TAKE_PTR(response);
    return 0;
}
