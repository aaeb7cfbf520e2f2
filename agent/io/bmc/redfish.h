/* redfish.h - navigates the resources of a Redfish service (DMTF DSP0266 and DSP0268).
 * The caller supplies the transport, so that tests need no server. */
#ifndef SKEIN_AGENT_IO_BMC_REDFISH_H
#define SKEIN_AGENT_IO_BMC_REDFISH_H

#include <stdio.h>

#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/machine.h"

#define REDFISH_ROOT "/redfish/v1"

struct redfish {
    /* Sends a GET, or with a body a POST. ERR_NOT_FOUND and ERR_IO concern only this resource. Any
     * other error, such as ERR_UNAUTHENTICATED or ERR_TLS, would also end the next request. */
    int (*request)(void *context, const char *path, const json_t *body, json_t **ret,
                   struct err *err);
    void *context;
    msec deadline;      /* monotonic; no more members of collections are requested; 0: none */
    json_t *layout;     /* owned; by path, the resources whose links and names later runs reuse */
    json_t *responses;  /* owned; by path, the responses of this run */
    struct err failure; /* of the last failed request, except for a missing resource */
    bool is_broken;     /* after this failure, nothing more is requested */
};

void redfish_done(struct redfish *r);

/* Returns the path of a link such as {"@odata.id": PATH}, or NULL. */
const char *redfish_path(const json_t *link);
/* Ignores letter case and a trailing slash, in which a BMC's links differ. NULL equals nothing. */
bool redfish_same_path(const char *a, const char *b);

/* These return a borrowed resource with all pages of its lists, or NULL. The path may be NULL. */
const json_t *redfish_get(struct redfish *r, const char *path);
const json_t *redfish_get_layout(struct redfish *r, const char *path); /* its readings may be old */

/* ---- redfish_system.c ---- */

struct redfish_system {
    const char *path;       /* borrowed */
    const json_t *resource; /* borrowed */
    size_t n_systems;       /* of the BMC; 0: unknown, because the record names the system */
};

/* Finds the system with the path `named`, or else the one that is `host`. Both may be NULL.
 * ERR_CONFLICT: the system is another machine, or several are possible. */
int redfish_select_system(struct redfish *r, const char *named, const Skein__Machine *host,
                          struct redfish_system *ret, struct err *err);
/* Finds the system that fence_redfish switches with this record: `named`, or else the last one. */
int redfish_find_switched_system(struct redfish *r, const char *named, struct redfish_system *ret,
                                 struct err *err);
/* Returns the number of systems that can run an operating system, unlike a GPU board. */
size_t redfish_count_servers(struct redfish *r);
Skein__Machine *redfish_identify(const json_t *system); /* a new message, or NULL */
/* Blocks until the power is on. ERR_EXISTS: it was not off. */
int redfish_power_on(struct redfish *r, const struct redfish_system *system, struct err *err);

/* ---- redfish_chassis.c ---- */

/* Prints the system's sensors in the line format of main.c. Sets r->failure if some are missing. */
void redfish_print_sensors(struct redfish *r, const struct redfish_system *system, FILE *out);

/* ---- redfish_dump.c ---- */

/* Returns a new {PATH: RESOURCE} with the properties that Skein reads, and no identifiers. */
json_t *redfish_dump(struct redfish *r);

#endif
