/* grant.h - the record that skein-hostd has verified an action, and its format on disk. Pure.
 *
 * Every job of the action is built from the grant. The jobs that finish or undo the action need no
 * other evidence, because the action's signatures may have expired by then. */
#ifndef SKEIN_AGENT_HOSTD_GRANT_H
#define SKEIN_AGENT_HOSTD_GRANT_H

#include "agent/core/base/hv.h"
#include "agent/core/plan/plan.h"

#define LEDGER_NAME_SIZE 80

struct grant {
    enum plan_action_type type;
    bool is_source;
    bool defines;               /* the start action defined the VM on this host */
    bool is_return;             /* the migration returns a silent guest */
    char permit[HASH_HEX_SIZE]; /* a digest of the plan, the action and the permit's ID */
    char use[LEDGER_NAME_SIZE]; /* the action's ledger entry; "" if none is needed */
    msec granted_at;            /* wall; 0 in a grant of version 0.4.0 */
    struct hv_move move;        /* `to` is the peer; the message Grant lists what is stored */
};

uint8_t *grant_encode(const struct grant *grant, size_t *ret_len); /* the caller frees it */
/* Also reads the format of version 0.4.0. Returns false if the bytes are not a grant. */
bool grant_decode(const uint8_t *bytes, size_t len, struct grant *ret);

#endif
