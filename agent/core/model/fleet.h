/* fleet.h - builds the model of the fleet from the hosts' reports and the replicated state. Pure.
 *
 * The model borrows the strings and lists of the view, the state and the configuration, and must be
 * freed before any of them changes. A task (base/task.h) works on a frozen copy of all three.
 * `state` may be NULL everywhere, except for alerts. */
#ifndef SKEIN_AGENT_CORE_MODEL_FLEET_H
#define SKEIN_AGENT_CORE_MODEL_FLEET_H

#include "agent/core/fleet/view.h"
#include "planner/core/model/fleet_model.h"

struct settings;
struct state;

/* Returns the whole fleet, with the terms but without alerts. */
struct fleet_model *fleet_build(const struct view *view, const struct state *state,
                                const struct step *s, uint64_t seed);

/* Returns only the hosts, the VMs and the active user-defined rules. */
struct fleet_model *fleet_build_for_rules(const struct view *view, const struct state *state,
                                          const struct step *s);

/* ---- fleet_hosts.c ---- */

/* A host is offline if it has not reported within the configured time. */
enum host_state fleet_host_state(const struct view_host *host, const struct state *state,
                                 const struct step *s);

/* Adds one host, without the facts that the cluster settings supply. */
void fleet_add_host(struct fleet_model *fleet, const struct view_host *host,
                    const struct state *state, const struct step *s);

/* Gives the fleet's hosts their signed tags and their sites. */
void fleet_apply_host_settings(struct fleet_model *fleet, const struct settings *settings,
                               const struct state *state, msec wall);

/* Does both for all hosts except witnesses, including those in standby that the view lacks. */
void fleet_add_hosts(struct fleet_model *fleet, const struct view *view, const struct state *state,
                     const struct step *s);

/* ---- fleet_vms.c ---- */

/* Adds each VM once, on the host with its authoritative copy, in the order of the UUIDs. Unless
 * `only` is NULL, the VMs of all other hosts are left out. */
void fleet_add_vms(struct fleet_model *fleet, const struct view *view, const struct state *state,
                   const struct moment *now, const char *only);

/* Returns true if VMs may be active on the host that fleet_add_vms() does not place there: the host
 * has not listed them, or they are also active on another host. */
bool fleet_may_omit_vms(const struct view *view, const struct state *state, const struct step *s,
                        const char *name);

/* ---- fleet_alerts.c ---- */

/* Gives the hosts the alerts that this policy may see. NULL stands for any policy. */
void fleet_add_alerts(struct fleet_model *fleet, const struct state *state, const char *policy,
                      const struct moment *now);

/* ---- fleet_managers.c ---- */

/* Appends the rules of other managers, restricted to the VMs whose UUIDs are in `carried`. */
void fleet_list_manager_rules(json_t *rules, const struct view *view,
                              const struct text_index *carried);

/* Returns true if an active policy has reserve=standby. state may be NULL. */
bool fleet_reserve_may_sleep(const struct state *state, const struct node_conf *conf);

/* Returns an item of a snapshot's guards as a new reference, or NULL if the source is not UTF-8. */
json_t *fleet_describe_policy(const char *name, const Skein__PolicyVersion *v);

#endif
