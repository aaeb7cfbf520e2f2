#include "planner/worker/policy_file.h"

#include <unistd.h>

#include "planner/core/model/bundle.h"
#include "planner/core/model/shipped.h"
#include "proto/base/file_read.h"
#include "proto/base/util.h"

struct module_search {
    const char *policy_path;
    size_t max;
};

static int read_module(const void *ctx, const char *name, char **ret, struct err *err)
{
    const struct module_search *search = ctx;
    const char *slash = strrchr(search->policy_path, '/');
    int directory_len = slash != NULL ? (int)(slash + 1 - search->policy_path) : 0;
    char file[BUNDLE_PATH_SIZE];
    bundle_module_path(name, file);
    _cleanup_(freep) char *path = xasprintf("%.*s%s", directory_len, search->policy_path, file);
    _cleanup_(freep) char *source = NULL;
    struct err failure;
    size_t len;
    if (file_read_text(path, search->max, &source, &len, &failure) == 0) {
        if (strlen(source) != len)
            return err_set(err, ERR_POLICY, "%s is not Lua source code", path);
        *ret = TAKE_PTR(source);
        return 0;
    }
    /* The path also fails to exist if the directory has a file named skein, such as the program. */
    const char *shipped = access(path, F_OK) < 0 ? shipped_module(name, &len) : NULL;
    if (shipped == NULL)
        return err_set(err, ERR_POLICY, "%s", failure.msg);
    *ret = xasprintf("%.*s", (int)len, shipped);
    return 0;
}

int policy_file_read(const char *path, size_t max, char **ret, size_t *ret_len, struct err *err)
{
    const struct module_search search = {path, max};
    _cleanup_(freep) char *text = NULL, *bundle = NULL;
    size_t len;
    int rc = file_read_text(path, max, &text, &len, err);
    if (rc == 0)
        rc = bundle_make(text, len, path, read_module, &search, &bundle, &len, err);
    if (rc < 0)
        return rc;
    if (len > max)
        return err_set(err, ERR_LIMIT, "%s and its modules have %zu bytes, but the limit is %zu",
                       path, len, max);
    *ret = TAKE_PTR(bundle);
    *ret_len = len;
    return 0;
}
