/* books.h - Nova's lists as facts: services become hosts, servers VMs, and server groups, zones and
 * aggregates rules. Pure. */
#ifndef SKEIN_AGENT_IO_MANAGERS_NOVA_BOOKS_H
#define SKEIN_AGENT_IO_MANAGERS_NOVA_BOOKS_H

#include "proto/canon.h"
#include "proto/skein.pb-c.h"

/* So begins the reason of a service that Skein disabled. */
#define NOVA_MARK "Skein: "

/* Lists as Nova gives them; NULL is an empty one. */
struct nova_books {
    json_t *services, *groups, *aggregates;
    json_t *migrations; /* recent ones */
    json_t *servers;    /* no list: {id: entry}, by nova_books_enter() */
};

/* Enters a list of servers, all or those that changed; takes out what is on no host any more. */
void nova_books_enter(json_t *servers, const json_t *list);

Skein__ManagerFacts *nova_books_facts(const struct nova_books *books);

bool nova_service_is_ours(const json_t *service); /* disabled by Skein */

/* rules.c */
void nova_books_add_rules(const struct nova_books *books, Skein__ManagerFacts *facts);

#endif
