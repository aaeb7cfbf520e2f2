/* context.h - the client configuration. A context is a directory with everything that one user
 * needs to work with one cluster:
 *   context.json   {"schema": "skein.context/1", "cluster": NAME, "cluster_uuid": UUID,
 *                   "user": NAME, "servers": [{"host": NAME, "url": URL}...], "learned_ms": N,
 *                   "key": PKCS#11 URL, "identity_directory": PATH, "passphrase_file": PATH}
 *   machines.pem   the host root CA
 *   USER.pem       the user's certificate
 *   USER.key       the user's private key, unless "key" names a token
 * The configuration directory contains contexts/NAME/ for each context, and the file "current" with
 * the name of the default one. A context that is handed to another user has the same layout. */
#ifndef SKEIN_AGENT_CTL_COMMON_CONTEXT_H
#define SKEIN_AGENT_CTL_COMMON_CONTEXT_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/util.h"
#include "tls/pki/names.h"

#define CONTEXT_SERVERS_MAX 16 /* bounds the time that a command needs to find all of them down */

struct context {
    char *name, *directory;       /* owned */
    char *ca, *certificate, *key; /* owned; paths */
    json_t *doc;                  /* owned; context.json */
};

void context_free(struct context *c);
DEFINE_CLEANUP(struct context, context_free)

/* Selects the configuration directory from SKEIN_CONFIG, XDG_CONFIG_HOME and HOME. Until this is
 * called there is no configuration, so a unit test cannot touch the real one by accident. */
void context_enable(void);
/* NULL: there is none, or SKEIN_CONFIG is /dev/null. */
const char *context_home(void);

/* "" if the member of context.json is missing. */
const char *context_text(const struct context *c, const char *member);

/* name NULL: the current context, and *ret is NULL if there is none. */
int context_open(const char *name, struct context **ret, struct err *err);
int context_read(const char *directory, struct context **ret, struct err *err);
/* The sorted names of all contexts; a new reference. */
json_t *context_names(void);
/* The context of this user in this cluster; user NULL: of any user, preferably the current context.
 * NULL: there is none. */
struct context *context_find(const char *cluster_uuid, const char *user);
/* To be freed; NULL: no context is current. */
char *context_current(void);
int context_use(const char *name, struct err *err);

/* A new context in memory, to be saved in this directory. */
struct context *context_new_in(const char *directory, const struct cluster *cluster,
                               const char *user);
/* The same in the configuration directory. name NULL: an unused name that starts with the
 * cluster's. ERR_EXISTS: the name is in use. */
int context_new(const char *name, const struct cluster *cluster, const char *user,
                struct context **ret, struct err *err);
/* Writes context.json and those of the PEM texts that are not NULL. An existing key is kept beside
 * the new one (file_write_key). */
int context_save(const struct context *c, const char *ca, const char *certificate, const char *key,
                 struct err *err);
/* Stores the absolute path as a member of context.json. */
void context_set_path(struct context *c, const char *member, const char *path);

/* host may be NULL. Nothing changes if the host or the URL is listed, or if the list is full. */
void context_add_server(struct context *c, const char *host, const char *url);
void context_remove_server(struct context *c, const char *host);
/* Follows the list of GET /v1/hosts: adds new hosts and removes those that left the cluster. */
void context_learn(struct context *c, const json_t *hosts);

#endif
