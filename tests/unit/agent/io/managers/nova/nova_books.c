/* Nova's lists as hosts, VMs and rules. */
#include "agent/io/managers/nova/books.h"

#include "tests/unit/agent/io/managers/nova/answers.h"

static void facts_done(Skein__ManagerFacts **facts)
{
    skein__manager_facts__free_unpacked(*facts, NULL);
}

#define _cleanup_facts_ _cleanup_(facts_done)

static Skein__ManagerFacts *facts_of(const char *text)
{
    _cleanup_json_ json_t *all = parsed(text), *servers = json_object();
    nova_books_enter(servers, json_object_get(all, "servers"));
    return nova_books_facts(&(struct nova_books){.services = json_object_get(all, "services"),
                                                 .groups = json_object_get(all, "groups"),
                                                 .aggregates = json_object_get(all, "aggregates"),
                                                 .migrations = json_object_get(all, "migrations"),
                                                 .servers = servers});
}

/* "NAME: must TYPE VMS HOSTS", a line each; of a VM its last digit. */
static void has_rules(const Skein__ManagerFacts *facts, const char *wanted)
{
    _cleanup_(buf_done) struct buf out = {0};
    buf_adds(&out, "");
    for (size_t i = 0; i < facts->n_rules; i++) {
        const Skein__ManagerRule *r = facts->rules[i];
        buf_addf(&out, "%s: %s %s ", r->name, r->must ? "must" : "should", r->type);
        for (size_t k = 0; k < r->n_vms; k++)
            buf_adds(&out, r->vms[k] + 35);
        for (size_t k = 0; k < r->n_hosts; k++)
            buf_addf(&out, " %s", r->hosts[k]);
        buf_adds(&out, "\n");
    }
    assert_string_equal(out.data, wanted);
}

/* clang-format off */
static void services(void **state _unused_)
{
    _cleanup_facts_ Skein__ManagerFacts *f = facts_of("{'services': ["
        SERVICE(1, "") ","
        SERVICE(2, DISABLED("bad DIMM")) ","
        SERVICE(3, DISABLED("Skein: drain")) ","
        SERVICE(4, DISABLED("Skein: drain") ", 'state': 'down'") ","
        "{'host': 'hv5', 'status': 'UNKNOWN'}]}");
    assert_null(f->hosts[0]->closed);
    assert_string_equal(f->hosts[1]->closed, "its compute service is disabled: bad DIMM");
    assert_string_equal(f->hosts[3]->closed, "its compute service is down");
    assert_string_equal(f->hosts[4]->closed, "its Nova cell is not responding");
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(f->hosts[i]->ours, i == 2);
}

static void servers(void **state _unused_)
{
    _cleanup_facts_ Skein__ManagerFacts *f = facts_of("{'servers': ["
        SERVER(1, "hv1", MIGRATING) ","
        SERVER(2, "hv1", ", 'locked': true, 'locked_reason': 'audit; rm -r'") ","
        SERVER(3, "hv1", ", 'status': 'VERIFY_RESIZE', 'OS-EXT-STS:vm_state': 'resized'") ","
        SERVER(4, "hv1", ", 'status': 'ERROR', 'OS-EXT-STS:vm_state': 'error'") ","
        SERVER(5, "hv1", ", 'OS-EXT-STS:task_state': 'rebuild_spawning'") ","
        SERVER(6, "hv1", ", 'metadata': {'skein:tier': 'tenant'}, 'flavor': {'original_name': 'm1',"
                         "'extra_specs': {'skein:tier': 'gold', 'skein:postcopy': 'True', 'hw:x': '1'}}") ","
        SERVER(7, "", "") ","
        SERVER(8, "hv1", "") "," SERVER(8, "hv1", ", 'status': 'DELETED'") "],"
        "'migrations': [" RECORD(9, "running", "") "," RECORD(8, "error", ", 'dest_compute': 'hv3'") "]}");
    assert_int_equal(f->n_vms, 6);
    assert_string_equal(f->vms[0]->busy, "migrating");
    assert_string_equal(f->vms[0]->to, "hv2");
    assert_string_equal(f->vms[1]->vm->blockers[0],
        "MANAGER_REFUSES: the server is locked in Nova (audit); openstack server unlock " ID(2));
    assert_string_equal(f->vms[2]->busy, "waiting for a resize to be confirmed");
    assert_non_null(strstr(f->vms[3]->vm->blockers[0], "status in Nova is ERROR"));
    assert_string_equal(f->vms[4]->busy, "rebuilding or evacuating");
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(f->vms[i]->vm->n_blockers, i == 1 || i == 3);
    const Skein__VmDetail *plain = f->vms[5]->vm;
    assert_null(f->vms[5]->busy);
    assert_string_equal(plain->name, "vm6");
    assert_string_equal(plain->owner, "shop");
    assert_true(plain->postcopy_allowed);
    assert_int_equal(plain->n_tags, 2);
    assert_string_equal(plain->tags[1]->value, "gold");
}

#define MEMBERS(a, b, c) "'members': ['" ID(a) "', '" ID(b) "', '" ID(c) "']"

static void server_groups(void **state _unused_)
{
    _cleanup_facts_ Skein__ManagerFacts *f = facts_of("{'servers': ["
        SERVER(1, "hv1", "") "," SERVER(2, "hv1", "") "," SERVER(3, "hv2", "") ","
        SERVER(4, "hv3", ", 'OS-EXT-STS:vm_state': 'stopped'") "], 'groups': ["
        "{'id': 'a', 'name': 'web', 'policy': 'anti-affinity', " MEMBERS(1, 3, 4) "},"
        "{'id': 'a', 'name': 'web', 'policy': 'anti-affinity', " MEMBERS(1, 3, 4) "},"
        "{'id': 'b', 'name': 'web', 'policies': ['soft-affinity'], " MEMBERS(1, 3, 9) "},"
        "{'id': 'c', 'name': 'two', 'policy': 'anti-affinity', 'rules': {'max_server_per_host': 2}, " MEMBERS(1, 2, 3) "},"
        "{'id': 'd', 'name': 'db', 'policy': 'affinity', " MEMBERS(1, 2, 9) "},"
        "{'id': 'e', 'name': 'lone', 'policy': 'soft-anti-affinity', " MEMBERS(1, 8, 9) "}]}");
    has_rules(f, "server group web (a) is full on hv3: must not-on 13 hv3\n"
                 "server group web (a): must anti-affinity 134\n"
                 "server group web (b): should affinity 13\n"
                 "server group two (c) is full on hv1: must not-on 3 hv1\n"
                 "server group db (d): must affinity 12\n");
    assert_non_null(strstr(f->vms[1]->vm->blockers[0], "affinity group d;"));
    assert_int_equal(f->vms[2]->vm->n_blockers, 0);
}

#define SPEC(key, value) ", 'flavor': {'extra_specs': {'" key "': '" value "'}}"

static void zones_and_aggregates(void **state _unused_)
{
    _cleanup_facts_ Skein__ManagerFacts *zones = facts_of("{'services': ["
        SERVICE(1, "") "," SERVICE(2, "") "," SERVICE(3, ", 'zone': 'b'") "], 'servers': ["
        SERVER(1, "hv1", "") "," SERVER(2, "hv2", "") "," SERVER(3, "hv3", "") "]}");
    has_rules(zones, "availability zone nova: must run-on 12 hv1 hv2\n"
                     "availability zone b: must run-on 3 hv3\n");

    /* 3 and 6 stand where they could not if the filter were on; 5 may go anywhere. */
    _cleanup_facts_ Skein__ManagerFacts *f = facts_of("{'services': ["
        SERVICE(1, "") "," SERVICE(2, "") "," SERVICE(3, "") "], 'aggregates': ["
        "{'hosts': ['hv1', 'gone'], 'metadata': {'disk': 'ssd , nvme'}},"
        "{'hosts': ['hv2'], 'metadata': {'disk': 'hdd'}},"
        "{'hosts': ['hv3'], 'metadata': {'filter_tenant_id2': 'bank'}}], 'servers': ["
        SERVER(1, "hv1", SPEC("aggregate_instance_extra_specs:disk", "ssd")) ","
        SERVER(2, "hv2", SPEC("disk", "<or> nvme <or> hdd")) ","
        SERVER(3, "hv2", SPEC("disk", "ssd")) ","
        SERVER(4, "hv1", SPEC("hw:disk", "ssd")) ","
        SERVER(5, "hv3", ", 'tenant_id': 'bank'") ","
        SERVER(6, "hv3", "") "]}");
    has_rules(f, "hosts that are open to all projects: must run-on 1234 hv1 hv2\n"
                 "aggregates with disk=ssd: must run-on 1 hv1\n"
                 "aggregates with disk=<or> nvme <or> hdd: must run-on 2 hv1 hv2\n");
}

/* clang-format on */

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(services),
        cmocka_unit_test(servers),
        cmocka_unit_test(server_groups),
        cmocka_unit_test(zones_and_aggregates),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
