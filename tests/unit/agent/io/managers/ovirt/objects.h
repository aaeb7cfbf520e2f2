/* objects.h - engine objects for the tests of the oVirt driver. */
#ifndef SKEIN_TESTS_UNIT_AGENT_IO_MANAGERS_OVIRT_OBJECTS_H
#define SKEIN_TESTS_UNIT_AGENT_IO_MANAGERS_OVIRT_OBJECTS_H

#include "tests/lib/test.h"

#include "proto/canon.h"

#define VM_ID(n) "00000000-0000-4000-8000-00000000000" #n
#define HOST_ID(n) "00000000-0000-4000-8000-0000000000a" #n
#define CLUSTER_ID(n) "00000000-0000-4000-8000-0000000000c" #n
#define LINK(id) "{'id': '" id "'}"

/* `more` is "" or further fields after a comma. */
#define HOST(n, cluster, status, more)                                                             \
    "{'id': '" HOST_ID(n) "', 'name': 'hv" #n "', 'status': '" status                              \
                          "', 'cluster': " LINK(CLUSTER_ID(cluster)) more "}"
#define VM(n, host, status, more)                                                                  \
    "{'id': '" VM_ID(n) "', 'name': 'vm" #n "', 'status': '" status                                \
                        "', 'host': " LINK(HOST_ID(host)) more "}"

#define assert_has(text, part)                                                                     \
    do {                                                                                           \
        if (strstr((text), (part)) == NULL)                                                        \
            fail_msg("\"%s\" lacks \"%s\"", (text), (part));                                       \
    } while (0)

/* Returns a copy with double quotes instead of single quotes. */
static inline char *requoted(const char *text)
{
    char *copy = xstrdup(text);
    for (char *c = strchr(copy, '\''); c != NULL; c = strchr(c, '\''))
        *c = '"';
    return copy;
}

static inline json_t *parsed(const char *text)
{
    _cleanup_(freep) char *copy = requoted(text);
    json_t *json = json_loads(copy, 0, NULL);
    assert_non_null(json);
    return json;
}

#endif
