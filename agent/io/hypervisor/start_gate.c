/* start_gate.c - installs and removes the start gate, and records overrides. */
#include "agent/io/hypervisor/start_gate.h"

#include <errno.h>
#include <glob.h>
#include <signal.h>
#include <unistd.h>

#include "agent/core/base/boot_list.h"
#include "agent/io/base/command_run.h"
#include "agent/io/host/boot.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/setup/rule_order.h"
#include "proto/base/hash.h"
#include "proto/base/log.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define HOOK_DIRECTORY "/etc/libvirt/hooks/qemu.d"
#define LOADED "loaded"
#define BOOT "boot" /* identifies the last boot that has ended */
#define SMALL_FILE_MAX 16384
#define RULES_MAX (16u << 20)
#define FIREWALL_TIMEOUT_MS 3000
#define RELOAD_US 300000 /* the daemon reloads in a thread of its own and reports nothing */

char *start_gate_path(const char *state_dir, const char *prefix, const char *name)
{
    return xasprintf("%s/" START_GATE_DIRECTORY "/%s%s", state_dir, prefix, name);
}

/* A failure in any later phase, such as "reconnect", would make libvirt kill a running VM.
 * libvirtd's AppArmor profile runs env unconfined, but no programs from /usr/local. */
static char *hook_script(const char *program, const char *state_dir)
{
    struct buf b = {0};
    buf_adds(&b, "#!/bin/sh\n"
                 "# Skein's start gate keeps a VM from running on two hosts.\n"
                 "# skein-agent maintains this file, and removes it when no VM needs it.\n"
                 "case $2 in prepare | migrate) ;; *) exit 0 ;; esac\n"
                 "agent=");
    shell_append_quoted_printf(&b, "%s", program);
    buf_adds(&b, "\n[ -x \"$agent\" ] || exit 0\nexec /usr/bin/env \"$agent\" " START_GATE_ARGUMENT
                 " ");
    shell_append_quoted_printf(&b, "%s", state_dir);
    buf_adds(&b, " \"$1\" \"$2\"\n");
    return buf_take(&b);
}

static bool signal_daemon(const char *name)
{
    _cleanup_(freep) char *pid_file = xasprintf("/run/%s.pid", name), *text = NULL, *comm = NULL;
    if (file_read(pid_file, SMALL_FILE_MAX, &text, NULL, NULL) < 0)
        return false;
    long pid = strtol(text, NULL, 10);
    _cleanup_(freep) char *comm_file = xasprintf("/proc/%ld/comm", pid);
    return pid > 1 && file_read(comm_file, SMALL_FILE_MAX, &comm, NULL, NULL) == 0 &&
           strncmp(comm, name, strlen(name)) == 0 && kill((pid_t)pid, SIGHUP) == 0;
}

static int run_firewall_tool(const char *const argv[], const char *input, char **ret,
                             struct err *err)
{
    _cleanup_(freep) char *output = xmalloc(RULES_MAX);
    int status = 0;
    if (command_run(argv, input, FIREWALL_TIMEOUT_MS, output, RULES_MAX, &status, err) < 0)
        return -(int)err->code;
    if (status != 0)
        return err_set(err, ERR_IO, "%s: %.200s", argv[0], output);
    *ret = TAKE_PTR(output);
    return 0;
}

/* libvirt looks for hooks only when it starts or reloads. libvirtd then also inserts its firewall
 * rules again. */
static int reload_libvirt(const char *marker, struct err *err)
{
    static const struct rule_order_shell shell = {run_firewall_tool, usleep};
    _cleanup_json_ json_t *rules = rule_order_read(&shell);
    struct err order = {0};
    if (!signal_daemon("virtqemud") && !signal_daemon("libvirtd"))
        return err_set(err, ERR_UNAVAILABLE,
                       "cannot reload libvirt, because neither /run/virtqemud.pid nor "
                       "/run/libvirtd.pid names a running daemon");
    usleep(RELOAD_US);
    if (rule_order_restore(&shell, rules, &order) < 0)
        log_warn("%s", order.msg);
    return file_write(marker, "", 0, FILE_KEY_MODE, FILE_ANY_GROUP, err);
}

int start_gate_install(const char *state_dir, bool at_once, struct err *err)
{
    char program[4096] = "";
    if (readlink("/proc/self/exe", program, sizeof program - 1) < 0)
        return err_set(err, ERR_IO, "cannot find the agent's executable: %s", strerror(errno));
    char *replaced = strstr(program, " (deleted)"); /* by an upgrade */
    if (replaced != NULL)
        *replaced = '\0';
    _cleanup_(freep) char *script = hook_script(program, state_dir), *installed = NULL;
    _cleanup_(freep) char *marker = start_gate_path(state_dir, "", LOADED);
    if (file_read(START_GATE_HOOK, SMALL_FILE_MAX, &installed, NULL, NULL) < 0 ||
        strcmp(installed, script) != 0 || access(START_GATE_HOOK, X_OK) != 0) {
        /* libvirt remembers only that a QEMU hook exists, so a new script needs no reload. */
        if (access(START_GATE_HOOK, X_OK) != 0)
            unlink(marker);
        if (file_make_directory(HOOK_DIRECTORY, 0755, err) < 0 ||
            file_write(START_GATE_HOOK, script, strlen(script), 0755, FILE_ANY_GROUP, err) < 0)
            return -(int)err->code;
    }
    return !at_once || file_exists(marker) ? 0 : reload_libvirt(marker, err);
}

int start_gate_uninstall(struct err *err)
{
    if (unlink(START_GATE_HOOK) != 0 && errno != ENOENT)
        return err_set(err, ERR_IO, "cannot remove " START_GATE_HOOK ": %s", strerror(errno));
    return 0;
}

static bool has_file(const char *state_dir, const char *name)
{
    _cleanup_(freep) char *path = start_gate_path(state_dir, "", name);
    return file_exists(path);
}

bool start_gate_is_loaded(const char *state_dir)
{
    return has_file(state_dir, LOADED) && access(START_GATE_HOOK, X_OK) == 0;
}

static bool has_departures(const char *state_dir)
{
    glob_t found = {0};
    _cleanup_(freep) char *pattern = start_gate_path(state_dir, START_GATE_DEPARTED, "*");
    bool any = glob(pattern, GLOB_NOSORT, NULL, &found) == 0;
    globfree(&found);
    return any;
}

bool start_gate_is_needed(const char *state_dir)
{
    return has_file(state_dir, START_GATE_PROTECTED) || has_file(state_dir, START_GATE_GUARDED) ||
           has_file(state_dir, START_GATE_CHECKED) || has_departures(state_dir) ||
           file_records_has_overlay(NULL);
}

static void delete_files(const char *state_dir, const char *prefix)
{
    glob_t found = {0};
    _cleanup_(freep) char *pattern = start_gate_path(state_dir, prefix, "*");
    bool any = glob(pattern, 0, NULL, &found) == 0;
    for (size_t i = 0; any && i < found.gl_pathc; i++)
        unlink(found.gl_pathv[i]);
    globfree(&found);
}

/* `text` NULL deletes the file. */
static int store_list(const char *state_dir, const char *name, const char *text, struct err *err)
{
    _cleanup_(freep) char *directory = start_gate_path(state_dir, "", "");
    _cleanup_(freep) char *path = start_gate_path(state_dir, "", name), *stored = NULL;
    if (text == NULL) {
        if (unlink(path) != 0 && errno != ENOENT)
            return err_set(err, ERR_IO, "cannot remove %s: %s", path, strerror(errno));
        return 0;
    }
    if (file_read(path, strlen(text), &stored, NULL, NULL) == 0 && strcmp(stored, text) == 0)
        return 0;
    if (file_make_directory(directory, 0700, err) < 0)
        return -(int)err->code;
    return file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, err);
}

int start_gate_record_departure(const char *state_dir, const char *name, const char *uuid,
                                struct err *err)
{
    _cleanup_(freep) char *file = xasprintf(START_GATE_DEPARTED "%s", name);
    if (strchr(name, '/') != NULL)
        return err_set(err, ERR_INVALID, "\"%s\" is not the name of a VM", name);
    return store_list(state_dir, file, uuid, err);
}

void start_gate_note_return(const char *state_dir, const char *name, const char *uuid)
{
    struct err err;
    _cleanup_(freep) char *path = start_gate_path(state_dir, START_GATE_DEPARTED, name);
    _cleanup_(freep) char *record = NULL, *text = xasprintf("%s" START_GATE_RETURNING, uuid);
    if (file_read(path, SMALL_FILE_MAX, &record, NULL, NULL) < 0 || strcmp(record, uuid) != 0)
        return;
    if (file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, &err) < 0)
        log_warn("the start gate may refuse VM %s after its return: %s", name, err.msg);
}

void start_gate_forget_departures(const char *state_dir)
{
    delete_files(state_dir, START_GATE_DEPARTED);
}

bool start_gate_is_booting(const char *state_dir)
{
    _cleanup_(freep) char *path = start_gate_path(state_dir, "", BOOT), *text = NULL;
    return file_read(path, SMALL_FILE_MAX, &text, NULL, NULL) == 0 &&
           strtoull(text, NULL, 10) != boot_identity();
}

/* The file's modification time tells the hook when the boot has ended. */
static int keep_boot_guarded(const char *state_dir, struct err *err)
{
    _cleanup_(freep) char *path = start_gate_path(state_dir, "", START_GATE_GUARDED), *list = NULL;
    if (store_list(state_dir, START_GATE_WERE_GUARDED, NULL, err) < 0)
        return -(int)err->code;
    if (file_read(path, START_GATE_LIST_MAX, &list, NULL, NULL) < 0)
        return 0;
    return store_list(state_dir, START_GATE_WERE_GUARDED, list, err);
}

static int store_boot(const char *state_dir, struct err *err)
{
    _cleanup_(freep) char *text = xasprintf("%llu\n", (unsigned long long)boot_identity());
    return store_list(state_dir, BOOT, text, err);
}

int start_gate_expect_boot(const char *state_dir, struct err *err)
{
    return has_file(state_dir, BOOT) ? 0 : store_boot(state_dir, err);
}

/* The agent has already read the deferred starts. */
static int end_boot(const char *state_dir, struct err *err)
{
    delete_files(state_dir, START_GATE_DEFERRED);
    delete_files(state_dir, START_GATE_UNANSWERED);
    if (start_gate_is_booting(state_dir) && keep_boot_guarded(state_dir, err) < 0)
        return -(int)err->code;
    return store_boot(state_dir, err);
}

static int store_boot_list(const char *state_dir, const char *list, struct err *err)
{
    _cleanup_(freep) char *guarded = boot_list_select(list, false);
    _cleanup_(freep) char *checked = boot_list_select(list, true);
    if (store_list(state_dir, START_GATE_GUARDED, guarded, err) < 0)
        return -(int)err->code;
    return store_list(state_dir, START_GATE_CHECKED, checked, err);
}

int start_gate_store(const char *state_dir, const char *protected, const char *boot_guarded,
                     struct err *err)
{
    /* An overlay may have gone since the hook deferred a start for it. */
    bool had_gate = start_gate_is_needed(state_dir) || has_file(state_dir, BOOT);
    if (!had_gate && protected == NULL && !is_nonempty(boot_guarded))
        return 0;
    if (store_list(state_dir, START_GATE_PROTECTED, protected, err) < 0 ||
        end_boot(state_dir, err) < 0)
        return -(int)err->code;
    if (boot_guarded != NULL && store_boot_list(state_dir, boot_guarded, err) < 0)
        return -(int)err->code;
    return start_gate_is_needed(state_dir) ? 0 : start_gate_uninstall(err);
}

json_t *start_gate_take_events(const char *state_dir)
{
    glob_t found = {0};
    json_t *overrides = json_array(), *deferred = json_array();
    _cleanup_(freep) char *pattern = start_gate_path(state_dir, "", "*");
    bool any = glob(pattern, 0, NULL, &found) == 0;
    for (size_t i = 0; any && i < found.gl_pathc; i++) {
        const char *path = found.gl_pathv[i], *name = strrchr(path, '/') + 1;
        if (starts_with(name, START_GATE_DEFERRED) &&
            uuid_is_valid(name + strlen(START_GATE_DEFERRED)))
            json_array_append_new(deferred, json_string(name + strlen(START_GATE_DEFERRED)));
        if (!starts_with(name, START_GATE_USED))
            continue;
        _cleanup_json_ json_t *fields = json_load_file(path, 0, NULL);
        if (json_is_object(fields))
            json_array_append(overrides, fields);
        unlink(path);
    }
    globfree(&found);
    return json_pack("{s:o, s:o}", "overrides", overrides, "deferred", deferred);
}

int start_gate_override(const char *state_dir, const char *vm, const char *user, struct err *err)
{
    _cleanup_(freep) char *path = start_gate_path(state_dir, "override-", vm);
    if (geteuid() != 0)
        return err_set(err, ERR_DENIED, "only root can override the start gate");
    if (vm[0] == '\0' || strchr(vm, '/') != NULL)
        return err_set(err, ERR_INVALID, "\"%s\" is not the name or UUID of a VM", vm);
    file_records_open(state_dir);
    if (!start_gate_is_needed(state_dir))
        return err_set(err, ERR_NOT_FOUND, "this host has no start gate, so no override is needed");
    return file_write(path, user, strlen(user), FILE_KEY_MODE, FILE_ANY_GROUP, err);
}
