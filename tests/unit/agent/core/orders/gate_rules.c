/* Gate rules: read strictly, matched to plans, demanded of everybody who acts. */
#include "tests/lib/test.h"

#include "agent/core/orders/tags.h"
#include "agent/core/permits/verify.h"
#include "tests/lib/rules.h"

static const Skein__HostDetail own = SKEIN__HOST_DETAIL__INIT;
static const struct node_conf conf = {
    .cluster_uuid = "cluster", .host = "hv1", .own = &own, .trust = &test_trust};
static const struct test_move moves[] = {
    {0, 1, "hv1", "hv2"}, {0, 2, "hv1", "hv3"}, {0, 3, "hv2", "hv1"}};

/* ---- reading ---- */

static void wrong_rules_are_refused(void **state)
{
    static const struct {
        const char *text, *message;
    } wrong[] = {
        {"{}", "expected a list"},
        {"[1]", "not an object"},
        {"[{}]", "\"name\" is missing"},
        {"[{\"name\":\"a\",\"aprovers\":2}]", "did you mean \"approvers\""},
        {"[{\"name\":\"a\",\"approvers\":0}]", "\"approvers\""},
        {"[{\"name\":\"a\",\"approvers\":9}]", "\"approvers\""},
        {"[{\"name\":\"a\",\"approvers\":2,\"people\":[\"ann\"]}]", "\"people\" lists only 1"},
        {"[{\"name\":\"a\",\"people\":[]}]", "\"people\""},
        {"[{\"name\":\"a\",\"classes\":\"safety\"}]", "\"classes\""},
        {"[{\"name\":\"a\",\"hosts\":[1]}]", "\"hosts\""},
        {"[{\"name\":\"a\",\"tags\":{\"tier\":1}}]", "\"tags\""},
        {"[{\"name\":\"a\",\"host_tags\":{}}]", "\"host_tags\""},
        {"[{\"name\":\"a\",\"windows\":[\"noon\"]}]", "window"},
        {"[{\"name\":\"a\",\"overrun_minutes\":5}]", "without \"windows\""},
        {"[{\"name\":\"a\",\"ticket\":\"CHG(\"}]", "regular expression"},
        {"[{\"name\":\"a\",\"ticket\":\"(((((((((((a+)+)+)+)+)+)+)+)+)+)+)+\"}]",
         "\"ticket\": the regular expression is too complex"},
        {"[{\"name\":\"a\",\"soak_seconds\":5}]", "without \"canary\""},
        {"[{\"name\":\"a\",\"orders\":1}]", "\"orders\""},
        {"[{\"name\":\"a\",\"asked\":1}]", "\"asked\""},
        {"[{\"name\":\"a\",\"hook\":\"../sh\"}]", "\"hook\""},
        {"[{\"name\":\"a\",\"hook\":\"ftp://x/\"}]", "\"hook\""},
        {"[{\"name\":\"a\",\"hook\":\"ask\",\"hook_seconds\":60}]", "\"hook_seconds\""},
        {"[{\"name\":\"a\",\"hook_seconds\":2}]", "without \"hook\""},
        {"[{\"name\":\"a\",\"notice_seconds\":0}]", "\"notice_seconds\""},
        {"[{\"name\":\"a\"},{\"name\":\"a\"}]", "two approval rules are named a"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        struct gate_rules *rules = NULL;
        struct err err = {0};
        _cleanup_json_ json_t *list = json_loads(wrong[i].text, 0, NULL);
        assert_err(gate_rules_read(list, &rules, &err), &err, ERR_INVALID, wrong[i].message);
    }
    struct gate_rules *none = NULL;
    struct err err = {0};
    assert_ok(gate_rules_read(NULL, &none, &err), &err);
    assert_int_equal(none->n, 0);
    gate_rules_free(none);
}

/* ---- judging ---- */

struct court {
    char *body;
    size_t len;
    char digest[HASH_HEX_SIZE];
    char *envelopes[8];
    size_t n;
};

static void open_court(struct court *c, const char *policy, const char *class)
{
    struct err err = {0};
    *c = (struct court){0};
    c->body = test_body(policy, class, 1, NULL, moves, class[0] == 'u' ? 1 : 3, &c->len);
    _cleanup_(plan_body_freep) struct plan_body *b = NULL;
    assert_ok(plan_body_parse((uint8_t *)c->body, c->len, &b, &err), &err);
    memcpy(c->digest, b->digest, sizeof c->digest);
}

static void close_court(struct court *c)
{
    for (size_t i = 0; i < c->n; i++)
        free(c->envelopes[i]);
    free(c->body);
}

#define WITH_COURT(policy, class)                                                                  \
    struct court c __attribute__((cleanup(close_court)));                                          \
    struct gate_verdict v;                                                                         \
    struct err err = {0};                                                                          \
    open_court(&c, policy, class)

static void says(struct court *c, const char *person, unsigned roles, msec until, json_t *command)
{
    c->envelopes[c->n] = test_envelope(person, roles, (int)c->n + 1, until, command);
    c->n++;
}

static void approves(struct court *c, const char *person, const char *ticket)
{
    json_t *command = test_vote("approve", c->digest);
    if (ticket != NULL)
        json_object_set_new(command, "ticket", json_string(ticket));
    says(c, person, TRUST_APPROVER, NOW + MINUTE, command);
}

/* A standing order that covers the plan. */
static void orders(struct court *c)
{
    says(c, "ada", TRUST_ADMIN, NOW + MINUTE,
         json_pack("{s:s, s:s, s:s, s:s, s:i}", "type", "order", "name", "night", "policy", "p",
                   "policy_digest", TEST_POLICY_DIGEST, "moves_per_hour", 3));
}

static int check(struct court *c, const struct gate_facts *facts, struct gate_verdict *v,
                 struct err *err)
{
    ProtobufCBinaryData list[8];
    char digest[HASH_HEX_SIZE];
    for (size_t i = 0; i < c->n; i++)
        list[i] = (ProtobufCBinaryData){.data = (uint8_t *)c->envelopes[i],
                                        .len = strlen(c->envelopes[i])};
    int rc = gate_check(&test_trust, "cluster", (uint8_t *)c->body, c->len, list, c->n, facts, NOW,
                        digest, v, err);
    assert_int_equal(rc == 0, v->open);
    return rc;
}

static void two_distinct_people(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"two\",\"approvers\":2}]");
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED,
               "1 of 2 approvals that approval rule two counts");
    assert_int_equal(v.needed, 2);
    approves(&c, "anna", NULL); /* the same person twice */
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "1 of 2");
    says(&c, "olga", TRUST_OPERATOR, NOW + MINUTE, test_vote("approve", c.digest));
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "1 of 2"); /* in no role for it */
    says(&c, "bert", TRUST_APPROVER, NOW + MINUTE / 2, test_vote("approve", c.digest));
    assert_ok(check(&c, NULL, &v, &err), &err);
    assert_int_equal(v.approvals, 2);
    assert_int_equal(v.open_until, NOW + MINUTE / 2); /* then one is left */
    says(&c, "carl", TRUST_ADMIN, NOW + MINUTE, test_vote("reject", c.digest));
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "rejected by carl");
}

/* ---- fleets of one person ---- */

static void one_person_suffices_where_the_roster_says_so(void **state)
{
    (void)state;
    const struct gate_facts knows = {.one_person = true}, older = {.one_person = false};
    WITH_COURT("", "user");
    says(&c, "olga", TRUST_ADMIN, NOW + MINUTE, test_request(1, "hv2"));
    says(&c, "olga", TRUST_ADMIN, NOW + MINUTE, test_vote("approve", c.digest));
    assert_err(check(&c, &knows, &v, &err), &err, ERR_DENIED, "olga requested the plan");
    {
        WITH_RULES("[{\"name\":\"one-person\",\"asked\":true}]");
        assert_ok(check(&c, &knows, &v, &err), &err);
        assert_true(v.one_person);
        assert_string_equal(v.approvers, "olga");
        /* Where somebody else who judges would not count her, nobody does. */
        assert_err(check(&c, &older, &v, &err), &err, ERR_DENIED, "olga requested the plan");
        assert_false(v.one_person);
    }
    {
        WITH_RULES("[{\"name\":\"one-person\",\"asked\":true},{\"name\":\"two\",\"approvers\":2}]");
        assert_err(check(&c, &knows, &v, &err), &err, ERR_DENIED, "1 of 2");
        approves(&c, "anna", NULL);
        assert_ok(check(&c, &knows, &v, &err), &err);
    }
    /* A rule of that name which demands something is a rule like others. */
    WITH_RULES("[{\"name\":\"one-person\",\"people\":[\"olga\"]}]");
    assert_err(check(&c, &knows, &v, &err), &err, ERR_DENIED, "0 of 1");
}

/* ---- what a policy's permit asks for ---- */

/* The body again, with these approvals that its policy asks for. */
static int ask_for(struct court *c, const char *list, struct plan_body **ret, struct err *err)
{
    _cleanup_json_ json_t *body = json_loads(c->body, 0, NULL);
    json_object_set_new(body, "approvals_required", json_loads(list, 0, NULL));
    free(c->body);
    c->body = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    c->len = strlen(c->body);
    int rc = plan_body_parse((uint8_t *)c->body, c->len, ret, err);
    if (rc == 0)
        memcpy(c->digest, (*ret)->digest, sizeof c->digest);
    return rc;
}

static void a_policy_has_its_own_approvers(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"dba\",\"people\":[\"dora\",\"emil\"],\"asked\":true}]");
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);
    assert_ok(check(&c, NULL, &v, &err), &err); /* the rule concerns no plan by itself */
    _cleanup_(plan_body_freep) struct plan_body *b = NULL;
    assert_ok(ask_for(&c,
                      "[{\"approvers\":\"dba\",\"timeout_ms\":5,\"reason\":\"gold\"},"
                      "{\"approvers\":\"dba\",\"timeout_ms\":7},{\"approvers\":\"fred\"}]",
                      &b, &err),
              &err);
    assert_int_equal(b->n_asks, 2);
    assert_int_equal(b->patience, 7);
    approves(&c, "anna", NULL);
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "asks for the approval of dba: gold");
    orders(&c);
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "asks for the approval of dba: gold");
    approves(&c, "emil", NULL);
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "asks for the approval of fred");
    approves(&c, "fred", NULL);
    assert_ok(check(&c, NULL, &v, &err), &err);
}

static void anybody_who_may_approve_is_an_approver(void **state)
{
    (void)state;
    WITH_COURT("p", "safety");
    _cleanup_(plan_body_freep) struct plan_body *b = NULL, *other = NULL;
    assert_ok(plan_body_parse((uint8_t *)c.body, c.len, &other, &err), &err);
    assert_ok(ask_for(&c, "[{\"approvers\":\"approver\"}]", &b, &err), &err);
    assert_false(plan_body_same_moves(b, other)); /* the one that asks takes the other's place */
    approves(&c, "anna", NULL);
    assert_ok(check(&c, NULL, &v, &err), &err);
    struct plan_body *none = NULL;
    assert_err(ask_for(&c, "[{\"approvers\":\"\"}]", &none, &err), &err, ERR_INVALID,
               "approvals_required[0].approvers: a name is missing");
}

static void who_asked_does_not_count(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"two\",\"classes\":[\"user\"],\"approvers\":2}]");
    WITH_COURT("", "user");
    char uuid[UUID_SIZE];
    says(&c, "olga", TRUST_ADMIN, NOW + MINUTE,
         json_pack("{s:s, s:s, s:s}", "type", "migrate", "uuid", test_uuid(1, uuid), "to", "hv2"));
    says(&c, "olga", TRUST_ADMIN, NOW + MINUTE, test_vote("approve", c.digest));
    approves(&c, "anna", NULL);
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "1 of 2");
    approves(&c, "bert", NULL);
    assert_ok(check(&c, NULL, &v, &err), &err);
    assert_string_equal(v.author, "olga");
}

static void only_those_named(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"db\",\"approvers\":1,\"people\":[\"dora\",\"emil\"]}]");
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED,
               "0 of 1 approvals that approval rule db");
    approves(&c, "emil", NULL);
    assert_ok(check(&c, NULL, &v, &err), &err);
}

static void each_approval_names_a_ticket(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"change\",\"ticket\":\"CHG[0-9]{4}\"}]");
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "CHG[0-9]{4}");
    approves(&c, "bert", "CHG12345"); /* the whole of it must fit */
    assert_err(check(&c, NULL, &v, &err), &err, ERR_DENIED, "0 of 1");
    approves(&c, "carl", "CHG1234");
    assert_ok(check(&c, NULL, &v, &err), &err);
}

static void rules_concern_what_they_say(void **state)
{
    (void)state;
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);

    static const struct {
        const char *rule;
        bool concerns;
    } cases[] = {
        {"\"classes\":[\"balance\",\"safety\"]", true},
        {"\"classes\":[\"balance\"]", false},
        {"\"hosts\":[\"hv3\"]", true},
        {"\"hosts\":[\"hv4\"]", false},
        {"\"hosts\":[\"hv*\"]", true},
        {"\"hosts\":[\"rack*\"]", false},
        {"\"min_actions\":3", true},
        {"\"min_actions\":4", false},
        {"\"tags\":{\"tier\":\"gold\"}", false},
        {"\"hosts\":[\"hv3\"],\"classes\":[\"balance\"]", false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *text =
            xasprintf("[{\"name\":\"two\",\"approvers\":2,%s}]", cases[i].rule);
        WITH_RULES(text);
        assert_int_equal(check(&c, NULL, &v, &err) < 0, cases[i].concerns);
    }
}

static void tags_are_those_of_the_vm(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"gold\",\"approvers\":2,\"tags\":{\"tier\":\"gold\",\"app\":\"db\"}}]");
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);
    Skein__Tag tier = SKEIN__TAG__INIT, app = SKEIN__TAG__INIT, *tags[] = {&tier, &app};
    tier.key = "tier", tier.value = "gold", app.key = "app", app.value = "web";
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.n_tags = 2;
    vm.tags = tags;
    struct gate_facts facts = {.vm = &vm};
    assert_ok(check(&c, &facts, &v, &err), &err);
    app.value = "db";
    assert_err(check(&c, &facts, &v, &err), &err, ERR_DENIED, "gold");
    char *named[] = {"silver", "gold"};
    struct gate_facts told = {.rules = named, .n_rules = 1};
    assert_ok(check(&c, &told, &v, &err), &err);
    told.n_rules = 2;
    assert_err(check(&c, &told, &v, &err), &err, ERR_DENIED, "gold");
}

/* Whoever acts judges by its own; the voters are told by name. */
static void hosts_are_grouped_by_their_tags(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"lab\",\"approvers\":2,\"host_tags\":{\"gen\":\"milan\"}}]");
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);
    Skein__Tag gen = SKEIN__TAG__INIT, *tags[] = {&gen};
    gen.key = (char *)"gen", gen.value = (char *)"rome";
    Skein__HostCapability host = SKEIN__HOST_CAPABILITY__INIT;
    host.n_tags = 1;
    host.tags = tags;
    struct gate_facts facts = {.host = &host};
    assert_ok(check(&c, &facts, &v, &err), &err);
    gen.value = (char *)"milan";
    assert_err(check(&c, &facts, &v, &err), &err, ERR_DENIED, "lab");
    char *named[] = {(char *)"lab"};
    struct gate_facts told = {.rules = named, .n_rules = 1};
    assert_err(check(&c, &told, &v, &err), &err, ERR_DENIED, "lab");
}

/* Source and destination look at it themselves: an optimising plan moves no VM that is held. */
static void a_held_vm_is_left_alone(void **state)
{
    (void)state;
    static const char *const classes[] = {"optimise", "safety", "thermal"};
    for (size_t i = 0; i < ARRAY_SIZE(classes); i++) {
        WITH_COURT("p", classes[i]);
        approves(&c, "anna", NULL);
        Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
        Skein__Permit permit = SKEIN__PERMIT__INIT;
        struct step s = {.now = {.wall = NOW}, .conf = &conf};
        struct plan_body *body;
        const struct plan_move *move;
        char plan[PLAN_ID_SIZE];
        snprintf(plan, sizeof plan, "%.*s", PLAN_ID_SIZE - 1, c.digest);
        permit.id = (char *)"id", permit.plan = plan, permit.digest = c.digest;
        permit.action = (char *)"s1-0", permit.source = (char *)"hv1";
        permit.destination = (char *)"hv2";
        permit.issued_at_ms = NOW, permit.expires_at_ms = NOW + 10000;
        vm.name = (char *)"vm1";
        vm.has_hold_until_ms = 1;
        ProtobufCBinaryData bytes = {c.len, (uint8_t *)c.body},
                            approval = {strlen(c.envelopes[0]), (uint8_t *)c.envelopes[0]};
        /* 0: no hold, 1: in the metadata, 2: after a manual migration, 3: both */
        for (int held = 0; held < 4; held++) {
            vm.has_own_hold_until_ms = held >= 2;
            vm.own_hold_until_ms = held == 3 ? (uint64_t)NOW + 1 : 0;
            vm.hold_until_ms = (uint64_t)(NOW + (held ? MINUTE : 0));
            int rc = verify_action(&s, &bytes, &approval, 1, &permit,
                                   &(struct verify_facts){.vm = &vm}, &v, &body, &move, &err);
            if (held && (i == 0 || (i == 2 && held != 2))) {
                assert_err(rc, &err, ERR_DENIED, "vm1 is held until");
            } else {
                assert_ok(rc, &err);
                plan_body_free(body);
            }
        }
    }
}

/* The source and the destination apply the rule themselves, and an operator cannot lift it. */
static void a_signed_tag_brings_in_a_rule(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"gold\",\"tags\":{\"tier\":\"gold\"},\"approvers\":2}]");
    WITH_COURT("p", "safety");
    approves(&c, "anna", NULL);
    _cleanup_(settings_freep) struct settings *settings = settings_new();
    struct node_conf tagged = conf;
    tagged.settings = settings;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    Skein__Permit permit = SKEIN__PERMIT__INIT;
    struct step s = {.now = {.wall = NOW}, .conf = &tagged};
    struct plan_body *body = NULL;
    const struct plan_move *move;
    char plan[PLAN_ID_SIZE], uuid[UUID_SIZE];
    snprintf(plan, sizeof plan, "%.*s", PLAN_ID_SIZE - 1, c.digest);
    permit.id = (char *)"id", permit.plan = plan, permit.digest = c.digest;
    permit.action = (char *)"s1-0", permit.source = (char *)"hv1";
    permit.destination = (char *)"hv2";
    permit.issued_at_ms = NOW, permit.expires_at_ms = NOW + 10000;
    vm.uuid = (char *)test_uuid(1, uuid);
    const struct verify_facts facts = {.vm = &vm};
    ProtobufCBinaryData bytes = {c.len, (uint8_t *)c.body},
                        approval = {strlen(c.envelopes[0]), (uint8_t *)c.envelopes[0]};
    assert_ok(verify_action(&s, &bytes, &approval, 1, &permit, &facts, &v, &body, &move, &err),
              &err);
    plan_body_free(body);

    _cleanup_(freep) char *key = tag_setting(TAG_VM, uuid, "tier");
    _cleanup_json_ json_t *json =
        json_pack("{s:s, s:{s:s}}", "type", SETTINGS_VERB, "values", key, "gold");
    struct trust_command command = {.command = json, .roles = TRUST_OPERATOR};
    assert_err(tags_check_command(rules, &command, &err), &err, ERR_DENIED, "only an admin");
    assert_ok(tags_check_command(NULL, &command, &err), &err);
    command.roles = TRUST_ADMIN;
    assert_ok(tags_check_command(rules, &command, &err), &err);
    assert_ok(settings_apply(settings, &command, &approval, NOW, &err), &err);
    assert_err(verify_action(&s, &bytes, &approval, 1, &permit, &facts, &v, &body, &move, &err),
               &err, ERR_DENIED, "gold");

    Skein__VmDetail *tagged_vm = tags_add_to_vm(settings, &vm); /* as high availability sees it */
    assert_int_equal(tagged_vm->n_tags, 1);
    assert_string_equal(tagged_vm->tags[0]->value, "gold");
    skein__vm_detail__free_unpacked(tagged_vm, NULL);
}

static void orders_do_where_a_rule_allows_them(void **state)
{
    (void)state;

    static const struct {
        const char *rule;
        bool opens;
    } cases[] = {{"\"min_actions\":1", true},
                 {"\"approvers\":1", false},
                 {"\"ticket\":\"x\"", false},
                 {"\"approvers\":2,\"orders\":true", true},
                 {"\"orders\":false", false}};

    WITH_COURT("p", "safety");
    orders(&c);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *text = xasprintf("[{\"name\":\"r\",%s}]", cases[i].rule);
        WITH_RULES(text);
        assert_int_equal(check(&c, NULL, &v, &err) == 0, cases[i].opens);
        assert_int_equal(v.open && v.order[0] == '\0', false); /* it is charged */
    }
}

/* ---- the voters ---- */

struct voters {
    struct state *st;
    uint64_t index;
    msec now;
    int nonce;
    struct plan *p;
    struct err err;
};

static int apply(struct voters *f, Skein__Entry *e)
{
    f->err = (struct err){0};
    int rc = state_apply(f->st, e, ++f->index, 3, &f->err);
    skein_entry_free(e);
    return rc;
}

static int vote(struct voters *f, const char *person)
{
    return apply(f, test_said(f->now, test_envelope(person, TRUST_APPROVER, ++f->nonce,
                                                    f->now + 600 * MINUTE,
                                                    test_vote("approve", f->p->body->digest))));
}

static void begin(struct voters *f, msec now, const char *tag_rule)
{
    size_t len;
    struct plan *const *plans;
    *f = (struct voters){.st = state_new(&conf), .now = now};
    _cleanup_(freep) char *body = test_body("p", "safety", 1, NULL, moves, 3, &len);
    Skein__Entry *e = test_put(now, body, len, NULL, NULL);
    e->plan->expires_at_ms = (uint64_t)(now + 600 * MINUTE);
    if (tag_rule != NULL) {
        e->plan->gates = xcalloc(1, sizeof *e->plan->gates);
        e->plan->gates[e->plan->n_gates++] = xstrdup(tag_rule);
    }
    assert_ok(apply(f, e), &f->err);
    state_plans(f->st, &plans);
    f->p = plans[0];
}

static int to(struct voters *f, Skein__PlanState state)
{
    return apply(f, test_change(f->now, f->p->body->id, state));
}

static int permits(struct voters *f, const char *action)
{
    return apply(f, test_permit(f->now, f->p, action, 3, 1));
}

static int reports(struct voters *f, const char *action, Skein__ActionState state)
{
    return apply(f, test_report(f->now, f->p->body->id, action, state));
}

static void a_plan_waits_for_all_its_approvals(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"gold\",\"tags\":{\"tier\":\"gold\"},\"approvers\":2}]");
    struct voters f;
    begin(&f, NOW, "gold");
    assert_ok(vote(&f, "anna"), &f.err);
    assert_int_equal(f.p->state, SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL);
    assert_err(vote(&f, "anna"), &f.err, ERR_EXISTS, "has already approved");
    assert_ok(vote(&f, "bert"), &f.err);
    assert_int_equal(f.p->state, SKEIN__PLAN_STATE__PLAN_APPROVED);
    state_free(f.st);
}

/* Rules that admins change meanwhile hold for what waits. */
static void newer_rules_hold_at_once(void **state)
{
    (void)state;
    struct voters f;
    begin(&f, NOW, NULL);
    assert_ok(vote(&f, "anna"), &f.err);
    WITH_RULES("[{\"name\":\"two\",\"approvers\":2}]");
    assert_err(to(&f, SKEIN__PLAN_STATE__PLAN_ONGOING), &f.err, ERR_DENIED, "1 of 2");
    state_free(f.st);
}

static void windows_open_and_run_over(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"night\",\"windows\":[\"22:00-23:00\"],\"overrun_minutes\":30}]");
    msec day = NOW - NOW % 86400000;
    struct voters f;
    begin(&f, day + 1310 * MINUTE, NULL); /* 21:50 */
    assert_ok(vote(&f, "anna"), &f.err);
    assert_int_equal(f.p->state, SKEIN__PLAN_STATE__PLAN_APPROVED);
    assert_err(to(&f, SKEIN__PLAN_STATE__PLAN_ONGOING), &f.err, ERR_UNAVAILABLE,
               "outside the time windows of approval rule night");
    f.now = day + 1320 * MINUTE;
    assert_ok(to(&f, SKEIN__PLAN_STATE__PLAN_ONGOING), &f.err);
    assert_ok(permits(&f, "s1-0"), &f.err);
    f.now = day + 1409 * MINUTE; /* 23:29: it began in time */
    assert_ok(permits(&f, "s1-1"), &f.err);
    uint64_t term;
    const Skein__Permit *permit = state_permit(f.st, f.p->items[1].permit->id, &term);
    assert_ok(state_confirm(f.st, permit, f.now, &f.err), &f.err);
    f.now = day + 1411 * MINUTE;
    assert_err(permits(&f, "s1-2"), &f.err, ERR_UNAVAILABLE, "night");
    state_free(f.st);
}

static void a_canary_goes_first_and_rests(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"canary\",\"canary\":1,\"soak_seconds\":60}]");
    struct voters f;
    begin(&f, NOW, NULL);
    assert_ok(vote(&f, "anna"), &f.err);
    assert_ok(to(&f, SKEIN__PLAN_STATE__PLAN_ONGOING), &f.err);
    assert_err(permits(&f, "s1-1"), &f.err, ERR_UNAVAILABLE, "canary VM vm1 to migrate first");
    assert_ok(permits(&f, "s1-0"), &f.err);
    f.now += 5000;
    assert_ok(reports(&f, "s1-0", SKEIN__ACTION_STATE__ACTION_SUCCEEDED), &f.err);
    assert_err(permits(&f, "s1-1"), &f.err, ERR_UNAVAILABLE, "60 s of the soak time");
    f.now += 60000;
    assert_ok(permits(&f, "s1-1"), &f.err);
    state_free(f.st);
}

static void a_canary_that_failed_is_the_last(void **state)
{
    (void)state;
    WITH_RULES("[{\"name\":\"canary\",\"canary\":1}]");
    struct voters f;
    begin(&f, NOW, NULL);
    assert_ok(vote(&f, "anna"), &f.err);
    assert_ok(to(&f, SKEIN__PLAN_STATE__PLAN_ONGOING), &f.err);
    assert_ok(permits(&f, "s1-0"), &f.err);
    f.now += 5000;
    assert_ok(reports(&f, "s1-0", SKEIN__ACTION_STATE__ACTION_FAILED), &f.err);
    assert_err(permits(&f, "s1-1"), &f.err, ERR_CANCELLED, "canary VM vm1 ended as FAILED");
    state_free(f.st);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wrong_rules_are_refused),
        cmocka_unit_test(two_distinct_people),
        cmocka_unit_test(who_asked_does_not_count),
        cmocka_unit_test(one_person_suffices_where_the_roster_says_so),
        cmocka_unit_test(only_those_named),
        cmocka_unit_test(each_approval_names_a_ticket),
        cmocka_unit_test(rules_concern_what_they_say),
        cmocka_unit_test(tags_are_those_of_the_vm),
        cmocka_unit_test(hosts_are_grouped_by_their_tags),
        cmocka_unit_test(a_signed_tag_brings_in_a_rule),
        cmocka_unit_test(a_held_vm_is_left_alone),
        cmocka_unit_test(orders_do_where_a_rule_allows_them),
        cmocka_unit_test(a_policy_has_its_own_approvers),
        cmocka_unit_test(anybody_who_may_approve_is_an_approver),
        cmocka_unit_test(a_plan_waits_for_all_its_approvals),
        cmocka_unit_test(newer_rules_hold_at_once),
        cmocka_unit_test(windows_open_and_run_over),
        cmocka_unit_test(a_canary_goes_first_and_rests),
        cmocka_unit_test(a_canary_that_failed_is_the_last),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
