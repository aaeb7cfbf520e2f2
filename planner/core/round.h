/* round.h - hosts emptied in turn, as a roll does it: who is next, and what the whole will take.
 * Pure. It works on a snapshot's JSON, which it changes as the round goes on.
 *
 * A round takes few moves because VMs go to hosts that have had their turn wherever those have
 * room: then only the VMs of the first hosts move twice, and these are the hosts with the fewest.
 */
#ifndef SKEIN_PLANNER_CORE_ROUND_H
#define SKEIN_PLANNER_CORE_ROUND_H

#include <jansson.h>

#include "planner/core/model/model.h"
#include "planner/core/plan_request.h"

struct round_ask {
    const json_t *waiting; /* names of the hosts whose turn is still to come */
    unsigned parallel;     /* hosts of one wave at most, from 1 */
    unsigned n_plus;       /* so many more hosts may fail meanwhile */
};

/* For the drain of the hosts that are draining in it: a should rule that keeps their VMs off those
 * that wait, and the limit n_plus. */
void round_prefer(json_t *snapshot, const json_t *waiting, unsigned n_plus);

/* The same for a model, with the request's waiting hosts and n_plus. */
void round_prefer_in_model(struct model *m, const struct plan_request *request);

int round_running_vms(const struct model *m, int host);

/* The hosts that are next: all of one failure domain, without which all VMs have a place, n_plus
 * holds and most voters are there. A new reference:
 *   {"hosts": [NAME], "moves": [{"vm", "to"}], "ms", "blocked": [{"host", "vm", "code",
 * "message"}]} "blocked": what is in the way of hosts that were passed over. No hosts: it is of all
 * of them. */
int round_wave(const json_t *snapshot, const struct round_ask *ask, json_t **ret, struct err *err);

/* All waves. A new reference: {"waves": [{"hosts", "moves", "ms"}], "vms", "moves", "ms",
 * "blocked"}, where "moves" and "vms" are numbers, and "blocked" is of hosts that get no turn. */
int round_forecast(const json_t *snapshot, const struct round_ask *ask, json_t **ret,
                   struct err *err);

#endif
