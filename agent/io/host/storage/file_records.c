#include "agent/io/host/storage/file_records.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/base/state_file.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/device.h"
#include "agent/io/host/storage/mounts.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define FILE_NAME "files.json"
#define RECORDS_MAX 4096 /* keeps the file below the size that state_file_read accepts */

static const char *const kind_names[] = {

#define X(name, text) text,
    FILE_KINDS(X)
#undef X
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char *store; /* path of the file; NULL: none */
static struct file_record *records;
static size_t n_records, cap_records;
static uint64_t generation;

const char *file_kind_name(enum file_kind kind)
{
    return kind_names[kind];
}

/* ---- the file that a record describes ---- */

struct stamp {
    char path[512];
    int error; /* errno */
    char identity[64], version[64];
    uint64_t bytes;
};

/* A logical volume has no modification time, so use the kernel's count of written sectors. The
 * count resets at boot, so a sealed volume counts as modified after a reboot. */
static bool read_volume_stamp(struct stamp *s)
{
    struct device device;
    if (strncmp(s->path, "/dev/", 5) != 0 || !device_find("/sys", s->path, &device) ||
        strcmp(device.volume_path, s->path) != 0)
        return false;
    _cleanup_(freep) char *boot = probe_read_text("/proc/sys/kernel/random/boot_id");
    s->error = 0;
    s->bytes = device.sectors * 512;
    snprintf(s->identity, sizeof s->identity, "%s", device.volume_uuid);
    snprintf(s->version, sizeof s->version, "%llu %.36s", (unsigned long long)device.written,
             boot != NULL ? boot : "");
    return true;
}

/* The device number is left out, because it can change at a reboot. */
static void read_stamp(void *data)
{
    struct stamp *s = data;
    struct statx st = {0};
    if (read_volume_stamp(s))
        return;
    if (statx(AT_FDCWD, s->path, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME, &st) < 0) {
        s->error = errno;
        return;
    }
    if (!(st.stx_mask & STATX_BTIME))
        st.stx_btime = (struct statx_timestamp){0};
    s->error = S_ISREG(st.stx_mode) ? 0 : EINVAL;
    s->bytes = st.stx_blocks * 512;
    snprintf(s->identity, sizeof s->identity, "%llu %lld.%09u", (unsigned long long)st.stx_ino,
             (long long)st.stx_btime.tv_sec, st.stx_btime.tv_nsec);
    snprintf(s->version, sizeof s->version, "%llu %lld.%09u", (unsigned long long)st.stx_size,
             (long long)st.stx_mtime.tv_sec, st.stx_mtime.tv_nsec);
}

static struct stamp stamp_of(const char *path)
{
    _cleanup_(freep) char *mounts = probe_mounts();
    struct stamp s = {.error = ETIMEDOUT};
    snprintf(s.path, sizeof s.path, "%s", path);
    mounts_call(mounts != NULL ? mounts : "", path, read_stamp, &s, sizeof s);
    return s;
}

int file_record_init(const char *path, const char *uuid, const char *vm, enum file_kind kind,
                     struct file_record *ret, struct err *err)
{
    if (strlen(path) >= sizeof ret->path)
        return err_set(err, ERR_LIMIT, "cannot record %.100s...: the path is too long", path);
    struct stamp s = stamp_of(path);
    if (s.error != 0)
        return err_set(err, s.error == ENOENT ? ERR_NOT_FOUND : ERR_IO, "cannot record %s: %s",
                       path,
                       s.error == EINVAL ? "the path is not a regular file" : strerror(s.error));
    *ret = (struct file_record){.kind = kind, .in_progress = true, .since = clock_wall()};
    snprintf(ret->path, sizeof ret->path, "%s", path);
    snprintf(ret->uuid, sizeof ret->uuid, "%s", uuid);
    snprintf(ret->vm, sizeof ret->vm, "%s", vm);
    memcpy(ret->identity, s.identity, sizeof ret->identity);
    return 0;
}

void file_record_seal(struct file_record *record)
{
    memcpy(record->version, stamp_of(record->path).version, sizeof record->version);
}

enum file_state file_record_state(const struct file_record *record, uint64_t *ret_bytes)
{
    struct stamp s = stamp_of(record->path);
    if (ret_bytes != NULL)
        *ret_bytes = s.bytes;
    if (s.error != 0 && s.error != ENOENT && s.error != EINVAL)
        return FILE_UNKNOWN;
    if (s.error != 0 || strcmp(s.identity, record->identity) != 0)
        return FILE_GONE;
    bool sealed = record->version[0] != '\0';
    return sealed && strcmp(s.version, record->version) != 0 ? FILE_MODIFIED : FILE_INTACT;
}

/* ---- storage; the static functions require the lock ---- */

static bool copy_text(const json_t *o, const char *key, char *ret, size_t size)
{
    const char *text = json_string_value(json_object_get(o, key));
    return text != NULL && (size_t)snprintf(ret, size, "%s", text) < size;
}

/* A record that cannot be read is dropped, so its file counts as somebody else's. */
static bool parse_record(const json_t *o, struct file_record *r)
{
    char kind[32];
    *r = (struct file_record){.obsolete = json_is_true(json_object_get(o, "obsolete")),
                              .in_progress = json_is_true(json_object_get(o, "in_progress")),
                              .is_verbatim = json_is_true(json_object_get(o, "verbatim")),
                              .is_reusable = json_is_true(json_object_get(o, "reusable")),
                              .is_merged = json_is_true(json_object_get(o, "merged")),
                              .obsolete_since = clock_wall(),
                              .since = json_integer_value(json_object_get(o, "since_ms"))};
    if (!copy_text(o, "kind", kind, sizeof kind))
        return false;
    size_t k = texts_index_n(kind_names, ARRAY_SIZE(kind_names), kind);
    r->kind = (enum file_kind)k;
    if (!copy_text(o, "copy", r->copy, sizeof r->copy))
        r->copy[0] = '\0';
    if (!copy_text(o, "checksum", r->checksum, sizeof r->checksum))
        r->checksum[0] = '\0';
    return k < ARRAY_SIZE(kind_names) && copy_text(o, "path", r->path, sizeof r->path) &&
           copy_text(o, "uuid", r->uuid, sizeof r->uuid) &&
           copy_text(o, "vm", r->vm, sizeof r->vm) &&
           copy_text(o, "identity", r->identity, sizeof r->identity) &&
           copy_text(o, "version", r->version, sizeof r->version) &&
           copy_text(o, "keep", r->keep, sizeof r->keep);
}

static int save(struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    generation++;
    if (store == NULL)
        return 0;
    json_t *list = json_array();
    _cleanup_json_ json_t *doc = json_pack("{s:s, s:o}", "schema", "skein.files/1", "files", list);
    for (const struct file_record *r = records; r < records + n_records; r++)
        json_array_append_new(
            list,
            json_pack(
                "{s:s, s:s, s:s, s:s, s:s, s:s, s:b, s:b, s:s, s:I, s:s*, s:b, s:s*, s:b, s:b}",
                "path", r->path, "uuid", r->uuid, "vm", r->vm, "kind", kind_names[r->kind],
                "identity", r->identity, "version", r->version, "obsolete", r->obsolete,
                "in_progress", r->in_progress, "keep", r->keep, "since_ms", (json_int_t)r->since,
                "copy", r->copy[0] != '\0' ? r->copy : NULL, "verbatim", r->is_verbatim, "checksum",
                r->checksum[0] != '\0' ? r->checksum : NULL, "reusable", r->is_reusable, "merged",
                r->is_merged));
    if (canon_dump(doc, &text, &len, err) < 0)
        return -(int)err->code;
    return file_write(store, text, len, 0600, FILE_ANY_GROUP, err);
}

static struct file_record *find_record(const char *path)
{
    return FIND_BY_TEXT(records, n_records, path, path);
}

void file_records_open(const char *directory)
{
    _cleanup_json_ json_t *doc = directory != NULL ? state_file_read(directory, FILE_NAME) : NULL;
    const json_t *list = json_object_get(doc, "files");
    pthread_mutex_lock(&lock);
    free(store);
    store = directory != NULL ? xasprintf("%s/" FILE_NAME, directory) : NULL;
    n_records = 0;
    ARRAY_RESERVE(records, cap_records, json_array_size(list) + 1);
    JSON_EACH (item, list)
        n_records += parse_record(item, &records[n_records]);
    generation++;
    pthread_mutex_unlock(&lock);
}

int file_record_put(const struct file_record *record, struct err *err)
{
    int rc;
    pthread_mutex_lock(&lock);
    struct file_record *slot = find_record(record->path);
    if (slot == NULL && n_records < RECORDS_MAX) {
        ARRAY_RESERVE(records, cap_records, n_records + 1);
        slot = &records[n_records++];
    }
    if (slot != NULL) {
        *slot = *record;
        rc = save(err);
    } else {
        rc = err_set(err, ERR_CAPACITY,
                     "this host already has %d leftover files; delete some (see skein leftovers)",
                     RECORDS_MAX);
    }
    pthread_mutex_unlock(&lock);
    return rc;
}

bool file_record_get(const char *path, struct file_record *ret)
{
    pthread_mutex_lock(&lock);
    const struct file_record *r = find_record(path);
    if (r != NULL)
        *ret = *r;
    pthread_mutex_unlock(&lock);
    return r != NULL;
}

void file_record_forget(const char *path)
{
    struct err err;
    pthread_mutex_lock(&lock);
    struct file_record *r = find_record(path);
    if (r != NULL) {
        *r = records[--n_records];
        if (save(&err) < 0)
            log_err(&err, FILE_NAME);
    }
    pthread_mutex_unlock(&lock);
}

struct file_record *file_records_list(size_t *ret_n)
{
    pthread_mutex_lock(&lock);
    struct file_record *copy = xcalloc(n_records + 1, sizeof *copy);
    for (size_t i = 0; i < n_records; i++)
        copy[i] = records[i];
    *ret_n = n_records;
    pthread_mutex_unlock(&lock);
    return copy;
}

bool file_records_has_overlay(const char *uuid)
{
    bool found = false;
    pthread_mutex_lock(&lock);
    for (const struct file_record *r = records; r < records + n_records && !found; r++)
        found = r->kind == FILE_KIND_OVERLAY && (uuid == NULL || strcmp(r->uuid, uuid) == 0);
    pthread_mutex_unlock(&lock);
    return found;
}

uint64_t file_records_generation(void)
{
    pthread_mutex_lock(&lock);
    uint64_t value = generation;
    pthread_mutex_unlock(&lock);
    return value;
}

int file_record_leftover(const char *path, const char *uuid, const char *vm, enum file_kind kind,
                         struct err *err)
{
    struct file_record record;
    int rc = file_record_init(path, uuid, vm, kind, &record, err);
    if (rc < 0)
        return rc;
    record.in_progress = false;
    file_record_seal(&record);
    return file_record_put(&record, err);
}

bool file_record_owns(const char *path, const char *uuid)
{
    struct file_record r;
    return file_record_get(path, &r) && strcmp(r.uuid, uuid) == 0 &&
           (r.keep[0] == '\0' || file_record_is_kept_for_site(&r)) &&
           file_record_state(&r, NULL) == FILE_INTACT;
}

bool file_record_is_kept_for_site(const struct file_record *record)
{
    return record->kind == FILE_KIND_OLD_DISK && strcmp(record->keep, FILE_KEPT_FOR_SITE) == 0;
}

bool file_record_is_incoming_transfer(const struct file_record *record)
{
    return record->kind == FILE_KIND_DISK_COPY && record->copy[0] != '\0' && record->in_progress &&
           record->version[0] == '\0';
}
