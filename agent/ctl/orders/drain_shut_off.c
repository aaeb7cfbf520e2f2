#include "agent/ctl/orders/drain_shut_off.h"

#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/plan/plan_requests.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

/* ---- which ---- */

json_t *shut_off_of_vms(const json_t *vms, const struct drain_hosts *hosts)
{
    json_t *list = json_array();
    JSON_EACH (vm, vms) {
        const char *state = text_of(vm, "state"), *uuid = text_of(vm, "uuid");
        if (drain_names(hosts, text_at(vm, "host")) &&
            (strcmp(state, "stopped") == 0 || strcmp(state, "crashed") == 0))
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:b, s:O*}", "vm",
                                                  text_or(vm, "name", uuid), "uuid", uuid, "host",
                                                  text_at(vm, "host"), "autostart",
                                                  json_path_is_true(vm, "autostart"), "desired",
                                                  json_at(vm, "desired")));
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
        if (text_at(o, "desired.next.message") != NULL)
            local_time_printf(to, "    it %s\n", text_at(o, "desired.next.message"));
    }
    if (unplanned > 0)
        fputs("Before you retire a host, move its shut-off VMs: skein drain --include-shut-off "
              "HOST\n",
              to);
    fflush(to);
}

/* ---- moving them ---- */

int shut_off_submit(struct self_approval *approval, const json_t *list, const char *route,
                    json_t *drain, FILE *to, struct err *err)
{
    _cleanup_json_ json_t *steps = json_array();
    /* A copy may have to wait for all others. */
    msec needed = lifetime_for_request(sum_at(list, "copy_mib"), 0);
    JSON_EACH (vm, list) {
        const struct migration_choice how = {.mode = MIGRATE_OFFLINE,
                                             .storage = is_copied(vm) ? MIGRATE_STORAGE_ALL
                                                                      : MIGRATE_STORAGE_NONE};
        if (text_at(vm, "to") != NULL)
            plan_requests_add_migration(steps, vm, &how, needed);
    }
    batch_add(steps, route, drain);
    if (plan_requests_submit(approval, steps, err) < 0)
        return -(int)err->code;
    JSON_EACH (vm, list) {
        if (text_at(vm, "error") != NULL)
            text_print_line(to, "%s stays on %s: %s", text_at(vm, "vm"), text_at(vm, "host"),
                            text_at(vm, "error"));
        else if (text_at(vm, "plan") != NULL && !approval->enabled)
            text_print_line(to, "%s: the offline migration to %s needs approval: %s",
                            text_at(vm, "vm"), text_at(vm, "to"),
                            SHELL("skein plan approve %s", text_at(vm, "plan")));
    }
    return 0;
}

int shut_off_wait(const struct cli *cli, const json_t *list, msec limit, FILE *to, struct err *err)
{
    _cleanup_json_ json_t *left = json_array();
    if (plan_requests_follow(cli, list, to, limit, err) < 0)
        return -(int)err->code;
    JSON_EACH (vm, list) {
        if (json_path_equals(vm, "state", "SUCCEEDED"))
            text_print_line(to, "%s has moved offline to %s", text_of(vm, "vm"), text_of(vm, "to"));
        else
            json_array_append(left, json_at(vm, "vm"));
    }
    if (json_array_size(left) == 0)
        return 0;
    _cleanup_(freep) char *names = text_join_names(left, NULL, TEXT_NAMES_SHOWN);
    return err_set(err, ERR_CONFLICT,
                   "these shut-off VMs have not moved: %.400s. Do not retire their host yet; see: "
                   "skein drain --dry-run --include-shut-off HOST",
                   names);
}
