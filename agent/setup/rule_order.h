/* rule_order.h - keeps the user's firewall rules in their place across a restart of libvirt. Pure:
 * the caller supplies the functions that run a command and that wait.
 *
 * To forward a port to a guest, users put a rule at the head of one of libvirt's chains. At each
 * start or reload, libvirt deletes its own rules and inserts them at the head again, where they
 * reject that traffic. Both of libvirt's backends are covered, iptables and nftables. */
#ifndef SKEIN_AGENT_SETUP_RULE_ORDER_H
#define SKEIN_AGENT_SETUP_RULE_ORDER_H

#include <jansson.h>

#include "proto/base/err.h"

struct rule_order_shell {
    /* Runs argv with `input`, which may be NULL, and stores its allocated output in *ret. */
    int (*run)(const char *const argv[], const char *input, char **ret, struct err *err);
    int (*sleep_us)(unsigned us);
};

/* Returns the rules in libvirt's chains, as a new reference. A missing tool has no rules. */
json_t *rule_order_read(const struct rule_order_shell *shell);

/* Waits until libvirt has stopped changing its chains, and restores the order that `before` shows.
 * It never adds or drops a rule, and returns at once if libvirt had no rules. */
int rule_order_restore(const struct rule_order_shell *shell, const json_t *before, struct err *err);

#endif
