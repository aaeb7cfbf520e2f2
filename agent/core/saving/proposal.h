/* proposal.h - decides what it takes to switch power saving on. Pure.
 *
 * The choices build on each other: the reserve, the issuer, the copies of local disks, the hosts
 * that can be emptied, and the voters. Each one changes the model as its change will. */
#ifndef SKEIN_AGENT_CORE_SAVING_PROPOSAL_H
#define SKEIN_AGENT_CORE_SAVING_PROPOSAL_H

#include "agent/core/saving/forecast.h"
#include "agent/core/saving/issuer_move.h"

#define SAVING_POLICY "night_consolidation"

/* What the model does not say. Everything is borrowed. */
struct saving_facts {
    const json_t *request;       /* the body of POST /v1/power/preview */
    const json_t *active_params; /* of the policy's active version, or NULL */
    const json_t *drains;        /* {HOST: the preview of its drain}, for some untested hosts */
    const json_t *interrupted;   /* lists the hosts that an unfinished wake test has drained */
    int voters;                  /* including a witness */
    bool is_automatic;           /* the policy already is */
    bool is_paused;              /* the model shows the hosts as they are after the pause */
    bool has_protected_vms;
    bool needs_approver; /* a user cannot approve their own plans */
};

struct saving_proposal {
    const struct saving_facts *facts;
    struct model *model;   /* borrowed */
    json_t *params;        /* the policy's resulting parameters, and the schedule's defaults */
    json_t *added_params;  /* those that the proposal adds to the request's */
    bool proposes_reserve; /* no host can sleep without reserve=standby, which `params` now has */
    const struct model_host *connected; /* stays awake only for the client, or is NULL */
    struct power_issuer_move issuer;
    json_t *disks;        /* from power_local_disks_list(), or NULL */
    bool proposes_copies; /* no host can sleep without copies, which the request does not allow */
    bool allows_copies;   /* storage.local becomes "power" */
    bool copies_disks;    /* the policy may copy a local disk afterwards */
    json_t *pinned;       /* {HOST: why it cannot be emptied} */
    int n_previewed;      /* hosts; the next two members are the sums for their tests */
    int64_t previewed_migrations;
    msec previewed_duration;
    int voters;
    json_t *preferred; /* from installed_list_new_voters() */
    struct power_forecast forecast;
    const struct model_host *busy; /* a tested host that must stay up at the moment, or NULL */
};

/* The spare voter of m must be marked. m is changed, and must outlive *ret, as must the facts. */
void saving_propose(struct model *m, const struct saving_facts *facts, struct saving_proposal *ret);
void saving_proposal_done(struct saving_proposal *p);

/* Describes the cluster after the changes, with this number of voters. */
struct installation saving_plan_installation(const struct saving_proposal *p, int voters);
/* Returns false if no host could sleep even after the changes. */
bool saving_is_worthwhile(const struct saving_proposal *p);

/* Both functions extrapolate from the previewed wake tests to all of them. */
int64_t saving_count_test_migrations(const struct saving_proposal *p);
msec saving_estimate_test_duration(const struct saving_proposal *p);

#endif
