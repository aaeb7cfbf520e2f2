#include "agent/io/libvirt/host/host_file.h"

#include <errno.h>
#include <libxml/entities.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "proto/base/hash.h"

#define POOL_PREFIX "skein-transfer-"
#define CHUNK_BYTES 262120 /* the largest stream message that every libvirt accepts */

/* libvirt allows one pool per directory. Concurrent migrations to a host therefore share the
 * transient pool, and one may remove it while another uses it. An open stream is not affected. */
#define ATTEMPTS 5
#define RETRY_NS 200000000

enum file_action { FILE_FIND, FILE_DOWNLOAD, FILE_UPLOAD, FILE_FILL, FILE_DELETE };

struct host_file {
    const char *path;
    bool exists;             /* before the action */
    unsigned long long size; /* FILE_UPLOAD */
    virStreamPtr stream; /* open after FILE_UPLOAD, and after FILE_DOWNLOAD if the file exists */
    const char *permissions; /* the XML element for a file that the action creates */
    FILE *local;
    bool is_sparse; /* zeros are sent as holes */
};

static void host_file_close(struct host_file *f)
{
    if (f->stream != NULL) {
        virStreamAbort(f->stream);
        virStreamFree(f->stream);
    }
    if (f->local != NULL)
        fclose(f->local);
}

static char *escaped(const char *text)
{
    return (char *)xmlEncodeSpecialChars(NULL, (const xmlChar *)text);
}

static virStoragePoolPtr open_pool(virConnectPtr conn, const char *directory)
{
    char hex[HASH_HEX_SIZE];
    virStoragePoolPtr pool = virStoragePoolLookupByTargetPath(conn, directory);
    if (pool != NULL)
        return pool;
    hash_sha256_hex(directory, strlen(directory), hex);
    _xml_text_ path = escaped(directory);
    _cleanup_(freep) char *xml = xasprintf("<pool type='dir'><name>" POOL_PREFIX
                                           "%.8s</name><target><path>%s</path></target></pool>",
                                           hex, path);
    return virStoragePoolCreateXML(conn, xml, 0);
}

/* Also removes a transient pool that an interrupted agent has left. */
static void close_pool(virStoragePoolPtr pool)
{
    if (strncmp(virStoragePoolGetName(pool), POOL_PREFIX, strlen(POOL_PREFIX)) == 0)
        virStoragePoolDestroy(pool);
    virStoragePoolFree(pool);
}

static virStorageVolPtr create_volume(virStoragePoolPtr pool, const char *name,
                                      const struct host_file *f)
{
    _xml_text_ text = escaped(name);
    _cleanup_(freep) char *xml =
        xasprintf("<volume><name>%s</name><capacity>%llu</capacity><allocation>0</allocation>"
                  "<target><format type='raw'/>%s</target></volume>",
                  text, f->size, f->permissions);
    return virStorageVolCreateXML(pool, xml, 0);
}

/* Returns 1 if the volume is empty, and 0 if it has the size of the local file. */
static int check_empty(virStorageVolPtr volume, const struct host_file *f, struct err *err)
{
    virStorageVolInfo info;
    if (virStorageVolGetInfoFlags(volume, &info, VIR_STORAGE_VOL_GET_PHYSICAL) < 0)
        return libvirt_error(err, "cannot read the size of %s", f->path);
    if (info.allocation != 0 && info.allocation != f->size)
        return err_set_cause(err, ERR_INCOMPATIBLE, "FILE_DIFFERS",
                             "FILE_DIFFERS: %s has a different size on the destination", f->path);
    return info.allocation == 0;
}

static int use_volume(virStorageVolPtr volume, enum file_action action, struct host_file *f,
                      struct err *err)
{
    if (action == FILE_FIND)
        return 0;
    if (action == FILE_DELETE)
        return virStorageVolDelete(volume, 0) < 0 ? libvirt_error(err, "cannot delete %s", f->path)
                                                  : 0;
    int empty = action == FILE_FILL ? check_empty(volume, f, err) : 1;
    if (empty <= 0)
        return empty;
    virStreamPtr stream = virStreamNew(virStorageVolGetConnect(volume), 0);
    unsigned flags = f->is_sparse ? VIR_STORAGE_VOL_UPLOAD_SPARSE_STREAM : 0;
    if (stream != NULL &&
        (action != FILE_DOWNLOAD ? virStorageVolUpload(volume, stream, 0, f->size, flags)
                                 : virStorageVolDownload(volume, stream, 0, 0, 0)) == 0) {
        f->stream = stream;
        return 0;
    }
    int rc = libvirt_error(err, "cannot open %s", f->path);
    if (stream != NULL)
        virStreamFree(stream);
    return rc;
}

/* *created: an earlier attempt has created the file. */
static int use_pool(virStoragePoolPtr pool, enum file_action action, struct host_file *f,
                    bool *created, struct err *err)
{
    const char *name = strrchr(f->path, '/') + 1;
    if (virStoragePoolRefresh(pool, 0) < 0)
        return libvirt_error(err, "cannot read the directory of %s", f->path);
    _cleanup_volume_ virStorageVolPtr volume = virStorageVolLookupByName(pool, name);
    if (volume == NULL && virGetLastErrorCode() != VIR_ERR_NO_STORAGE_VOL)
        return libvirt_error(err, "cannot look up %s", f->path);
    f->exists = volume != NULL;
    if (!f->exists && action != FILE_UPLOAD)
        return 0;
    if (!f->exists && (volume = create_volume(pool, name, f)) == NULL)
        return libvirt_error(err, "cannot create %s", f->path);
    *created = *created || !f->exists;
    if (action == FILE_UPLOAD && !*created)
        return err_set(err, ERR_INCOMPATIBLE, "%s already exists", f->path);
    return use_volume(volume, action, f, err);
}

static char *directory_of(const char *path)
{
    return xasprintf("%.*s", (int)MAX(strrchr(path, '/') - path, 1), path);
}

static int perform(virConnectPtr conn, enum file_action action, struct host_file *f,
                   struct err *err)
{
    if (f->path[0] != '/')
        return err_set(err, ERR_INVALID, "\"%s\" is not an absolute path", f->path);
    _cleanup_(freep) char *directory = directory_of(f->path);
    bool created = false;
    for (int attempt = 1;; attempt++) {
        struct err failure = {0};
        virStoragePoolPtr pool = open_pool(conn, directory);
        int rc = pool != NULL ? use_pool(pool, action, f, &created, &failure)
                              : libvirt_error(&failure, "cannot open directory %s", directory);
        if (pool != NULL)
            close_pool(pool);
        if (rc == 0)
            return 0;
        if (attempt == ATTEMPTS || failure.code == ERR_INCOMPATIBLE) {
            *err = failure;
            return rc;
        }
        nanosleep(&(struct timespec){.tv_nsec = (long)RETRY_NS * attempt}, NULL);
    }
}

static int open_local(struct host_file *f, struct err *err)
{
    struct stat st;
    f->local = fopen(f->path, "re");
    if (f->local == NULL || fstat(fileno(f->local), &st) < 0)
        return err_set(err, ERR_IO, "cannot read %s: %s", f->path, strerror(errno));
    f->size = (unsigned long long)st.st_size;
    return 0;
}

static int finish_stream(struct host_file *f, struct err *err)
{
    int rc = virStreamFinish(f->stream) < 0 ? libvirt_error(err, "cannot close %s", f->path) : 0;
    virStreamFree(TAKE_PTR(f->stream));
    return rc;
}

int host_file_exists(virConnectPtr conn, const char *path, struct err *err)
{
    struct host_file f = {.path = path};
    int rc = perform(conn, FILE_FIND, &f, err);
    return rc < 0 ? rc : f.exists;
}

int host_file_delete(virConnectPtr conn, const char *path, struct err *err)
{
    return perform(conn, FILE_DELETE, &(struct host_file){.path = path}, err);
}

int host_file_compare(virConnectPtr conn, const char *path, enum host_file_state *ret,
                      struct err *err)
{
    _cleanup_(host_file_close) struct host_file f = {.path = path};
    if (open_local(&f, err) < 0 || perform(conn, FILE_DOWNLOAD, &f, err) < 0)
        return -(int)err->code;
    *ret = HOST_FILE_ABSENT;
    if (!f.exists)
        return 0;
    _cleanup_(freep) char *theirs = xmalloc(CHUNK_BYTES);
    _cleanup_(freep) char *ours = xmalloc(CHUNK_BYTES);
    bool equal = true;
    for (int n; (n = virStreamRecv(f.stream, theirs, CHUNK_BYTES)) != 0;) {
        if (n < 0)
            return libvirt_error(err, "cannot read %s", path);
        equal = equal && fread(ours, 1, (size_t)n, f.local) == (size_t)n &&
                memcmp(ours, theirs, (size_t)n) == 0;
    }
    *ret = equal && fgetc(f.local) == EOF ? HOST_FILE_EQUAL : HOST_FILE_DIFFERENT;
    return finish_stream(&f, err);
}

static int send_chunk(const struct host_file *f, const char *chunk, size_t size)
{
    bool is_zero = chunk[0] == 0 && memcmp(chunk, chunk + 1, size - 1) == 0;
    if (f->is_sparse && is_zero)
        return virStreamSendHole(f->stream, (long long)size, 0);
    for (size_t sent = 0; sent < size;) {
        int accepted = virStreamSend(f->stream, chunk + sent, size - sent);
        if (accepted <= 0)
            return -1;
        sent += (size_t)accepted;
    }
    return 0;
}

static void set_progress(struct libvirt *lv, const char *uuid, uint64_t size, uint64_t left)
{
    pthread_mutex_lock(&lv->lock);
    for (struct libvirt_move *m = lv->moves; m != NULL; m = m->next) {
        if (strcmp(m->uuid, uuid) != 0)
            continue;
        m->file_bytes = size;
        m->file_bytes_left = left;
    }
    pthread_mutex_unlock(&lv->lock);
}

void host_file_get_progress(struct libvirt *lv, const char *uuid, struct hv_progress *ret)
{
    pthread_mutex_lock(&lv->lock);
    for (const struct libvirt_move *m = lv->moves; m != NULL; m = m->next) {
        if (strcmp(m->uuid, uuid) != 0 || m->file_bytes_left == 0)
            continue;
        ret->total_mib = m->file_bytes >> 20;
        ret->remaining_mib = m->file_bytes_left >> 20;
        ret->transferred_mib = ret->total_mib - ret->remaining_mib;
    }
    pthread_mutex_unlock(&lv->lock);
}

static int send_contents(struct libvirt *lv, const char *uuid, struct host_file *f, struct err *err)
{
    _cleanup_(freep) char *chunk = xmalloc(CHUNK_BYTES);
    for (unsigned long long left = f->size; left > 0;) {
        size_t n = fread(chunk, 1, (size_t)MIN(left, (unsigned long long)CHUNK_BYTES), f->local);
        if (n == 0)
            return err_set(err, ERR_IO, "cannot read the whole file %s", f->path);
        if (libvirt_is_cancelled(lv, uuid))
            return err_set(err, ERR_CANCELLED, "the copy of %s was cancelled", f->path);
        if (send_chunk(f, chunk, n) < 0)
            return libvirt_error(err, "cannot write %s", f->path);
        left -= n;
        set_progress(lv, uuid, f->size, left);
    }
    return finish_stream(f, err);
}

int host_file_upload(struct libvirt *lv, const char *uuid, virConnectPtr conn, const char *path,
                     bool replace, struct err *err)
{
    _cleanup_call_ struct libvirt_call here = {0};
    _cleanup_(freep) char *permissions = NULL;
    if (libvirt_begin(lv, &here, err) < 0 ||
        likeness_remote_permissions_xml(path, here.conn, conn, &permissions, err) < 0)
        return -(int)err->code;
    _cleanup_(host_file_close) struct host_file f = {.path = path, .permissions = permissions};
    /* The local file is opened first: its contents survive even if both paths are one file. */
    if (open_local(&f, err) < 0 || (replace && host_file_delete(conn, path, err) < 0) ||
        perform(conn, FILE_UPLOAD, &f, err) < 0)
        return -(int)err->code;
    return send_contents(lv, uuid, &f, err);
}

int host_file_upload_if_remote_is_empty(struct libvirt *lv, const char *uuid, virConnectPtr conn,
                                        const char *path, struct err *err)
{
    _cleanup_(host_file_close) struct host_file f = {.path = path, .is_sparse = true};
    _cleanup_(freep) char *directory = directory_of(path);
    enum host_file_state state;
    _cleanup_pool_ virStoragePoolPtr pool = virStoragePoolLookupByTargetPath(conn, directory);
    if (pool == NULL && virGetLastErrorCode() == VIR_ERR_NO_STORAGE_POOL)
        return 0;
    if (open_local(&f, err) < 0 || perform(conn, FILE_FILL, &f, err) < 0)
        return -(int)err->code;
    if (f.stream == NULL)
        return 0;
    if (send_contents(lv, uuid, &f, err) < 0 || host_file_compare(conn, path, &state, err) < 0)
        return -(int)err->code;
    if (state != HOST_FILE_EQUAL)
        return err_set(err, ERR_IO, "the copy of %s differs from the original", path);
    return 1;
}
