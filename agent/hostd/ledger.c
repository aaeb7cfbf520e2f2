#include "agent/hostd/ledger.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "tls/pki/file.h"
#include "tls/pki/names.h"

#define KEEP_S (62 * 86400) /* 62 days: twice the maximum lifetime of a signature */
#define SUCCEEDED 1000      /* the attempt count that marks an entry as succeeded */
#define PERMANENT "kept-"
#define TEMPORARY "tmp-"
#define CONSENT PERMANENT "consent"
#define CRASHED "crashed" /* in place of a VM's boot */
#define RUNNING PERMANENT "running"
/* An hourly limit covers only 55 minutes, as the agent counts actions earlier than skein-hostd. */
#define HOURLY_WINDOW_MS (55 * 60000)
#define HOURLY_FILE_MAX (1 << 20)
#define GRANT_FILE_MAX (1 << 16)

static int put(const char *directory, const char *name, const void *data, size_t len,
               struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    return file_write(path, data, len, FILE_KEY_MODE, FILE_ANY_GROUP, err);
}

/* Reads a file into *ret. Returns false, and reads nothing, unless the file has this size. */
static bool get(const char *directory, const char *name, void *ret, size_t size)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name), *bytes = NULL;
    size_t len;
    if (file_read(path, size, &bytes, &len, NULL) < 0 || len != size)
        return false;
    memcpy(ret, bytes, size);
    return true;
}

/* ---- replay protection ---- */

void ledger_make_entry_name(const char *digest, const char *subject, bool permanent,
                            char ret[LEDGER_NAME_SIZE])
{
    char hex[HASH_HEX_SIZE];
    hash_domain_hex(digest, subject, strlen(subject), hex);
    snprintf(ret, LEDGER_NAME_SIZE, "%s%s", permanent ? PERMANENT : TEMPORARY, hex);
}

/* Returns the entry's attempt count. An unreadable entry counts as used, which refuses the job. */
static long attempts_of(const char *directory, const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name), *text = NULL;
    struct err err;
    if (file_read(path, 16, &text, NULL, &err) == 0)
        return strtol(text, NULL, 10);
    return err.code == ERR_NOT_FOUND ? 0 : SUCCEEDED;
}

static int set_attempts(const char *directory, const char *name, long n, struct err *err)
{
    _cleanup_(freep) char *text = xasprintf("%ld\n", n);
    return put(directory, name, text, strlen(text), err);
}

int ledger_begin_attempt(const char *directory, const char *name, struct err *err)
{
    long n = attempts_of(directory, name);
    if (n >= LEDGER_ATTEMPTS)
        return err_set(err, ERR_DENIED, "the job's signature has already been used");
    return set_attempts(directory, name, n + 1, err);
}

void ledger_cancel_attempt(const char *directory, const char *name)
{
    struct err err;
    long n = attempts_of(directory, name);
    if (n > 0 && n < SUCCEEDED)
        set_attempts(directory, name, n - 1, &err);
}

void ledger_mark_succeeded(const char *directory, const char *name)
{
    struct err err;
    if (attempts_of(directory, name) < SUCCEEDED &&
        set_attempts(directory, name, SUCCEEDED, &err) < 0)
        log_err(&err, "cannot record that a signature has been used");
}

/* The file has one line "TIME DIGEST_OF_SUBJECT" for each subject within the window. */
int ledger_count_against_hourly_limit(const char *directory, const char *digest,
                                      const char *subject, unsigned per_hour, msec wall,
                                      struct err *err)
{
    char name[LEDGER_NAME_SIZE], id[HASH_HEX_SIZE];
    ledger_make_entry_name(digest, "hourly", false, name);
    hash_sha256_hex(subject, strlen(subject), id);
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name), *text = NULL;
    _cleanup_(buf_done) struct buf recent = {0};
    unsigned count = 0;
    if (file_read(path, HOURLY_FILE_MAX, &text, NULL, err) < 0 && err->code != ERR_NOT_FOUND)
        return -(int)err->code;
    *err = (struct err){0};
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] == '\0' || llabs(wall - strtoll(line, NULL, 10)) >= HOURLY_WINDOW_MS)
            continue;
        if (ends_with(line, id))
            return 0;
        buf_addf(&recent, "%s\n", line);
        count++;
    }
    if (count >= per_hour)
        return err_set(err, ERR_LIMIT, "the signed limit of %u per hour is reached", per_hour);
    buf_addf(&recent, "%lld %s\n", (long long)wall, id);
    return put(directory, name, recent.data, recent.len, err);
}

/* ---- the command that enabled high availability ---- */

struct ledger_consent ledger_read_ha_enable_record(const char *directory)
{
    struct ledger_consent consent = {0};
    get(directory, CONSENT, &consent, sizeof consent);
    return consent;
}

int ledger_write_ha_enable_record(const char *directory, const struct ledger_consent *consent,
                                  struct err *err)
{
    return put(directory, CONSENT, consent, sizeof *consent, err);
}

/* ---- grants ---- */

bool ledger_read_last_authorized_vm_action(const char *directory, const char *uuid,
                                           struct grant *ret)
{
    _cleanup_(freep) char *path = xasprintf("%s/" TEMPORARY "grant-%s", directory, uuid);
    _cleanup_(freep) char *bytes = NULL;
    size_t len;
    return uuid_is_valid(uuid) && file_read(path, GRANT_FILE_MAX, &bytes, &len, NULL) == 0 &&
           grant_decode((const uint8_t *)bytes, len, ret) && strcmp(ret->move.uuid, uuid) == 0;
}

int ledger_write_last_authorized_vm_action(const char *directory, const struct grant *grant,
                                           struct err *err)
{
    _cleanup_(freep) char *name = xasprintf(TEMPORARY "grant-%s", grant->move.uuid);
    REQUIRE(uuid_is_valid(grant->move.uuid));
    size_t len;
    _cleanup_(freep) uint8_t *bytes = grant_encode(grant, &len);
    return put(directory, name, bytes, len, err);
}

/* ---- sealed addresses ---- */

char *ledger_read_sealed_address(const char *directory, const char *host)
{
    _cleanup_(freep) char *path = xasprintf("%s/" PERMANENT "address-%s", directory, host);
    char *address = NULL;
    struct err err;
    if (name_check("host", host, &err) == 0)
        file_read(path, HV_NAME_MAX, &address, NULL, &err);
    return address;
}

void ledger_write_sealed_address(const char *directory, const char *host, const char *address)
{
    _cleanup_(freep) char *name = xasprintf(PERMANENT "address-%s", host);
    struct err err;
    if (name_check("host", host, &err) < 0 ||
        put(directory, name, address, strlen(address), &err) < 0)
        log_err(&err, "cannot record the migration address of %s", host);
}

/* ---- deferred starts ---- */

void ledger_record_deferred_start(const char *directory, const char *uuid)
{
    _cleanup_(freep) char *name = xasprintf(TEMPORARY "deferred-%s", uuid);
    struct err err;
    if (put(directory, name, "", 0, &err) < 0)
        log_err(&err, "cannot record the deferred start of VM %s", uuid);
}

bool ledger_test_and_clear_deferred_start(const char *directory, const char *uuid)
{
    _cleanup_(freep) char *path = xasprintf("%s/" TEMPORARY "deferred-%s", directory, uuid);
    return uuid_is_valid(uuid) && unlink(path) == 0;
}

/* ---- stopped VMs ---- */

void ledger_set_vm_stopped(const char *directory, const char *uuid, bool is_stopped)
{
    _cleanup_(freep) char *name = xasprintf(PERMANENT "stopped-%s", uuid);
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    struct err err;
    if (!uuid_is_valid(uuid))
        return;
    if (!is_stopped)
        unlink(path);
    else if (put(directory, name, "", 0, &err) < 0)
        log_err(&err, "cannot record the shutdown of VM %s", uuid);
}

bool ledger_is_vm_stopped(const char *directory, const char *uuid)
{
    _cleanup_(freep) char *path = xasprintf("%s/" PERMANENT "stopped-%s", directory, uuid);
    return uuid_is_valid(uuid) && access(path, F_OK) == 0;
}

/* ---- running VMs ---- */

/* Returns {UUID: the boot in which the VM last ran}. */
static json_t *read_running_vms(const char *directory)
{
    _cleanup_(freep) char *path = xasprintf("%s/" RUNNING, directory);
    json_t *vms = json_load_file(path, 0, NULL);
    return vms != NULL ? vms : json_object();
}

void ledger_note_running_vms(const char *directory, const Skein__HostDetail *seen, uint64_t boot)
{
    _cleanup_json_ json_t *before = read_running_vms(directory);
    _cleanup_json_ json_t *after = seen->partial ? json_copy(before) : json_object();
    _cleanup_json_ json_t *this_boot = json_sprintf("%" PRIx64, boot);
    for (size_t i = 0; i < seen->n_vms; i++) {
        const Skein__VmDetail *vm = seen->vms[i];
        json_t *last = json_object_get(before, vm->uuid);
        if (vm->has_state && vm->state != SKEIN__VM_STATE__VM_STOPPED)
            json_object_set(after, vm->uuid, this_boot);
        else if (last != NULL && vm->crashed)
            json_object_set_new(after, vm->uuid, json_string(CRASHED));
        else if (last != NULL && (!vm->has_state || !json_equal(last, this_boot)))
            json_object_set(after, vm->uuid, last);
    }
    if (json_equal(before, after))
        return;
    struct err err;
    _cleanup_(freep) char *text = json_dumps(after, JSON_COMPACT);
    if (text != NULL && put(directory, RUNNING, text, strlen(text), &err) < 0)
        log_err(&err, "cannot record which VMs are running");
}

bool ledger_was_vm_interrupted(const char *directory, const char *uuid, uint64_t boot)
{
    _cleanup_json_ json_t *vms = read_running_vms(directory);
    const char *last = json_string_value(json_object_get(vms, uuid));
    if (last == NULL)
        return false;
    return strcmp(last, CRASHED) == 0 || strtoull(last, NULL, 16) != boot;
}

void ledger_delete_expired(const char *directory)
{
    struct stat st;
    FOR_EACH_DIR_ENTRY (e, dir, directory)
        if (starts_with(e->d_name, TEMPORARY) && fstatat(dirfd(dir), e->d_name, &st, 0) == 0 &&
            st.st_mtime < time(NULL) - KEEP_S)
            unlinkat(dirfd(dir), e->d_name, 0);
}
