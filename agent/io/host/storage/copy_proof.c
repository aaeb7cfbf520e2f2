#include "agent/io/host/storage/copy_proof.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/core/base/copy_verdict.h"
#include "agent/io/base/state_file.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/checksum.h"
#include "agent/io/host/storage/file_attributes.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/host/storage/patch_receiver.h"
#include "agent/io/host/storage/truncation.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/format.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define WORK_WAIT_MS 500        /* for the background work; well below the timeout of a request */
#define FOLLOW_PERIOD_US 5000   /* between two looks at the allocation of a mirror's copy */
#define FOLLOW_MS 120000        /* without a request for a proof, after which the move has ended */
#define FOLLOW_STEP_BLOCKS 2048 /* of 512 bytes; the least growth that calls for new samples */

struct copy {
    /* An uploaded file has a checksum once it has been read, and is sealed unless QEMU follows. */
    struct file_record file;
    char original[512];
    bool is_uploaded, is_patched, is_mirrored, has_old_data;
    bool has_key; /* as a patched file does */
    struct checksum_key key;
    uint64_t allocated_bytes;
    struct truncation_watch watch;
    bool is_followed; /* QEMU writes to it, on a local file system */
    int64_t blocks;   /* allocated when follow() last checked it */
};

/* The copies of one VM's latest move to this host. A list is reused, and never freed. */
struct list {
    char uuid[UUID_SIZE];
    pthread_mutex_t lock; /* guards the other members */
    pthread_cond_t work_ended;
    bool is_known;       /* false: this host has prepared no copies for the VM */
    unsigned generation; /* increases when the copies are replaced */
    msec asked_at;       /* monotonic; when a proof was last requested */
    struct copy *copies;
    size_t n;
    struct err damage; /* the first damage that was seen, which nothing repairs */

    Skein__CopyStage working; /* the stage of the background work; COPY_NONE: none runs */
    Skein__CopyStage durable; /* the stage at which that work has last ended */
    struct err unreadable;    /* why it could not open a file */
    uint64_t checked_bytes;
};

static pthread_mutex_t lists_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list **lists;
static size_t n_lists, cap_lists;
static char *directory; /* NULL: none */

/* ---- the stored lists ---- */

void copy_proof_open(const char *state_dir)
{
    pthread_mutex_lock(&lists_lock);
    free(directory);
    directory = state_dir != NULL ? xasprintf("%s/copies", state_dir) : NULL;
    pthread_mutex_unlock(&lists_lock);
}

static json_t *copy_to_json(const struct copy *c)
{
    char key[HASH_HEX_SIZE] = "";
    if (c->has_key)
        hash_hex(c->key.bytes, key);
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:b, s:b, s:b, s:b, s:b, s:I, s:I}", "key",
                     key, "path", c->file.path, "original", c->original, "identity",
                     c->file.identity, "version", c->file.version, "checksum", c->file.checksum,
                     "uploaded", c->is_uploaded, "patched", c->is_patched, "mirrored",
                     c->is_mirrored, "old_data", c->has_old_data, "header", c->watch.has_header,
                     "size", (json_int_t)c->watch.size, "allocated",
                     (json_int_t)c->allocated_bytes);
}

static void copy_from_json(const json_t *o, struct copy *c)
{
    struct file_record *f = &c->file;
    snprintf(f->path, sizeof f->path, "%s", or_empty(text_at(o, "path")));
    snprintf(f->identity, sizeof f->identity, "%s", or_empty(text_at(o, "identity")));
    snprintf(f->version, sizeof f->version, "%s", or_empty(text_at(o, "version")));
    snprintf(f->checksum, sizeof f->checksum, "%s", or_empty(text_at(o, "checksum")));
    snprintf(c->original, sizeof c->original, "%s", or_empty(text_at(o, "original")));
    c->has_key = hash_from_hex(or_empty(text_at(o, "key")), c->key.bytes);
    c->is_uploaded = json_path_is_true(o, "uploaded");
    c->is_patched = json_path_is_true(o, "patched");
    c->is_mirrored = json_path_is_true(o, "mirrored");
    c->has_old_data = json_path_is_true(o, "old_data");
    c->watch.has_header = json_path_is_true(o, "header");
    c->watch.size = (uint64_t)json_integer_value(json_object_get(o, "size"));
    c->allocated_bytes = (uint64_t)json_integer_value(json_object_get(o, "allocated"));
}

static int save(const struct list *l, struct err *err)
{
    if (directory == NULL)
        return 0;
    json_t *copies = json_array();
    for (size_t i = 0; i < l->n; i++)
        json_array_append_new(copies, copy_to_json(&l->copies[i]));
    json_t *doc = json_pack("{s:o, s:s}", "copies", copies, "damage", l->damage.msg);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT);
    _cleanup_(freep) char *path = xasprintf("%s/%s.json", directory, l->uuid);
    json_decref(doc);
    if (text == NULL)
        return err_set(err, ERR_INVALID, "cannot encode %s", path);
    if (file_make_directory(directory, 0700, err) < 0)
        return -(int)err->code;
    return file_write(path, text, strlen(text), 0600, FILE_ANY_GROUP, err);
}

static void save_or_log(const struct list *l)
{
    struct err err;
    if (save(l, &err) < 0)
        log_err(&err, "cannot store the state of the disk copies");
}

static void load(struct list *l)
{
    _cleanup_(freep) char *name = xasprintf("%s.json", l->uuid);
    json_t *doc = directory != NULL ? state_file_read(directory, name) : NULL;
    const json_t *copies = json_object_get(doc, "copies");
    l->is_known = json_is_array(copies);
    l->copies = xcalloc(json_array_size(copies) + 1, sizeof *l->copies);
    JSON_EACH (copy, copies)
        copy_from_json(copy, &l->copies[l->n++]);
    if (is_nonempty(text_at(doc, "damage")))
        err_set(&l->damage, ERR_IO, "%s", text_at(doc, "damage"));
    json_decref(doc);
}

/* Returns the VM's list with its lock held. */
static struct list *lock_list(const char *uuid)
{
    pthread_mutex_lock(&lists_lock);
    struct list *l = FIND_POINTER_BY_TEXT(lists, n_lists, uuid, uuid);
    if (l == NULL) {
        l = *ARRAY_APPEND(lists, n_lists, cap_lists, xcalloc(1, sizeof(struct list)));
        snprintf(l->uuid, sizeof l->uuid, "%s", uuid);
        pthread_mutex_init(&l->lock, NULL);
        pthread_cond_init(&l->work_ended, NULL);
        load(l);
    }
    pthread_mutex_unlock(&lists_lock);
    pthread_mutex_lock(&l->lock);
    return l;
}

/* ---- identity and truncation ---- */

struct truncation_call {
    char path[512];
    struct truncation_watch watch;
    bool is_truncated;
};

static void call_truncation_check(void *data)
{
    struct truncation_call *call = data;
    _cleanup_(closep) int fd = open(call->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    call->is_truncated = fd >= 0 && truncation_check(&call->watch, fd);
}

/* Patches may shrink the file and punch holes, and their receiver watches for other writers. */
static bool is_being_patched(const struct copy *c)
{
    return c->is_patched && c->file.checksum[0] == '\0';
}

static bool is_truncated(struct copy *c)
{
    if (is_being_patched(c))
        return false;
    _cleanup_(freep) char *mounts = probe_mounts();
    struct truncation_call call = {.watch = c->watch};
    memcpy(call.path, c->file.path, sizeof call.path);
    if (c->has_old_data)
        call.watch.n_samples = 0;
    mounts_call(or_empty(mounts), c->file.path, call_truncation_check, &call, sizeof call);
    c->watch = call.watch;
    return call.is_truncated;
}

static void note_damage(struct list *l, const struct copy *c, const char *what)
{
    if (l->damage.code != ERR_OK)
        return;
    err_set(&l->damage, ERR_IO, "the copy %s %s", c->file.path, what);
    save_or_log(l);
}

/* A thread's claim on a list, which ends when the list's copies are replaced. */
struct work {
    struct list *list;
    unsigned generation;
};

/* Requires the list's lock. */
static bool is_current(const struct work *w)
{
    return w->generation == w->list->generation;
}

/* Requires the list's lock. */
static bool start_thread(struct list *l, void *(*run)(void *work))
{
    pthread_t thread;
    struct work *w = xmemdup(&(struct work){l, l->generation}, sizeof *w);
    if (pthread_create(&thread, NULL, run, w) != 0) {
        free(w);
        return false;
    }
    pthread_detach(thread);
    return true;
}

static void follow_copy(struct list *l, struct copy *c)
{
    struct stat st;
    if (!c->is_followed || is_being_patched(c) || stat(c->file.path, &st) < 0)
        return;
    int64_t step = MAX(c->blocks / TRUNCATION_SAMPLES, (int64_t)FOLLOW_STEP_BLOCKS);
    if (st.st_blocks >= c->blocks && st.st_blocks - c->blocks < step)
        return;
    c->blocks = st.st_blocks;
    if (is_truncated(c) && file_record_state(&c->file, NULL) == FILE_INTACT)
        note_damage(l, c, "was truncated");
}

/* On a fast link, QEMU writes much between two requests, and a truncation of that part would leave
 * no trace. So the samples follow the growth of the files, and not only the requests. */
static void *follow(void *arg)
{
    _cleanup_(freep) struct work *w = arg;
    struct list *l = w->list;
    pthread_mutex_lock(&l->lock);
    while (is_current(w) && l->durable != COPY_STAGE(ARRIVED) &&
           clock_mono() - l->asked_at < FOLLOW_MS) {
        for (size_t i = 0; i < l->n && l->damage.code == ERR_OK; i++)
            follow_copy(l, &l->copies[i]);
        pthread_mutex_unlock(&l->lock);
        usleep(FOLLOW_PERIOD_US);
        pthread_mutex_lock(&l->lock);
    }
    pthread_mutex_unlock(&l->lock);
    return NULL;
}

int copy_proof_expect(const char *uuid, const struct expected_copy *copies, size_t n,
                      struct err *err)
{
    _cleanup_(freep) struct copy *fresh = xcalloc(n + 1, sizeof *fresh);
    _cleanup_(freep) char *mounts = probe_mounts();
    bool needs_following = false;
    for (size_t i = 0; i < n; i++) {
        struct copy *c = &fresh[i];
        if (file_record_init(copies[i].path, uuid, "", FILE_KIND_DISK_COPY, &c->file, err) < 0)
            return -(int)err->code;
        snprintf(c->original, sizeof c->original, "%s", copies[i].original);
        c->is_uploaded = copies[i].is_uploaded;
        c->is_patched = copies[i].is_patched;
        c->has_key = c->is_patched && patch_receiver_get_key(copies[i].path, &c->key);
        c->is_mirrored = copies[i].is_mirrored;
        c->has_old_data = copies[i].has_old_data;
        c->allocated_bytes = copies[i].allocated_bytes;
        c->watch.has_header = copies[i].has_header;
        c->is_followed = c->is_mirrored && !probe_is_shared(or_empty(mounts), c->file.path);
        needs_following = needs_following || c->is_followed;
        is_truncated(c); /* takes the first samples */
    }
    struct list *l = lock_list(uuid);
    free(l->copies);
    l->copies = TAKE_PTR(fresh);
    l->n = n;
    l->is_known = true;
    l->generation++;
    l->damage = l->unreadable = (struct err){0};
    l->working = l->durable = COPY_STAGE(NONE);
    l->checked_bytes = 0;
    l->asked_at = clock_mono();
    if (needs_following)
        start_thread(l, follow);
    int rc = save(l, err);
    pthread_mutex_unlock(&l->lock);
    return rc;
}

/* A missing file can come back, for example with its mount, so only damage is remembered. */
static void examine(struct list *l, bool has_started, Skein__CopyProof *proof)
{
    const char *lost = NULL, *silent = NULL, *written = NULL;
    for (struct copy *c = l->copies; c < l->copies + l->n; c++) {
        enum file_state state = file_record_state(&c->file, NULL);
        struct err failure;
        if (state == FILE_GONE)
            lost = c->file.path;
        else if (state == FILE_UNKNOWN)
            silent = c->file.path;
        else if (is_being_patched(c) && patch_receiver_poll(c->file.path, &failure) < 0)
            note_damage(l, c, failure.msg);
        else if (is_truncated(c) && file_record_state(&c->file, NULL) != FILE_GONE)
            note_damage(l, c, "was truncated");
        else if (state == FILE_MODIFIED && has_started)
            written = c->file.path;
        else if (state == FILE_MODIFIED)
            note_damage(l, c, "was modified after it had been verified");
    }
    if (l->damage.code != ERR_OK)
        copy_proof_refuse(proof, COPY_VERDICT(DAMAGED), "%s", l->damage.msg);
    else if (lost != NULL)
        copy_proof_refuse(proof, COPY_VERDICT(LOST),
                          "the copy %s was deleted or replaced, or its file system was unmounted",
                          lost);
    else if (silent != NULL)
        copy_proof_refuse(proof, COPY_VERDICT(PENDING), "the file system of %s does not respond",
                          silent);
    else if (written != NULL)
        copy_proof_refuse(proof, COPY_VERDICT(UNPROVEN), "the VM has already written to %s",
                          written);
}

/* ---- syncing and reading, in the background ---- */

static bool count_block(const struct checksum_block *block, void *arg)
{
    const struct work *w = arg;
    pthread_mutex_lock(&w->list->lock);
    bool is_wanted = is_current(w);
    if (is_wanted)
        w->list->checked_bytes += block->length;
    pthread_mutex_unlock(&w->list->lock);
    return is_wanted;
}

/* A new file survives a power cut only if its directory does. */
static int sync_directory(const char *path)
{
    _cleanup_(freep) char *copy = xstrdup(path);
    _cleanup_(closep) int fd = open(dirname(copy), O_RDONLY | O_CLOEXEC | O_DIRECTORY);
    return fd >= 0 && fsync(fd) < 0 && errno != EINVAL ? -1 : 0;
}

/* Syncing a logical volume also flushes the drive's cache, which closing the volume does not.
 * Returns ERR_IO if the storage has failed. */
static int sync_and_read(struct work *w, struct copy *c, struct err *err)
{
    if (is_being_patched(c)) /* without a result, the whole file is read below */
        patch_receiver_get_checksum(&c->file);
    _cleanup_(closep) int fd = open(c->file.path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return err_set(err, ERR_DENIED, "cannot open %s: %s", c->file.path, strerror(errno));
    if (fsync(fd) < 0 || sync_directory(c->file.path) < 0)
        return err_set(err, ERR_IO, "cannot be written to disk: %s", strerror(errno));
    if (!c->is_uploaded || c->file.checksum[0] != '\0')
        return 0;
    file_record_seal(&c->file);
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* read the disk, and not the page cache */
    if (checksum_compute(fd, c->has_key ? &c->key : NULL, count_block, w, c->file.checksum, err) <
        0)
        return err_wrap(err, "cannot be read");
    return 0;
}

/* The VM already uses the copy, whose data are complete, so a failure is no damage. */
static void restore_preallocation(const struct copy *c)
{
    struct err err;
    if (c->allocated_bytes == 0 || file_record_state(&c->file, NULL) != FILE_INTACT)
        return;
    if (file_attributes_allocate(c->file.path, c->allocated_bytes, &err) < 0)
        log_warn("%s", err.msg);
}

static void *run_work(void *arg)
{
    _cleanup_(freep) struct work *w = arg;
    struct list *l = w->list;
    pthread_mutex_lock(&l->lock);
    for (size_t i = 0; is_current(w) && i < l->n; i++) {
        struct err err = {0};
        struct copy copy = l->copies[i];
        bool has_arrived = l->working == COPY_STAGE(ARRIVED);
        pthread_mutex_unlock(&l->lock);
        if (has_arrived)
            restore_preallocation(&copy);
        sync_and_read(w, &copy, &err);
        if (copy.is_mirrored)
            copy.file.version[0] = '\0';
        pthread_mutex_lock(&l->lock);
        if (!is_current(w))
            break;
        if (err.code == ERR_IO) {
            note_damage(l, &copy, err.msg);
        } else if (err.code != ERR_OK) {
            l->unreadable = err;
        } else if (strcmp(copy.file.checksum, l->copies[i].file.checksum) != 0) {
            l->copies[i].file = copy.file;
            save_or_log(l);
        }
    }
    if (is_current(w)) {
        l->durable = l->working;
        l->working = COPY_STAGE(NONE);
        pthread_cond_broadcast(&l->work_ended);
    }
    pthread_mutex_unlock(&l->lock);
    return NULL;
}

static void start_work(struct list *l, Skein__CopyStage stage)
{
    if (!start_thread(l, run_work)) /* the next request tries again */
        return;
    l->working = stage;
    l->unreadable = (struct err){0};
}

static void await_work(struct list *l, Skein__CopyStage stage)
{
    msec end = clock_mono() + WORK_WAIT_MS;
    struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    if (l->working == COPY_STAGE(NONE) && l->durable < stage)
        start_work(l, stage);
    while (l->working != COPY_STAGE(NONE))
        if (pthread_cond_clockwait(&l->work_ended, &l->lock, CLOCK_MONOTONIC, &until) != 0)
            break;
}

/* ---- the proof ---- */

/* The agents carry the proof, but never learn a checksum. So they can neither forge a token, nor
 * reuse that of an earlier stage. */
static char *make_token(const char *checksum, Skein__CopyStage stage)
{
    char token[HASH_HEX_SIZE] = "";
    _cleanup_(freep) char *text = xasprintf("%d %s", (int)stage, checksum);
    if (checksum[0] != '\0')
        hash_domain_hex("skein.copy/1", text, strlen(text), token);
    return xstrdup(token);
}

static void list_copies(const struct list *l, Skein__CopyProof *proof)
{
    for (const struct copy *c = l->copies; c < l->copies + l->n; c++) {
        Skein__ProvenCopy *proven = codec_new_message(&skein__proven_copy__descriptor);
        proven->original = xstrdup(c->original);
        proven->token = make_token(c->file.checksum, proof->stage);
        ARRAY_PUSH(proof->copies, proof->n_copies, proven);
    }
}

static void prove(struct list *l, bool has_started, Skein__CopyProof *proof)
{
    if (!l->is_known) {
        copy_proof_refuse(proof, COPY_VERDICT(UNPROVEN), "it has no record of the copies");
        return;
    }
    if (proof->stage != COPY_STAGE(WRITING))
        await_work(l, proof->stage);
    CODEC_SET(proof, checked_bytes, l->checked_bytes);
    examine(l, has_started, proof); /* last, so that it covers the time of that work */
    if (proof->verdict != COPY_VERDICT(INTACT) || proof->stage == COPY_STAGE(WRITING))
        return;
    if (l->durable < proof->stage) {
        copy_proof_refuse(proof, COPY_VERDICT(PENDING), "the copies are being verified");
    } else if (l->unreadable.code != ERR_OK) {
        copy_proof_refuse(proof, COPY_VERDICT(UNPROVEN), "%s", l->unreadable.msg);
        l->durable = COPY_STAGE(NONE); /* the next request tries again */
    } else {
        list_copies(l, proof);
    }
}

Skein__CopyProof *copy_proof_make(const char *uuid, Skein__CopyStage stage, bool has_started)
{
    Skein__CopyProof *proof = codec_new_message(&skein__copy_proof__descriptor);
    CODEC_SET(proof, stage, stage);
    CODEC_SET(proof, verdict, COPY_VERDICT(INTACT));
    struct list *l = lock_list(uuid);
    l->asked_at = clock_mono();
    prove(l, has_started, proof);
    pthread_mutex_unlock(&l->lock);
    return proof;
}

bool copy_proof_has_arrived(const char *uuid)
{
    struct list *l = lock_list(uuid);
    bool has_arrived = l->durable == COPY_STAGE(ARRIVED) && l->damage.code == ERR_OK;
    pthread_mutex_unlock(&l->lock);
    return has_arrived;
}

void copy_proof_refuse(Skein__CopyProof *proof, Skein__CopyVerdict verdict, const char *fmt, ...)
{
    char text[sizeof((struct err){0}).msg];
    struct err line; /* makes it one line of UTF-8 */
    FORMAT_ARGS(text, sizeof text, fmt);
    err_set(&line, ERR_UNKNOWN, "%s", text);
    CODEC_SET(proof, verdict, verdict);
    replace_copy(&proof->reason, line.msg);
    while (proof->n_copies > 0)
        skein__proven_copy__free_unpacked(proof->copies[--proof->n_copies], NULL);
}

bool copy_proof_covers(const Skein__CopyProof *proof, const char *original, const char *checksum)
{
    _cleanup_(freep) char *token = make_token(checksum, proof->stage);
    if (proof->verdict != COPY_VERDICT(INTACT))
        return false;
    for (size_t i = 0; i < proof->n_copies; i++)
        if (text_is(proof->copies[i]->original, original))
            return text_is(proof->copies[i]->token, token);
    return false;
}
