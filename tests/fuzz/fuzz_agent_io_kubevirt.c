/* Whatever the API server or a cgroup's file says: it is read without harm, and the facts that are
 * made of it may go on the wire. */
#include "agent/io/hypervisor/pods/cgroup.h"
#include "agent/io/managers/kubevirt/cluster.h"
#include "agent/io/managers/kubevirt/vmim.h"
#include "proto/codec.h"
#include "tests/fuzz/fuzz.h"

static void read_objects(const json_t *objects)
{
    const struct manager_move move = {.from = "hv1", .to = "hv2"};
    _cleanup_(kube_cluster_freep) struct kube_cluster *c = kube_cluster_new();
    struct manager_progress progress;
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i), *next = json_array_get(objects, i + 1);
        kube_cluster_add_node(c, object);
        kube_cluster_add_migration(c, object);
        kube_cluster_add_instance(c, object);
        vmim_strays(&move, object, next);
        vmim_progress(&move, object, next, true, &progress);
    }
    Skein__ManagerFacts *facts = kube_cluster_take_facts(c);
    ProtobufCMessage *again = NULL;
    size_t len;
    _cleanup_(freep) uint8_t *packed = codec_pack(&facts->base, &len);
    REQUIRE(codec_unpack(facts->base.descriptor, "facts", packed, len, &again, NULL) == 0);
    protobuf_c_message_free_unpacked(again, NULL);
    skein__manager_facts__free_unpacked(facts, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_(freep) char *text = strndup(len > 0 ? (const char *)bytes : "", len);
    json_auto_t *objects = json_loads(text, 0, NULL);
    char uid[UUID_SIZE];
    milli quantity = kube_quantity_parse(text);
    REQUIRE(quantity >= 0 || quantity == QUANTITY_UNKNOWN);
    cgroup_pod_uid(text, uid);
    cgroup_number(text, "usage_usec");
    cgroup_count_cpus(text);
    read_objects(objects);
    return 0;
}
