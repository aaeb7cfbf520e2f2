/* installation.h - the hosts as they would be after power saving has been set up. Pure. */
#ifndef SKEIN_AGENT_CORE_SAVING_INSTALLATION_H
#define SKEIN_AGENT_CORE_SAVING_INSTALLATION_H

#include <jansson.h>

#include "planner/core/model/model.h"

#define INSTALLED_VOTERS 3 /* the fewest that survive a failure */

struct installation {
    int voters;          /* 0: the present ones, or INSTALLED_VOTERS if there are none */
    int witnesses;       /* present voters that are not hosts of the model */
    bool adds_bmcs;      /* a host without a power driver gets one */
    bool repeats_tests;  /* a host that is known not to wake also passes its test */
    bool reserve_sleeps; /* the policy gets reserve=standby */
    bool copies_disks;   /* storage.local becomes "power" */
    bool adds_witness;   /* two hosts get the witness that a sleeping reserve needs */
};

/* Returns a model whose hosts and limits can be changed. All else is borrowed from m. */
struct model installed_draft(const struct model *m);
void installed_draft_done(struct model *draft);

int installed_count_voters(const struct model *m);
/* Returns true if a running host has neither a BMC nor another power driver. */
bool installed_lacks_drivers(const struct model *m);
/* Returns true if only a vote or a missing wake test can keep the host awake. */
bool installed_host_may_sleep(const struct model_host *h);
/* Returns true if some hosts cost less power as voters than others. */
bool installed_choice_of_voters_matters(const struct model *m);
/* Gives the hosts the votes and the wake tests that skein power enable would bring. */
void installed_assume(struct model *m, const struct installation *how);
/* Returns what that would change in a snapshot, as a new {"storage_local", "reserve", "hosts":
 * {NAME: members of the host}}. A missing "reserve" or "power.reserve_obstacle" means none. */
json_t *installed_describe(const struct model *m, const struct installation *how);
/* Returns a new list of the hosts that should vote. It is empty if the present voters are as good,
 * or if the choice makes no difference. */
json_t *installed_list_new_voters(const struct model *m, const struct installation *how);

#endif
