/* placement.h - how skein vm place, skein vm start and skein migrate choose a host. */
#ifndef SKEIN_AGENT_CTL_PLAN_PLACEMENT_H
#define SKEIN_AGENT_CTL_PLAN_PLACEMENT_H

#include "agent/ctl/common/cli.h"

/* Reads a domain XML file: {"request", "definition"}; a new reference. Prints warnings. */
int placement_read_xml(const char *path, json_t **ret, struct err *err);

/* Adds the NULL-terminated list of --tag values to the "tags" of a placement request. */
int placement_add_tags_to_request(json_t *request, const char *const *lists, struct err *err);

/* POST /v1/placements. The response's "host" is null if nothing fits. */
int placement_ask(const struct cli *cli, const json_t *request, json_t **ret, struct err *err);
/* Ends the reservation of a response, unless an earlier skein vm place has made it. */
void placement_release(const struct cli *cli, const json_t *placed);

/* The same for a snapshot file, with its guards and with these policy files (ended by NULL). The
 * policies see the time *at, or the snapshot's time if at is NULL. */
int placement_ask_offline(const char *snapshot, const char *const *policies, const msec *at,
                          const json_t *request, json_t **ret, struct err *err);

/* The ranking and the rejected hosts, as a table. Unless `all`, long lists are shortened. */
void placement_print_hosts(const json_t *answer, bool all, FILE *to);

/* Prints the response's warnings on stderr. If no host was found, fails with ERR_CAPACITY, after
 * listing the rejected hosts on stderr if `explain`. */
int placement_check(const json_t *answer, bool explain, struct err *err);

/* The best host other than the current host for a VM of GET /v1/vms; to be freed. With
 * `reserves`, the host is reserved for a running VM. */
int placement_destination(const struct cli *cli, const json_t *vm, bool copy_storage, bool reserves,
                          char **ret, struct err *err);

/* Prints a warning if a placement rule forbids starting the shut-off VM on the host. */
void placement_warn_of_rules(const struct cli *cli, const char *uuid, const char *host);

#endif
