/* order.h - standing orders: an admin's signature that approves, in advance, the plans of one exact
 * policy within bounds: that is what "automatic" means. Pure.
 *
 * The signed command: {"type": "order", "name", "policy", "policy_digest", "classes": [...],
 * "hosts": [...], "max_actions", "moves_per_hour", "windows": ["mon-fri 22:00-06:00"...],
 * "rollback", "alerts_from"}. It ends when its envelope expires. Empty lists and 0 do not bound.
 * Whoever acts verifies it, and counts the moves of the last hour, for himself.
 *
 * With "alerts_from" the policy sees the alerts that this person sends about these hosts. Such an
 * order may be without "moves_per_hour": then it approves nothing.
 *
 * With "until_revoked" the order does not expire (tls/signed/envelope.h). Such an order is the
 * automation level "auto" of its policy, and replaces the previous one for that policy.
 *
 * A roll (roll.h) is read as one, too: for the drains' moves away from its hosts.
 * A site drain (site_drain.h) is a standing order for its own waves. */
#ifndef SKEIN_AGENT_CORE_ORDERS_ORDER_H
#define SKEIN_AGENT_CORE_ORDERS_ORDER_H

#include <jansson.h>

#include "agent/core/orders/roll.h"
#include "agent/core/plan/plan.h"
#include "proto/base/window.h"

#define ORDER_HOSTS_MAX 32
#define ORDER_CLASSES_MAX 8
#define ORDER_WINDOWS_MAX 4
#define ORDER_SITE_NAMES_SIZE 4096 /* bytes of host names; two such lists fit into an envelope */
#define ORDER_MOVES_MAX 1000       /* an hour */
/* An order with "until_revoked" must be submitted this soon after it was signed. The limit prevents
 * replay after removal, and backdating to a time when an expired certificate was valid. */
#define ORDER_SUBMIT_MS ((msec)3600000)

struct order {
    char name[65], policy[129], policy_digest[HASH_HEX_SIZE];
    char classes[ORDER_CLASSES_MAX][32], hosts[ORDER_HOSTS_MAX][65];
    struct window windows[ORDER_WINDOWS_MAX];
    size_t n_classes, n_hosts, n_windows;
    unsigned max_actions;    /* of a plan; 0: not bounded */
    unsigned moves_per_hour; /* 0: it approves nothing */
    char alerts_from[129];   /* a person, or "" */
    msec start_at;           /* of a scheduled drain (scheduled_drain.h); else 0 */
    bool rollback, until_revoked;
    bool shuts_down, suspends;    /* rolling update: a fallback may shut down or suspend some VMs */
    char rolled[ROLL_NAMES_SIZE]; /* of a roll or a site drain: the hosts to empty; else "" */
    char to_hosts[ORDER_SITE_NAMES_SIZE]; /* of a site drain: its destinations; else "" */
};

/* Every field well formed, nothing unknown. */
int order_read(const json_t *command, struct order *ret, struct err *err);
bool order_names_host(const struct order *o, const char *host); /* or none at all */
bool order_names_emergencies(const struct order *o);            /* among its classes */
/* Is this plan within its bounds (budget apart) at wall? 0, or ERR_DENIED and why not. */
int order_covers(const struct order *o, const struct plan_body *body, msec wall, struct err *err);

#endif
