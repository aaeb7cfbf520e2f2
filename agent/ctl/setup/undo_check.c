#include "agent/ctl/setup/undo_check.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/setup/host.h"
#include "agent/ctl/show/text.h"
#include "proto/base/names.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The packages' removal scripts recognise a refusal by the variable's name. */
#define OVERRIDE "go ahead with --force, or with " HOST_FORCE_REMOVAL "=1 before apt or dnf"

static int check_other_hosts(const struct cli *cli, struct err *err)
{
    _cleanup_json_ json_t *preview = NULL;
    _cleanup_json_ json_t *request =
        json_pack("{s:o}", "with", host_list_parse(or_empty(getenv(UNDO_HOSTS_VARIABLE))));
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    if (cli_call(cli, "/v1/undo/preview", body, &preview, err) < 0)
        return err_wrap(
            err, "cannot check whether other hosts need this one; restart the agent, or " OVERRIDE);
    if (text_at(preview, "obstacle") == NULL)
        return 0;
    return err_set(err, ERR_CONFLICT, "%s, or " OVERRIDE, text_at(preview, "obstacle"));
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
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    if (status == NULL)
        return 0;
    _cleanup_json_ json_t *vms = fetch_optional(cli, "/v1/vms?fields=name,host,desired");
    text_tidy_json(&vms);
    int rc = undo_check_vms(status, vms, err);
    return rc < 0 ? rc : check_other_hosts(cli, err);
}
