#include "agent/core/base/approved_files.h"

#include <string.h>

#include "proto/base/cause.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

/* A line consists of one of these marks and the path. A line break also precedes the first one. */
#define DELETED 'D'
#define KEPT 'K'

char *approved_files_read(const json_t *files)
{
    struct buf b = {0};
    JSON_EACH (file, files) {
        const char *path = text_at(file, "path");
        if (path == NULL || strchr(path, '\n') != NULL)
            continue;
        buf_addf(&b, "%s%c%s\n", b.len == 0 ? "\n" : "",
                 json_path_is_true(file, "deleted") ? DELETED : KEPT, path);
    }
    return b.data;
}

static bool has_line(const char *files, char mark, const char *path)
{
    _cleanup_(freep) char *line = xasprintf("\n%c%s\n", mark, path);
    return strchr(path, '\n') == NULL && strstr(or_empty(files), line) != NULL;
}

bool approved_files_may_delete(const char *files, const char *path)
{
    return has_line(files, DELETED, path);
}

int approved_files_check(const char *files, const char *vm, const char *path, struct err *err)
{
    if (has_line(files, DELETED, path) || has_line(files, KEPT, path))
        return 0;
    return err_set_cause(err, ERR_CONFLICT, CAUSE_NO_LONGER_VALID,
                         "the disks or media of VM %s have changed: the plan does not list %s, so "
                         "a new plan is needed",
                         vm, path);
}

char *approved_files_next(const char **cursor)
{
    if (*cursor == NULL || (*cursor)[1] == '\0')
        return NULL;
    const char *path = *cursor + 2;
    *cursor = strchr(path, '\n');
    return xasprintf("%.*s", (int)(*cursor - path), path);
}
