/* rest.h - one request to another system's HTTP API. Blocks; any thread may call. Redirects are not
 * followed, so that credentials go nowhere else, and no proxy of the environment is used. libcurl
 * does the work, in its module (webhook.h). */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_REST_H
#define SKEIN_AGENT_IO_INTEGRATIONS_REST_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/util.h"

#define REST_TIMEOUT_MS 15000
#define REST_ANSWER_MAX (32u << 20) /* bytes */

struct rest_request {
    const char *method;         /* "GET" */
    const char *url;            /* http or https */
    const char *const *headers; /* "Name: value", then NULL; or NULL. Accept, and Content-Type with
                                 * a body, are application/json unless they stand here */
    const char *body;           /* NULL: none */
    const char *ca;             /* a file of authorities; NULL or "": the system's */
    long timeout_ms;            /* of it all; 0: REST_TIMEOUT_MS */
    size_t answer_max;          /* 0: REST_ANSWER_MAX */
};

struct rest_answer {
    long status;
    struct buf headers; /* as they came */
    struct buf body;
};

/* 0: the server answered, with whatever status. ERR_UNAVAILABLE, ERR_TLS, ERR_INVALID,
 * ERR_UNSUPPORTED: the request was certainly not sent. ERR_UNKNOWN: it may have been, and its
 * answer is lost, late or too large. err names the server alone. *ret is set in any case. */
int rest_call(const struct rest_request *request, struct rest_answer *ret, struct err *err);
void rest_answer_done(struct rest_answer *answer);

/* The value of an answer's header, in whatever case its name is; to be freed. NULL: none. */
char *rest_header(const struct rest_answer *answer, const char *name);
/* The body, a new reference; NULL: it is no JSON. */
json_t *rest_json(const struct rest_answer *answer);

/* Maps an HTTP error status to an error code. Only ERR_UNKNOWN (5xx) means that the server may have
 * acted, because a proxy also returns 5xx after it has forwarded a request. */
static inline enum err_code rest_status_code(long status)
{
    switch (status) {
    case 401:
        return ERR_UNAUTHENTICATED;
    case 403:
        return ERR_DENIED;
    case 404:
        return ERR_NOT_FOUND;
    case 409:
        return ERR_CONFLICT;
    case 429:
        return ERR_UNAVAILABLE;
    default:
        return status >= 500 ? ERR_UNKNOWN : ERR_INCOMPATIBLE;
    }
}

/* Converts the result of a request that changes nothing, or that may be repeated: ERR_UNKNOWN
 * becomes ERR_UNAVAILABLE. */
static inline int rest_harmless(int rc, struct err *err)
{
    if (rc != -ERR_UNKNOWN)
        return rc;
    err->code = ERR_UNAVAILABLE;
    return -ERR_UNAVAILABLE;
}

/* The same as rest_call(), in the module. */
int rest_curl(const struct rest_request *request, struct rest_answer *ret, struct err *err);

#endif
