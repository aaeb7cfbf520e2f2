/* The choice of the card that wakes a host. */
#include "agent/io/host/network/wake_card.h"

#include "proto/base/texts.h"
#include "tests/lib/test.h"

#define MAC(n)                                                                                     \
    {                                                                                              \
        0x02, 0, 0, 0, 0, (n)                                                                      \
    }

enum { ENO1 = 1, ENO2, BOND, VLAN, BRIDGE, TAP, SPARE, N_LINKS = SPARE };

static struct link links[N_LINKS];
static enum wake_support supports[N_LINKS + 1];

static enum wake_support query(const struct link *card)
{
    return supports[card->index];
}

/* The mesh uses a bridge with a generated address, on a VLAN of a bond. */
static int set_up(void **state _unused_)
{
    const struct link host[N_LINKS] = {
        {.name = "eno1", .master = BOND, .address = MAC(2), .permanent_address = MAC(1)},
        {.name = "eno2", .master = BOND, .address = MAC(2), .permanent_address = MAC(2)},
        {.name = "bond0", .kind = "bond", .address = MAC(2)},
        {.name = "bond0.7", .kind = "vlan", .parent = BOND, .master = BRIDGE, .address = MAC(2)},
        {.name = "br0", .kind = "bridge", .address = MAC(0xb0)},
        {.name = "vnet0", .kind = "tun", .master = BRIDGE, .is_guest = true},
        {.name = "eno3", .address = MAC(3), .permanent_address = MAC(3)},
    };
    for (uint32_t i = 0; i < N_LINKS; i++) {
        links[i] = host[i];
        links[i].index = i + 1;
        links[i].is_enabled = links[i].has_carrier = true;
        supports[i + 1] = WAKE_SUPPORT_MAGIC;
    }
    return 0;
}

/* `expected` is a part of "NAME MAC NETWORK", or of the obstacle. */
static void expect(const unsigned char *mac, const char *expected)
{
    static const struct lan lan = {.device = "br0", .network = "192.0.2.0/24"};
    Skein__WakeCard *card = wake_card_choose(&(struct wake_card_search){
        .links = links, .n_links = N_LINKS, .lan = &lan, .mac = mac, .query = query});
    _cleanup_(freep) char *text =
        xasprintf("%s %s %s.%s", or_empty(card->name), or_empty(card->mac), or_empty(card->network),
                  or_empty(card->obstacle));
    skein__wake_card__free_unpacked(card, NULL);
    if (strstr(text, expected) == NULL)
        assert_string_equal(text, expected);
}

static void the_card_is_found_below_a_bridge_and_a_bond(void **state _unused_)
{
    expect(NULL, "eno2 02:00:00:00:00:02 192.0.2.0/24");
    links[ENO2 - 1].has_carrier = false;
    expect(NULL, "eno1 02:00:00:00:00:02 192.0.2.0/24");
    links[ENO1 - 1].has_carrier = false;
    expect(NULL, "has no link");
    links[VLAN - 1].master = 0;
    expect(NULL, "br0, which has no physical card");
}

static void a_card_that_cannot_wake_is_refused(void **state _unused_)
{
    const unsigned char configured[] = MAC(2);
    supports[ENO1] = supports[ENO2] = WAKE_SUPPORT_NONE;
    expect(NULL, "does not support wake-on-LAN");
    expect(configured, "does not support wake-on-LAN");
    supports[ENO1] = supports[ENO2] = WAKE_SUPPORT_UNKNOWN;
    expect(NULL, "has no wake-on-LAN");
    expect(configured, "eno1 02:00:00:00:00:02");
}

static void a_configured_address_must_belong_to_a_card(void **state _unused_)
{
    const unsigned char bridge[] = MAC(0xb0), permanent[] = MAC(1), spare[] = MAC(3);
    expect(bridge, "no network card has the address 02:00:00:00:00:b0");
    expect(permanent, "eno1 02:00:00:00:00:01 192.0.2.0/24");
    expect(spare, "eno3 02:00:00:00:00:03 ."); /* the mesh's broadcasts may not reach it */
}

static void open_vswitch_has_its_ports_beside_the_bridge(void **state _unused_)
{
    links[VLAN - 1] = (struct link){.name = "ovs-system", .kind = "openvswitch", .index = VLAN};
    links[BRIDGE - 1] = (struct link){
        .name = "br0", .kind = "openvswitch", .index = BRIDGE, .master = VLAN, .address = MAC(3)};
    links[BOND - 1].master = links[SPARE - 1].master = VLAN;
    expect(NULL, "eno3 02:00:00:00:00:03 192.0.2.0/24");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_card_is_found_below_a_bridge_and_a_bond, set_up),
        cmocka_unit_test_setup(a_card_that_cannot_wake_is_refused, set_up),
        cmocka_unit_test_setup(a_configured_address_must_belong_to_a_card, set_up),
        cmocka_unit_test_setup(open_vswitch_has_its_ports_beside_the_bridge, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
