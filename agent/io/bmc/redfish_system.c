/* redfish_system.c - finds a host among the ComputerSystem resources of a BMC, and powers it on. */
#include <unistd.h>

#include "agent/io/bmc/redfish.h"
#include "proto/base/clock.h"

#define SYSTEMS REDFISH_ROOT "/Systems"
#define POWER_ON_MS 40000 /* a BMC can accept the command, and execute it later */
#define POWER_POLL_SECONDS 2

static int fail_to_read(const struct redfish *r, const char *what, struct err *err)
{
    if (r->failure.code == ERR_OK)
        return err_set(err, ERR_NOT_FOUND, "the BMC has no system at %s", what);
    *err = r->failure;
    return -(int)err->code;
}

/* The standard path saves a request, which matters with a slow BMC. */
static const json_t *list_systems(struct redfish *r)
{
    const json_t *list = redfish_get_layout(r, SYSTEMS);
    if (list == NULL) {
        const json_t *root = redfish_get_layout(r, REDFISH_ROOT "/");
        list = redfish_get_layout(r, redfish_path(json_at(root, "Systems")));
    }
    return json_at(list, "Members");
}

static bool is_server(const json_t *system)
{
    return json_at(system, "Bios") != NULL || json_at(system, "Boot") != NULL ||
           json_object_get(json_at(system, "Actions"), "#ComputerSystem.Reset") != NULL;
}

size_t redfish_count_servers(struct redfish *r)
{
    size_t n = 0;
    JSON_EACH (link, list_systems(r)) {
        const json_t *system = redfish_get_layout(r, redfish_path(link));
        n += system == NULL || is_server(system);
    }
    return n;
}

Skein__Machine *redfish_identify(const json_t *system)
{
    return machine_new(text_at(system, "UUID"), text_at(system, "SerialNumber"), NULL);
}

static enum machine_match compare(const json_t *system, const Skein__Machine *host, struct err *why)
{
    _cleanup_(machine_freep) Skein__Machine *machine = redfish_identify(system);
    return machine_compare(host, machine, why);
}

int redfish_find_switched_system(struct redfish *r, const char *named, struct redfish_system *ret,
                                 struct err *err)
{
    struct redfish_system system = {.path = named};
    if (named == NULL) {
        const json_t *links = list_systems(r);
        system.n_systems = json_array_size(links);
        if (system.n_systems > 0)
            system.path = redfish_path(json_array_get(links, system.n_systems - 1));
    }
    system.resource = redfish_get_layout(r, system.path);
    if (system.resource == NULL)
        return fail_to_read(r, system.path != NULL ? system.path : SYSTEMS, err);
    *ret = system;
    return 0;
}

static int select_among(struct redfish *r, const json_t *links, const Skein__Machine *host,
                        struct redfish_system *ret, struct err *err)
{
    struct redfish_system proven = {0}, server = {0};
    _cleanup_(buf_done) struct buf paths = {0};
    size_t n_proven = 0, n_servers = 0, n_foreign = 0;
    struct err mismatch = {0};
    JSON_EACH (link, links) {
        const char *path = redfish_path(link);
        struct redfish_system system = {path, redfish_get_layout(r, path), json_array_size(links)};
        enum machine_match match = compare(system.resource, host, &mismatch);
        buf_addf(&paths, " %s", or_empty(path));
        if (match == MACHINE_SAME) {
            proven = system;
            n_proven++;
        }
        /* A system that cannot be read could be the host too. */
        if (system.resource == NULL || is_server(system.resource)) {
            server = system;
            n_servers++;
            n_foreign += match == MACHINE_DIFFERENT;
        }
    }
    if (n_proven == 1)
        *ret = proven;
    else if (r->failure.code != ERR_OK)
        return fail_to_read(r, SYSTEMS, err);
    else if (n_foreign > 0 && n_foreign == n_servers)
        return err_set(err, ERR_CONFLICT, "%s", mismatch.msg);
    else if (n_servers == 1 && server.resource != NULL)
        *ret = server;
    else
        return err_set(err, ERR_CONFLICT,
                       "it has several systems; append the host's system to the address:%s",
                       paths.data);
    return 0;
}

int redfish_select_system(struct redfish *r, const char *named, const Skein__Machine *host,
                          struct redfish_system *ret, struct err *err)
{
    struct redfish_system system = {0};
    if (named == NULL && json_array_size(list_systems(r)) > 1)
        return select_among(r, list_systems(r), host, ret, err);
    if (redfish_find_switched_system(r, named, &system, err) < 0 ||
        compare(system.resource, host, err) == MACHINE_DIFFERENT)
        return -(int)err->code;
    *ret = system;
    return 0;
}

/* ---- power ---- */

static int check_power_is_on(struct redfish *r, const char *path, struct err *err)
{
    _cleanup_json_ json_t *system = NULL;
    if (r->request(r->context, path, NULL, &system, err) < 0)
        return -(int)err->code;
    if (starts_with(text_or(system, "PowerState", "Off"), "Off"))
        return err_set(err, ERR_TIMEOUT,
                       "the BMC accepted the command, but the power is still off");
    return 0;
}

int redfish_power_on(struct redfish *r, const struct redfish_system *system, struct err *err)
{
    const json_t *reset =
        json_object_get(json_at(system->resource, "Actions"), "#ComputerSystem.Reset");
    const json_t *types = json_object_get(reset, "ResetType@Redfish.AllowableValues");
    if (!starts_with(text_of(reset, "target"), "/"))
        return err_set(err, ERR_UNSUPPORTED, "%s has no power control", system->path);
    if (!starts_with(text_or(system->resource, "PowerState", "Off"), "Off"))
        return err_set(err, ERR_EXISTS, "the power is on");
    bool needs_force = json_list_contains(types, "ForceOn") && !json_list_contains(types, "On");
    _cleanup_json_ json_t *body = json_pack("{s:s}", "ResetType", needs_force ? "ForceOn" : "On");
    _cleanup_json_ json_t *response = NULL;
    msec deadline = clock_mono() + POWER_ON_MS;
    if (r->request(r->context, text_of(reset, "target"), body, &response, err) < 0) {
        /* A BMC that shares the host's network port can lose its link while the power comes on. */
        struct err ignored;
        if (err->code == ERR_UNAVAILABLE && check_power_is_on(r, system->path, &ignored) == 0)
            return 0;
        return -(int)err->code;
    }
    while (check_power_is_on(r, system->path, err) < 0) {
        if (err->code == ERR_UNAUTHENTICATED || clock_mono() >= deadline)
            return -(int)err->code;
        sleep(POWER_POLL_SECONDS);
    }
    return 0;
}
