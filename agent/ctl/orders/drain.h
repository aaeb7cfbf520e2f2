/* drain.h - emptying hosts, as an operator sees it: what will move and what cannot, before anything
 * is signed; how far it is; what came of it. */
#ifndef SKEIN_AGENT_CTL_ORDERS_DRAIN_H
#define SKEIN_AGENT_CTL_ORDERS_DRAIN_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "agent/ctl/common/cli.h"
#include "agent/ctl/plan/self_approval.h"
#include "proto/base/units.h"

struct drain_hosts {
    const char **names; /* borrowed from the command line or from what answered */
    size_t n;
};

bool drain_names(const struct drain_hosts *hosts, const char *name); /* name may be NULL */

/* What becomes of VMs that cannot move. End it with drain_fallbacks_done. */
struct drain_fallbacks {
    const char *texts[CLI_MANY_MAX + 1]; /* as they were given: "skip", "web1=shutdown"; NULL */
    const char *all;                     /* of those that have none of their own; NULL: wait */
    json_t *vms;                         /* [{"vm", "uuid", "fallback"}], as it is signed; owned */
};

/* 0, or 2: wrong usage, said. */
int drain_fallbacks_check(const struct cli *cli, struct drain_fallbacks *f);
/* Looks up the VMs that the fallback options name. If `hosts` is set, the VMs must be on them. */
int drain_fallbacks_find(const struct cli *cli, const struct drain_hosts *hosts,
                         struct drain_fallbacks *f, struct err *err);
void drain_fallbacks_done(struct drain_fallbacks *f);
/* The VM's own in such a list; NULL: it has none. */
const char *drain_fallback_of(const json_t *vms, const char *uuid);

/* Previews the drain policy's plan, and returns the result of planning_handle_drain_request()
 * (planner/worker/plan/planning_priv.h). If include_shut_off is set, shut-off VMs also get
 * destinations. Names are not escaped for a terminal. */
int drain_preview(const struct cli *cli, const struct drain_hosts *hosts, unsigned concurrency,
                  const struct drain_fallbacks *fallbacks, bool include_shut_off, json_t **ret,
                  struct err *err);
/* Prints the blockers, and with_moves also the migrations. wide adds their tuning. */
void drain_print_preview(FILE *to, const json_t *raw, bool with_moves, bool wide);

/* What moved, from where to where, how long; from the plans' own reports. */
void drain_print_report(const struct cli *cli, const json_t *plans, FILE *to);

#endif
