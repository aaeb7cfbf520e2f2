/* A host applies only the map that follows from its own settings, and releases only its own files.
 */
#include "tests/lib/test.h"

#include "agent/core/orders/leftover_release.h"
#include "agent/core/sites/site_mapping.h"
#include "proto/canon.h"

static void set(struct settings *s, const char *key, const char *value)
{
    struct err err = {0};
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:{s:s}}", "type", SETTINGS_VERB, "values", key, value);
    const struct trust_command c = {.person = "anna", .roles = TRUST_ADMIN, .command = command};
    assert_ok(settings_apply(s, &c, &(ProtobufCBinaryData){1, (uint8_t *)"x"}, 1, &err), &err);
}

/* Returns which of the two hosts accept the map: "source", "destination", "both" or "none". */
static const char *accepted_by(const struct settings *s, struct site_map map)
{
    static const char *const answers[] = {"none", "source", "destination", "both"};
    char *network = (char *)"lan", *local = (char *)"local";
    char *old = (char *)"directory:local /old", *new = (char *)"directory:fast /new";
    Skein__Pool pool = SKEIN__POOL__INIT, *pools[] = {&pool};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    Skein__HostCapability from = SKEIN__HOST_CAPABILITY__INIT, to = from;
    struct err err;
    pool.name = local;
    pool.has_shared = 1;
    Skein__DiskImage disk = SKEIN__DISK_IMAGE__INIT, *disks[] = {&disk};
    disk.path = (char *)"/srv/images/web.img";
    vm.disks = disks;
    vm.n_disks = 1;
    vm.networks = &network;
    vm.storage = &local;
    from.storage = pools;
    from.offers = &old;
    to.offers = &new;
    vm.n_networks = vm.n_storage = from.n_storage = from.n_offers = to.n_offers = 1;
    const struct plan_move move = {.type = PLAN_MIGRATE,
                                   .vm = (char *)"web",
                                   .from = (char *)"a1",
                                   .to = (char *)"b1",
                                   .how.storage = MIGRATE_STORAGE_ALL,
                                   .map = site_map_is_empty(&map) ? NULL : &map};
    struct view *view = view_new();
    struct site_mapping_facts facts = {s, view, &vm, &from, NULL};
    bool by_source = site_mapping_verify(&facts, &move, &err) == 0;
    facts.to = &to;
    bool by_destination = site_mapping_verify(&facts, &move, &err) == 0;
    view_free(view);
    return answers[by_source + 2 * by_destination];
}

static void a_host_verifies_the_map(void **state _unused_)
{
    const struct site_map right = {"lan=br1", "local=fast", "/old=/new", ""}, none = {0};

    const struct {
        struct site_map map;
        const char *by;
    } wrong[] = {
        {{"lan=dmz", "local=fast", "/old=/new", ""}, "none"},
        {{"", "local=fast", "/old=/new", ""}, "none"},
        {{"lan=br1", "", "", ""}, "none"},
        {{"lan=br1", "local=other", "/old=/new", ""}, "none"},
        {{"lan=br1", "local=fast", "/old=/new", "nfs"}, "none"},
        {{"lan=br1", "local=fast", "/old=/elsewhere", ""}, "source"},
    };
    _cleanup_(settings_freep) struct settings *s = settings_new();
    set(s, "sites.a.hosts", "a*");
    set(s, "sites.b.hosts", "b*");
    assert_string_equal(accepted_by(s, none), "both");
    assert_string_equal(accepted_by(s, right), "none");
    set(s, "links.b.a.networks", "br2=unused, br1=lan");
    set(s, "links.a.b.pools", "local = fast");
    assert_string_equal(accepted_by(s, right), "both");
    assert_string_equal(accepted_by(s, none), "none");
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_string_equal(accepted_by(s, wrong[i].map), wrong[i].by);
    set(s, "links.a.b.pools", "/old/=/new");
    assert_string_equal(accepted_by(s, right), "both");
    set(s, "links.a.b.pools", "local=fast,/srv/unused=nope");
    assert_string_equal(accepted_by(s, right), "both");
    set(s, "links.a.b.pools", "local=fast,/srv/images=nope");
    assert_string_equal(accepted_by(s, right), "none");
}

static void a_release_names_one_file_of_one_host(void **state _unused_)
{
    struct err err = {0};
    struct leftover_release r;
    _cleanup_json_ json_t *command = json_pack(
        "{s:s, s:s, s:s, s:s, s:i, s:s}", "type", "leftover-release", "host", "a1", "path",
        "/old/x", "uuid", "00000000-0000-4000-8000-000000000001", "since_ms", 5, "runs_on", "b1");
    struct trust_command c = {.person = "olga", .roles = TRUST_OPERATOR, .command = command};
    assert_ok(leftover_release_read(&c, "a1", &r, &err), &err);
    assert_int_equal(r.since, 5);
    assert_int_equal(leftover_release_read(&c, "a2", &r, &err), -ERR_DENIED);
    c.roles = TRUST_VIEWER | TRUST_APPROVER;
    assert_int_equal(leftover_release_read(&c, "a1", &r, &err), -ERR_DENIED);
    c.roles = TRUST_ADMIN;
    json_object_del(command, "since_ms");
    assert_int_equal(leftover_release_read(&c, "a1", &r, &err), -ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_verifies_the_map),
        cmocka_unit_test(a_release_names_one_file_of_one_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
