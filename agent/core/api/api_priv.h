/* api_priv.h - what the parts of the API share: api.c routes, calls.c waits, command.c takes
 * what people signed, api/show.c renders, api/status.c sums up. */
#ifndef SKEIN_AGENT_CORE_API_API_PRIV_H
#define SKEIN_AGENT_CORE_API_API_PRIV_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/core/api/alarms.h"
#include "agent/core/api/api.h"
#include "agent/core/api/vm_findings.h"
#include "agent/core/base/health.h"
#include "agent/core/base/pace.h"
#include "agent/core/base/parts.h"
#include "agent/core/orders/admin.h"
#include "agent/core/orders/gate.h"
#include "agent/core/orders/library.h"
#include "agent/core/orders/rulebook.h"
#include "agent/core/orders/tokens.h"

/* ---- calls that wait: calls.c, relay.c and answers.c ---- */

/* Who gets the answer, and until when. */
struct caller {
    bool remote;             /* another agent handed it on */
    bool takes_parts;        /* ... which puts a large answer together */
    uint64_t token;          /* this agent's own API */
    char guest[HV_NAME_MAX]; /* ... over HTTPS: whose session it is */
    char host[HV_NAME_MAX];  /* remote: the agent ... */
    uint64_t id;             /* ... and its request */
    msec arrived;            /* mono */
    msec deadline;           /* mono */
    msec planner_by;     /* mono: how long it waits for a planner to be elected; 0: not at all */
    bool keeps_restarts; /* its signed command has passed the check of restart_risk.h */
};

enum call_stage {
    CALL_RELAYED,  /* the planner was asked: key is the request's id */
    CALL_RESEND,   /* the planner, if there is one, will be asked at resend_at */
    CALL_PROPOSED, /* an envelope was proposed: key is the proposal's token */
    CALL_PLANNING, /* a request is in the state: its plan or the reason why there is none */
};

struct call {
    enum call_stage stage;
    struct caller caller;
    uint64_t key;
    msec resend_at;
    char asked[HV_NAME_MAX];    /* RELAYED: whom */
    Skein__ApiCall *call;       /* RELAYED, RESEND: owned */
    bool merges_status;         /* RELAYED: the answer completes this agent's own status */
    bool to_host;               /* RELAYED: to a host that the caller named, not to the leader */
    json_t *answer;             /* PROPOSED: when applied; owned. NULL: what became of the plan */
    bool is_check;              /* in admission: nothing is proposed, and no BMC is asked */
    bool has_force_query;       /* in admission: the request has ?force=1 */
    bool is_forced;             /* in admission: the leader skips its safety checks ... */
    bool must_wait;             /* ... which need answers that may yet come */
    bool is_backup;             /* PROPOSED: the response is a backup, which a task writes */
    bool is_reservation;        /* PROPOSED: the entry changes reservations, and is not signed */
    enum gate_verb verb;        /* PROPOSED, PLANNING ... */
    char person[128];           /* ... who signed */
    char plan[PLAN_ID_SIZE];    /* ... about which plan; "" for a request */
    char nonce[HASH_HEX_SIZE];  /* ... and which request */
    char digest[HASH_HEX_SIZE]; /* ... of the envelope */
};

struct api {
    unsigned n_listings; /* responses that tasks are writing */
    struct parts parts;  /* of a large answer; the leader sends one at a time */
    struct call *calls;
    size_t n, cap;
    struct kept_request *kept; /* see handover.h */
    size_t n_kept, cap_kept;
    struct api_placements *placements; /* NULL until the first request */
    struct api_previews *previews;     /* NULL while no preview exists */
    struct vm_findings vm_findings;
    struct alarm_watch alarm_watch;
    json_t *manifests;   /* of the policy versions that previews have loaded, by digest; or NULL */
    json_t *invitations; /* see invitations.h; NULL until the first request */
    struct hush guesses; /* of tokens */
};

/* Calls are few: a list will do. */
struct call *api_find_call(struct api *api, enum call_stage stage, uint64_t key);
void api_add_call(struct api *api, const struct call *call);
/* Out of the list; the caller of this function owns what it holds. */
struct call api_take_call(struct api *api, struct call *at);
void api_relay(struct api *api, struct api_context *c, struct call *call, const char *host);
bool api_can_wait(const struct api *api, struct err *err);
/* The same, but leaves the reserve for queries and urgent commands (plan/shared_limits.h). */
bool api_can_take_routine_work(const struct api *api, struct err *err);

/* Takes body. */
void api_answer(struct api_context *c, const struct caller *to, unsigned status, json_t *body);
void api_answer_status(struct api_context *c, const struct caller *to, unsigned status,
                       const struct err *err);
void api_answer_err(struct api_context *c, const struct caller *to, const struct err *err);

/* ---- requests ---- */

/* A request taken apart; everything is borrowed. */
struct api_request {
    const char *method, *path, *query; /* query: "" when there is none */
    const char *id;                    /* the path's variable segment; "" when it has none */
    const uint8_t *body;
    size_t body_len;
    const json_t *facts; /* what a handler has gathered for its task (listing.h), or NULL */
};

/* Answers of status 200; new references in *ret. err says why not. */
typedef int api_show(const struct api_context *c, const struct api_request *r, json_t **ret,
                     struct err *err);
api_show api_show_hosts, api_show_vms, api_show_snapshot, api_show_plans, api_show_plan,
    api_show_plan_report, api_show_report, api_show_policy, api_show_timeline;
/* Like api_show, for a response that ignores the request and cannot fail. */
typedef json_t *api_get(const struct api_context *c);
/* Returns a new list of what keeps hosts awake or in standby. */
json_t *api_list_host_holds(const struct api_context *c);

api_get api_show_maintenance, api_show_orders, api_show_freezes, api_show_holds,
    api_show_exceptions, api_show_policies, api_show_rules, api_show_tokens, api_show_roll,
    api_show_leftovers;
api_show api_show_tags;
/* Returns a new list of the holds and cooldowns of these VMs, which have the snapshot's format. */
json_t *api_list_holds(const struct api_context *c, const json_t *vms);
/* Returns 0 if the request is answered or waits. On failure, api.c responds with err. */
typedef int api_post(struct api *api, struct api_context *c, const struct caller *caller,
                     const struct api_request *r, struct err *err);
api_show api_show_fence;
void api_check_fencing(const struct api_context *c, json_t *health);

/* To the planner; it is answered when that has answered. */
int api_hand_on(struct api *api, struct api_context *c, const struct caller *caller,
                const struct api_request *r, bool merges_status, struct err *err);

/* Serves the request again in a moment. */
int api_repeat_soon(struct api *api, struct api_context *c, const struct caller *caller,
                    const struct api_request *r, struct err *err);

/* Returns true if the request waits, because this leader's voters have no roster yet. */
bool api_wait_for_roster(struct api *api, struct api_context *c, const struct caller *caller,
                         const struct api_request *r);

/* ---- api/roots.c ---- */

api_post api_publish_roots;
/* Adds a finding for each host whose roster or revocation list the voters have not accepted. */
void api_check_rosters(const struct api_context *c, json_t *health);

/* ---- api/forward.c ---- */

/* True if the request names another host (?host=); it is then forwarded or refused. */
bool api_forward(struct api *api, struct api_context *c, const struct caller *caller,
                 const struct api_request *r);
/* Completes this agent's list of hosts with the leader's answer (NULL: there is none). */
void api_answer_hosts(struct api_context *c, const struct caller *caller, const char *query,
                      const json_t *leader);

/* ---- api/parts.c ---- */

/* To another agent. Takes body. */
void api_send_answer(struct step *s, const struct caller *to, unsigned status, json_t *body);
void api_send_text(struct step *s, const struct caller *to, unsigned status, const char *text,
                   size_t len);
/* False: more parts are to come. Else *ret_text is the answer, without a NUL at its end; it is left
 * alone where the parts make none. */
bool api_parts_add(struct parts *p, uint64_t id, const Skein__ApiAnswer *given,
                   struct buf *ret_text);

/* ---- api/fields.c ---- */

/* Leaves in an object, or in each object of a list, what the query's "fields" names; all when it
 * has none. *doc may be replaced; it is the caller's in any case. */
int api_keep_fields(const char *query, json_t **doc, struct err *err);
/* The same for "having": leaves the objects that have one of these members, and not as 0 or empty.
 */
int api_keep_having(const char *query, json_t **list, struct err *err);

/* ---- api/command.c ---- */

/* Handles a POST to a route of command_types.h. route is the pattern that r->path matches. */
void api_command(struct api *api, struct api_context *c, const struct caller *caller,
                 const struct api_request *r, const char *route);
/* True when the request has its answer, which was given. */
bool api_answer_request(struct api_context *c, const struct call *call);
api_show api_show_request;

/* ---- api/tokens.c ---- */

/* An agent that is about to issue certificates spends a token: {"proof", "request", "host",
 * "role"}. The answer is the token, with what an admin signed. Nobody signs this: the proof speaks
 * for itself. */
api_post api_token_use;

/* ---- api/invitations.c ---- */

api_post api_relay_invitation;

/* ---- api/alerts.c ---- */

api_get api_show_alerts;
api_post api_alerts;

/* ---- api/placements.c ---- */

/* A placement that another route needs for its answer. It reserves nothing. */
struct placement_question {
    json_t *request, *context; /* both are taken over */
    msec deadline;             /* mono */
    /* Is called once, with the response of POST /v1/placements or with {"error": message}. */
    void (*done)(struct api *api, struct api_context *c, const struct caller *caller,
                 const json_t *context, const json_t *placement);
};

api_post api_placement;
void api_ask_placement(struct api *api, struct api_context *c, const struct caller *caller,
                       const struct placement_question *question);
void api_placements_tick(struct api *api, struct api_context *c);
bool api_placements_wait(const struct api *api);
void api_placements_free(struct api_placements *p);

/* ---- api/previews.c ---- */

/* A preview that another route needs for its answer. */
struct preview_question {
    void *context;
    /* A later step calls this once, early enough for an answer to the caller. `outcome` is NULL
     * after a failure. */
    void (*done)(struct api *api, struct api_context *c, const struct caller *caller, void *context,
                 const json_t *outcome, const struct err *failure);
    void (*abandon)(void *context); /* is called instead if the agent stops */
};

int api_ask_preview(struct api *api, struct api_context *c, const struct caller *caller,
                    json_t *request, const struct preview_question *question, struct err *err);
api_post api_request_preview;
void api_previews_tick(struct api *api, struct api_context *c);
void api_previews_free(struct api_previews *all);

/* ---- api/reservations.c ---- */

api_get api_show_reservations;
api_post api_release;
/* Answers once the voters have stored the changes to the reservations. Takes answer. */
void api_answer_reserved(struct api *api, struct api_context *c, const struct caller *caller,
                         json_t *answer);

/* ---- api/status.c ---- */

/* Returns true during the host's turn in a rolling update, when it may be unreachable. */
bool api_host_is_being_updated(const struct api_context *c, const char *host);

/* ---- api/roll.c ---- */

json_t *api_roll(const struct api_context *c); /* JSON's null: there never was one */
int api_check_roll(const struct api_context *c, const struct roll_command *roll, struct err *err);

/* ---- api/show.c, api/status.c ---- */

/* A string; text that was cut within a character, or is no UTF-8, is said to be so. */
json_t *api_text(const char *text);
bool api_leads(const struct api_context *c);
/* Appends a health_finding() to the list. Takes ownership of `message`. */
void api_add_finding(json_t *health, enum check check, const char *about, json_t *message);
/* A host that is not a voter remembers the last leader, because no voter announces its loss. */
bool api_has_no_leader(const struct api_context *c);
/* Why there is no planner, in one line; for c->leader "". */
void api_no_planner(const struct api_context *c, struct err *err);
/* What nearly every list of this host needs: {vm, from, to, state, percent...} of running actions.
 */
json_t *api_in_flight(const struct api_context *c);

/* The number of VMs that may be active on a host (see fleet/occupancy.h). */
size_t api_host_vms(const struct api_context *c, const char *host);

/* Own status completed by what the planner said of itself (borrowed; NULL: it said nothing, and
 * why). */
json_t *api_merge_status(const struct api_context *c, const json_t *planner, const char *why);

/* ---- api/host_checks.c ---- */

api_get api_show_config;
/* Adds the findings that hosts report, and findings about settings and users' certificates. */
void api_check_hosts_reports(const struct api_context *c, json_t *health);

/* ---- api/automation.c ---- */

/* Adds findings about standing orders that expire, have expired or cover nothing, and about the
 * certificate of the admin who signed the roster. */
void api_check_automation(const struct api_context *c, json_t *health);
const struct settings *api_settings(const struct api_context *c);
/* Adds "sites", "site_links" and "site_drains" to the status, if the cluster has sites. */
void api_put_sites(const struct api_context *c, json_t *status, json_t *health);
int api_check_site_drain(const struct api_context *c, const struct order *order, struct err *err);
/* Adds "problem" to each standing order of GET /v1/orders. */
void api_mark_orders(const struct api_context *c, json_t *orders);
/* Adds "automation", "shipped_differs" and "configured_params" to a policy's JSON. */
void api_mark_policy(const struct api_context *c, const Skein__PolicyRecord *r, json_t *policy);

/* ---- api/cluster.c ---- */

api_get api_show_cluster_state;
void api_add_cluster_state_findings(const struct api_context *c, json_t *health);

/* Adds the part of the leader's status that reads every VM. See vm_findings.h. */
void api_check_all_vms(const struct api_context *c, json_t *status, json_t *health);

/* Describes who signed an order, when and why. */
json_t *api_order_json(const Skein__Vote *v, uint64_t since);

/* Adds "certificate" and "passkey", one of which has made the signature. Returns the object. */
json_t *api_put_signer(json_t *object, const Skein__Vote *v);

/* status_guards.c */
void api_check_guards(const struct api_context *c, json_t *health);

#endif
