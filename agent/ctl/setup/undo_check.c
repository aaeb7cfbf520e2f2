#include "agent/ctl/setup/undo_check.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/setup/host.h"
#include "agent/ctl/show/text.h"
#include "proto/base/names.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The packages' removal scripts search for "are in standby". */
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
                   "skein power disable && skein host wake --all, or go ahead with skein setup "
                   "--undo --force, or with " HOST_IGNORE_STANDBY "=1 before apt or dnf",
                   names.data);
}

static bool stays(const json_t *status, const json_t *leaving, const char *host)
{
    return !json_path_equals(status, "host", host) && !json_list_contains(leaving, host);
}

/* Returns true if the voters have a quorum now, and those that stay have none. */
static bool loses_quorum(const json_t *status, const json_t *leaving)
{
    const json_t *voters = json_at(status, "voters");
    size_t quorum = json_array_size(voters) / 2 + 1, n_up = 0, n_staying = 0;
    JSON_EACH (voter, voters) {
        if (!json_path_is_true(voter, "up"))
            continue;
        n_up++;
        n_staying += stays(status, leaving, text_of(voter, "host"));
    }
    return n_up >= quorum && n_staying < quorum;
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
                   "start there: %.200s; name them too, or use skein host remove, or add --force",
                   names.data);
}

int undo_check_cluster(const json_t *status, const json_t *hosts, const json_t *leaving,
                       struct err *err)
{
    int rc = check_standby(hosts, err);
    return rc < 0 ? rc : check_quorum(status, hosts, leaving, err);
}

int undo_check_this_host(const struct cli *cli, struct err *err)
{
    _cleanup_json_ json_t *hosts = fetch_optional(cli, "/v1/hosts?fields=name,state,alive");
    _cleanup_json_ json_t *status = hosts != NULL ? fetch_optional(cli, "/v1/status") : NULL;
    _cleanup_json_ json_t *leaving = host_list_parse(or_empty(getenv(UNDO_HOSTS_VARIABLE)));
    text_tidy_json(&hosts);
    return undo_check_cluster(status, hosts, leaving, err);
}
