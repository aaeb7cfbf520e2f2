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
    MEMBER_COUNT, /* a whole number from min to max */
    MEMBER_NUMBER,
    MEMBER_OBJECT,
    MEMBER_TEXTS,   /* a list of strings */
    MEMBER_OBJECTS, /* a list of objects */
    MEMBER_ANY,
};

/* The form of a text. A member without a format takes one line, without control characters. */
struct text_format {
    const char *noun;    /* completes "is not" in a message */
    const char *pattern; /* has the same meaning in POSIX and ECMAScript; can be NULL */
    const char *name;    /* the "format" in OpenAPI of a text that `parse` checks; can be NULL */
    int (*parse)(const char *text, struct err *err);
};

/* A list of members ends with a row whose name is NULL. Null and "" count as absent values. */
struct command_member {
    const char *name;
    enum member_type type;
    const char *description;
    bool required;
    int64_t max;      /* the bytes of a text, the items of a list, or a count; 0: no limit */
    int64_t min;      /* the items of a list, or a count */
    int64_t item_max; /* the bytes of each text in a list; 0: no limit */
    const struct text_format *format;
    const char *choices;                  /* the permitted texts, separated by spaces; NULL: any */
    const struct command_member *members; /* of an object; NULL: any */
    /* JSON Schema keywords, with ' for ", for the checks that are left to the command's reader
     * because it gives better advice. */
    const char *reader_checks;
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
