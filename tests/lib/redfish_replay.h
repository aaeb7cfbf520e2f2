/* redfish_replay.h - a Redfish transport that serves {PATH: RESOURCE}, the format of skein bmc
 * dump. A string in place of a resource names the error code with which the request fails. */
#ifndef SKEIN_TESTS_LIB_REDFISH_REPLAY_H
#define SKEIN_TESTS_LIB_REDFISH_REPLAY_H

#include "agent/io/bmc/redfish.h"

static inline int redfish_replay(void *resources, const char *path, const json_t *body,
                                 json_t **ret, struct err *err)
{
    REQUIRE(path[0] == '/' && body == NULL);
    JSON_EACH_MEMBER (key, resource, resources) {
        if (!redfish_same_path(key, path))
            continue;
        if (json_is_string(resource))
            return err_set(err,
                           text_is(json_string_value(resource), "IO") ? ERR_IO : ERR_UNAVAILABLE,
                           "%s failed", path);
        *ret = json_incref(resource);
        return 0;
    }
    return err_set(err, ERR_NOT_FOUND, "%s is missing", path);
}

/* Returns the lines of skein-bmc, to be freed. */
static inline char *redfish_replay_sensors(struct redfish *r, const struct redfish_system *system)
{
    char *lines = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&lines, &len);
    REQUIRE(out != NULL);
    redfish_print_sensors(r, system, out);
    fclose(out);
    return lines;
}

#endif
