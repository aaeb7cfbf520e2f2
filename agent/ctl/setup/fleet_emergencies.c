/* fleet_emergencies.c - offers a new cluster the advance approval of evacuations.
 * A room without cooling loses its first host after about half an hour, which is too little time
 * to wait for an approver at night. */
#include <stdio.h>

#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"

#define POLICY "thermal_relief"
#define COMMAND "skein policy auto --emergencies " POLICY
#define POLICIES_MS 30000 /* until the new leader has stored its policies */

/* --yes does not count, because existing scripts must not start to grant an approval. */
static bool user_agrees(const struct fleet_options *o)
{
    struct err declined;
    if (o->approves_emergencies || o->consent != HOST_ASK)
        return o->approves_emergencies;
    return host_agree(
               HOST_ASK,
               "If a rack or a room loses its cooling, may Skein evacuate it without approval?",
               &declined) == 0;
}

struct policy_query {
    const struct ssh *ssh;
    const struct fleet *fleet;
    json_t *record; /* owned */
};

static int look_for_policy(struct wait_loop *loop, struct err *err _unused_)
{
    struct policy_query *q = loop->arg;
    json_decref(q->record);
    q->record = fleet_query_first_host(q->ssh, q->fleet,
                                       "skein policy show -o json " HOST_SOCKET " " POLICY);
    return text_at(q->record, "active.digest") != NULL ? WAIT_DONE : WAIT_PENDING;
}

static int approve(const struct ssh *ssh, const struct fleet *f, struct err *err)
{
    struct policy_query q = {.ssh = ssh, .fleet = f};
    int rc = wait_run(&(struct wait_loop){.arg = &q, .limit = POLICIES_MS}, look_for_policy, err);
    _cleanup_json_ json_t *record = q.record;
    if (rc < 0)
        return err_set(err, ERR_NOT_FOUND, "the policy " POLICY " is not active");
    _cleanup_json_ json_t *order = json_pack(
        "{s:s, s:s, s:s, s:s, s:[s], s:i, s:b}", "type", "order", "name", POLICY, "policy", POLICY,
        "policy_digest", text_at(record, "active.digest"), "classes", PLAN_CLASS_EMERGENCY,
        "moves_per_hour", ORDER_LIMITS_MOVES_MAX, "until_revoked", true);
    return fleet_submit_signed(ssh, f, "skein setup --signed-order " HOST_SOCKET, order, err);
}

int fleet_offer_emergency_approval(const struct ssh *ssh, const struct fleet *f, struct err *err)
{
    if (!f->is_new)
        return 0;
    if (!user_agrees(f->options)) {
        puts("To let Skein evacuate a room that loses its cooling, run: " COMMAND "\n");
        return 0;
    }
    if (approve(ssh, f, err) < 0)
        return err_wrap(err, "the hosts are set up, but emergencies are not approved (try: " COMMAND
                             ")");
    puts("applied: " COMMAND "\n");
    return 0;
}
