#include "agent/ctl/orders/drain_shut_off.h"

#include <unistd.h>

#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/migration.h"
#include "proto/base/clock.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* ---- which ---- */

json_t *shut_off_of_vms(const json_t *vms, const struct drain_hosts *hosts)
{
    json_t *list = json_array();
    JSON_EACH (vm, vms) {
        const char *state = text_of(vm, "state"), *uuid = text_of(vm, "uuid");
        if (drain_names(hosts, text_at(vm, "host")) &&
            (strcmp(state, "stopped") == 0 || strcmp(state, "crashed") == 0))
            json_array_append_new(list,
                                  json_pack("{s:s, s:s, s:s, s:b}", "vm", text_or(vm, "name", uuid),
                                            "uuid", uuid, "host", text_at(vm, "host"), "autostart",
                                            json_path_is_true(vm, "autostart")));
    }
    return list;
}

json_t *shut_off_of_records(const json_t *records)
{
    json_t *list = json_array();
    JSON_EACH (record, records)
        json_array_extend(list, json_object_get(record, "shut_off"));
    return list;
}

/* ---- for people ---- */

void shut_off_print(FILE *to, const json_t *list)
{
    _cleanup_json_ json_t *shown = text_sanitize_json_copy(list);
    size_t n = json_array_size(shown), unplanned = 0;
    if (n == 0)
        return;
    fprintf(to, "%zu VM%s shut off:\n", n, n == 1 ? " is" : "s are");
    JSON_EACH (o, shown) {
        const char *vm = text_or(o, "vm", "?"), *host = text_or(o, "host", "?");
        const char *message = text_at(o, "message");
        if (text_at(o, "to") != NULL) {
            fprintf(to, "  %s moves offline from %s to %s\n", vm, host, text_at(o, "to"));
            continue;
        }
        unplanned += message == NULL;
        fprintf(to, "  %s stays on %s%s%s%s\n", vm, host,
                json_path_is_true(o, "autostart") ? " (autostart: it starts when the host boots)"
                                                  : "",
                message != NULL ? ": " : "", message != NULL ? message : "");
    }
    if (unplanned > 0)
        fputs("Before you retire a host, move its shut-off VMs: skein drain --include-shut-off "
              "HOST\n",
              to);
    fflush(to);
}

/* ---- moving them ---- */

#define NEW_LEADER_MS 20000

/* A drained leader hands over, and its successor learns the hosts' VMs a moment later. */
static int request_one(const struct self_approval *approval, const json_t *vm, msec give_up_at,
                       json_t **ret, struct err *err)
{
    for (;;) {
        json_t *command =
            json_pack("{s:s, s:s, s:s, s:s, s:o}", "type", "migrate", "vm", text_at(vm, "vm"),
                      "uuid", text_at(vm, "uuid"), "to", text_at(vm, "to"), "parameters",
                      migration_request(&(struct migration_choice){.mode = MIGRATE_OFFLINE}));
        int rc = sign_post(approval->cli, approval->signer, command, "/v1/migrations", ret, err);
        if ((rc != -ERR_NOT_FOUND && rc != -ERR_UNAVAILABLE) || clock_mono() >= give_up_at)
            return rc;
        sleep(1);
    }
}

void shut_off_request(struct self_approval *approval, const struct drain_hosts *hosts, json_t *list,
                      FILE *to)
{
    msec give_up_at = clock_mono() + NEW_LEADER_MS;
    JSON_EACH (o, list) {
        _cleanup_json_ json_t *answer = NULL;
        struct err err;
        if (text_at(o, "to") == NULL)
            continue;
        int rc = request_one(approval, o, give_up_at, &answer, &err);
        const char *plan = rc == 0 ? text_of(answer, "plan") : "";
        if (rc == 0)
            json_put_string(o, "plan", plan);
        if (rc == 0 && approval->enabled &&
            self_approve_for_hosts(approval, plan, "from", hosts->names, hosts->n))
            continue;
        _cleanup_(freep) char *line =
            rc < 0
                ? xasprintf("%s stays on %s: %s", text_at(o, "vm"), text_at(o, "host"), err.msg)
                : xasprintf("%s: the offline migration to %s needs approval: %s", text_at(o, "vm"),
                            text_at(o, "to"), SHELL("skein plan approve %s", plan));
        _cleanup_(freep) char *shown = text_escape(line);
        fprintf(to, "%s\n", shown);
        fflush(to);
    }
}

/* 1: the plan has succeeded; 0: it has ended otherwise. */
static int wait_for_one(const struct cli *cli, const char *plan, msec until, struct err *err)
{
    for (msec answered = clock_mono();; follow_pause()) {
        _cleanup_json_ json_t *doc = NULL;
        int rc = cli_http_get_json(cli, &doc, err, "/v1/plans/%s", plan);
        if (rc < 0 && (!follow_may_pass(err) || clock_mono() - answered > FOLLOW_PATIENCE_MS))
            return rc;
        if (rc == 0 && plan_has_ended(text_of(doc, "state")))
            return strcmp(text_at(doc, "state"), "SUCCEEDED") == 0;
        if (rc == 0)
            answered = clock_mono();
        if (until != 0 && clock_mono() >= until)
            return err_set(err, ERR_TIMEOUT,
                           "plan %s, which moves a shut-off VM, has not ended yet; see: %s", plan,
                           SHELL("skein plan show %s", plan));
    }
}

int shut_off_wait(const struct cli *cli, const json_t *list, msec limit, FILE *to, struct err *err)
{
    _cleanup_(buf_done) struct buf left = {0};
    msec until = limit > 0 ? clock_mono() + limit : 0;
    JSON_EACH (o, list) {
        const char *plan = text_at(o, "plan");
        _cleanup_(freep) char *vm = text_escape(text_or(o, "vm", "?"));
        int moved = plan != NULL ? wait_for_one(cli, plan, until, err) : 0;
        if (moved < 0)
            return moved;
        if (moved > 0)
            fprintf(to, "%s has moved offline to %s\n", vm, text_or(o, "to", "?"));
        else
            buf_addf(&left, "%s%s", left.len > 0 ? ", " : "", vm);
    }
    if (left.len == 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "these shut-off VMs have not moved: %.400s. Do not retire their host yet; see: "
                   "skein drain --dry-run --include-shut-off HOST",
                   left.data);
}
