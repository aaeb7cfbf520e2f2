/* placement_shortlist.h - consult the policies about only a few hosts of a large cluster. Pure.
 *
 * A policy can only lower a host's rank or reject the host, so the list begins with the best hosts.
 * Hosts to which a policy objects stay empty and gather at the top of the ranking. The list
 * therefore also has samples from further down. The chosen host is always one that was judged.
 *
 * The hook prefer can also raise a host's rank. If it reads only traits, such as tags, the list
 * gets the best host of each class. Otherwise, the policies must see all hosts. */
#ifndef SKEIN_AGENT_CORE_API_PLACEMENT_SHORTLIST_H
#define SKEIN_AGENT_CORE_API_PLACEMENT_SHORTLIST_H

#include "planner/core/place.h"

struct shortlist {
    json_t *hosts;      /* [name]; NULL until shortlist_begin() */
    json_t *candidates; /* [name], the best first */
    json_t *racks;      /* {name: true}: the policies see all hosts of these racks; or NULL */
    json_t *traits;     /* that decided the last request (planner/core/model/traits.h); or NULL */
    int n_vms;          /* that will be placed */
};

void shortlist_done(struct shortlist *s);

/* Returns false if the request has so many VMs that all hosts should be judged. The list is empty
 * if no host passes the checks that need no policy. */
bool shortlist_begin(struct shortlist *s, struct place_job *job);

/* Returns a new reference to the hosts that the policies need to evaluate the request: the
 * shortlist, the hosts of the VMs that the request names, the hosts with the least free memory, and
 * either the warm hosts in the shortlist's racks or all hosts of `racks`. */
json_t *shortlist_context(const struct shortlist *s, const struct place_job *job);

enum shortlist_outcome {
    SHORTLIST_DECIDED,   /* *ret is the answer */
    SHORTLIST_EXTENDED,  /* consult the policies again, with a new job */
    SHORTLIST_TOO_SHORT, /* the policies must see all hosts */
};

/* notes is the worker's reply to a partial consultation (planner/worker/evaluate/handlers.h). */
enum shortlist_outcome shortlist_decide(struct shortlist *s, struct place_job *job,
                                        const json_t *notes, json_t **ret);

#endif
