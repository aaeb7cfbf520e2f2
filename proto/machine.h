/* machine.h - decides whether a BMC and a host describe the same physical machine. Pure. */
#ifndef SKEIN_PROTO_MACHINE_H
#define SKEIN_PROTO_MACHINE_H

#include <jansson.h>

#include "proto/codec.h"

enum machine_match {
    MACHINE_UNKNOWN, /* the two have no kind of identifier in common */
    MACHINE_SAME,
    MACHINE_DIFFERENT,
};

/* Each argument may be NULL. Drops placeholders, such as "To be filled by O.E.M.", and returns NULL
 * if nothing remains. All functions below accept NULL. */
Skein__Machine *machine_new(const char *uuid, const char *serial, const char *board_serial);
void machine_free(Skein__Machine *machine);
DEFINE_CLEANUP(Skein__Machine, machine_free)

Skein__Machine *machine_from_json(const json_t *object);
json_t *machine_to_json(const Skein__Machine *machine);

/* For MACHINE_DIFFERENT, `why` names the identifiers that differ. */
enum machine_match machine_compare(const Skein__Machine *host, const Skein__Machine *bmc,
                                   struct err *why);
/* The same for a stored record. One that names none of several systems needs a proof. */
enum machine_match machine_check_record(const Skein__Machine *host, const Skein__Machine *bmc,
                                        bool ambiguous, struct err *why);

#endif
