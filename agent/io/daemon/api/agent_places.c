#include "agent/io/daemon/api/agent_places.h"

#include "agent/io/daemon/agent_priv.h"
#include "agent/io/http/json.h"
#include "agent/io/http/later.h"
#include "planner/core/elsewhere.h"
#include "proto/base/hash.h"
#include "proto/base/util.h"

#define ASKED_MAX 16 /* at a time: each reads a whole snapshot */

/* A call that waits for the core's snapshot. */
struct asked {
    uint64_t token; /* 0: free */
    char uuid[UUID_SIZE];
};

struct agent_places {
    struct agent *agent;
    struct later *later;
    struct asked asked[ASKED_MAX];
};

/* What a thread works on. */
struct question {
    char uuid[UUID_SIZE];
    size_t len;
    char snapshot[];
};

static int answer(const void *arg, json_t **ret, struct err *err)
{
    const struct question *q = arg;
    return elsewhere_ask(q->snapshot, q->len, q->uuid, ret, err);
}

struct agent_places *places_open(struct agent *agent)
{
    struct agent_places *p = xcalloc(1, sizeof *p);
    p->agent = agent;
    p->later = later_open(&agent->loop, agent->http, ASKED_MAX);
    return p;
}

void places_close(struct agent_places *p)
{
    if (p != NULL)
        later_close(p->later);
    free(p);
}

/* The UUID in "/v1/vms/UUID/places", or NULL: another path. */
static const char *uuid_in(const char *path)
{
    static const char before[] = "/v1/vms/", after[] = "/places";
    const char *uuid = path + sizeof before - 1;
    if (strncmp(path, before, sizeof before - 1) != 0 || strcspn(uuid, "/") != UUID_SIZE - 1 ||
        strcmp(uuid + UUID_SIZE - 1, after) != 0)
        return NULL;
    return uuid;
}

bool places_call(struct agent_places *p, uint64_t token, const Skein__ApiCall *call)
{
    const char *uuid = uuid_in(call->path);
    struct err err;
    if (uuid == NULL || strcmp(call->method, "GET") != 0)
        return false;
    struct asked *a = FIND_BY_VALUE(p->asked, ASKED_MAX, token, 0);
    if (a == NULL) {
        err_set(&err, ERR_CAPACITY, "too many concurrent placement queries; try again in a moment");
        http_json_err(p->agent->http, token, &err, 503);
        return true;
    }
    a->token = token;
    snprintf(a->uuid, sizeof a->uuid, "%s", uuid);
    Skein__ApiCall own = SKEIN__API_CALL__INIT; /* handled like an external API call */
    own.method = (char *)"GET";
    own.path = (char *)"/v1/snapshot";
    agent_step(p->agent, &(struct event){.kind = EVENT_API, .token = token, .call = &own});
    return true;
}

bool places_answered(struct agent_places *p, uint64_t token, unsigned status, const void *data,
                     size_t len)
{
    struct asked *a = p != NULL ? FIND_BY_VALUE(p->asked, ASKED_MAX, token, token) : NULL;
    if (a == NULL)
        return false;
    a->token = 0;
    if (status != 200)
        return false;
    struct question *q = xcalloc(1, sizeof *q + len + 1);
    memcpy(q->uuid, a->uuid, sizeof q->uuid);
    memcpy(q->snapshot, data, len);
    q->len = len;
    later_ask(p->later, token, &(struct later_question){answer, free, q});
    return true;
}
