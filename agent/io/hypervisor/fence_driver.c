#include "agent/io/hypervisor/fence_driver.h"

#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "agent/setup/fence_devices.h"
#include "proto/base/fd.h"
#include "proto/base/installed.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"
#include "proto/fence.pb-c.h"
#include "tls/pki/file.h"

#define OUTPUT_MAX 8192
#define MESSAGE_MAX 400

static int load(const char *directory, const char *host, struct fence_devices *ret,
                uint64_t *ret_version, struct err *err)
{
    struct stat st;
    _cleanup_(freep) char *text = NULL;
    if (!fence_name_is_valid(host))
        return err_set(err, ERR_INVALID, "\"%s\" is not a valid host name", host);
    _cleanup_(freep) char *path = xasprintf("%s/%s" FENCE_FILE_SUFFIX, directory, host);
    if (stat(path, &st) < 0)
        return err_set(err, ERR_NOT_FOUND, "%s: %m", path);
    *ret_version = (uint64_t)st.st_ctim.tv_sec * 1000000000u + (uint64_t)st.st_ctim.tv_nsec;
    if ((st.st_uid != 0 && st.st_uid != geteuid()) || (st.st_mode & 077) != 0)
        return err_set(err, ERR_DENIED,
                       "%s holds credentials, so it must belong to root and have mode 600", path);
    if (file_read_text(path, FENCE_FILE_MAX, &text, NULL, err) < 0)
        return -(int)err->code;
    return fence_devices_parse(text, ret, err) < 0 ? err_wrap(err, "%s", path) : 0;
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
    }
}

static Skein__FenceReport *list(const char *directory)
{
    Skein__FenceReport *report = codec_new_message(&skein__fence_report__descriptor);
    char **hosts = NULL;
    size_t n = 0, cap_hosts = 0, cap = 0;
    FOR_EACH_DIR_ENTRY (entry, dir, directory) {
        _cleanup_(freep) char *host = xstrdup(entry->d_name);
        char *suffix = strrchr(host, '.');
        if (suffix == NULL || strcmp(suffix, FENCE_FILE_SUFFIX) != 0)
            continue;
        *suffix = '\0';
        if (fence_name_is_valid(host))
            ARRAY_APPEND(hosts, n, cap_hosts, TAKE_PTR(host));
    }
    ARRAY_SORT(hosts, n, compare_texts);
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
    _cleanup_(fence_command_done) struct fence_command command =
        fence_command_make(device, actions[op], wrappers);
    const char *const argv[] = {command.program, NULL};
    char output[OUTPUT_MAX];
    int status = 0;
    if (access(command.program, F_OK) < 0)
        return err_set(err, ERR_NOT_FOUND, "%s does not exist; install the package fence-agents",
                       command.program);
    if (command_check_owner(command.program, err) < 0 ||
        command_run_with(argv, command.password_variable, command.input, command.timeout, output,
                         sizeof output, &status, err) < 0)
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
