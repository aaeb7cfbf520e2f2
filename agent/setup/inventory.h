/* inventory.h - which hosts people mean, and how ssh gets to them: from a plain list (one or more a
 * line, "user@host:port"), an Ansible inventory (INI or YAML), or what `ansible-inventory --list`
 * prints. Pure. Groups may hold groups; variables of a host go before those of the nearest group,
 * and these before all's. Patterns of names are those of Ansible: web[01:12], db[a:f]. */
#ifndef SKEIN_AGENT_SETUP_INVENTORY_H
#define SKEIN_AGENT_SETUP_INVENTORY_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

#define INVENTORY_HOSTS_MAX 20000

struct inventory_host {
    char *name;                                  /* owned, as the others; as the file has it */
    char *address, *user, *port, *key, *options; /* for ssh; NULL: not said */
    bool is_local; /* ansible_connection=local: the host is this machine */
};

struct inventory {
    struct inventory_host *hosts; /* owned; in the order of the file, each once */
    size_t n, cap;
};

/* text: the file's; what: its name, for messages. only: a pattern (inventory_limit.h); NULL: all.
 * ERR_INVALID: what is wrong and where; ERR_NOT_FOUND: nothing of only is there, and the groups
 * that are. */
int inventory_read(const char *text, const char *what, const char *only, struct inventory *ret,
                   struct err *err);
void inventory_done(struct inventory *inventory);

/* "user@host:port", "host", "[2001:db8::7]:2222" */
int inventory_add(struct inventory *to, const char *word, struct err *err);

/* ---- between its files ---- */

/* {GROUP: {"hosts": {NAME: {VARIABLE: VALUE}}, "children": {GROUP: {}}, "vars": {...}}}, as
 * Ansible's YAML has it; new references. */
int inventory_read_ini(const char *text, const char *what, json_t **ret, struct err *err);
int inventory_read_yaml(const char *text, const char *what, json_t **ret, struct err *err);

/* The variables that say how ssh reaches a host. Each has one or two names, in the order of
 * precedence of Ansible's ssh connection plugin. */
#define INVENTORY_VARIABLES 7
extern const char *const inventory_variables[INVENTORY_VARIABLES][3];

/* {HOST: {"groups": {GROUP: true}, "vars": {...}}} of such groups, which it changes. */
int inventory_resolve(json_t *groups, json_t **ret, struct err *err);

#endif
