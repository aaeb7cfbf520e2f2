/* fleet_orders.c - offers a new cluster standing orders for work that cannot wait for an approver.
 * A host that shuts down stops its VMs within minutes, and a room without cooling loses its first
 * host after about half an hour. */
#include <stdio.h>

#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"

#define POLICIES_MS 30000 /* until the new leader has stored its policies */

struct offer {
    const char *policy;
    const char *only_class; /* NULL: the order covers all plans of the policy */
    const char *question;
    const char *purpose; /* follows "To" */
    const char *command; /* that has the same effect */
    bool is_default;     /* --yes accepts it */
};

static const struct offer drains = {
    .policy = "maintenance_drain",
    .question = "A host's shutdown stops its VMs unless drains need no approval. May Skein drain "
                "hosts without approval?",
    .purpose = "migrate the VMs of a host that shuts down, instead of stopping them",
    .command = "skein policy auto maintenance_drain",
    .is_default = true, /* a drain happens only if a user orders it, or if a host shuts down */
};

static const struct offer emergencies = {
    .policy = "thermal_relief",
    .only_class = PLAN_CLASS_EMERGENCY,
    .question = "If a rack or a room loses its cooling, may Skein evacuate it without approval?",
    .purpose = "let Skein evacuate a room that loses its cooling",
    .command = "skein policy auto --emergencies thermal_relief",
};

static bool user_agrees(const struct fleet_options *o, const struct offer *offer)
{
    struct err declined;
    if (o->consent == HOST_YES)
        return offer->is_default;
    return o->consent == HOST_ASK && host_agree(HOST_ASK, offer->question, &declined) == 0;
}

struct policy_query {
    const struct ssh *ssh;
    const struct fleet *fleet;
    const char *policy;
    json_t *record; /* owned */
};

static int look_for_policy(struct wait_loop *loop, struct err *err _unused_)
{
    struct policy_query *q = loop->arg;
    _cleanup_(freep) char *command =
        xasprintf("skein policy show -o json " HOST_SOCKET " %s", q->policy);
    json_decref(q->record);
    q->record = fleet_query_first_host(q->ssh, q->fleet, command);
    return text_at(q->record, "active.digest") != NULL ? WAIT_DONE : WAIT_PENDING;
}

static int approve(const struct ssh *ssh, const struct fleet *f, const struct offer *offer,
                   struct err *err)
{
    struct policy_query q = {.ssh = ssh, .fleet = f, .policy = offer->policy};
    int rc = wait_run(&(struct wait_loop){.arg = &q, .limit = POLICIES_MS}, look_for_policy, err);
    _cleanup_json_ json_t *record = q.record;
    if (rc < 0)
        return err_set(err, ERR_NOT_FOUND, "the policy %s is not active", offer->policy);
    _cleanup_json_ json_t *order =
        json_pack("{s:s, s:s, s:s, s:s, s:i, s:b}", "type", "order", "name", offer->policy,
                  "policy", offer->policy, "policy_digest", text_at(record, "active.digest"),
                  "moves_per_hour", ORDER_LIMITS_MOVES_MAX, "until_revoked", true);
    if (offer->only_class != NULL)
        json_object_set_new(order, "classes", json_pack("[s]", offer->only_class));
    return fleet_submit_signed(ssh, f, "skein setup --signed-order " HOST_SOCKET, order, err);
}

static int apply_answer(const struct ssh *ssh, const struct fleet *f, const struct offer *offer,
                        bool is_accepted, struct err *err)
{
    if (!is_accepted) {
        printf("To %s, run: %s\n\n", offer->purpose, offer->command);
        return 0;
    }
    if (approve(ssh, f, offer, err) < 0)
        return err_wrap(err, "the hosts are set up, but a standing order is missing (try: %s)",
                        offer->command);
    printf("applied: %s\n\n", offer->command);
    return 0;
}

int fleet_offer_orders(const struct ssh *ssh, const struct fleet *f, struct err *err)
{
    const struct fleet_options *o = f->options;
    if (!f->is_new)
        return 0;
    if (apply_answer(ssh, f, &drains, !o->declines_drains && user_agrees(o, &drains), err) < 0)
        return -(int)err->code;
    return apply_answer(ssh, f, &emergencies,
                        o->approves_emergencies || user_agrees(o, &emergencies), err);
}
