/* What a host reports about its bridges, bonds, VLANs and libvirt networks. */
#include "tests/lib/test.h"

#include "agent/core/model/connectivity.h"
#include "agent/io/definition/networks.h"
#include "agent/io/host/network/ovs.h"
#include "agent/io/host/network/uplink.h"
#include "agent/io/libvirt/host/host.h"
#include "proto/canon.h"
#include "proto/codec.h"

enum { LO, ETH0, ETH1, BOND, VLAN, BRIDGE, TAP, VIRBR, OVS, LINKS };

#define LINK(number, ...)                                                                          \
    [number] = {__VA_ARGS__, .index = (number), .is_enabled = true, .has_carrier = true}

static const struct server {
    struct link links[LINKS];
} healthy = {{
    [LO] = {"lo", .index = LINKS, .loopback = true},
    LINK(ETH0, "eth0", "", .master = BOND),
    LINK(ETH1, "eth1", "", .master = BOND),
    LINK(BOND, "bond0", "bond"),
    LINK(VLAN, "bond0.7", "vlan", .parent = BOND, .master = BRIDGE),
    LINK(BRIDGE, "br7", "bridge"),
    LINK(TAP, "vnet0", "tun", .master = BRIDGE, .is_guest = true),
    LINK(VIRBR, "virbr0", "bridge"),
    LINK(OVS, "br-int", "openvswitch"),
}};

static struct uplink uplink(const struct server *s, int link)
{
    return uplink_of(&s->links[link], s->links, LINKS);
}

static void a_bridge_follows_its_vlan_and_bond(void **state _unused_)
{
    struct server s = healthy;
    s.links[ETH0].has_carrier = false;
    assert_int_equal(uplink(&s, BRIDGE).state, UPLINK_UP);
    s.links[ETH1].has_carrier = false;
    assert_int_equal(uplink(&s, BRIDGE).state, UPLINK_DOWN);
    assert_string_equal(uplink(&s, BRIDGE).port, "eth0");

    s = healthy;
    s.links[VLAN].is_enabled = s.links[VLAN].has_carrier = false;
    assert_string_equal(uplink(&s, BRIDGE).port, "bond0.7");
    s.links[VLAN].master = 0;
    assert_int_equal(uplink(&s, BRIDGE).state, UPLINK_NONE);

    s = healthy;
    s.links[BRIDGE].is_enabled = false;
    assert_string_equal(uplink(&s, BRIDGE).port, "br7");
}

static void what_may_work_is_unknown(void **state _unused_)
{
    struct server s = healthy;
    assert_int_equal(uplink(&s, OVS).state, UPLINK_UNKNOWN);
    s.links[VLAN].master = 0;
    s.links[TAP].is_guest = false; /* a VPN */
    assert_int_equal(uplink(&s, BRIDGE).state, UPLINK_UNKNOWN);
    s.links[VLAN].is_enabled = s.links[VLAN].has_carrier = false; /* until a macvtap guest starts */
    assert_int_equal(uplink(&s, VLAN).state, UPLINK_UNKNOWN);
}

static void a_libvirt_network_has_the_uplink_of_its_device(void **state _unused_)
{
    static const struct {
        const char *xml, *forward, *uplink;
    } cases[] = {
        {"<forward/><bridge name='virbr0'/>", "nat", "none"},
        {"<forward mode='nat'><interface dev='bond0'/></forward><bridge name='virbr0'/>", "nat",
         "none"},
        {"<forward mode='open'/><bridge name='virbr0'/>", "route", "none"},
        {"<bridge name='virbr0'/>", "isolated", "none"},
        {"<forward mode='bridge'/><bridge name='br7'/>", "", "up"},
        {"<forward mode='bridge'/><bridge name='br-int'/>", "", ""},
        {"<forward mode='vepa'><interface dev='bond0'/></forward>", "", "up"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(host_capability_drop) Skein__HostCapability *cap =
            codec_new_message(&skein__host_capability__descriptor);
        _cleanup_(freep) char *xml =
            xasprintf("<network><name>n</name>%s<ip address='192.0.2.1'/></network>", cases[i].xml);
        networks_add_links(cap, healthy.links, LINKS);
        networks_add_xml(cap, xml);
        const Skein__HostNetwork *network = connectivity_find(cap, "n");
        bool is_local = cases[i].forward[0] != '\0';
        assert_string_equal(or_empty(network->forward), cases[i].forward);
        assert_string_equal(or_empty(network->uplink), cases[i].uplink);
        assert_int_equal(network->n_gateways, is_local);
        assert_int_equal(connectivity_ends_at_host(connectivity_find(cap, "virbr0")), is_local);
    }
}

/* br-int is patched to br-ex, which has this device. */
static void switch_to(struct server *s, const char *fail_mode, const char *device)
{
    _cleanup_(freep) char *text = xasprintf(
        "{'result':[{'rows':["
        "{'name':'br-int','fail_mode':'%s','ports':['set',[['uuid','p1'],['uuid','p2']]]},"
        "{'name':'br-ex','ports':['set',[['uuid','p3'],['uuid','p4']]]}]},{'rows':["
        "{'_uuid':['uuid','p1'],'interfaces':['uuid','1']},"
        "{'_uuid':['uuid','p2'],'interfaces':['uuid','2']},"
        "{'_uuid':['uuid','p3'],'interfaces':['uuid','3']},"
        "{'_uuid':['uuid','p4'],'interfaces':['uuid','4']}]},{'rows':["
        "{'_uuid':['uuid','1'],'name':'br-int','type':'internal'},"
        "{'_uuid':['uuid','2'],'name':'a','type':'patch','options':['map',[['peer','b']]]},"
        "{'_uuid':['uuid','3'],'name':'b','type':'patch','options':['map',[['peer','a']]]},"
        "{'_uuid':['uuid','4'],'name':'%s','type':'','link_speed':25000000000}]}]}",
        fail_mode, device);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    _cleanup_json_ json_t *reply = json_loads(text, 0, NULL);
    ovs_apply_reply(reply, s->links, LINKS);
}

static void open_vswitch_is_followed_through_patch_ports(void **state _unused_)
{
    struct server s = healthy;
    s.links[OVS].is_guest = true; /* by its random MAC address */
    switch_to(&s, "standalone", "bond0");
    assert_false(s.links[OVS].is_guest);
    assert_int_equal(uplink(&s, OVS).state, UPLINK_UP);
    assert_int_equal(s.links[OVS].uplink.mbps, 25000);
    s.links[ETH0].has_carrier = s.links[ETH1].has_carrier = false;
    switch_to(&s, "standalone", "bond0");
    assert_int_equal(uplink(&s, OVS).state, UPLINK_DOWN);
    assert_string_equal(uplink(&s, OVS).port, "bond0");
    switch_to(&s, "standalone", "vnet0");
    assert_int_equal(uplink(&s, OVS).state, UPLINK_NONE);
    switch_to(&s, "standalone", "deleted0");
    assert_int_equal(uplink(&s, OVS).state, UPLINK_NONE);
    switch_to(&s, "secure", "vnet0");
    assert_int_equal(uplink(&s, OVS).state, UPLINK_UNKNOWN);
}

static void a_network_on_the_bridge_of_ovn_is_recognised(void **state _unused_)
{
    struct server s = healthy;
    _cleanup_json_ json_t *reply =
        json_pack("{s:[{s:[{s:s, s:[s,s], s:[s,[[s,s]]]}]}, {s:[{s:[s,s], s:[s,s]}]}, "
                  "{s:[{s:[s,s], s:s, s:s}]}]}",
                  "result", "rows", "name", "br-int", "ports", "uuid", "p", "external_ids", "map",
                  "ct-zone-web", "1", "rows", "_uuid", "uuid", "p", "interfaces", "uuid", "i",
                  "rows", "_uuid", "uuid", "i", "name", "br-int", "type", "internal");
    ovs_apply_reply(reply, s.links, LINKS);
    Skein__HostCapability *cap = codec_new_message(&skein__host_capability__descriptor);
    networks_add_links(cap, s.links, LINKS);
    networks_add_xml(
        cap,
        "<network><name>tenant</name><forward mode='bridge'/><bridge name='br-int'/></network>");
    assert_string_equal(connectivity_find(cap, "br-int")->forward, "ovn");
    assert_string_equal(connectivity_find(cap, "tenant")->forward, "ovn");
    assert_false(connectivity_ends_at_host(connectivity_find(cap, "tenant")));
    skein__host_capability__free_unpacked(cap, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(open_vswitch_is_followed_through_patch_ports),
        cmocka_unit_test(a_network_on_the_bridge_of_ovn_is_recognised),
        cmocka_unit_test(a_bridge_follows_its_vlan_and_bond),
        cmocka_unit_test(what_may_work_is_unknown),
        cmocka_unit_test(a_libvirt_network_has_the_uplink_of_its_device),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
