#include "agent/io/store/file_identity.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/util.h"
#include "tls/pki/file.h"

#define SUFFIX ".identity"
#define TEXT_MAX 128

/* Returns NULL if the file is missing, or if its file system keeps no birth times. The device
 * number can change with every boot, and so can the inode number on some file systems. */
static char *describe(const char *path)
{
    struct statx st;
    if (statx(AT_FDCWD, path, 0, STATX_BTIME, &st) < 0 || (st.stx_mask & STATX_BTIME) == 0)
        return NULL;
    return xasprintf("%lld.%09u\n", (long long)st.stx_btime.tv_sec, st.stx_btime.tv_nsec);
}

int file_identity_check(const char *path, struct err *err)
{
    _cleanup_(freep) char *record = xasprintf("%s" SUFFIX, path), *recorded = NULL;
    _cleanup_(freep) char *actual = describe(path);
    if (actual == NULL) {
        unlink(record); /* it says nothing about a new database */
        return 0;
    }
    if (file_read(record, TEXT_MAX, &recorded, NULL, NULL) < 0 || strcmp(recorded, actual) == 0)
        return 0;
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    return err_set(err, ERR_CONFLICT,
                   "%s is a copy, which may lack votes that the other voters rely on; if it comes "
                   "from a backup, move %s* out of that directory; if you have copied it after the "
                   "agent last stopped, delete %s" SUFFIX "; then start the agent",
                   path, name, name);
}

int file_identity_record(const char *path, struct err *err)
{
    _cleanup_(freep) char *record = xasprintf("%s" SUFFIX, path), *actual = describe(path);
    if (actual == NULL || file_exists(record))
        return 0;
    return file_write(record, actual, strlen(actual), FILE_KEY_MODE, FILE_ANY_GROUP, err);
}
