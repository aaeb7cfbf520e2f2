/* schemes.c - the hypervisors that the agent can open, and the work that only the agent does for
 * them. */

#include "agent/io/hypervisor/hypervisor.h"
#include "agent/io/hypervisor/job_judge.h"
#include "agent/io/hypervisor/none.h"
#include "agent/io/hypervisor/pods/local.h"
#include "agent/io/hypervisor/sim.h"
#include "agent/io/managers/drivers.h"

static const struct {
    const char *scheme;
    const struct hypervisor_ops *ops; /* NULL: of LIBVIRT_MODULE */
} implementations[] = {
    {"libvirt", NULL}, {"sim", &hypervisor_sim_ops}, {"kubevirt", &hypervisor_kubevirt_ops}};

/* Returns the index of the URI's implementation, or an error. */
static int find_scheme(const char *uri, struct err *err)
{
    for (size_t i = 0; i < ARRAY_SIZE(implementations); i++) {
        const char *scheme = implementations[i].scheme;
        size_t n = strlen(scheme);
        if (strncmp(uri, scheme, n) != 0 || uri[n] != ':')
            continue;
        if (uri[n + 1] == '\0')
            return err_set(err, ERR_INVALID, "hypervisor \"%s\": nothing follows \"%s:\"", uri,
                           scheme);
        return (int)i;
    }
    _cleanup_(buf_done) struct buf known = {0};
    for (size_t i = 0; i < ARRAY_SIZE(implementations); i++)
        buf_addf(&known, "%s\"%s:...\"", i > 0 ? ", " : "", implementations[i].scheme);
    return err_set(err, ERR_INVALID,
                   "hypervisor \"%s\": unknown scheme; known: %s, or \"none\" on a witness", uri,
                   known.data);
}

int hypervisor_check_uri(const char *uri, struct err *err)
{
    if (strcmp(uri, HYPERVISOR_NONE) == 0 || find_scheme(uri, err) >= 0)
        return 0;
    return -ERR_INVALID;
}

static int find_ops(const char *uri, const struct hypervisor_ops **ret, struct err *err)
{
    if (strcmp(uri, HYPERVISOR_NONE) == 0) {
        *ret = &hypervisor_none_ops;
        return 0;
    }
    int i = find_scheme(uri, err);
    if (i < 0)
        return i;
    if (implementations[i].ops == NULL)
        return hypervisor_load_libvirt(ret, err);
    *ret = implementations[i].ops;
    return 0;
}

static int call_outside(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    if (job->kind == HV_ASK)
        return hooks_ask(hv->hooks, job->questions != NULL ? job->questions : "[]", &ret->err);
    if (hv->manager == NULL)
        return err_set(&ret->err, ERR_UNSUPPORTED, "this host has no credentials for the manager");
    return manager_driver_call(hv->manager, job->call, ret);
}

const struct hypervisor_program hypervisor_in_agent = {
    .find_ops = find_ops, .judge = job_judge_pair, .call_outside = call_outside};

int hypervisor_open(const struct hypervisor_conf *conf, struct hypervisor **ret, struct err *err)
{
    return hypervisor_open_in(&hypervisor_in_agent, conf, ret, err);
}
