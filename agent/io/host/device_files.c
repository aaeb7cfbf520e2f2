#include "agent/io/host/device_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

size_t device_files_list_hosts(const char *directory, char ***ret)
{
    char **hosts = NULL;
    size_t n = 0, cap_hosts = 0;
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
    *ret = hosts;
    return n;
}

static uint64_t version_of(const struct stat *st)
{
    return (uint64_t)st->st_ctim.tv_sec * 1000000000u + (uint64_t)st->st_ctim.tv_nsec;
}

uint64_t device_files_get_version(const char *directory, const char *host)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s" FENCE_FILE_SUFFIX, directory, host);
    struct stat st;
    return stat(path, &st) == 0 ? version_of(&st) : 0;
}

int device_files_load(const char *directory, const char *host, struct fence_devices *ret,
                      uint64_t *ret_version, struct err *err)
{
    struct stat st;
    _cleanup_(freep) char *text = NULL;
    if (!fence_name_is_valid(host))
        return err_set(err, ERR_INVALID, "\"%s\" is not a valid host name", host);
    _cleanup_(freep) char *path = xasprintf("%s/%s" FENCE_FILE_SUFFIX, directory, host);
    if (stat(path, &st) < 0)
        return err_set(err, ERR_NOT_FOUND, "%s: %m", path);
    *ret_version = version_of(&st);
    if ((st.st_uid != 0 && st.st_uid != geteuid()) || (st.st_mode & 077) != 0)
        return err_set(err, ERR_DENIED,
                       "%s holds credentials, so it must belong to root and have mode 600", path);
    if (file_read_text(path, FENCE_FILE_MAX, &text, NULL, err) < 0)
        return -(int)err->code;
    return fence_devices_parse(text, ret, err) < 0 ? err_wrap(err, "%s", path) : 0;
}

int device_files_load_bmc(const char *directory, const char *host, struct bmc_record *ret,
                          struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    uint64_t version;
    if (device_files_load(directory, host, &devices, &version, err) < 0)
        return -(int)err->code;
    const struct fence_device *device = bmc_find_device(&devices);
    if (device == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s has no BMC for %s", directory, host);
    *ret = bmc_record_from_device(device);
    return 0;
}
