/* command_schema.h - the types of the members of signed commands. Pure.
 *
 * The API checks each request against these types, and the OpenAPI schemas are made from them.
 * The voters check only the names, because they must judge a log entry as older versions do. */
#ifndef SKEIN_AGENT_CORE_ORDERS_COMMAND_SCHEMA_H
#define SKEIN_AGENT_CORE_ORDERS_COMMAND_SCHEMA_H

#include "agent/core/orders/command.h"

/* The cause in struct err for a command that does not match its schema. */
#define COMMAND_MALFORMED "MALFORMED"

enum member_type {
    MEMBER_TEXT,
    MEMBER_FLAG,
    MEMBER_COUNT, /* a whole number from 0 to max */
    MEMBER_NUMBER,
    MEMBER_OBJECT,
    MEMBER_TEXTS,   /* a list of strings */
    MEMBER_OBJECTS, /* a list of objects */
    MEMBER_ANY,
};

/* A list of members ends with a row whose name is NULL. Null and "" count as absent values. */
struct command_member {
    const char *name;
    enum member_type type;
    const char *description;
    bool required;
    int64_t max;         /* the bytes of a text, the items of a list, or a count; 0: no limit */
    const char *choices; /* the permitted texts, separated by spaces; NULL: any */
    const struct command_member *members; /* of an object; NULL: any */
};

/* The members that every command may have. */
extern const struct command_member command_common_members[];

const struct command_member *command_schema_find(const struct command_member *members,
                                                 const char *name);
/* Checks a command against the row of its type. The message names the member that is wrong. */
int command_schema_check(const json_t *command, struct err *err);
/* Like command_open(), for a request that reaches the API. Also checks the schema. */
int command_open_request(const struct trust *trust, const char *cluster_uuid,
                         const uint8_t *envelope, size_t len, msec wall, struct trust_command *ret,
                         struct err *err);

#endif
