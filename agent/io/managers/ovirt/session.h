/* session.h - requests to the oVirt engine, with an SSO token. They block; any thread may call.
 *
 * The engine ends idle sessions and forgets all of them when it restarts, so a token's expiry time
 * is not usable. The session gets a new token after a 401 response. The credentials file is read
 * for each login, so it can be replaced at any time. */
#ifndef SKEIN_AGENT_IO_MANAGERS_OVIRT_SESSION_H
#define SKEIN_AGENT_IO_MANAGERS_OVIRT_SESSION_H

#include "agent/io/integrations/rest.h"
#include "agent/io/managers/driver.h"

/* The network and the clock, which tests replace. */
struct ovirt_io {
    int (*call)(const struct rest_request *request, struct rest_answer *ret, struct err *err);
    msec (*now)(void);
    unsigned (*sleep)(unsigned seconds);
};

struct ovirt_session;

int ovirt_session_new(const struct manager_conf *conf, const struct ovirt_io *io,
                      struct ovirt_session **ret, struct err *err);
void ovirt_session_free(struct ovirt_session *s);

/* One driver operation. Its requests end within MANAGER_CALL_MS of `began`. */
struct ovirt_operation {
    struct ovirt_session *session;
    msec began; /* by io.now */
};

/* Paths are relative to /ovirt-engine/api. *ret is a new reference. Errors are those of
 * ovirt_fault(), but a query never returns ERR_UNKNOWN. */
int ovirt_get(const struct ovirt_operation *op, const char *path, json_t **ret, struct err *err);

/* Returns the array of a collection whose items are called `item`, such as "vm". */
int ovirt_list(const struct ovirt_operation *op, const char *path, const char *item, json_t **ret,
               struct err *err);

/* Posts an action, and takes its reference. The engine records correlation_id (NULL: none) in the
 * resulting events. The request is repeated only after a 401, which precedes any processing.
 * ERR_UNKNOWN: the engine may have performed the action. */
int ovirt_post(const struct ovirt_operation *op, const char *path, json_t *action,
               const char *correlation_id, struct err *err);

#endif
