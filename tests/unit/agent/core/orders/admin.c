/* People's orders about hosts, VMs and the whole, through the replicated state as they come. */
#include "tests/unit/agent/core/orders/admin_fixture.h"

#include "agent/core/model/snapshot.h"

/* ---- hosts ---- */

static void every_state_of_a_host_and_what_may_follow(void **state)
{
    (void)state;
    static const char *const verbs[] = {"cordon", "uncordon", "drain", "maintenance", "restore"};

    /* from: how the host gets there; then what each verb makes of it, -1: refused */
    static const struct {
        const char *from;
        int to[5];
    } table[] = {
        {NULL, {H(CORDONED), -1, H(DRAINING), H(MAINTENANCE), -1}},
        {"cordon", {-1, H(UP), H(DRAINING), H(MAINTENANCE), H(UP)}},
        {"drain", {H(CORDONED), -1, H(DRAINING), H(MAINTENANCE), H(UP)}},
        {"maintenance", {H(CORDONED), -1, H(DRAINING), -1, H(UP)}},
    };

    for (size_t i = 0; i < ARRAY_SIZE(table); i++)
        for (size_t k = 0; k < ARRAY_SIZE(verbs); k++) {
            WITH_STATE;
            if (table[i].from != NULL)
                assert_ok(ordered(&f, table[i].from, "hv1"), &f.err);
            Skein__HostState before = admin_host_state(admin(&f), "hv1");
            int rc = ordered(&f, verbs[k], "hv1");
            if (table[i].to[k] < 0) {
                assert_true(rc < 0);
                assert_int_equal(admin_host_state(admin(&f), "hv1"), before);
                continue;
            }
            assert_ok(rc, &f.err);
            assert_int_equal(admin_host_state(admin(&f), "hv1"), table[i].to[k]);
            assert_int_equal(admin_host_state(admin(&f), "hv2"), H(UP));
            assert_int_equal(state_last(f.st)->kind, STATE_ADMIN);
            assert_string_equal(state_last(f.st)->who, "olga");
            assert_string_equal(state_last(f.st)->about, "hv1");
            assert_string_equal(state_last(f.st)->reason, "new DIMM");
        }
}

static void an_order_holds_for_all_its_hosts_or_for_none(void **state)
{
    (void)state;
    WITH_STATE;
    assert_ok(ordered(&f, "cordon", "hv2"), &f.err);
    json_t *both = json_pack("{s:s, s:[s, s, s]}", "type", "cordon", "hosts", "hv1", "hv2", "hv1");
    assert_err(said(&f, "olga", TRUST_OPERATOR, both), &f.err, ERR_EXISTS, "hv2 is cordoned");
    assert_null(admin_host(admin(&f), "hv1"));
    both = json_pack("{s:s, s:[s, s, s]}", "type", "drain", "hosts", "hv3", "hv1", "hv3");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, both), &f.err);
    Skein__HostAdmin *const *hosts;
    assert_int_equal(admin_hosts(admin(&f), &hosts), 3);
    assert_string_equal(hosts[0]->host, "hv1");
    assert_string_equal(hosts[2]->host, "hv3");
    assert_string_equal(hosts[0]->drain, hosts[2]->drain);
    assert_string_equal(hosts[0]->fallback, "wait");
}

static void orders_are_checked(void **state)
{
    (void)state;
    WITH_STATE;
    assert_err(said(&f, "vera", TRUST_VIEWER, order("drain", "hv1")), &f.err, ERR_DENIED,
               "no role that may drain");
    assert_err(said(&f, "anna", TRUST_APPROVER, order("cordon", "hv1")), &f.err, ERR_DENIED,
               "no role that may cordon");
    assert_err(said(&f, "olga", TRUST_OPERATOR, json_pack("{s:s}", "type", "drain")), &f.err,
               ERR_INVALID, "\"hosts\"");
    assert_err(ordered(&f, "drain", "hv1/../x"), &f.err, ERR_INVALID, "not a valid host name");
    assert_err(ordered(&f, "drain", ""), &f.err, ERR_INVALID, "not a valid host name");
    json_t *c = order("drain", "hv1");
    json_object_set_new(c, "fallback", json_string("kill"));
    assert_err(said(&f, "olga", TRUST_OPERATOR, c), &f.err, ERR_UNSUPPORTED,
               "wait, skip, restart, shutdown or suspend");
    c = order("drain", "hv1");
    json_object_set_new(c, "concurrency", json_integer(-1));
    assert_err(said(&f, "olga", TRUST_OPERATOR, c), &f.err, ERR_INVALID, "concurrency");
    c = json_pack("{s:s, s:[]}", "type", "drain", "hosts");
    for (int i = 0; i <= ADMIN_COMMAND_HOSTS; i++)
        json_array_append_new(json_object_get(c, "hosts"), json_sprintf("hv%d", i));
    assert_err(said(&f, "olga", TRUST_OPERATOR, c), &f.err, ERR_LIMIT, "65 hosts");
    c = order("restore", "hv1");
    json_object_set_new(c, "no_return", json_string("true"));
    assert_err(said(&f, "olga", TRUST_OPERATOR, c), &f.err, ERR_INVALID, "neither true nor false");
    c = order("drain", "hv1");
    json_object_set_new(c, "only_on", json_string("sundays"));
    assert_err(said(&f, "olga", TRUST_OPERATOR, c), &f.err, ERR_UNSUPPORTED, "\"only_on\"");
    Skein__HostAdmin *const *hosts;
    assert_int_equal(admin_hosts(admin(&f), &hosts), 0);
}

static void an_order_counts_once(void **state)
{
    (void)state;
    WITH_STATE;
    char *envelope =
        test_envelope("olga", TRUST_OPERATOR, 1, f.now + MINUTE, order("cordon", "hv1"));
    _cleanup_(freep) char *again = xstrdup(envelope);
    assert_ok(apply(&f, test_said(f.now, envelope)), &f.err);
    assert_ok(ordered(&f, "uncordon", "hv1"), &f.err);
    assert_err(apply(&f, test_said(f.now, xstrdup(again))), &f.err, ERR_EXISTS,
               "already submitted");
    assert_int_equal(admin_host_state(admin(&f), "hv1"), H(UP));
}

/* ---- freezes ---- */

static json_t *freeze(int seconds)
{
    return json_pack("{s:s, s:i, s:s}", "type", "freeze", "seconds", seconds, "reason", "audit");
}

static void a_freeze_stops_permits_and_their_confirmation(void **state)
{
    (void)state;
    WITH_STATE;
    struct plan *p = running(&f, "p", "safety", moves, 2);
    assert_ok(permit(&f, p, "s1-0"), &f.err);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, freeze(5)), &f.err);
    assert_err(confirm(&f, p, "s1-0"), &f.err, ERR_CANCELLED, "frozen by olga: audit");
    assert_err(permit(&f, p, "s1-1"), &f.err, ERR_CANCELLED, "frozen by olga: audit");
    f.now += 5000; /* its time is over */
    assert_ok(confirm(&f, p, "s1-0"), &f.err);
    assert_ok(permit(&f, p, "s1-1"), &f.err);
}

static void a_freeze_is_its_owners(void **state)
{
    (void)state;
    WITH_STATE;
    json_t *un = json_pack("{s:s}", "type", "unfreeze");
    assert_err(said(&f, "olga", TRUST_OPERATOR, json_incref(un)), &f.err, ERR_NOT_FOUND,
               "nothing is frozen");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, freeze(60)), &f.err);
    assert_ok(said(&f, "anna", TRUST_APPROVER, freeze(60)), &f.err);
    assert_err(said(&f, "olga", TRUST_OPERATOR, json_incref(un)), &f.err, ERR_DENIED,
               "set by anna");
    Skein__Freeze *const *freezes;
    assert_int_equal(admin_freezes(admin(&f), &freezes), 2);
    json_t *one = json_pack("{s:s, s:s}", "type", "unfreeze", "freeze", freezes[0]->id);
    /* the nonces of tests begin alike: the id names both */
    assert_err(said(&f, "olga", TRUST_OPERATOR, one), &f.err, ERR_DENIED, "set by anna");
    assert_ok(said(&f, "adam", TRUST_ADMIN, un), &f.err);
    assert_null(admin_freeze(admin(&f), f.now));
    assert_err(said(&f, "olga", TRUST_OPERATOR, freeze(0)), &f.err, ERR_INVALID,
               "expiry is required");
    assert_err(said(&f, "olga", TRUST_OPERATOR, freeze(ADMIN_FREEZE_MAX_S + 1)), &f.err,
               ERR_INVALID, "seconds");
}

/* ---- holds ---- */

static json_t *hold(const char *type, int vm, int seconds)
{
    char uuid[UUID_SIZE];
    return json_pack("{s:s, s:s, s:s, s:o*}", "type", type, "vm", "web1", "uuid",
                     test_uuid(vm, uuid), "seconds", seconds > 0 ? json_integer(seconds) : NULL);
}

static void a_hold_stops_its_vm(void **state)
{
    (void)state;

    /* class of the plan; is the hold older than the plan; may it move? */
    static const struct {
        const char *class;
        bool older, moves;
    } table[] = {{"optimise", true, false}, {"optimise", false, false}, {"safety", true, true},
                 {"safety", false, false},  {"drain", true, true},      {"drain", false, false}};

    for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
        WITH_STATE;
        if (table[i].older)
            assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 600)), &f.err);
        f.now += 1000;
        struct plan *p = running(&f, "p", table[i].class, moves, 2);
        f.now += 1000;
        if (!table[i].older)
            assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 600)), &f.err);
        if (table[i].moves)
            assert_ok(permit(&f, p, "s1-0"), &f.err);
        else
            assert_err(permit(&f, p, "s1-0"), &f.err, ERR_CANCELLED, "held by olga until");
        assert_ok(permit(&f, p, "s1-1"), &f.err); /* another VM */
    }
}

/* Entries carry the time of whoever plans: a fast clock makes no plan newer, nor a hold. */
static void a_fast_clock_outruns_no_hold(void **state)
{
    (void)state;
    for (int hold_first = 0; hold_first <= 1; hold_first++) {
        WITH_STATE;
        struct plan *p;
        if (hold_first) {
            f.now += 90000;
            assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 600)), &f.err);
            f.now -= 90000;
            p = running(&f, "p", "safety", moves, 2);
            assert_ok(permit(&f, p, "s1-0"), &f.err);
        } else {
            f.now += 90000;
            p = running(&f, "p", "safety", moves, 2);
            f.now -= 90000;
            assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 600)), &f.err);
            assert_err(permit(&f, p, "s1-0"), &f.err, ERR_CANCELLED, "held by olga until");
        }
    }
}

static void a_hold_ends(void **state)
{
    (void)state;
    WITH_STATE;
    char uuid[UUID_SIZE];
    test_uuid(1, uuid);
    assert_err(said(&f, "olga", TRUST_OPERATOR, hold("release", 1, 0)), &f.err, ERR_NOT_FOUND,
               "has no hold");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 600)), &f.err);
    assert_err(said(&f, "otto", TRUST_OPERATOR, hold("hold", 1, 900)), &f.err, ERR_EXISTS,
               "held by olga");
    assert_err(said(&f, "otto", TRUST_OPERATOR, hold("release", 1, 0)), &f.err, ERR_DENIED,
               "set by olga");
    assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 900)), &f.err); /* longer */
    assert_non_null(admin_hold(admin(&f), uuid, f.now + 899000));
    assert_null(admin_hold(admin(&f), uuid, f.now + 901000));
    assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("release", 1, 0)), &f.err);
    assert_null(admin_hold(admin(&f), uuid, f.now));
    assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 1)), &f.err);
    f.now += 2000;
    assert_ok(ordered(&f, "cordon", "hv1"), &f.err); /* any order: what is over is forgotten */
    Skein__Hold *const *holds;
    assert_int_equal(admin_holds(admin(&f), &holds), 0);
}

/* ---- exceptions ---- */

static json_t *except(const char *without, const char *reason)
{
    json_t *o = hold("except", 1, 600);
    json_object_set_new(o, "reason", json_string(reason));
    json_object_set_new(o, "without", json_loads(without, 0, NULL));
    return o;
}

static void only_admins_except_a_vm(void **state)
{
    (void)state;
    WITH_STATE;
    char uuid[UUID_SIZE];
    test_uuid(1, uuid);
    assert_err(said(&f, "olga", TRUST_OPERATOR, except("[\"disk-lock\"]", "lab")), &f.err,
               ERR_DENIED, "no role");
    assert_err(said(&f, "adam", TRUST_ADMIN, except("[\"disk-lock\"]", "")), &f.err, ERR_INVALID,
               "reason");
    assert_err(said(&f, "adam", TRUST_ADMIN, except("[\"seat-belt\"]", "lab")), &f.err, ERR_INVALID,
               "without[0]");
    assert_err(said(&f, "adam", TRUST_ADMIN, except("[]", "lab")), &f.err, ERR_INVALID, "without");
    assert_ok(said(&f, "adam", TRUST_ADMIN, except("[\"disk-lock\"]", "lab")), &f.err);
    assert_true(admin_excepts(admin(&f), uuid, ADMIN_WITHOUT_DISK_LOCK, f.now));
    assert_false(admin_excepts(admin(&f), uuid, ADMIN_WITHOUT_TLS, f.now));
    assert_false(admin_excepts(admin(&f), uuid, ADMIN_WITHOUT_DISK_LOCK, f.now + 601000));
    assert_null(admin_hold(admin(&f), uuid, f.now)); /* it is no hold */

    /* Hosts that do not vote learn of it; of more than was signed they do not. */
    Skein__Bulletin *b = admin_bulletin(admin(&f), "hv4", f.index);
    _cleanup_(state_freep) struct state *other = state_new(&conf);
    state_learn(other, b, f.now + 1000);
    assert_true(admin_excepts(state_admin(other), uuid, ADMIN_WITHOUT_DISK_LOCK, f.now));
    free(b->exceptions[0]->without[0]);
    b->exceptions[0]->without[0] = xstrdup("tls");
    state_learn(other, b, f.now + 1000);
    assert_false(admin_excepts(state_admin(other), uuid, ADMIN_WITHOUT_TLS, f.now));
    skein__bulletin__free_unpacked(b, NULL);

    assert_ok(said(&f, "adam", TRUST_ADMIN, hold("include", 1, 0)), &f.err);
    assert_false(admin_excepts(admin(&f), uuid, ADMIN_WITHOUT_DISK_LOCK, f.now));
}

static size_t blockers_planned_with(const struct view *view, const struct fixture *f)
{
    struct moment now = {.mono = 1, .wall = f->now};
    _cleanup_json_ json_t *vms = snapshot_vms(view, f->st, &now, NULL);
    assert_int_equal(json_array_size(vms), 1);
    return json_array_size(json_object_get(json_array_get(vms, 0), "blockers"));
}

/* What its host would refuse every time is not planned. */
static void unlocked_disks_keep_a_vm_unless_excepted(void **state)
{
    (void)state;
    WITH_STATE;
    char uuid[UUID_SIZE];
    test_uuid(1, uuid);
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    summary.host = (char *)"hv1";
    vm.uuid = uuid;
    vm.name = (char *)"vm1";
    vm.has_state = vm.has_unlocked = vm.unlocked = 1;
    detail.summary = &summary;
    detail.vms = vms;
    detail.n_vms = 1;
    struct view *view = view_new();
    view_detail(view, &detail, (struct moment){.mono = 1, .wall = f.now}, false);
    assert_int_equal(blockers_planned_with(view, &f), 1);
    assert_ok(said(&f, "adam", TRUST_ADMIN, except("[\"disk-lock\"]", "lab")), &f.err);
    assert_int_equal(blockers_planned_with(view, &f), 0);
    f.now += 601000;
    assert_int_equal(blockers_planned_with(view, &f), 1);
    view_free(view);
}

/* Whoever signed it: without the exception a move goes over TLS. */
static void without_tls_only_by_exception(void **state)
{
    (void)state;
    WITH_STATE;
    size_t len;
    _cleanup_(freep) char *text = test_body("balance", "optimise", 1, NULL, moves, 1, &len);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    assert_ok(plan_body_parse((uint8_t *)text, len, &body, &f.err), &f.err);
    struct plan_move plain = body->moves[0];
    plain.how.plain = true;
    assert_ok(admin_check_move(admin(&f), body, &body->moves[0], 0, f.now, &f.err), &f.err);
    assert_err(admin_check_move(admin(&f), body, &plain, 0, f.now, &f.err), &f.err, ERR_CANCELLED,
               "over TLS");
    assert_ok(said(&f, "adam", TRUST_ADMIN, except("[\"tls\",\"disk-lock\"]", "old cards")),
              &f.err);
    assert_ok(admin_check_move(admin(&f), body, &plain, 0, f.now, &f.err), &f.err);
}

/* ---- those who do not vote ---- */

static void a_bulletin_is_believed_as_far_as_people_signed_it(void **state)
{
    (void)state;
    WITH_STATE;
    char uuid[UUID_SIZE];
    test_uuid(1, uuid);
    assert_ok(ordered(&f, "drain", "hv4"), &f.err);
    assert_ok(ordered(&f, "cordon", "hv5"), &f.err);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, freeze(60)), &f.err);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", 1, 600)), &f.err);
    Skein__Bulletin *b = admin_bulletin(admin(&f), "hv4", f.index);
    assert_int_equal(b->n_hosts, 1); /* its own record alone */
    _cleanup_(state_freep) struct state *other = state_new(&conf);
    state_learn(other, b, f.now + 1000);
    assert_int_equal(admin_host_state(state_admin(other), "hv4"), H(DRAINING));
    assert_non_null(admin_freeze(state_admin(other), f.now));
    assert_non_null(admin_hold(state_admin(other), uuid, f.now));

    free(b->hosts[0]->fallback); /* nobody ordered that its VMs be stopped */
    b->hosts[0]->fallback = xstrdup("shutdown");
    state_learn(other, b, f.now + 1000);
    assert_string_equal(admin_host(state_admin(other), "hv4")->fallback, "wait");

    b->hosts[0]->state = H(MAINTENANCE); /* not what was signed */
    b->freezes[0]->until_ms += 1000;     /* nor that */
    b->holds[0]->vote->person[0] = 'x';  /* nor by whom */
    state_learn(other, b, f.now + 1000);
    assert_null(admin_host(state_admin(other), "hv4"));
    assert_null(admin_freeze(state_admin(other), f.now));
    assert_null(admin_hold(state_admin(other), uuid, f.now));
    skein__bulletin__free_unpacked(b, NULL);
}

static struct trust_roots current_roots;
static unsigned n_verified;

static const struct trust_roots *get_current_roots(const struct trust *trust _unused_)
{
    return &current_roots;
}

static int count_and_verify(void *arg, const uint8_t *envelope, size_t len, msec wall,
                            struct trust_command *ret, struct err *err)
{
    n_verified++;
    return test_trust.verify(arg, envelope, len, wall, ret, err);
}

static void a_hold_is_verified_again_only_after_a_revocation(void **state _unused_)
{
    WITH_STATE;
    const struct trust counting = {.verify = count_and_verify, .roots = get_current_roots};
    struct node_conf other_conf = conf;
    other_conf.trust = &counting;
    _cleanup_(state_freep) struct state *other = state_new(&other_conf);
    const unsigned expected[] = {1, 2, 3, 7};
    for (unsigned i = 0; i < ARRAY_SIZE(expected); i++) {
        assert_ok(said(&f, "olga", TRUST_OPERATOR, hold("hold", (int)i + 1, 600)), &f.err);
        current_roots.revocations = i == 3;
        Skein__Bulletin *b = admin_bulletin(admin(&f), "hv4", f.index);
        state_learn(other, b, f.now + 1000);
        skein__bulletin__free_unpacked(b, NULL);
        assert_int_equal(n_verified, expected[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hold_is_verified_again_only_after_a_revocation),
        cmocka_unit_test(every_state_of_a_host_and_what_may_follow),
        cmocka_unit_test(an_order_holds_for_all_its_hosts_or_for_none),
        cmocka_unit_test(orders_are_checked),
        cmocka_unit_test(an_order_counts_once),
        cmocka_unit_test(a_freeze_stops_permits_and_their_confirmation),
        cmocka_unit_test(a_freeze_is_its_owners),
        cmocka_unit_test(a_hold_stops_its_vm),
        cmocka_unit_test(a_fast_clock_outruns_no_hold),
        cmocka_unit_test(a_hold_ends),
        cmocka_unit_test(only_admins_except_a_vm),
        cmocka_unit_test(unlocked_disks_keep_a_vm_unless_excepted),
        cmocka_unit_test(without_tls_only_by_exception),
        cmocka_unit_test(a_bulletin_is_believed_as_far_as_people_signed_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
