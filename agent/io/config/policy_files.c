#include "agent/io/config/policy_files.h"

#include "agent/core/orders/admin.h"
#include "agent/core/orders/library.h"
#include "planner/core/model/shipped.h"
#include "planner/worker/policy_file.h"
#include "planner/worker/worker.h"
#include "proto/base/log.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

static int read_one(const struct config *config, const char *name, struct node_policy *ret,
                    struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s.lua", config->policies_directory, name);
    struct node_policy p = {0};
    int rc = policy_file_read(path, LIBRARY_SOURCE_MAX, &p.source, &p.source_len, err);
    if (rc < 0)
        return rc;
    p.name = xstrdup(name);
    *ret = p;
    return 0;
}

struct node_policy *policy_files_read(const struct config *config, size_t *ret_n)
{
    struct node_policy *all = xcalloc(config->n_policies_active + 1, sizeof *all);
    bool drains = false;
    struct err err;
    size_t n = 0;
    for (size_t i = 0; i < config->n_policies_active; i++) {
        drains = drains || strcmp(config->policies_active[i], ADMIN_DRAIN_POLICY) == 0;
        if (read_one(config, config->policies_active[i], &all[n], &err) == 0)
            n++;
        else
            log_err(&err, "policies.active");
    }
    if (!drains && read_one(config, ADMIN_DRAIN_POLICY, &all[n], &err) == 0)
        n++;
    for (size_t i = 0; i < n; i++)
        all[i].source = shipped_source_share(all[i].source, all[i].source_len);
    *ret_n = n;
    return all;
}

void policy_files_free(struct node_policy *policies, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        free(policies[i].name);
        shipped_source_free(policies[i].source);
    }
    free(policies);
}

/* Loads the policy with the parameters that policies.params gives it, if there are any. */
static int check_params(const struct config *config, const struct node_policy *policy,
                        struct err *err)
{
    const json_t *item = json_find_object_by_string(config->policies_params, "name", policy->name);
    if (item == NULL)
        return 0;
    _cleanup_(freep) char *params = json_dumps(json_object_get(item, "params"), JSON_COMPACT);
    _cleanup_(worker_result_done) struct worker_result result = {0};
    const struct worker_request request = {.task = WORKER_CHECK,
                                           .policy = policy->source,
                                           .policy_len = policy->source_len,
                                           .policy_name = policy->name,
                                           .params = params};
    return worker_run(&request, &result, err) < 0 ? err_wrap(err, "policies.params") : 0;
}

int policy_files_check(const struct config *config, struct err *err)
{
    for (size_t i = 0; i < config->n_policies_active; i++) {
        struct node_policy one = {0};
        if (read_one(config, config->policies_active[i], &one, err) < 0)
            return -(int)err->code;
        int rc = check_params(config, &one, err);
        free(one.name);
        free(one.source);
        if (rc < 0)
            return rc;
    }
    return 0;
}
