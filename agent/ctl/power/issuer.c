#include "agent/ctl/power/issuer.h"

#include <unistd.h>

#include "agent/ctl/common/context.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/setup/fleet.h"
#include "planner/core/awake.h"
#include "proto/base/fd.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define REPORT_TIMEOUT_MS 180000 /* the agents restart, and elect a leader */

const char *power_issuer_get_directory(const struct cli *cli)
{
    return cli->context != NULL ? text_of(cli->context->doc, "identity_directory") : "";
}

/* With -o json, the setup's progress must not reach the standard output. */
static int run_setup(const struct steps *s, const struct fleet_options *options, struct err *err)
{
    _cleanup_(inventory_done) struct inventory none = {0};
    fflush(stdout);
    _cleanup_(closep) int saved = dup(STDOUT_FILENO);
    if (saved < 0)
        return err_set(err, ERR_IO, "cannot redirect the output: %m");
    dup2(fileno(cli_text_stream(s->cli)), STDOUT_FILENO);
    int rc = fleet_setup(&none, options, err);
    fflush(stdout);
    dup2(saved, STDOUT_FILENO);
    return rc;
}

static bool has_lost_duty(const json_t *snapshot, const void *name)
{
    const json_t *host = json_find_object_by_string(json_at(snapshot, "hosts"), "name", name);
    JSON_EACH (other, json_at(snapshot, "hosts"))
        if (json_path_equals(other, "state", "unknown"))
            return false;
    return json_path_equals(host, "state", "up") &&
           !json_path_equals(host, "power.stays_awake", AWAKE_ISSUER_DUTY);
}

int power_issuer_hand_over(const struct steps *s, const char *from, const char *to, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL;
    if (to == NULL)
        return 0;
    steps_print(s, "==> Moving the certificate issuer to %s\n", to);
    if (steps_fetch(s, "/v1/hosts?fields=name", &hosts, err) < 0)
        return -(int)err->code;
    const struct fleet_options options = {.directory = power_issuer_get_directory(s->cli),
                                          .consent = HOST_YES,
                                          .issuer = to,
                                          .staying = json_at(hosts, "hosts")};
    /* A cluster-wide issuer.from overrides the agent.conf files, which now name the new issuer. */
    if (run_setup(s, &options, err) < 0 || steps_unset(s, "issuer.from", err) < 0)
        return -(int)err->code;
    const struct wait_loop loop = {.limit = REPORT_TIMEOUT_MS};
    if (wait_for_response(loop, s->cli, "/v1/snapshot?fields=hosts", has_lost_duty, from, NULL,
                          err) < 0)
        return err_wrap(err, "%s still issues certificates", from);
    return 0;
}
