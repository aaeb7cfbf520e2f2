#include "agent/ctl/orders/drain_shut_off.h"

#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/migration.h"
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

/* Returns true if the VM's local files are copied. */
static bool is_copied(const json_t *vm)
{
    return json_at(vm, "copy_mib") != NULL;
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
            fprintf(to, "  %s moves offline from %s to %s", vm, host, text_at(o, "to"));
            if (is_copied(o))
                fprintf(to, ", which copies %s of files and then deletes its disks on %s",
                        MIB_TEXT(number_at(o, "copy_mib")), host);
            fputc('\n', to);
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

struct offline_request {
    const struct self_approval *approval;
    const json_t *vm;
    msec lifetime;
    json_t **ret;
};

static int post_request(struct wait_loop *loop, struct err *err)
{
    const struct offline_request *r = loop->arg;
    const struct migration_choice how = {.mode = MIGRATE_OFFLINE,
                                         .storage = is_copied(r->vm) ? MIGRATE_STORAGE_ALL
                                                                     : MIGRATE_STORAGE_NONE};
    json_t *command = json_pack("{s:s, s:s, s:s, s:s, s:o}", "type", "migrate", "vm",
                                text_at(r->vm, "vm"), "uuid", text_at(r->vm, "uuid"), "to",
                                text_at(r->vm, "to"), "parameters", migration_request(&how));
    return sign_post_for(r->approval->cli, r->approval->signer, r->lifetime, command,
                         "/v1/migrations", r->ret, err);
}

/* A drained leader hands over, and its successor learns the hosts' VMs a moment later. */
static int request_one(const struct self_approval *approval, const json_t *vm, msec lifetime,
                       msec give_up_at, json_t **ret, struct err *err)
{
    struct offline_request r = {.approval = approval, .vm = vm, .lifetime = lifetime, .ret = ret};
    struct wait_loop loop = {.arg = &r,
                             .is_prompt = true,
                             .outage = wait_time_left(give_up_at),
                             .retried = WAIT_CODE(ERR_NOT_FOUND) | WAIT_CODE(ERR_UNAVAILABLE)};
    return wait_run(&loop, post_request, err);
}

void shut_off_request(struct self_approval *approval, const struct drain_hosts *hosts, json_t *list,
                      FILE *to)
{
    msec give_up_at = wait_deadline(NEW_LEADER_MS);
    int64_t mib = sum_at(list, "copy_mib"); /* a copy may have to wait for all others */
    JSON_EACH (o, list) {
        _cleanup_json_ json_t *answer = NULL;
        struct err err;
        if (text_at(o, "to") == NULL)
            continue;
        int rc = request_one(approval, o, lifetime_for_request(mib, 0), give_up_at, &answer, &err);
        const char *plan = rc == 0 ? text_of(answer, "plan") : "";
        if (rc == 0)
            json_put_string(o, "plan", plan);
        if (rc == 0 && approval->enabled &&
            self_approve_for_hosts(approval, plan, "from", hosts->names, hosts->n))
            continue;
        if (rc < 0)
            text_print_line(to, "%s stays on %s: %s", text_at(o, "vm"), text_at(o, "host"),
                            err.msg);
        else
            text_print_line(to, "%s: the offline migration to %s needs approval: %s",
                            text_at(o, "vm"), text_at(o, "to"),
                            SHELL("skein plan approve %s", plan));
    }
}

/* Returns 1 if the plan has succeeded, and 0 if it has ended otherwise. */
static int wait_for_one(const struct cli *cli, const char *plan, msec until, FILE *to,
                        struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = plan_follow(cli, plan, to, wait_time_left(until), &doc, err);
    if (rc == -ERR_TIMEOUT)
        return err_set(err, ERR_TIMEOUT,
                       "plan %s, which moves a shut-off VM, has not ended yet; see: %s", plan,
                       SHELL("skein plan show %s", plan));
    return rc < 0 ? rc : json_path_equals(doc, "state", "SUCCEEDED");
}

int shut_off_wait(const struct cli *cli, const json_t *list, msec limit, FILE *to, struct err *err)
{
    _cleanup_(buf_done) struct buf left = {0};
    msec until = wait_deadline(limit);
    JSON_EACH (o, list) {
        const char *plan = text_at(o, "plan");
        _cleanup_(freep) char *vm = text_escape(text_or(o, "vm", "?"));
        int moved = plan != NULL ? wait_for_one(cli, plan, until, to, err) : 0;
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
