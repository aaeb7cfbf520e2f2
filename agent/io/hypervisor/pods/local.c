/* local.c - a node of KubeVirt's as a hypervisor that only observes: it reads its cgroups, and
 * needs no token. Nothing here waits for another process, so one lock guards it all. */
#include <pthread.h>

#include "agent/io/hypervisor/pods/local.h"
#include "agent/io/hypervisor/pods/residents.h"
#include "proto/base/clock.h"
#include "proto/codec.h"

struct local {
    struct hypervisor base;
    char *root;
    struct sensors *sensors;
    pthread_mutex_t lock;       /* of what follows, up to told_lock */
    struct cgroup_node node;    /* as last read */
    struct residents residents; /* likewise */
    struct cpu_rate rate;       /* of all pods */
    pthread_mutex_t told_lock;  /* of the rest: the agent's loop does not wait for a reading */
    Skein__ManagerFacts *facts; /* NULL: not told yet */
    hypervisor_changed changed;
    void *changed_arg;
};

static int local_open(const struct hypervisor_conf *conf, const char *rest, struct hypervisor **ret,
                      struct err *err)
{
    if (rest[0] != '/')
        return err_set(err, ERR_INVALID,
                       "hypervisor \"%s\": expected the path of the node's cgroups, as in "
                       "\"kubevirt:/sys/fs/cgroup\"",
                       conf->uri);
    struct local *l = xcalloc(1, sizeof *l);
    l->base.ops = &hypervisor_kubevirt_ops;
    l->root = xstrdup(rest);
    l->sensors = conf->sensors;
    pthread_mutex_init(&l->lock, NULL);
    pthread_mutex_init(&l->told_lock, NULL);
    *ret = &l->base;
    return 0;
}

static void local_close(struct hypervisor *hv)
{
    struct local *l = (struct local *)hv;
    skein__manager_facts__free_unpacked(l->facts, NULL);
    residents_done(&l->residents);
    cgroup_node_done(&l->node);
    sensors_close(l->sensors);
    pthread_mutex_destroy(&l->lock);
    pthread_mutex_destroy(&l->told_lock);
    free(l->root);
    free(l);
}

static void local_watch(struct hypervisor *hv, hypervisor_changed changed, void *arg)
{
    struct local *l = (struct local *)hv;
    pthread_mutex_lock(&l->told_lock);
    l->changed = changed;
    l->changed_arg = arg;
    pthread_mutex_unlock(&l->told_lock);
}

static void local_told(struct hypervisor *hv, const Skein__ManagerFacts *facts)
{
    struct local *l = (struct local *)hv;
    pthread_mutex_lock(&l->told_lock);
    skein__manager_facts__free_unpacked(l->facts, NULL);
    l->facts = CODEC_COPY(facts);
    if (l->changed != NULL)
        l->changed(l->changed_arg);
    pthread_mutex_unlock(&l->told_lock);
}

/* Locked. */
static int refresh(struct local *l, struct err *err)
{
    cgroup_node_done(&l->node);
    int rc = cgroup_read(l->root, "/proc", &l->node, err);
    if (rc < 0)
        return rc;
    msec now = clock_mono();
    cpu_rate_add(&l->rate, l->node.use.cpu_us, now);
    pthread_mutex_lock(&l->told_lock);
    if (l->facts == NULL)
        rc = err_set(err, ERR_UNAVAILABLE,
                     "KubeVirt has not reported this node's VMs yet (see \"manager\" in "
                     "skein-agent.conf(5))");
    else if (l->facts->n_hosts == 0)
        rc = err_set(err, ERR_UNAVAILABLE,
                     "KubeVirt has no node %s: map this host to its node name with manager.hosts",
                     l->base.host);
    else
        residents_update(&l->residents, &l->node, l->facts, l->base.host, now);
    pthread_mutex_unlock(&l->told_lock);
    return rc;
}

static void tell_number(int64_t value, protobuf_c_boolean *ret_has, uint32_t *ret)
{
    *ret_has = value >= 0;
    *ret = (uint32_t)MIN(MAX(value, 0), UINT32_MAX);
}

/* Locked. What is used counts all pods: those without a VM take room and make heat, too. */
static void tell_node(const struct local *l, Skein__HostSummary *s)
{
    const struct cgroup_node *node = &l->node;
    s->has_observed_at_ms = s->has_hypervisor_ok = s->hypervisor_ok = 1;
    s->observed_at_ms = (uint64_t)clock_wall();
    s->has_memory_total_mib = node->memory_mib > 0;
    s->memory_total_mib = (uint64_t)MAX(node->memory_mib, 0);
    s->has_memory_used_mib = node->use.memory_mib >= 0;
    s->memory_used_mib = MIN((uint64_t)MAX(node->use.memory_mib, 0), s->memory_total_mib);
    tell_number(node->cores, &s->has_cores, &s->cores);
    tell_number(l->rate.known ? MIN(cpu_rate_millicores(&l->rate), sat_mul(node->cores, 1000)) : -1,
                &s->has_used_millicores, &s->used_millicores);
    tell_number(node->pressure_cpu, &s->has_pressure_cpu_milli, &s->pressure_cpu_milli);
    tell_number(node->pressure_memory, &s->has_pressure_memory_milli, &s->pressure_memory_milli);
    tell_number(node->pressure_io, &s->has_pressure_io_milli, &s->pressure_io_milli);
}

static void tell_sensors(struct sensors *sensors, Skein__HostDetail *detail)
{
    struct sensors_reading reading;
    sensors_read(sensors, &reading);
    sensors_tell(&reading, detail->summary);
    sensors_tell_curve(sensors, detail);
    sensors_report_cooling(sensors, detail->capability);
}

static int local_observe(struct hypervisor *hv, Skein__HostDetail **ret,
                         struct hv_clock *ret_clock _unused_, struct err *err)
{
    struct local *l = (struct local *)hv;
    pthread_mutex_lock(&l->lock);
    int rc = refresh(l, err);
    if (rc == 0) {
        *ret = codec_new_message(&skein__host_detail__descriptor);
        (*ret)->summary = codec_new_message(&skein__host_summary__descriptor);
        (*ret)->capability = codec_new_message(&skein__host_capability__descriptor);
        tell_node(l, (*ret)->summary);
        residents_tell(&l->residents, *ret);
    }
    pthread_mutex_unlock(&l->lock);
    if (rc == 0 && l->sensors != NULL)
        tell_sensors(l->sensors, *ret);
    return rc;
}

static int local_look(struct hypervisor *hv, const char *uuid, struct hv_seen *ret, struct err *err)
{
    struct local *l = (struct local *)hv;
    pthread_mutex_lock(&l->lock);
    int rc = refresh(l, err);
    if (rc == 0)
        rc = residents_look(&l->residents, uuid, ret, err);
    pthread_mutex_unlock(&l->lock);
    return rc;
}

/* What is in a VM's way KubeVirt says, as its blockers: a node can only fail to see. */
static int local_examine(struct hypervisor *hv, const struct hv_move *move _unused_,
                         struct hv_findings *ret _unused_, struct err *err)
{
    struct local *l = (struct local *)hv;
    pthread_mutex_lock(&l->lock);
    int rc = refresh(l, err);
    pthread_mutex_unlock(&l->lock);
    return rc;
}

const struct hypervisor_ops hypervisor_kubevirt_ops = {
    .scheme = "kubevirt",
    .open = local_open,
    .close = local_close,
    .watch = local_watch,
    .observe = local_observe,
    .look = local_look,
    .examine = local_examine,
    .told = local_told,
};
