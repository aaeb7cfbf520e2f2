#include "agent/ctl/common/saving.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/canon.h"

struct model *standby_fetch_cluster_snapshot(const struct cli *cli)
{
    _cleanup_json_ json_t *snapshot = NULL;
    _cleanup_(freep) char *text = NULL;
    struct model *m = NULL;
    struct err ignored;
    size_t len;
    if (cli_call(cli, "/v1/snapshot", NULL, &snapshot, &ignored) < 0 ||
        canon_dump(snapshot, &text, &len, &ignored) < 0 || model_parse(text, len, &m, &ignored) < 0)
        return NULL;
    sleeping_reserve_mark_spare_voter(m);
    return m;
}
