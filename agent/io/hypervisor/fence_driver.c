#include "agent/io/hypervisor/fence_driver.h"

#include <unistd.h>

#include "agent/core/sensors/bmc_result.h"
#include "agent/io/base/command_run.h"
#include "agent/io/host/device_files.h"
#include "proto/base/installed.h"
#include "proto/base/process.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"
#include "proto/fence.pb-c.h"

#define OUTPUT_MAX 8192
#define MESSAGE_MAX 400
#define WAKE_TIMEOUT_MS 170000 /* skein-bmc ends itself earlier */

/* Loads the devices that may fence the host. No job can switch any other device off. */
static int load(const char *directory, const char *host, struct fence_devices *ret,
                uint64_t *ret_version, struct err *err)
{
    if (device_files_load(directory, host, ret, ret_version, err) < 0)
        return -(int)err->code;
    for (size_t i = ret->n; i-- > 0;) {
        _cleanup_(freep) char *name = xstrdup(ret->items[i].name);
        if (!fence_device_may_fence(&ret->items[i]))
            fence_devices_remove(ret, name);
    }
    return 0;
}

static Skein__FenceDevice *add_device(Skein__FenceReport *report, size_t *cap, const char *host,
                                      uint64_t version)
{
    Skein__FenceDevice *device = codec_new_message(&skein__fence_device__descriptor);
    device->host = xstrdup(host);
    CODEC_SET(device, version, version);
    ARRAY_APPEND(report->devices, report->n_devices, *cap, device);
    return device;
}

static void list_host(const char *directory, const char *host, Skein__FenceReport *report,
                      size_t *cap)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    struct err err = {0};
    uint64_t version = 0;
    if (load(directory, host, &devices, &version, &err) < 0)
        add_device(report, cap, host, version)->message = text_label(err.msg, MESSAGE_MAX);
    struct fence_group groups[FENCE_DEVICES_MAX];
    for (size_t i = 0, n = fence_group_config_sections_by_device(&devices, groups); i < n; i++) {
        char id[FENCE_ID_SIZE];
        Skein__FenceDevice *device = add_device(report, cap, host, version);
        fence_group_compute_device_id(&groups[i], id, sizeof id);
        device->id = xstrdup(id);
        device->name = xstrdup(groups[i].name);
        device->agent = text_label(groups[i].parts[0]->agent, 200);
        CODEC_SET(device, is_bmc, groups[i].parts[0] == bmc_find_device(&devices));
        CODEC_SET(device, account, fence_group_find_blind_account(&groups[i]));
    }
}

static Skein__FenceReport *list(const char *directory)
{
    Skein__FenceReport *report = codec_new_message(&skein__fence_report__descriptor);
    char **hosts = NULL;
    size_t n = device_files_list_hosts(directory, &hosts), cap = 0;
    for (size_t i = 0; i < n; i++)
        list_host(directory, hosts[i], report, &cap);
    texts_free(hosts, n);
    return report;
}

static int run_agent(const struct fence_device *device, enum fence_op op, bool *ret_on,
                     struct err *err)
{
    static const char *const actions[] = {
        [FENCE_OP_STATUS] = "status", [FENCE_OP_OFF] = "off", [FENCE_OP_ON] = "on"};
    _cleanup_(freep) char *wrappers = installed_path("lib/skein");
    if (wrappers == NULL) /* this is skein-bmc, which is installed one level deeper */
        wrappers = installed_path("skein");
    _cleanup_(fence_command_done) struct fence_command command =
        fence_command_make(device, actions[op], wrappers);
    const char *const argv[] = {command.wrapper != NULL ? command.wrapper : command.program, NULL};
    char output[OUTPUT_MAX];
    int status = 0;
    if (access(command.program, F_OK) < 0)
        return err_set(err, ERR_NOT_FOUND, "%s does not exist; install the package fence-agents",
                       command.program);
    if (command_check_owner(command.program, err) < 0 ||
        command_run_with(argv, (const char *const *)command.variables, command.input,
                         command.timeout, output, sizeof output, &status, err) < 0)
        return -(int)err->code;
    return fence_command_result(device, status, output, op == FENCE_OP_STATUS ? ret_on : NULL, err);
}

/* Runs the operation on each part of a fence device. Power-on continues if one part fails. */
static int run_parts(const struct fence_group *group, enum fence_op op, bool *ret_on,
                     struct err *err)
{
    bool any_on = false;
    int rc = 0;
    for (size_t i = 0; i < group->n_parts && (rc == 0 || op == FENCE_OP_ON); i++) {
        struct err failure = {0};
        bool on = false;
        if (run_agent(group->parts[i], op, &on, &failure) < 0) {
            *err = failure;
            rc = -(int)err->code;
            if (group->n_parts > 1)
                err_wrap(err, "part %s", group->parts[i]->name);
        }
        any_on = any_on || on;
    }
    if (rc == 0)
        *ret_on = any_on;
    return rc;
}

int fence_driver_query(const struct fence_device *device, struct err *err)
{
    bool on = false;
    return run_agent(device, FENCE_OP_STATUS, &on, err);
}

static int fail_still_on(const char *host, struct err *err)
{
    return err_set(err, ERR_EXISTS,
                   "the BMC of %s reports that the power is still on; the host has not shut "
                   "down, or the address belongs to another machine",
                   host);
}

/* fence_redfish ignores the response to its command, and needs ten requests instead of four. */
static int wake_through_redfish(const char *program, const char *directory, const char *host,
                                struct err *err)
{
    const char *const argv[] = {program, "--wake", directory, host, NULL};
    char output[OUTPUT_MAX];
    int status = 0;
    if (command_run(argv, NULL, WAKE_TIMEOUT_MS, output, sizeof output, &status, err) < 0)
        return -(int)err->code;
    if (status == BMC_ALREADY_ON)
        return fail_still_on(host, err);
    return status == BMC_OK ? 0 : err_set(err, ERR_IO, "%s", process_last_line(output));
}

int fence_driver_wake(const char *directory, const char *host, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    uint64_t version;
    bool on = false;
    if (device_files_load(directory, host, &devices, &version, err) < 0)
        return -(int)err->code;
    const struct fence_device *bmc = bmc_find_device(&devices);
    if (bmc == NULL)
        return err_set(err, ERR_NOT_FOUND, "the BMC of %s was removed", host);
    _cleanup_(bmc_record_done) struct bmc_record record = bmc_record_from_device(bmc);
    _cleanup_(freep) char *program = installed_path("lib/skein/skein-bmc");
    if (program != NULL && text_is(bmc->agent, "fence_redfish") && record.agent_option == NULL)
        return wake_through_redfish(program, directory, host, err);
    /* A fence agent reports success for a machine that is already on, even for the wrong one. */
    if (run_agent(bmc, FENCE_OP_STATUS, &on, err) < 0)
        return -(int)err->code;
    if (on)
        return fail_still_on(host, err);
    struct err failure = {0}, ignored;
    if (run_agent(bmc, FENCE_OP_ON, &on, &failure) == 0)
        return 0;
    /* A BMC that shares the host's network port can lose its link while the power comes on. */
    if (run_agent(bmc, FENCE_OP_STATUS, &on, &ignored) == 0 && on)
        return 0;
    *err = failure;
    return -(int)err->code;
}

static int query_bmc(const char *directory, const char *host, bool *ret_on, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    uint64_t version;
    if (device_files_load(directory, host, &devices, &version, err) < 0)
        return -(int)err->code;
    const struct fence_device *bmc = bmc_find_device(&devices);
    if (bmc == NULL)
        return err_set(err, ERR_NOT_FOUND, "no BMC of %s is stored", host);
    return run_agent(bmc, FENCE_OP_STATUS, ret_on, err);
}

int fence_driver_call(const char *directory, const char *host, const struct fence_call *call,
                      struct fence_result *ret, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    uint64_t version;
    REQUIRE(call->op != FENCE_OP_PROBE && call->op != FENCE_OP_LEASE);
    if (call->op == FENCE_OP_LIST) {
        ret->devices = list(directory);
        return 0;
    }
    if (call->op == FENCE_OP_STATUS && strcmp(call->device, FENCE_DEVICE_BMC) == 0)
        return query_bmc(directory, host, &ret->on, err);
    if (load(directory, host, &devices, &version, err) < 0)
        return -(int)err->code;
    struct fence_group groups[FENCE_DEVICES_MAX];
    for (size_t i = 0, n = fence_group_config_sections_by_device(&devices, groups); i < n; i++) {
        char id[FENCE_ID_SIZE];
        fence_group_compute_device_id(&groups[i], id, sizeof id);
        if (strcmp(id, call->device) == 0)
            return run_parts(&groups[i], call->op, &ret->on, err);
    }
    return err_set(err, ERR_NOT_FOUND, "the fence device of %s was changed or removed", host);
}
