/* idle_guards.h - approval rules and placement rules that guard nothing, because they name a host,
 * a tag or a VM that the cluster does not have. Pure. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_IDLE_GUARDS_H
#define SKEIN_AGENT_CORE_FINDINGS_IDLE_GUARDS_H

#include "agent/core/fleet/view.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "proto/gates.h"

/* The VMs that only the inventory knows, such as those of a host in standby after a restart. */
struct unlisted_vms {
    Skein__VmDetail **vms;
    size_t n;
};

/* These return 0, or ERR_NOT_FOUND with a sentence about the first part of the rule that matches
 * nothing. complete: the view and `unlisted` have the VMs and tags of every host; if not, only host
 * names are checked. */
int idle_gate_rule(const struct gate_rule *rule, const struct view *view,
                   const struct unlisted_vms *unlisted, const struct settings *settings,
                   bool complete, struct err *err);
int idle_placement_rule(const json_t *rule, const struct view *view,
                        const struct unlisted_vms *unlisted, const struct settings *settings,
                        bool complete, struct err *err);

/* ERR_DENIED if an approval rule was evidently meant for a host of this action but misspells the
 * host: in another letter case, or with or without a domain. rules may be NULL. */
int misspelt_gate_rule(const struct gate_rules *rules, const struct view *view,
                       const struct plan_body *body, const struct plan_move *move, struct err *err);

#endif
