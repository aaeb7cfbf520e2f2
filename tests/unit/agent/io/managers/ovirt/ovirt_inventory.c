/* The engine's hosts, VMs and affinity groups as host states, refusals and placement rules. */
#include "tests/unit/agent/io/managers/ovirt/objects.h"

#include "agent/io/managers/ovirt/inventory.h"

#define TWO_HOSTS "[" HOST(1, 1, "up", "") "," HOST(2, 1, "up", "") "]"
#define THREE_VMS "[" VM(1, 1, "up", "") "," VM(2, 1, "up", "") "," VM(3, 2, "up", "") "]"
#define ALL_VMS "'vms': {'vm': [" LINK(VM_ID(1)) "," LINK(VM_ID(2)) "," LINK(VM_ID(3)) "]}"
#define HOST_2 "'hosts': {'host': [" LINK(HOST_ID(2)) "]}"
#define RULE(kind, positive, enforcing)                                                            \
    "'" kind "': {'enabled': 'true', 'positive': '" #positive "', 'enforcing': '" #enforcing "'}"
#define GROUP(fields) "[{'id': 'abc', 'name': 'db', " fields "}]"

static Skein__ManagerFacts *facts;

static int forget_facts(void **state)
{
    (void)state;
    if (facts != NULL)
        skein__manager_facts__free_unpacked(TAKE_PTR(facts), NULL);
    return 0;
}

static void read_facts(const char *hosts, const char *vms, const char *groups, const char *labels)
{
    _cleanup_json_ json_t *h = parsed(hosts), *page = parsed(vms), *v = json_object();
    _cleanup_json_ json_t *g = parsed(groups), *l = parsed(labels);
    forget_facts(NULL);
    ovirt_inventory_add_vms(v, page);
    facts = ovirt_inventory_facts(&(struct ovirt_inventory){h, v, g, l});
}

/* Each rule is "NAME: must|should TYPE VM... HOST...;", with the last digit of each VM's ID. */
static void assert_rules(const char *expected)
{
    _cleanup_(buf_done) struct buf text = {0};
    buf_adds(&text, "");
    for (size_t i = 0; i < facts->n_rules; i++) {
        const Skein__ManagerRule *rule = facts->rules[i];
        buf_addf(&text, "%s: %s %s", rule->name, rule->must ? "must" : "should", rule->type);
        for (size_t k = 0; k < rule->n_vms; k++)
            buf_addf(&text, " %s", rule->vms[k] + UUID_SIZE - 2);
        for (size_t k = 0; k < rule->n_hosts; k++)
            buf_addf(&text, " %s", rule->hosts[k]);
        buf_adds(&text, ";");
    }
    assert_string_equal(text.data, expected);
}

static const char *blocker_of(size_t vm)
{
    return facts->vms[vm]->vm->n_blockers > 0 ? facts->vms[vm]->vm->blockers[0] : "";
}

static void only_skeins_maintenance_is_ours(void **state)
{
    (void)state;
    read_facts("[" HOST(1, 1, "up", "") "," HOST(
                   2, 1, "maintenance",
                   ", 'status_detail': 'Skein: maintenance'") "," HOST(3, 1, "maintenance",
                                                                       ", 'status_detail': 'bad "
                                                                       "DIMM'") "," HOST(4, 1,
                                                                                         "non_"
                                                                                         "responsiv"
                                                                                         "e",
                                                                                         "") "]",
               "[]", "[]", "[]");
    assert_null(facts->hosts[0]->closed);
    assert_true(facts->hosts[1]->ours);
    assert_false(facts->hosts[2]->ours);
    assert_string_equal(facts->hosts[2]->closed, "its status in oVirt is maintenance: bad DIMM");
    assert_non_null(facts->hosts[3]->closed);
}

static void vms_are_busy_refused_or_left_out(void **state)
{
    (void)state;
    read_facts(
        TWO_HOSTS,
        "[" VM(1, 2, "migrating", "") "," VM(
            2, 1, "up",
            ", 'origin': 'managed_hosted_engine'") "," VM(3, 1, "up",
                                                          ", 'placement_policy': {'affinity': "
                                                          "'user_migratable'}") ","
                                                                                "{'id': '" VM_ID(
                                                                                    4) "', "
                                                                                       "'status': "
                                                                                       "'down'}]",
        "[]", "[]");
    assert_int_equal(facts->n_vms, 3);
    assert_string_equal(facts->vms[0]->host, "hv2");
    assert_string_equal(facts->vms[0]->busy, "migrating");
    assert_string_equal(blocker_of(0), "");
    assert_has(blocker_of(1), "runs the oVirt engine");
    assert_has(blocker_of(2), "only manual migration");
}

static void placement_hosts_are_mandatory_only_if_pinned(void **state)
{
    (void)state;
    read_facts(
        TWO_HOSTS,
        "[" VM(1, 2, "up", ", 'placement_policy': {'affinity': 'pinned', " HOST_2 "}") "," VM(
            2, 1, "up", ", 'placement_policy': {'affinity': 'migratable', " HOST_2 "}") "]",
        "[]", "[]");
    assert_rules("pinned hosts of VM vm1 (00000000): must run-on 1 hv2;"
                 "preferred hosts of VM vm2 (00000000): should run-on 2 hv2;");
    assert_has(blocker_of(0), "pinned");
    assert_string_equal(blocker_of(1), "");
}

static void a_group_gives_a_vm_rule_and_a_host_rule(void **state)
{
    (void)state;
    read_facts(TWO_HOSTS, THREE_VMS,
               GROUP(RULE("vms_rule", false, true) "," RULE("hosts_rule", false, false) "," ALL_VMS
                                                                                        "," HOST_2),
               "[]");
    assert_rules("affinity group db (abc): must anti-affinity 1 2 3;"
                 "hosts of affinity group db (abc), which oVirt repairs with its own migrations: "
                 "should not-on 1 2 3 hv2;");
    read_facts(TWO_HOSTS, THREE_VMS, GROUP("'vms_rule': {'enabled': 'false'}," ALL_VMS "," HOST_2),
               "[]");
    assert_rules("");
}

static void enforced_affinity_blocks_vms_that_share_a_host(void **state)
{
    (void)state;
    read_facts(TWO_HOSTS, THREE_VMS, GROUP(RULE("vms_rule", true, true) "," ALL_VMS), "[]");
    assert_has(blocker_of(0), "affinity group db");
    assert_has(blocker_of(1), "affinity group db");
    assert_string_equal(blocker_of(2), "");
    read_facts(TWO_HOSTS, THREE_VMS, GROUP(RULE("vms_rule", true, false) "," ALL_VMS), "[]");
    assert_string_equal(blocker_of(0), "");
}

static void labels_add_members_or_imply_a_group(void **state)
{
    (void)state;
    read_facts(
        TWO_HOSTS, THREE_VMS,
        GROUP(RULE("hosts_rule", true, true) ", 'vm_labels': {'affinity_label': [{'id': 'l'}]}, "
                                             "'host_labels': {'affinity_label': [{'id': 'l'}]}"),
        "[{'id': 'l', 'name': 'ssd', 'has_implicit_affinity_group': 'true', " ALL_VMS "," HOST_2
        "}]");
    assert_rules("hosts of affinity group db (abc): must run-on 1 2 3 hv2;"
                 "affinity label ssd: must run-on 1 2 3 hv2;");
}

static void vms_stay_in_their_cluster(void **state)
{
    (void)state;
    read_facts("[" HOST(1, 1, "up", "") "," HOST(2, 2, "up", "") "," HOST(3, 1, "up", "") "]",
               THREE_VMS, "[]", "[]");
    assert_rules("cluster " CLUSTER_ID(1) ": must run-on 1 2 hv1 hv3;"
                                          "cluster " CLUSTER_ID(2) ": must run-on 3 hv2;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_skeins_maintenance_is_ours),
        cmocka_unit_test(vms_are_busy_refused_or_left_out),
        cmocka_unit_test(placement_hosts_are_mandatory_only_if_pinned),
        cmocka_unit_test(a_group_gives_a_vm_rule_and_a_host_rule),
        cmocka_unit_test(enforced_affinity_blocks_vms_that_share_a_host),
        cmocka_unit_test(labels_add_members_or_imply_a_group),
        cmocka_unit_test(vms_stay_in_their_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, forget_facts);
}
