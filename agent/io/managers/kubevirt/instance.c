#include "agent/io/managers/kubevirt/instance.h"

#include "agent/io/managers/facts.h"
#include "proto/base/hash.h"
#include "proto/codec.h"

#define TAGS_MAX 64 /* as of a definition's */
#define PODS_MAX 64 /* ended ones stay listed until KubeVirt collects them */
#define VCPUS_MAX 65536
#define MILLI_MIB ((milli)1000 << 20)

/* The reasons of the condition LiveMigratable, by how they begin. */
static const struct {
    const char *reason, *remedy;
} remedies[] = {
    {"Disks", "put the VM's disks on volumes with access mode ReadWriteMany"},
    {"Hotplug", "unplug the volume, or give it access mode ReadWriteMany"},
    {"Interface", "use masquerade binding for the VM's pod network, and restart the VM"},
    {"HostDevice", "remove the VM's host devices and GPUs, and restart the VM"},
    {"CPUMode", "give the VM a named CPU model, and restart the VM"},
    {"VirtIOFS", "remove the VM's virtiofs file systems, and restart the VM"},
    {"PersistentReservation",
     "remove the SCSI reservation from the VM's disks, and restart the VM"},
    {"HypervPassthrough", "list the VM's Hyper-V features explicitly, and restart the VM"},
    {"", "stop the VM and start it on another node"},
};

const char *instance_uuid(const json_t *vmi)
{
    const json_t *owners = json_at(vmi, "metadata.ownerReferences");
    const char *uid = text_of(vmi, "metadata.uid");
    JSON_EACH (owner, owners)
        if (json_path_equals(owner, "kind", "VirtualMachine"))
            uid = text_of(owner, "uid");
    return uuid_is_valid(uid) ? uid : NULL;
}

char *instance_name(const json_t *vmi)
{
    const char *space = text_of(vmi, "metadata.namespace");
    const char *name = text_of(vmi, "metadata.name");
    return kube_is_name(space) && kube_is_name(name) ? xasprintf("%s/%s", space, name) : NULL;
}

/* KubeVirt's own labels change with every move, and say nothing about the VM. */
static bool is_tag(const char *key, const json_t *value)
{
    return strstr(key, "kubevirt.io") == NULL && json_is_string(value);
}

/* Gate rules go by tags: one that is left out could save a move an approval. */
static char *too_many_labels(const json_t *vmi)
{
    size_t n = 0;
    JSON_EACH_MEMBER (key, value, json_at(vmi, "metadata.labels"))
        n += is_tag(key, value);
    return n <= TAGS_MAX ? NULL
                         : facts_text("MANAGER_REFUSES: the VM has %zu labels in KubeVirt, but "
                                      "Skein reads at most %d labels; remove some labels",
                                      n, TAGS_MAX);
}

char *instance_blocker(const json_t *vmi)
{
    const json_t *condition = kube_condition(vmi, "LiveMigratable");
    const char *reason = text_of(condition, "reason");
    size_t i = 0;
    if (!json_path_equals(condition, "status", "False"))
        return too_many_labels(vmi);
    while (strncmp(reason, remedies[i].reason, strlen(remedies[i].reason)) != 0)
        i++;
    _cleanup_(freep) char *said =
        facts_text("%.40s (%.120s)", reason, text_of(condition, "message"));
    for (char *c = said; (c = strchr(c, ';')) != NULL;) /* it would begin the remedy */
        *c = ',';
    return facts_text("MANAGER_REFUSES: KubeVirt: %s; %s", said, remedies[i].remedy);
}

const char *instance_target(const json_t *vmi)
{
    const json_t *state = json_at(vmi, "status.migrationState");
    bool over = json_is_true(json_at(state, "completed")) || json_is_true(json_at(state, "failed"));
    return over || json_path_equals(state, "targetNode", "") ? NULL : text_of(state, "targetNode");
}

const char *instance_busy(const json_t *vmi, bool queued)
{
    if (instance_target(vmi) != NULL)
        return "migrating";
    if (!json_path_equals(vmi, "status.evacuationNodeName", ""))
        return "evacuating";
    if (queued)
        return "preparing a migration";
    if (json_at(vmi, "metadata.deletionTimestamp") != NULL)
        return "stopping";
    if (json_path_equals(kube_condition(vmi, "HotVCPUChange"), "status", "True") ||
        json_path_equals(kube_condition(vmi, "HotMemoryChange"), "status", "True"))
        return "resizing";
    return json_path_equals(vmi, "status.phase", "Running") ? NULL : "starting";
}

/* The first of these that is a quantity above 0, or 0. */
static milli first_quantity(const json_t *vmi, const char *const *paths)
{
    for (; *paths != NULL; paths++)
        if (kube_quantity(json_at(vmi, *paths)) > 0)
            return kube_quantity(json_at(vmi, *paths));
    return 0;
}

static uint32_t count_vcpus(const json_t *vmi)
{
    static const char *const parts[] = {"sockets", "cores", "threads"};
    static const char *const asked[] = {"spec.domain.resources.limits.cpu",
                                        "spec.domain.resources.requests.cpu", NULL};
    const json_t *topology = json_at(vmi, "status.currentCPUTopology");
    int64_t n = 0;
    if (topology == NULL)
        topology = json_at(vmi, "spec.domain.cpu");
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        int64_t part = json_integer_value(json_at(topology, parts[i]));
        if (part > 0)
            n = sat_mul(MAX(n, 1), part);
    }
    if (n == 0)
        n = (first_quantity(vmi, asked) - 1) / 1000 + 1;
    return (uint32_t)MIN(n, VCPUS_MAX);
}

static void describe_size(const json_t *vmi, Skein__VmDetail *vm)
{
    static const char *const sizes[] = {"status.memory.guestCurrent", "spec.domain.memory.guest",
                                        "spec.domain.resources.requests.memory",
                                        "spec.domain.resources.limits.memory", NULL};
    milli memory = first_quantity(vmi, sizes);
    CODEC_SET(vm, vcpus, count_vcpus(vmi));
    vm->has_memory_mib = memory > 0;
    vm->memory_mib = memory > 0 ? (uint64_t)((memory - 1) / MILLI_MIB + 1) : 0;
}

static void describe_tags(const json_t *vmi, Skein__VmDetail *vm)
{
    JSON_EACH_MEMBER (key, value, json_at(vmi, "metadata.labels"))
        if (is_tag(key, value) && vm->n_tags < TAGS_MAX)
            facts_add_tag(&vm->tags, &vm->n_tags, key, json_string_value(value));
}

static void describe_pods(const json_t *vmi, Skein__ManagerVm *ret)
{
    JSON_EACH_MEMBER (uid, node, json_at(vmi, "status.activePods"))
        if (kube_is_name(uid) && json_string_length(node) > 0 && ret->n_places < PODS_MAX)
            facts_add_tag(&ret->places, &ret->n_places, json_string_value(node), uid);
}

void instance_describe(const json_t *vmi, bool queued, Skein__ManagerVm *ret)
{
    Skein__VmDetail *vm = ret->vm;
    const json_t *last = json_at(vmi, "status.migrationState");
    const char *busy = instance_busy(vmi, queued), *target = instance_target(vmi);
    _cleanup_(freep) char *blocker = instance_blocker(vmi);
    bool paused = json_path_equals(kube_condition(vmi, "Paused"), "status", "True");
    vm->owner = facts_text("%s", text_of(vmi, "metadata.namespace"));
    vm->name = facts_text("%s/%s", vm->owner, text_of(vmi, "metadata.name"));
    CODEC_SET(vm, state, paused ? SKEIN__VM_STATE__VM_PAUSED : SKEIN__VM_STATE__VM_RUNNING);
    vm->has_migrated = vm->migrated =
        json_path_equals(last, "targetNode", text_of(vmi, "status.nodeName"));
    describe_size(vmi, vm);
    describe_tags(vmi, vm);
    describe_pods(vmi, ret);
    if (blocker != NULL)
        facts_add_text(&vm->blockers, &vm->n_blockers, "%s", blocker);
    ret->busy = busy != NULL ? xstrdup(busy) : NULL;
    ret->to = target != NULL ? facts_text("%s", target) : NULL;
}
