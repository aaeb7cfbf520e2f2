/* api.h - the API's answers, rendered from the node's modules; pure.
 * One table of routes says method, path and where the answer is made: here, or by the planner, to
 * whom other agents hand the call on while the caller waits. */
#ifndef SKEIN_AGENT_CORE_API_API_H
#define SKEIN_AGENT_CORE_API_API_H

#include "agent/core/base/step.h"
#include "agent/core/execution/exec.h"
#include "agent/core/execution/reserve.h"
#include "agent/core/fleet/view.h"
#include "agent/core/inventory/reporter.h"
#include "agent/core/leader/leader.h"
#include "agent/core/state/state.h"

struct api; /* opaque: calls that wait for an answer */

/* What answers are made from; borrowed for one call. */
struct membership;
struct fence;
struct voter_wake;

struct api_context {
    struct step *step;
    const struct view *view;
    const struct membership *membership; /* NULL: no mesh to speak of (tests) */
    const struct state *state;
    struct leader *duty;
    const struct exec *exec;
    const struct reserve *reserve;
    const struct reporter *reporter; /* may be NULL */
    struct fence *fence;             /* NULL in tests */
    const char *leader;              /* "" when nobody is known to plan */
    uint64_t term;
    msec leader_changed_mono;            /* 0: never */
    struct api *api;                     /* may be NULL */
    const struct voter_wake *voter_wake; /* may be NULL */
};

#define API_TIMEOUT_MS 10000 /* a relayed or proposed call is answered with 504 after this */

/* The shell sets this query on a placement request of a user who may not reserve capacity. */
#define API_READ_ONLY "read_only=1"

/* The characters, besides letters and digits, that a value in a query has without an escape. */
#define API_QUERY_LITERALS "!\"#$'()*+,-./:;<=>?@[\\]^_`{|}~"

/* The status for a signed command that is refused before it is proposed or executed. */
unsigned api_status_of_command(const struct err *err);
unsigned api_status_of(enum err_code code); /* of HTTP */
const char *api_methods(const char *path);  /* that go with it: "GET, POST"; NULL: none does */

/* Does each host's shell give its own answer to this request, as to /v1/doctor? */
bool api_is_per_host(const Skein__ApiCall *call);
/* Is it such a request, which api_call must forward to another host? */
bool api_is_for_other_host(const struct node_conf *conf, const Skein__ApiCall *call);
/* Sends the shell's answer to the agent that forwarded the request with this ID. */
void api_answer_forwarded(struct step *s, const char *host, uint64_t id, unsigned status,
                          const char *text, size_t len);

json_t *api_status(const struct api_context *c); /* as this agent sees it; a new reference */

struct api *api_new(void);
void api_free(struct api *api);

/* A call from this agent's own API; answered by EFFECT_ANSWER with this token, now or later. */
void api_call(struct api *api, struct api_context *c, uint64_t token, const Skein__ApiCall *call);
/* A call that another agent handed on; answered by a Reply with this id. */
void api_relayed(struct api *api, struct api_context *c, const char *from, uint64_t id,
                 const Skein__ApiCall *call);
/* Replies and proposals whose token has OWNER_API. from: the reply's authenticated sender; nobody
 * answers for the agent that was asked. */
void api_reply(struct api *api, struct api_context *c, const char *from, const Skein__Reply *reply);
void api_proposed(struct api *api, struct api_context *c, uint64_t token, const struct err *err);
/* Handles a worker's result. Returns true if the token belongs to a preview. */
bool api_on_preview_result(struct api *api, struct api_context *c, uint64_t token,
                           const struct err *failure, const struct evaluated *evaluated);
void api_evaluated(struct api *api, struct api_context *c, uint64_t token,
                   const struct err *failure, const struct evaluated *evaluated);
void api_tick(struct api *api, struct api_context *c);
bool api_waits(const struct api *api); /* a call waits for api_tick or an answer */
/* Returns true if a path or query is printable ASCII without spaces, and is not too long. */
bool api_target_is_plain(const char *text);

/* Returns the decoded value of a parameter, or NULL. The caller frees it. */
char *api_query_text(const char *query, const char *key);

/* The body of POST /v1/roots. */
struct publication {
    json_t *doc;              /* owned; the other members borrow from it */
    struct trust_roots roots; /* only the texts are set */
    json_t *ancestors;        /* tls/signed/succession.h; NULL: the origin is unknown */
};

static inline void publication_done(struct publication *p)
{
    json_decref(p->doc);
}

int api_read_publication(const uint8_t *body, size_t len, struct publication *ret, struct err *err);
json_t *api_publication_answer(const struct trust_roots *roots); /* a new reference */

#endif
