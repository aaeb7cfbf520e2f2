/* The user's rules return to their place after libvirt has inserted its own rules again. */
#include "agent/setup/rule_order.h"

#include "proto/base/util.h"
#include "proto/canon.h"
#include "tests/lib/test.h"

#define FORWARD "LIBVIRT_FWI -d 192.168.122.5/32 -p tcp -m tcp --dport 80 -j ACCEPT\n"
#define REJECT "LIBVIRT_FWI -o virbr0 -j REJECT\n"
#define SAVED(rules) "*nat\nCOMMIT\n*filter\n-A FORWARD -j LIBVIRT_FWI\n" rules "COMMIT\n"
#define LISTED(rules)                                                                              \
    "table ip libvirt_network { # handle 1\n\tchain guest_input { # handle 2\n" rules "\t}\n}\n"

static struct {
    const char *tool;
    const char *const *listings; /* one for each poll; the last one stays */
    struct buf script;
    unsigned polls;
} host;

static int run(const char *const argv[], const char *input, char **ret, struct err *err)
{
    if (input != NULL) {
        buf_adds(&host.script, input);
        return 0;
    }
    bool is_nft = strcmp(argv[0], "nft") == 0;
    if (strcmp(argv[0], host.tool) != 0 || (is_nft && strcmp(argv[5], "ip") != 0))
        return err_set(err, ERR_NOT_FOUND, "no such program");
    *ret = xstrdup(host.listings[0]);
    return 0;
}

static int advance(unsigned us _unused_)
{
    host.polls++;
    host.listings += host.listings[1] != NULL;
    return 0;
}

static void expect_script(const char *tool, const char *const *listings, const char *wanted)
{
    static const struct rule_order_shell shell = {run, advance};
    struct err err = {0};
    host.tool = tool;
    host.listings = listings;
    host.polls = 0;
    _cleanup_json_ json_t *before = rule_order_read(&shell);
    assert_ok(rule_order_restore(&shell, before, &err), &err);
    _cleanup_(freep) char *script = buf_take(&host.script);
    assert_string_equal(or_empty(script), wanted);
}

static void iptables_gets_the_old_order_when_libvirt_has_finished(void **state _unused_)
{
    static const char *const listings[] = {SAVED("-A " FORWARD "-A " REJECT),
                                           SAVED("-A " FORWARD "-A " REJECT), SAVED("-A " FORWARD),
                                           SAVED("-A " REJECT "-A " FORWARD), NULL};
    expect_script("iptables-save", listings,
                  "*filter\n-D " FORWARD "-D " REJECT "-I " REJECT "-I " FORWARD "COMMIT\n");
}

static void a_rule_that_a_hook_has_added_or_removed_is_left_alone(void **state _unused_)
{
    static const char *const added[] = {SAVED("-A " FORWARD "-A " REJECT),
                                        SAVED("-A " FORWARD "-A " REJECT "-A " FORWARD), NULL};
    static const char *const removed[] = {SAVED("-A " FORWARD "-A " REJECT), SAVED("-A " REJECT),
                                          NULL};
    expect_script("iptables-save", added, "");
    expect_script("iptables-save", removed, "");
}

static void nftables_moves_only_the_users_leading_rules(void **state _unused_)
{
    static const char *const listings[] = {
        LISTED("\t\ttcp dport 80 accept # handle 9\n\t\treject # handle 5\n\t\tlog # handle 7\n"),
        LISTED("\t\treject # handle 11\n\t\ttcp dport 80 accept # handle 9\n\t\tlog # handle 7\n"),
        NULL};
    expect_script("nft", listings,
                  "delete rule ip libvirt_network guest_input handle 9\n"
                  "insert rule ip libvirt_network guest_input tcp dport 80 accept\n");
}

static void a_host_without_such_rules_does_not_wait(void **state _unused_)
{
    static const char *const listings[] = {SAVED(""), NULL};
    expect_script("iptables-save", listings, "");
    assert_int_equal(host.polls, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(iptables_gets_the_old_order_when_libvirt_has_finished),
        cmocka_unit_test(a_rule_that_a_hook_has_added_or_removed_is_left_alone),
        cmocka_unit_test(nftables_moves_only_the_users_leading_rules),
        cmocka_unit_test(a_host_without_such_rules_does_not_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
