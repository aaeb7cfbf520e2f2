#include "agent/ctl/orders/restore_follow.h"

#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define NO_PLAN_MS 30000 /* the leader plans every 5 s, so the remaining VMs cannot return now */

/* Appends "web1 -> hv3" for each VM that left one of the hosts. Returns their number. */
static int list_away(const struct cli *cli, const struct drain_hosts *hosts, const char *separator,
                     struct buf *text, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int n = 0, rc = cli_call(cli, "/v1/maintenance", NULL, &doc, err);
    if (rc < 0)
        return rc;
    text_tidy_json(&doc);
    const json_t *records = json_object_get(doc, "hosts");
    for (size_t i = 0; i < json_array_size(records); i++) {
        const char *host = text_at(json_array_get(records, i), "host");
        const json_t *away = json_object_get(json_array_get(records, i), "away");
        for (size_t k = 0; drain_names(hosts, host) && k < json_array_size(away); k++)
            buf_addf(text, "%s%s -> %s", n++ > 0 ? separator : "",
                     text_or(json_array_get(away, k), "vm", "?"), host);
    }
    return n;
}

int restore_confirm(const struct self_approval *approval, const struct drain_hosts *hosts,
                    struct err *err)
{
    _cleanup_(buf_done) struct buf away = {0};
    if (!approval->enabled || !approval->ask)
        return 0;
    int n = list_away(approval->cli, hosts, "\n  ", &away, err);
    if (n <= 0)
        return n;
    printf("%d VM%s back:\n  %s\n", n, n == 1 ? " migrates" : "s migrate", away.data);
    if (!confirm("Restore and run these migrations as %s?", sign_name(approval->signer)))
        return err_set(err, ERR_CANCELLED,
                       "nothing was signed; to leave the VMs where they are, use --no-return");
    return 0;
}

static bool returns_to(const json_t *summary, const struct drain_hosts *hosts)
{
    const json_t *origins = json_object_get(summary, "origins");
    bool ours = json_array_size(origins) == 0; /* an older leader does not record them */
    for (size_t i = 0; i < json_array_size(origins); i++)
        ours = ours || drain_names(hosts, text_at(json_array_get(origins, i), "host"));
    return ours && strcmp(text_or(summary, "class", ""), "restore") == 0;
}

/* 1: ret is the ID of an open restore plan for one of the hosts; 0: there is none. */
static int find_plan(const struct cli *cli, const struct drain_hosts *hosts,
                     char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(cli, "/v1/plans", NULL, &doc, err);
    const json_t *plans = json_object_get(doc, "plans");
    for (size_t i = 0; i < json_array_size(plans); i++) {
        const json_t *plan = json_array_get(plans, i);
        const char *id = text_or(plan, "id", "-");
        if (returns_to(plan, hosts) && !plan_has_ended(text_or(plan, "state", "")) &&
            id[strspn(id, "0123456789abcdef")] == '\0') {
            snprintf(ret, HASH_HEX_SIZE, "%s", id);
            return 1;
        }
    }
    return rc;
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
    return err_set(err, ERR_CONFLICT, "plan %s ended as %s; try: skein report %s", id, state, id);
}

int restore_follow(struct self_approval *approval, const struct drain_hosts *hosts,
                   const struct wait_args *wait, struct err *err)
{
    msec limit = wait_limit_ms(wait), began = follow_now(), planned = began;
    for (;;) {
        _cleanup_(buf_done) struct buf away = {0};
        char id[HASH_HEX_SIZE];
        int rc = list_away(approval->cli, hosts, ", ", &away, err);
        if (rc == 0)
            return 0;
        if (rc > 0)
            rc = find_plan(approval->cli, hosts, id, err);
        msec now = follow_now();
        if (rc < 0 && (!follow_may_pass(err) || now - planned > FOLLOW_PATIENCE_MS))
            return rc;
        if (limit > 0 && now - began >= limit)
            return err_set(err, ERR_TIMEOUT,
                           "not all VMs have migrated back after %lld s; the restore continues",
                           (long long)limit / 1000);
        if (rc == 0 && now - planned > NO_PLAN_MS)
            return err_set(err, ERR_CONFLICT,
                           "the hosts are in service, but these migrations are not possible now: "
                           "%.400s; try: skein doctor VM HOST",
                           away.data);
        if (rc <= 0) {
            follow_pause();
            continue;
        }
        rc = run_plan(approval, hosts, id, limit > 0 ? limit - (now - began) : 0, err);
        if (rc < 0)
            return rc;
        planned = follow_now();
    }
}
