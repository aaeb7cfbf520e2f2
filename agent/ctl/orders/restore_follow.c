#include "agent/ctl/orders/restore_follow.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/base/clock.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define NO_PLAN_MS 30000 /* the leader plans every 5 s, so the remaining VMs cannot return now */
#define PLANNED_MS 12000 /* timeout for a return plan; covers the leader's delay after a drain */
#define HELD_VMS_SHOWN 5

/* The end of each hold, by the VM's UUID; a new reference. A held VM does not migrate back. */
static json_t *find_holds(const struct cli *cli)
{
    /* After an error, the held VMs are waited for, and reported after NO_PLAN_MS. */
    _cleanup_json_ json_t *snapshot = fetch_optional(cli, "/v1/snapshot?fields=taken_at,vms");
    json_t *holds = json_object();
    text_tidy_json(&snapshot);
    JSON_EACH (vm, json_object_get(snapshot, "vms"))
        if (text_at(vm, "hold_until") != NULL &&
            time_at(vm, "hold_until") > time_at(snapshot, "taken_at"))
            json_object_set(holds, text_or(vm, "uuid", ""), json_object_get(vm, "hold_until"));
    return holds;
}

/* The VMs that left the hosts for a drain. */
struct away {
    int n;            /* that can migrate back */
    struct buf moves; /* "web1 -> hv3" for each of these */
    int n_held;
    struct buf held; /* lines about the first of the others */
};

static void away_done(struct away *a)
{
    buf_done(&a->moves);
    buf_done(&a->held);
}

/* Returns ret->n. */
static int list_away(const struct cli *cli, const struct drain_hosts *hosts, const json_t *holds,
                     const char *separator, struct away *ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(cli, "/v1/maintenance", NULL, &doc, err);
    if (rc < 0)
        return rc;
    text_tidy_json(&doc);
    JSON_EACH (record, json_object_get(doc, "hosts")) {
        const char *host = text_at(record, "host");
        const json_t *vms = json_object_get(record, "away");
        for (size_t k = 0; drain_names(hosts, host) && k < json_array_size(vms); k++) {
            const json_t *vm = json_array_get(vms, k);
            const char *until = json_string_value(json_object_get(holds, text_or(vm, "uuid", "")));
            if (until == NULL)
                buf_addf(&ret->moves, "%s%s -> %s", ret->n++ > 0 ? separator : "",
                         text_or(vm, "vm", "?"), host);
            else if (ret->n_held++ < HELD_VMS_SHOWN)
                buf_addf(&ret->held,
                         "%s does not return to %s now, because it is held until %.19sZ; to let "
                         "it return, run: %s\n",
                         text_or(vm, "vm", "?"), host, until,
                         SHELL("skein vm release %s", shell_choose_vm_name_or_uuid(
                                                          text_at(vm, "vm"), text_at(vm, "uuid"))));
        }
    }
    if (ret->n_held > HELD_VMS_SHOWN)
        buf_addf(&ret->held, "%d held VMs in all do not return now\n", ret->n_held);
    return ret->n;
}

int restore_confirm(const struct self_approval *approval, const struct drain_hosts *hosts,
                    struct err *err)
{
    _cleanup_(away_done) struct away away = {0};
    if (!approval->enabled || !approval->ask)
        return 0;
    _cleanup_json_ json_t *holds = find_holds(approval->cli);
    int n = list_away(approval->cli, hosts, holds, "\n  ", &away, err);
    if (n <= 0)
        return n;
    printf("%d VM%s back:\n  %s\n", n, n == 1 ? " migrates" : "s migrate", away.moves.data);
    if (!confirm("Restore and run these migrations as %s?", sign_name(approval->signer)))
        return err_set(err, ERR_CANCELLED,
                       "nothing was signed; to leave the VMs where they are, use --no-return");
    return 0;
}

static bool returns_to(const json_t *summary, const struct drain_hosts *hosts)
{
    const json_t *origins = json_object_get(summary, "origins");
    bool ours = json_array_size(origins) == 0; /* an older leader does not record them */
    JSON_EACH (origin, origins)
        ours = ours || drain_names(hosts, text_at(origin, "host"));
    return ours && strcmp(text_or(summary, "class", ""), "restore") == 0;
}

/* 1: ret is the ID of an open restore plan for one of the hosts; 0: there is none. */
static int find_plan(const struct cli *cli, const struct drain_hosts *hosts,
                     char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(cli, "/v1/plans", NULL, &doc, err);
    JSON_EACH (plan, json_object_get(doc, "plans")) {
        const char *id = text_or(plan, "id", "-");
        if (returns_to(plan, hosts) && !plan_has_ended(text_or(plan, "state", "")) &&
            id[strspn(id, "0123456789abcdef")] == '\0') {
            snprintf(ret, HASH_HEX_SIZE, "%s", id);
            return 1;
        }
    }
    return rc;
}

/* Returns true if the host has a return plan (added to `plans`), or has no VM that can return. */
static bool is_planned(const struct cli *cli, const char *host, const json_t *holds, json_t *plans)
{
    const struct drain_hosts one = {&host, 1};
    _cleanup_(away_done) struct away away = {0};
    char id[HASH_HEX_SIZE];
    struct err ignored; /* the restore is signed, so an error only ends the wait */
    int rc = list_away(cli, &one, holds, ", ", &away, &ignored);
    if (rc > 0)
        rc = find_plan(cli, &one, id, &ignored);
    if (rc == 0 && away.n > 0)
        return false;
    if (rc > 0)
        json_array_append_new(plans, json_string(id));
    fputs(or_empty(away.held.data), stderr);
    return true;
}

json_t *restore_wait_for_move_back_plans(const struct cli *cli, const struct drain_hosts *hosts)
{
    _cleanup_json_ json_t *holds = find_holds(cli);
    json_t *plans = json_array();
    msec give_up_at = clock_mono() + PLANNED_MS;
    for (size_t i = 0; i < hosts->n; i++) {
        bool planned;
        while (!(planned = is_planned(cli, hosts->names[i], holds, plans)) &&
               clock_mono() < give_up_at)
            follow_pause();
        if (!planned)
            fprintf(stderr, "note: no plan returns the VMs of %s yet; try: %s\n", hosts->names[i],
                    SHELL("skein why %s", hosts->names[i]));
    }
    return plans;
}

static int run_plan(struct self_approval *approval, const struct drain_hosts *hosts, const char *id,
                    msec limit, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    const struct cli *cli = approval->cli;
    if (!self_approve_for_hosts(approval, id, "to", hosts->names, hosts->n)) {
        follow_pause();
        return 0;
    }
    int rc = plan_follow(cli, id, cli->format == CLI_JSON ? stderr : stdout, limit, &doc, err);
    const char *state = text_or(doc, "state", "");
    if (rc < 0 || strcmp(state, "SUCCEEDED") == 0 || strcmp(state, "SUPERSEDED") == 0)
        return rc;
    return err_set(err, ERR_CONFLICT, "plan %s ended as %s; try: %s", id, state,
                   SHELL("skein report %s", id));
}

int restore_follow(struct self_approval *approval, const struct drain_hosts *hosts,
                   const struct wait_args *wait, struct err *err)
{
    msec limit = wait_limit_ms(wait), began = clock_mono(), planned = began;
    _cleanup_json_ json_t *holds = find_holds(approval->cli);
    for (;;) {
        _cleanup_(away_done) struct away away = {0};
        char id[HASH_HEX_SIZE];
        int rc = list_away(approval->cli, hosts, holds, ", ", &away, err);
        if (rc == 0) {
            fputs(away.held.len > 0 ? away.held.data : "", stderr);
            return 0;
        }
        if (rc > 0)
            rc = find_plan(approval->cli, hosts, id, err);
        msec now = clock_mono();
        if (rc < 0 && (!follow_may_pass(err) || now - planned > FOLLOW_PATIENCE_MS))
            return rc;
        if (limit > 0 && now - began >= limit)
            return err_set(err, ERR_TIMEOUT,
                           "not all VMs have migrated back after %lld s; the restore continues; "
                           "for the cause, run: skein why VM",
                           (long long)limit / 1000);
        if (rc == 0 && now - planned > NO_PLAN_MS)
            return err_set(err, ERR_CONFLICT,
                           "the hosts are in service, but these migrations are not possible now: "
                           "%.400s; try: skein doctor VM HOST",
                           away.moves.data);
        if (rc <= 0) {
            follow_pause();
            continue;
        }
        rc = run_plan(approval, hosts, id, limit > 0 ? limit - (now - began) : 0, err);
        if (rc < 0)
            return rc;
        planned = clock_mono();
    }
}
