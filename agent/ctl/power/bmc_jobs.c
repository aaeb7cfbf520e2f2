#include "agent/ctl/power/bmc_jobs.h"

#include <errno.h>
#include <unistd.h>

#include "agent/ctl/fence/device_store.h"
#include "agent/ctl/power/bmc_certificate.h"
#include "agent/ctl/setup/fleet.h"
#include "agent/setup/bmc_list.h"
#include "agent/setup/bmc_record.h"
#include "proto/base/fd.h"
#include "proto/base/installed.h"
#include "proto/base/process.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define QUERIES_AT_ONCE 16
#define DEVICE_ID_SIZE 17 /* 64 bits in hexadecimal */
#define UNSUPPORTED "unknown operation"
#define ERROR_PREFIX "skein-bmc: "

bool bmc_result_is_unsupported(const json_t *result)
{
    return starts_with(text_of(result, "error"), UNSUPPORTED);
}

static json_t *failure(const struct err *err)
{
    return json_pack("{s:s}", "error", err->msg);
}

static char *path_of(const char *directory, const char *host)
{
    return xasprintf("%s/%s" FENCE_FILE_SUFFIX, directory, host);
}

static bool is_same_bmc(const struct fence_device *a, const struct fence_device *b)
{
    _cleanup_(freep) char *x = fence_device_identify_target(a),
                          *y = fence_device_identify_target(b);
    return bmc_targets_overlap(x, y);
}

/* A stored record keeps its name and other options, so that its fence drill stays valid. */
static int merge_bmc(const json_t *bmc, struct fence_devices *devices, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices given = {0};
    _cleanup_json_ json_t *merged = json_pack("{s:s}", "agent", text_of(bmc, "agent"));
    json_t *options = json_put_object(merged, "options");
    const struct fence_device *old = bmc_find_device(devices);
    if (bmc_list_put_device(bmc, "bmc", &given, err) < 0)
        return -(int)err->code;
    if (old == NULL && FIND_BY_TEXT(devices->items, devices->n, name, "bmc") != NULL)
        return err_set(err, ERR_CONFLICT,
                       "a fence device that uses neither IPMI nor Redfish is named bmc");
    if (old != NULL && is_same_bmc(old, &given.items[0])) {
        json_put_string(merged, "agent", old->agent);
        for (size_t i = 0; i < old->n_options; i++)
            json_put_string(options, old->options[i].key, old->options[i].value);
        json_object_del(options, FENCE_OPTION_CERTIFICATE);
    } else {
        json_object_update(options, json_at(bmc, "defaults"));
    }
    for (size_t i = 0; i < given.items[0].n_options; i++)
        json_put_string(options, given.items[0].options[i].key, given.items[0].options[i].value);
    /* Records can use the fence agents' older names of these options. */
    if (json_at(options, "password") != NULL)
        json_object_del(options, "passwd");
    if (json_at(options, "ipaddr") != NULL)
        json_object_del(options, "ip");
    _cleanup_(freep) char *name = xstrdup(old != NULL ? old->name : "bmc");
    return bmc_list_put_device(merged, name, devices, err);
}

/* Loads the host's devices as they would be with this BMC, which may be empty or NULL. */
static int load_with_bmc(const char *directory, const char *host, const json_t *bmc,
                         struct fence_devices *ret, struct err *err)
{
    _cleanup_(freep) char *path = path_of(directory, host);
    if (!fence_name_is_valid(host))
        return err_set(err, ERR_INVALID, "the host name is not valid");
    if (device_store_load(path, ret, err) < 0 ||
        (json_object_size(bmc) > 0 && merge_bmc(bmc, ret, err) < 0))
        return -(int)err->code;
    return bmc_find_device(ret) != NULL ? 0 : err_set(err, ERR_NOT_FOUND, "%s has no BMC", host);
}

/* ---- list ---- */

/* Returns the "address" and all other options by their current names, including the secrets. */
static json_t *list_options(const struct fence_device *device)
{
    static const char *const replaced[] = {
        "ip", "ipaddr", "ipport", "login", "passwd", FENCE_OPTION_FENCING, NULL};
    _cleanup_(bmc_record_done) struct bmc_record record = bmc_record_from_device(device);
    json_t *options =
        json_pack("{s:s+}", "address", record.protocol == BMC_REDFISH ? "redfish://" : "ipmi://",
                  record.endpoint);
    json_put_text(options, "username", null_if_empty(record.user));
    json_put_text(options, "password", null_if_empty(record.password));
    json_put_string(options, FENCE_OPTION_FENCING, fence_device_may_fence(device) ? "yes" : "no");
    for (size_t i = 0; i < device->n_options; i++)
        if (!texts_contain(replaced, device->options[i].key))
            json_put_string(options, device->options[i].key, device->options[i].value);
    return options;
}

static json_t *list_options_without_secrets(const struct fence_device *device,
                                            const struct fence_device *stored)
{
    _cleanup_json_ json_t *before = list_options(stored);
    json_t *options = list_options(device);
    JSON_EACH_MEMBER (key, value, options)
        if (fence_option_is_secret(key))
            json_string_set(value, json_equal(value, json_object_get(before, key))
                                       ? BMC_SECRET_HIDDEN
                                       : BMC_SECRET_NEW);
    return options;
}

static json_t *describe(const struct fence_device *device)
{
    _cleanup_(bmc_record_done) struct bmc_record record = bmc_record_from_device(device);
    _cleanup_(freep) char *target = fence_device_identify_target(device);
    return json_pack("{s:s, s:s, s:s, s:b, s:s*, s:o*}", "protocol",
                     record.protocol == BMC_REDFISH ? "redfish" : "ipmi", "address",
                     record.endpoint, "target", target, "fencing", fence_device_may_fence(device),
                     "certificate", record.certificate, "options",
                     list_options_without_secrets(device, device));
}

/* Returns NULL if the host has no BMC. */
static json_t *describe_bmc(const char *directory, const char *host)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    struct err err;
    if (load_with_bmc(directory, host, NULL, &devices, &err) == 0)
        return describe(bmc_find_device(&devices));
    return err.code != ERR_NOT_FOUND ? failure(&err) : NULL;
}

static json_t *describe_devices(const char *directory, const char *host)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    _cleanup_(freep) char *path = path_of(directory, host);
    struct err err;
    if (device_store_load(path, &devices, &err) < 0)
        return failure(&err);
    json_t *result = json_object(), *names = json_put_object(result, "devices");
    for (size_t i = 0; i < devices.n; i++) {
        char id[DEVICE_ID_SIZE];
        fence_device_id(&devices.items[i], id, sizeof id);
        json_put_string(names, id, devices.items[i].name);
    }
    return result;
}

static json_t *list_files(const char *directory,
                          json_t *(*describe_file)(const char *directory, const char *host))
{
    json_t *results = json_object();
    FOR_EACH_DIR_ENTRY (entry, dir, directory) {
        _cleanup_(freep) char *host = xstrdup(entry->d_name);
        if (!ends_with(host, FENCE_FILE_SUFFIX))
            continue;
        host[strlen(host) - strlen(FENCE_FILE_SUFFIX)] = '\0';
        json_t *result = describe_file(directory, host);
        if (result != NULL)
            json_object_set_new(results, host, result);
    }
    return results;
}

/* ---- query ---- */

struct query {
    const char *host;
    struct fence_devices devices;
    struct run run;
};

/* "query" runs the fence agent, and the other operations run skein-bmc. */
static int start_query(struct query *q, const char *operation, const json_t *bmc, struct err *err)
{
    if (strcmp(operation, "query") == 0)
        return device_query_start(bmc_find_device(&q->devices), &q->run, err);
    _cleanup_(freep) char *program = installed_path("lib/skein/skein-bmc");
    if (program == NULL)
        return err_set(err, ERR_UNSUPPORTED, UNSUPPORTED "; skein-bmc is not installed");
    _cleanup_(freep) char *devices = fence_devices_format(&q->devices);
    _cleanup_json_ json_t *request =
        json_pack("{s:s, s:O*, s:O*}", "devices", devices, "machine", json_at(bmc, "machine"),
                  "tags", json_at(bmc, "tags"));
    _cleanup_(freep) char *input = json_dumps(request, JSON_COMPACT);
    _cleanup_(freep) char *option = xasprintf("--%s", operation);
    if (input == NULL)
        return err_set(err, ERR_INVALID, "the record is not UTF-8 text");
    return run_start((const char *const[]){program, option, NULL}, input, strlen(input), &q->run,
                     err);
}

static json_t *end_query(struct query *q, const char *operation)
{
    _cleanup_(freep) char *out = NULL, *errors = NULL;
    struct err err;
    if (strcmp(operation, "query") == 0) {
        bool on = false;
        if (device_query_end(bmc_find_device(&q->devices), &q->run, &on, &err) < 0)
            return failure(&err);
        return json_pack("{s:s}", "power", on ? "on" : "off");
    }
    int status = run_end(&q->run, &out, &errors);
    json_t *result = status == 0 ? json_loads(out, 0, NULL) : NULL;
    if (result != NULL)
        return result;
    const char *line = process_last_line(errors);
    if (starts_with(line, ERROR_PREFIX))
        err_set(&err, ERR_IO, "%s", line + strlen(ERROR_PREFIX));
    else
        err_set(&err, ERR_IO, "skein-bmc did not finish (exit status %d) %s", status, line);
    return failure(&err);
}

static void finish_queries(struct query *queries, size_t n, const char *operation, json_t *results)
{
    for (struct query *q = queries; q < queries + n; q++) {
        json_object_set_new(results, q->host, end_query(q, operation));
        fence_devices_done(&q->devices);
    }
}

static json_t *query_all(const char *directory, const char *operation, const json_t *bmcs)
{
    _cleanup_(freep) struct query *queries = xcalloc(QUERIES_AT_ONCE, sizeof *queries);
    json_t *results = json_object();
    size_t n = 0;
    JSON_EACH_MEMBER (host, bmc, bmcs) {
        struct query *q = &queries[n];
        struct err err;
        q->host = host;
        if (load_with_bmc(directory, host, bmc, &q->devices, &err) < 0 ||
            start_query(q, operation, bmc, &err) < 0) {
            json_object_set_new(results, host, failure(&err));
            fence_devices_done(&q->devices);
        } else if (++n == QUERIES_AT_ONCE) {
            finish_queries(queries, n, operation, results);
            n = 0;
        }
    }
    finish_queries(queries, n, operation, results);
    return results;
}

/* ---- install ---- */

static int install_agent(const char *agent, struct err *err)
{
    bool is_redfish = strcmp(agent, "fence_redfish") == 0;
    bool has_ipmi =
        access("/usr/sbin/fence_ipmilan", X_OK) == 0 && access("/usr/bin/ipmitool", X_OK) == 0;
    const char *const import_requests[] = {"/usr/bin/python3", "-Ic", "import requests", NULL};
    if (!is_redfish)
        return has_ipmi ? 0 : fleet_install_fence_agent("fence-agents-ipmilan", "ipmitool", err);
    if (access("/usr/sbin/fence_redfish", X_OK) == 0 && run_succeeds(import_requests))
        return 0;
    return fleet_install_fence_agent("fence-agents-redfish", "python3-requests", err);
}

static json_t *install_all(const json_t *bmcs)
{
    _cleanup_json_ json_t *by_agent = json_object();
    json_t *results = json_object();
    JSON_EACH_MEMBER (host, bmc, bmcs) {
        const char *agent = text_of(bmc, "agent");
        struct err err;
        if (json_object_get(by_agent, agent) == NULL)
            json_object_set_new(by_agent, agent,
                                install_agent(agent, &err) < 0 ? failure(&err) : json_object());
        json_object_set(results, host, json_object_get(by_agent, agent));
    }
    return results;
}

/* ---- certificate, preview, store, remove and forget ---- */

static json_t *fetch_certificate(const struct fence_device *device)
{
    _cleanup_(bmc_record_done) struct bmc_record record = bmc_record_from_device(device);
    _cleanup_(freep) char *certificate = NULL;
    struct err err;
    if (bmc_certificate_fetch(record.endpoint, &certificate, &err) < 0)
        return failure(&err);
    return json_pack("{s:s*}", "certificate", certificate);
}

static json_t *preview(const char *directory, const char *host, const struct fence_device *merged)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    struct err err;
    if (load_with_bmc(directory, host, NULL, &devices, &err) < 0)
        return failure(&err);
    const struct fence_device *stored = bmc_find_device(&devices);
    json_t *options = list_options_without_secrets(merged, stored);
    /* skein bmc add pins the same certificate again. */
    if (json_at(options, FENCE_OPTION_CERTIFICATE) == NULL &&
        fence_device_same_target(stored, merged))
        json_put_text(options, FENCE_OPTION_CERTIFICATE,
                      fence_device_get(stored, FENCE_OPTION_CERTIFICATE));
    return json_pack("{s:o*}", "options", options);
}

static json_t *forget(const char *directory, const char *host)
{
    _cleanup_(freep) char *path = path_of(directory, host);
    struct err err;
    if (!fence_name_is_valid(host)) {
        err_set(&err, ERR_INVALID, "the host name is not valid");
        return failure(&err);
    }
    bool is_deleted = unlink(path) == 0;
    if (!is_deleted && errno != ENOENT) {
        err_set(&err, ERR_IO, "cannot remove %s: %m", path);
        return failure(&err);
    }
    return json_pack("{s:b}", "deleted", is_deleted);
}

static json_t *run_for_host(const char *directory, const char *operation, const char *host,
                            const json_t *bmc)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    _cleanup_(freep) char *path = path_of(directory, host);
    struct err err;
    if (strcmp(operation, "forget") == 0)
        return forget(directory, host);
    if (load_with_bmc(directory, host, bmc, &devices, &err) < 0)
        return failure(&err);
    if (strcmp(operation, "certificate") == 0)
        return fetch_certificate(bmc_find_device(&devices));
    if (strcmp(operation, "preview") == 0)
        return preview(directory, host, bmc_find_device(&devices));
    if (strcmp(operation, "remove") == 0) {
        _cleanup_(freep) char *name = xstrdup(bmc_find_device(&devices)->name);
        fence_devices_remove(&devices, name);
    } else if (strcmp(operation, "store") != 0) {
        err_set(&err, ERR_UNSUPPORTED, UNSUPPORTED "; upgrade Skein on this host");
        return failure(&err);
    }
    return device_store_save(directory, path, &devices, &err) < 0 ? failure(&err) : json_object();
}

json_t *bmc_job_run_here(const char *directory, const char *operation, const json_t *bmcs)
{
    static const char *const queries[] = {"query", "inspect", "status", "dump", NULL};
    if (strcmp(operation, "list") == 0)
        return list_files(directory, describe_bmc);
    if (strcmp(operation, "devices") == 0)
        return list_files(directory, describe_devices);
    if (texts_contain(queries, operation))
        return query_all(directory, operation, bmcs);
    if (strcmp(operation, "install") == 0)
        return install_all(bmcs);
    json_t *results = json_object();
    JSON_EACH_MEMBER (host, bmc, bmcs)
        json_object_set_new(results, host, run_for_host(directory, operation, host, bmc));
    return results;
}
