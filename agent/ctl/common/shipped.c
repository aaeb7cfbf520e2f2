#include "agent/ctl/common/shipped.h"

#include "agent/ctl/common/plan_args.h"
#include "planner/worker/policy_file.h"
#include "proto/base/installed.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

int policy_source_read(const char *path, char **ret, size_t *ret_len, struct err *err)
{
    if (strchr(path, '/') != NULL || file_exists(path))
        return policy_file_read(path, POLICY_MAX, ret, ret_len, err);
    _cleanup_(freep) char *name =
        xasprintf("share/skein/policies/%s%s", path, strchr(path, '.') == NULL ? ".lua" : "");
    _cleanup_(freep) char *installed = installed_path(name);
    const char *source = installed == NULL ? shipped_policy(path, ret_len) : NULL;
    if (source == NULL)
        return policy_file_read(installed != NULL ? installed : path, POLICY_MAX, ret, ret_len,
                                err);
    *ret = xasprintf("%.*s", (int)*ret_len, source);
    return 0;
}
