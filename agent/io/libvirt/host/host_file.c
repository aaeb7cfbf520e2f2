#include "agent/io/libvirt/host/host_file.h"

#include <libxml/entities.h>
#include <stdio.h>
#include <time.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"

/* libvirt allows one pool per directory. Concurrent migrations to a host therefore share the
 * transient pool, and one may remove it while another uses it. An open stream is not affected. */
#define ATTEMPTS 5
#define RETRY_NS 200000000

enum file_action { FILE_FIND, FILE_MEASURE, FILE_CREATE, FILE_READ, FILE_WRITE, FILE_DELETE };

struct host_file {
    const char *path;
    bool exists;                  /* before the action */
    uint64_t size;                /* for FILE_CREATE, and from FILE_MEASURE */
    const char *permissions;      /* for FILE_CREATE: the XML element */
    struct host_file_range range; /* for FILE_READ and FILE_WRITE ... */
    virStreamPtr stream;          /* ... and their result */
};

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
    _cleanup_(freep) char *name = xasprintf(HOST_FILE_POOL_PREFIX "%.8s", hex);
    pool = virStoragePoolLookupByName(conn, name);
    if (pool != NULL)
        return pool;
    /* The lookup ignores a stopped pool, which still forbids a second pool with the same path.
     * libvirt compares paths as text, so "/." leaves an admin's stopped pool alone. */
    _xml_text_ path = escaped(directory);
    _cleanup_(freep) char *xml = xasprintf(
        "<pool type='dir'><name>%s</name><target><path>%s/.</path></target></pool>", name, path);
    return virStoragePoolCreateXML(conn, xml, 0);
}

/* Also removes a transient pool that an interrupted agent has left. */
static void close_pool(virStoragePoolPtr pool)
{
    if (starts_with(virStoragePoolGetName(pool), HOST_FILE_POOL_PREFIX))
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
                  text, (unsigned long long)f->size, f->permissions);
    return virStorageVolCreateXML(pool, xml, 0);
}

static int measure(virStorageVolPtr volume, struct host_file *f, struct err *err)
{
    virStorageVolInfo info;
    if (virStorageVolGetInfoFlags(volume, &info, VIR_STORAGE_VOL_GET_PHYSICAL) < 0)
        return libvirt_error(err, "cannot read the size of %s", f->path);
    f->size = info.allocation;
    return 0;
}

static int start_stream(virStorageVolPtr volume, virStreamPtr stream, enum file_action action,
                        struct host_file_range range)
{
    if (action == FILE_WRITE)
        return virStorageVolUpload(volume, stream, range.offset, range.length,
                                   range.is_sparse ? VIR_STORAGE_VOL_UPLOAD_SPARSE_STREAM : 0);
    return virStorageVolDownload(volume, stream, range.offset, range.length,
                                 range.is_sparse ? VIR_STORAGE_VOL_DOWNLOAD_SPARSE_STREAM : 0);
}

static int use_volume(virStorageVolPtr volume, enum file_action action, struct host_file *f,
                      struct err *err)
{
    if (action == FILE_FIND || action == FILE_CREATE)
        return 0;
    if (action == FILE_MEASURE)
        return measure(volume, f, err);
    if (action == FILE_DELETE)
        return virStorageVolDelete(volume, 0) < 0 ? libvirt_error(err, "cannot delete %s", f->path)
                                                  : 0;
    virStreamPtr stream = virStreamNew(virStorageVolGetConnect(volume), 0);
    if (stream != NULL && start_stream(volume, stream, action, f->range) == 0) {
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
    bool opens = action == FILE_READ || action == FILE_WRITE;
    /* A copy opens its file many times, and a stream fails by itself if the file is gone. */
    _cleanup_volume_ virStorageVolPtr volume = opens ? virStorageVolLookupByName(pool, name) : NULL;
    if (volume == NULL && pool_find_volume(pool, name, &volume, err) < 0)
        return -(int)err->code;
    if (volume == NULL && opens)
        return err_set(err, ERR_HYPERVISOR, "cannot open %s: the file does not exist", f->path);
    f->exists = volume != NULL;
    if (!f->exists && action != FILE_CREATE)
        return 0;
    if (!f->exists && (volume = create_volume(pool, name, f)) == NULL)
        return libvirt_error(err, "cannot create %s", f->path);
    *created = *created || !f->exists;
    if (action == FILE_CREATE && !*created)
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
        /* A refresh has done its own waiting. */
        bool is_final = failure.code == ERR_INCOMPATIBLE || failure.code == ERR_UNAVAILABLE;
        if (attempt == ATTEMPTS || is_final) {
            *err = failure;
            return rc;
        }
        nanosleep(&(struct timespec){.tv_nsec = (long)RETRY_NS * attempt}, NULL);
    }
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

int host_file_get_size(virConnectPtr conn, const char *path, uint64_t *ret, struct err *err)
{
    struct host_file f = {.path = path};
    if (perform(conn, FILE_MEASURE, &f, err) < 0)
        return -(int)err->code;
    *ret = f.size;
    return f.exists;
}

int host_file_create(virConnectPtr conn, const char *path, uint64_t size, const char *permissions,
                     struct err *err)
{
    struct host_file f = {.path = path, .size = size, .permissions = permissions};
    return perform(conn, FILE_CREATE, &f, err);
}

int host_file_open_for_reading(virConnectPtr conn, const char *path, struct host_file_range range,
                               virStreamPtr *ret, struct err *err)
{
    struct host_file f = {.path = path, .range = range};
    int rc = perform(conn, FILE_READ, &f, err);
    *ret = f.stream;
    return rc;
}

int host_file_open_for_writing(virConnectPtr conn, const char *path, struct host_file_range range,
                               virStreamPtr *ret, struct err *err)
{
    struct host_file f = {.path = path, .range = range};
    int rc = perform(conn, FILE_WRITE, &f, err);
    *ret = f.stream;
    return rc;
}
