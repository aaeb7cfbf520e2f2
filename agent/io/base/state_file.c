#include "agent/io/base/state_file.h"

#include <unistd.h>

#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define DOC_MAX ((size_t)4 << 20) /* bytes; ten thousand hosts have one million */

json_t *state_file_read(const char *directory, const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name), *text = NULL;
    struct err err;
    size_t len;
    json_t *doc = NULL;
    int rc = file_read(path, DOC_MAX, &text, &len, &err);
    if (rc == -ERR_NOT_FOUND)
        return NULL;
    if (rc == 0)
        rc = canon_parse(text, len, path, &doc, &err);
    if (rc < 0)
        log_err(&err, "%s", name);
    return doc;
}

void state_file_write(const char *directory, const char *name, const json_t *doc)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name), *text = NULL;
    struct err err;
    size_t len;
    int rc = canon_dump(doc, &text, &len, &err);
    if (rc == 0)
        rc = file_write_unsynced(path, text, len, 0600, &err);
    if (rc < 0)
        log_err(&err, "%s", name);
}

char *state_file_get_agent_dir(const char *host_dir)
{
    _cleanup_(freep) char *path = xasprintf("%s/" STATE_AGENT_DIRECTORY, host_dir);
    return access(path, F_OK) == 0 ? TAKE_PTR(path) : xstrdup(host_dir);
}

char *state_file_get_backup_dir(const char *host_dir)
{
    size_t len = strlen(host_dir);
    while (len > 1 && host_dir[len - 1] == '/')
        len--;
    return xasprintf("%.*s-backups", (int)len, host_dir);
}
