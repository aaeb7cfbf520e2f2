/* dictionaries.h - the compression dictionaries of the stored definitions (signed.h). Each distinct
 * dictionary is stored once, and is freed with the last definition that uses it. */
#ifndef SKEIN_AGENT_CORE_HA_DICTIONARIES_H
#define SKEIN_AGENT_CORE_HA_DICTIONARIES_H

#include "agent/core/ha/signed.h"

struct dictionary {
    ProtobufCBinaryData bytes; /* owned */
    size_t users, unprotected_users;
};

struct dictionaries {
    struct dictionary *items; /* sorted by length and content */
    size_t n, cap;
    size_t bytes, unprotected_bytes; /* of all, and of those that an unprotected VM uses */
};

/* Replaces the record's own dictionary with a borrowed one. The record must not be changed or freed
 * until dictionaries_unshare() has given it a copy again. */
void dictionaries_share(struct dictionaries *all, Skein__VmRecord *vm);
void dictionaries_unshare(struct dictionaries *all, Skein__VmRecord *vm);
/* The position of a shared record's dictionary, counted from 1; 0 if the record has none. */
size_t dictionaries_number(const struct dictionaries *all, const Skein__VmRecord *vm);
void dictionaries_done(struct dictionaries *all);

#endif
