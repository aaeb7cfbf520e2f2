#include "agent/ctl/setup/undo_check.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/setup/host.h"
#include "agent/ctl/show/text.h"
#include "planner/core/quorum.h"
#include "proto/base/names.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The packages' removal scripts recognise a refusal by the variable's name. */
#define OVERRIDE "go ahead with --force, or with " HOST_FORCE_REMOVAL "=1 before apt or dnf"

static int check_standby(const json_t *hosts, struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    JSON_EACH (host, json_at(hosts, "hosts"))
        if (json_path_equals(host, "state", "standby"))
            buf_addf(&names, "%s%s", names.len > 0 ? ", " : "", text_of(host, "name"));
    if (names.len == 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "these hosts are in standby, and stay off without the voters: %.200s; first run "
                   "skein power disable && skein host wake --all, or " OVERRIDE,
                   names.data);
}

static bool stays(const json_t *status, const json_t *leaving, const char *host)
{
    return !json_path_equals(status, "host", host) && !json_list_contains(leaving, host);
}

/* Returns true if the voters have a quorum now, and those that stay have none. */
static bool loses_quorum(const json_t *status, const json_t *leaving)
{
    struct quorum_seats now = {0}, then = {0};
    JSON_EACH (voter, json_at(status, "voters")) {
        enum quorum_seat seat = json_path_is_true(voter, "up") ? SEAT_UP : SEAT_AWAY;
        now.n[seat]++;
        then.n[stays(status, leaving, text_of(voter, "host")) ? seat : SEAT_LEAVING]++;
    }
    return quorum_judge(now) == QUORUM_KEPT && quorum_judge(then) != QUORUM_KEPT;
}

static int check_quorum(const json_t *status, const json_t *hosts, const json_t *leaving,
                        struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    JSON_EACH (host, json_at(hosts, "hosts"))
        if (json_path_is_true(host, "alive") && stays(status, leaving, text_of(host, "name")))
            buf_addf(&names, "%s%s", names.len > 0 ? ", " : "", text_of(host, "name"));
    if (names.len == 0 || !loses_quorum(status, leaving))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "these hosts would be left without a quorum, so that no protected VM could "
                   "start there: %.200s; name all hosts in one skein setup --undo, or use skein "
                   "host remove, or " OVERRIDE,
                   names.data);
}

int undo_check_cluster(const json_t *status, const json_t *hosts, const json_t *leaving,
                       struct err *err)
{
    int rc = check_standby(hosts, err);
    return rc < 0 ? rc : check_quorum(status, hosts, leaving, err);
}

int undo_check_vms(const json_t *status, const json_t *vms, struct err *err)
{
    _cleanup_(buf_done) struct buf stopped = {0};
    JSON_EACH (vm, json_at(vms, "vms")) {
        if (!json_path_equals(status, "host", text_of(vm, "host")))
            continue;
        JSON_EACH (finding, json_at(status, "health"))
            if (json_path_equals(finding, "code", "SKEIN_OVERLAY_LEFT") &&
                json_path_equals(finding, "about", text_of(vm, "name")))
                return err_set(err, ERR_CONFLICT,
                               "the latest writes of VM %.100s are in an overlay that only the "
                               "agent merges; first resolve SKEIN_OVERLAY_LEFT, or " OVERRIDE,
                               text_of(vm, "name"));
        if (json_path_equals(vm, "desired.state", "off-until"))
            buf_addf(&stopped, "%s%s", stopped.len > 0 ? ", " : "", text_of(vm, "name"));
    }
    if (stopped.len == 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "Skein has stopped these VMs, and they stay off without it: %.200s; first start "
                   "them with skein vm start, or " OVERRIDE,
                   stopped.data);
}

int undo_check_this_host(const struct cli *cli, struct err *err)
{
    _cleanup_json_ json_t *hosts = fetch_optional(cli, "/v1/hosts?fields=name,state,alive");
    _cleanup_json_ json_t *status = hosts != NULL ? fetch_optional(cli, "/v1/status") : NULL;
    _cleanup_json_ json_t *leaving = host_list_parse(or_empty(getenv(UNDO_HOSTS_VARIABLE)));
    text_tidy_json(&hosts);
    _cleanup_json_ json_t *vms =
        status != NULL ? fetch_optional(cli, "/v1/vms?fields=name,host,desired") : NULL;
    text_tidy_json(&vms);
    int rc = undo_check_vms(status, vms, err);
    return rc < 0 ? rc : undo_check_cluster(status, hosts, leaving, err);
}
