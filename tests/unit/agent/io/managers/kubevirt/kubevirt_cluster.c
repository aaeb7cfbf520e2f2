/* What is read from a cluster's objects: quantities, VMs, closed nodes, rules. */
#include "tests/unit/agent/io/managers/kubevirt/objects.h"

#include "agent/io/managers/kubevirt/cluster.h"
#include "agent/io/managers/kubevirt/placement.h"
#include "planner/core/model/blocker.h"

static void quantities(void **state)
{
    static const struct {
        const char *text;
        milli value;
    } cases[] = {
        {"0", 0},
        {"100m", 100},
        {"+2", 2000},
        {".5", 500},
        {"5.", 5000},
        {"1n", 1},
        {"1500u", 2},
        {"2k", 2000000},
        {"129e6", 129000000000},
        {"1E3", 1000000},
        {"12e-1", 1200},
        {"1.5Gi", INT64_C(1610612736000)},
        {"128974848000m", 128974848000},
        {"1E", INT64_MAX},
        {"8Ei", INT64_MAX},
        {"1e999999999999999999999", INT64_MAX},
        {"1.00000000000000000000000000000000000000000Ki", 1024000},
    };

    static const char *const wrong[] = {"",   ".",  "-1",   "Gi", "1K",  "1ki",
                                        "1 ", " 1", "1GiB", "1e", "1e+", "1.2.3"};
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_int_equal(kube_quantity_parse(cases[i].text), cases[i].value);
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_int_equal(kube_quantity_parse(wrong[i]), QUANTITY_UNKNOWN);
}

static void add(struct kube_cluster *c, void (*how)(void *, const json_t *), json_t *object)
{
    how(c, object);
    json_decref(object);
}

static void facts_drop(Skein__ManagerFacts **facts)
{
    skein__manager_facts__free_unpacked(*facts, NULL);
}

#define _facts_ _cleanup_(facts_drop) Skein__ManagerFacts

static Skein__ManagerFacts *facts_of(const char *more)
{
    _cleanup_(kube_cluster_freep) struct kube_cluster *c = kube_cluster_new();
    add(c, kube_cluster_add_instance, vmi(1, more));
    return kube_cluster_take_facts(c);
}

static void a_vm_is_described(void **state)
{
    (void)state;
    _facts_ *f =
        facts_of("{'metadata': {'labels': {'tier': 'gold', 'kubevirt.io/nodeName': 'hv1'}, "
                 "'ownerReferences': [{'kind': 'VirtualMachine', 'uid': '" UUID(
                     9) "'}]}, 'spec': {'domain': {'cpu': {'sockets': 2, 'threads': 2}, 'memory': "
                        "{'guest': '1G'}}}, 'status': {'activePods': {'" UUID(5) "': 'hv1'}}}");
    const Skein__VmDetail *vm = f->vms[0]->vm;
    assert_string_equal(vm->uuid, UUID(9));
    assert_string_equal(vm->name, "default/vm1");
    assert_string_equal(vm->owner, "default");
    assert_int_equal(vm->vcpus, 4);
    assert_int_equal(vm->memory_mib, 954);
    assert_int_equal(vm->n_tags, 1);
    assert_string_equal(f->vms[0]->places[0]->value, UUID(5));
    assert_null(f->vms[0]->busy);
    assert_false(vm->migrated);

    _facts_ *asked = facts_of(
        "{'spec': {'domain': {'resources': {'requests': {'cpu': '1500m', 'memory': 1048576}}}}}");
    assert_int_equal(asked->vms[0]->vm->vcpus, 2);
    assert_int_equal(asked->vms[0]->vm->memory_mib, 1);
    _facts_ *plugged = facts_of(
        "{'spec': {'domain': {'cpu': {'sockets': 8}, 'memory': {'guest': '8Gi'}}}, 'status': "
        "{'currentCPUTopology': {'sockets': 2}, 'memory': {'guestCurrent': '2Gi'}}}");
    assert_int_equal(plugged->vms[0]->vm->vcpus, 2);
    assert_int_equal(plugged->vms[0]->vm->memory_mib, 2048);
    _facts_ *bare = facts_of("{}");
    assert_int_equal(bare->vms[0]->vm->vcpus, 1);
    assert_false(bare->vms[0]->vm->has_memory_mib);
}

static void what_is_on_no_node_is_left_out(void **state)
{
    static const char *const cases[] = {
        "{'status': {'phase': 'Succeeded'}}", "{'status': {'nodeName': ''}}",
        "{'metadata': {'uid': 'x'}}", "{'metadata': {'name': '../nodes'}}"};
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _facts_ *f = facts_of(cases[i]);
        assert_int_equal(f->n_vms, 0);
    }
}

static void reasons_become_refusals_with_remedies(void **state)
{
    struct blocker b;
    (void)state;
    _facts_ *f = facts_of(
        "{'status': {'conditions': [{'type': 'LiveMigratable', 'status': 'False', 'reason': "
        "'DisksNotLiveMigratable', 'message': 'PVC a; PVC b\\nare not shared'}]}}");
    blocker_read(f->vms[0]->vm->blockers[0], "vm1", &b);
    assert_string_equal(b.code, "MANAGER_REFUSES");
    assert_has(b.said, "are not shared");
    assert_has(b.remedy, "ReadWriteMany");
    _facts_ *unknown = facts_of("{'status': {'conditions': [{'type': 'LiveMigratable', 'status': "
                                "'False', 'reason': 'New'}]}}");
    assert_has(unknown->vms[0]->vm->blockers[0], "another node");
}

static void what_kubevirt_does_is_seen(void **state)
{
    (void)state;
    _cleanup_(kube_cluster_freep) struct kube_cluster *c = kube_cluster_new();
    add(c, kube_cluster_add_migration,
        parse("{'metadata': {'namespace': 'default', 'labels': {'kubevirt.io/vmi-name': 'vm1'}, "
              "'finalizers': ['kubevirt.io/migrationJobFinalize']}}"));
    add(c, kube_cluster_add_migration,
        parse("{'metadata': {'namespace': 'default', 'labels': {'kubevirt.io/vmi-name': 'vm4'}}}"));
    add(c, kube_cluster_add_instance, vmi(1, "{}"));
    add(c, kube_cluster_add_instance,
        vmi(2, "{'status': {'migrationState': {'targetNode': 'hv2'}}}"));
    add(c, kube_cluster_add_instance, vmi(3, "{'status': {'evacuationNodeName': 'hv1'}}"));
    add(c, kube_cluster_add_instance,
        vmi(4, "{'status': {'migrationState': {'targetNode': 'hv1', 'completed': true}}}"));
    _facts_ *f = kube_cluster_take_facts(c);
    assert_string_equal(f->vms[0]->busy, "preparing a migration");
    assert_string_equal(f->vms[1]->busy, "migrating");
    assert_string_equal(f->vms[1]->to, "hv2");
    assert_string_equal(f->vms[2]->busy, "evacuating");
    assert_null(f->vms[3]->busy);
    assert_true(f->vms[3]->vm->migrated);
}

static void nodes_are_closed(void **state)
{
    static const char *const cases[][2] = {
        {"{'spec': {'unschedulable': true}}", "cordoned"},
        {"{'status': {'conditions': [{'type': 'Ready', 'status': 'Unknown'}]}}", "not ready"},
        {"{'metadata': {'labels': {'kubevirt.io/schedulable': 'false'}}}", "schedulable=false"},
        {"{'metadata': {'labels': null}}", "does not run"},
        {"{'spec': {'taints': [{'key': 'kubevirt.io/drain', 'effect': 'NoSchedule'}]}}",
         "is draining"},
    };
    (void)state;
    json_auto_t *open = node("hv1", "{}");
    assert_null(placement_closed(open));
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_auto_t *n = node("hv1", cases[i][0]);
        assert_has(placement_closed(n), cases[i][1]);
    }
}

#define TERMS(terms)                                                                               \
    "{'spec': {'affinity': {'nodeAffinity': {'requiredDuringSchedulingIgnoredDuringExecution': "   \
    "{'nodeSelectorTerms': [" terms "]}}}}}"
#define EXPRESSION(key, how, values)                                                               \
    "{'matchExpressions': [{'key': '" key "', 'operator': '" how "', 'values': [" values "]}]}"
#define LABEL(label) "{'metadata': {'labels': {" label "}}}"
#define TAINT(effect)                                                                              \
    "{'spec': {'taints': [{'key': 'gpu', 'value': 'yes', 'effect': '" effect "'}]}}"
#define TOLERATES(what) "{'spec': {'tolerations': [{" what "}]}}"

static void demands_are_met_or_named(void **state)
{
    static const struct {
        const char *vmi, *node, *unmet;
    } cases[] = {
        {"{'spec': {'nodeSelector': {'disk': 'ssd'}}}", LABEL("'disk': 'ssd'"), ""},
        {"{'spec': {'nodeSelector': {'disk': 'ssd'}}}", LABEL("'disk': 'hdd'"),
         "node selector disk=ssd"},
        {TERMS(EXPRESSION("a", "In", "'1', '2'")), LABEL("'a': '2'"), ""},
        {TERMS(EXPRESSION("a", "In", "'1'")), "{}", "node affinity"},
        {TERMS(EXPRESSION("a", "NotIn", "'1'")), "{}", ""},
        {TERMS(EXPRESSION("a", "Exists", "") "," EXPRESSION("b", "DoesNotExist", "")), "{}", ""},
        {TERMS(EXPRESSION("a", "Gt", "'9'")), LABEL("'a': '10'"), ""},
        {TERMS(EXPRESSION("a", "Lt", "'9'")), LABEL("'a': '10'"), "node affinity"},
        {TERMS("{}"), "{}", "node affinity"},
        {TERMS("{'matchFields': [{'key': 'metadata.name', 'operator': 'In', 'values': ['hv2']}]}"),
         "{}", ""},
        {"{}", TAINT("NoSchedule"), "taint gpu=yes:NoSchedule"},
        {"{}", TAINT("PreferNoSchedule"), ""},
        {TOLERATES("'operator': 'Exists'"), TAINT("NoExecute"), ""},
        {TOLERATES("'key': 'gpu', 'value': 'yes'"), TAINT("NoSchedule"), ""},
        {TOLERATES("'key': 'gpu', 'value': 'no'"), TAINT("NoSchedule"), "taint gpu=yes:NoSchedule"},
        {TOLERATES("'operator': 'Exists', 'effect': 'NoSchedule'"), TAINT("NoExecute"),
         "taint gpu=yes:NoExecute"},
        {"{'spec': {'domain': {'cpu': {'model': 'EPYC'}}}}", "{}",
         "node selector cpu-model.node.kubevirt.io/EPYC=true"},
        {"{'spec': {'domain': {'cpu': {'model': 'host-model'}}}}", "{}",
         "node selector cpu-model-migration.node.kubevirt.io/Rome=true"},
        {"{'spec': {'domain': {'cpu': {'model': 'host-model'}}}, 'status': {'migrationState': {}}}",
         "{}", "node selector cpu-model-migration.node.kubevirt.io/Rome=true"},
        {"{'spec': {'domain': {'cpu': {'dedicatedCpuPlacement': true}}}}", "{}",
         "node selector cpumanager=true"},
        {"{'spec': {'domain': {'cpu': {'dedicatedCpuPlacement': true}}}}",
         LABEL("'cpumanager': 'true'"), "node selector kubevirt.io/cpumanager=true"},
        {"{'status': {'machine': {'type': 'q35'}}}", "{}",
         "node selector machine-type.node.kubevirt.io/q35=true"},
        {"{'status': {'machine': {'type': 'unlabelled'}}}", "{}", ""},
        {"{'status': {'topologyHints': {'tscFrequency': 2400000000}}}", "{}",
         "node selector scheduling.node.kubevirt.io/tsc-frequency-2400000000=true"},
        {"{'spec': {'domain': {'memory': {'hugepages': {'pageSize': '1Gi'}}}}}",
         "{'status': {'allocatable': {'hugepages-1Gi': '0'}}}", "huge pages of 1Gi"},
    };

    (void)state;
    json_auto_t *home =
        node("hv1", LABEL("'host-model-cpu.node.kubevirt.io/Rome': 'true', "
                          "'kubevirt.io/cpumanager': 'true', "
                          "'cpumanager': 'true', 'machine-type.node.kubevirt.io/q35': 'true', "
                          "'scheduling.node.kubevirt.io/tsc-frequency-2400000000': 'true'"));
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_auto_t *v = vmi(1, cases[i].vmi), *n = node("hv2", cases[i].node);
        json_auto_t *demands = placement_demands(v, home);
        _cleanup_(freep) char *unmet = placement_unmet(demands, n);
        assert_string_equal(unmet != NULL ? unmet : "", cases[i].unmet);
    }
}

static void demands_become_rules_that_spare_where_a_vm_is(void **state)
{
    (void)state;
    _cleanup_(kube_cluster_freep) struct kube_cluster *c = kube_cluster_new();
    add(c, kube_cluster_add_node, node("hv1", "{}"));
    add(c, kube_cluster_add_node, node("hv2", TAINT("NoSchedule")));
    add(c, kube_cluster_add_node, node("hv3", TAINT("NoSchedule")));
    add(c, kube_cluster_add_instance, vmi(1, "{}"));
    add(c, kube_cluster_add_instance, vmi(2, "{}"));
    add(c, kube_cluster_add_instance, vmi(3, "{'status': {'nodeName': 'hv2'}}"));
    add(c, kube_cluster_add_instance, vmi(4, TOLERATES("'operator': 'Exists'")));
    _facts_ *f = kube_cluster_take_facts(c);
    assert_int_equal(f->n_rules, 2);
    assert_string_equal(f->rules[0]->type, "not-on");
    assert_int_equal(f->rules[0]->n_vms, 2);
    assert_int_equal(f->rules[0]->n_hosts, 2);
    assert_has(f->rules[1]->name, "taint gpu=yes:NoSchedule (");
    assert_string_not_equal(f->rules[0]->name, f->rules[1]->name);
    assert_string_equal(f->rules[1]->vms[0], UUID(3));
    assert_int_equal(f->rules[1]->n_hosts, 1);
    assert_string_equal(f->rules[1]->hosts[0], "hv3");
}

#define APART(metadata)                                                                            \
    "{'metadata': {" metadata "}, 'spec': {'affinity': {'podAntiAffinity': "                       \
    "{'requiredDuringSchedulingIgnoredDuringExecution': [{'topologyKey': "                         \
    "'kubernetes.io/hostname', 'labelSelector': {'matchLabels': {'app': 'db'}}}]}}}}"

static void vms_that_avoid_their_like_are_kept_apart(void **state)
{
    (void)state;
    _cleanup_(kube_cluster_freep) struct kube_cluster *c = kube_cluster_new();
    add(c, kube_cluster_add_instance, vmi(1, APART("'labels': {'app': 'db'}")));
    add(c, kube_cluster_add_instance, vmi(2, APART("'labels': {'app': 'web'}")));
    add(c, kube_cluster_add_instance, vmi(3, APART("'labels': {'app': 'db'}")));
    add(c, kube_cluster_add_instance,
        vmi(4, APART("'labels': {'app': 'db'}, 'namespace': 'other'")));
    _facts_ *f = kube_cluster_take_facts(c);
    assert_int_equal(f->n_rules, 2);
    assert_string_equal(f->rules[0]->type, "anti-affinity");
    assert_int_equal(f->rules[0]->n_vms, 2);
    assert_string_equal(f->rules[0]->vms[1], UUID(3));
}

/* Of the VMs from the first on, which each want another label. */
static Skein__ManagerFacts *with_affinities(int first)
{
    static const char *const wants[] = {TERMS(EXPRESSION("a", "Exists", "")),
                                        TERMS(EXPRESSION("b", "Exists", ""))};
    _cleanup_(kube_cluster_freep) struct kube_cluster *c = kube_cluster_new();
    add(c, kube_cluster_add_node, node("hv1", LABEL("'a': '', 'b': ''")));
    add(c, kube_cluster_add_node, node("hv2", LABEL("'a': ''")));
    add(c, kube_cluster_add_node, node("hv3", LABEL("'b': ''")));
    for (int i = first; i < 2; i++)
        add(c, kube_cluster_add_instance, vmi(i, wants[i]));
    return kube_cluster_take_facts(c);
}

/* Hosts have their parts of different looks, and the planner joins them by their names. */
static void a_rule_keeps_its_name_when_another_goes(void **state)
{
    (void)state;
    _facts_ *both = with_affinities(0);
    _facts_ *one = with_affinities(1);
    assert_string_equal(both->rules[1]->name, one->rules[0]->name);
}

static Skein__ManagerFacts *with_labels(int n)
{
    _cleanup_(buf_done) struct buf more = {0};
    buf_adds(&more, "{'metadata': {'labels': {");
    for (int i = 1; i < n; i++)
        buf_addf(&more, "'a%d': '', ", i);
    buf_adds(&more, "'tier': 'gold'}}}");
    return facts_of(more.data);
}

/* Gate rules go by tags. */
static void no_vm_moves_with_a_label_left_out(void **state)
{
    (void)state;
    _facts_ *all = with_labels(64);
    assert_int_equal(all->vms[0]->vm->n_tags, 64);
    assert_int_equal(all->vms[0]->vm->n_blockers, 0);
    _facts_ *some = with_labels(65);
    assert_int_equal(some->vms[0]->vm->n_blockers, 1);
    assert_has(some->vms[0]->vm->blockers[0], "64 labels");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quantities),
        cmocka_unit_test(a_vm_is_described),
        cmocka_unit_test(what_is_on_no_node_is_left_out),
        cmocka_unit_test(reasons_become_refusals_with_remedies),
        cmocka_unit_test(what_kubevirt_does_is_seen),
        cmocka_unit_test(nodes_are_closed),
        cmocka_unit_test(demands_are_met_or_named),
        cmocka_unit_test(demands_become_rules_that_spare_where_a_vm_is),
        cmocka_unit_test(vms_that_avoid_their_like_are_kept_apart),
        cmocka_unit_test(a_rule_keeps_its_name_when_another_goes),
        cmocka_unit_test(no_vm_moves_with_a_label_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
