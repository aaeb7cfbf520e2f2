/* What a manager knows, on its way from the holder through each host into the planner's model. */
#include "tests/lib/test.h"

#include "agent/core/managers/holder.h"
#include "agent/core/managers/member.h"
#include "agent/core/managers/part.h"
#include "agent/core/model/snapshot.h"
#include "planner/core/constraints/fit.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tests/lib/snapshot_text.h"

#define N 3
#define NOVA "OpenStack Nova"

static const char *const ours[N] = {"hv1", "hv2", "hv3"};
static const char *const holders[] = {"hv1", "hv2"}, *const names[] = {"hv3=third"};
static char *uuids[N] = {(char *)"00000001-0000-4000-8000-000000000000",
                         (char *)"00000002-0000-4000-8000-000000000000",
                         (char *)"00000003-0000-4000-8000-000000000000"};

/* A VM on each host. The first two are of one group, and may run on the first and the third. */
struct cloud {
    Skein__ManagerHost hosts[N], *host_list[N];
    Skein__ManagerVm vms[N], *vm_list[N];
    Skein__VmDetail details[N];
    Skein__ManagerRule rules[2], *rule_list[2];
    Skein__ManagerFacts facts;
};

static void cloud_init(struct cloud *c)
{
    static char *theirs[N] = {(char *)"HV1.example.org", (char *)"hv2", (char *)"third"};
    static char *zone[] = {(char *)"HV1.example.org", (char *)"third", (char *)"elsewhere"};
    for (int i = 0; i < N; i++) {
        skein__manager_host__init(c->host_list[i] = &c->hosts[i]);
        skein__manager_vm__init(c->vm_list[i] = &c->vms[i]);
        skein__vm_detail__init(c->vms[i].vm = &c->details[i]);
        c->hosts[i].name = c->vms[i].host = theirs[i];
        c->details[i].uuid = uuids[i];
        c->details[i].name = (char *)"web";
    }
    for (int i = 0; i < 2; i++) {
        skein__manager_rule__init(c->rule_list[i] = &c->rules[i]);
        c->rules[i].name = (char *)(i == 0 ? "group" : "zone");
        c->rules[i].type = (char *)(i == 0 ? "anti-affinity" : "run-on");
        c->rules[i].has_must = c->rules[i].must = 1;
        c->rules[i].vms = uuids;
        c->rules[i].n_vms = 2;
    }
    c->rules[1].hosts = zone;
    c->rules[1].n_hosts = ARRAY_SIZE(zone);
    skein__manager_facts__init(&c->facts);
    c->facts.hosts = c->host_list;
    c->facts.vms = c->vm_list;
    c->facts.rules = c->rule_list;
    c->facts.n_hosts = c->facts.n_vms = N;
    c->facts.n_rules = 2;
}

static struct node_conf conf_of(const char *host)
{
    return (struct node_conf){.cluster = "dc1",
                              .host = host,
                              .stale_after = 10000,
                              .request_timeout = 3000,
                              .limit_total = 5,
                              .limit_inflow = 1,
                              .limit_outflow = 2,
                              .manager = {NOVA, holders, 2, names, 1, 10000, true}};
}

/* As libvirt shows a VM of Nova's: on a disk and a network that no other host has. */
static Skein__HostDetail *observed(int i)
{
    char *tpm[] = {(char *)"tpm:emulator"};
    char *own[] = {uuids[i]}, *blocker[] = {(char *)"it is run by " NOVA};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    vm.uuid = uuids[i];
    vm.name = (char *)"instance-0000002a";
    vm.manager = (char *)NOVA;
    vm.has_state = vm.has_vcpus = vm.has_memory_mib = vm.has_unlocked = vm.unlocked = 1;
    vm.vcpus = 1;
    vm.memory_mib = 512;
    vm.storage = vm.networks = own;
    vm.blockers = blocker;
    vm.needs = tpm;
    vm.n_needs = i == 0;
    vm.n_storage = vm.n_networks = vm.n_blockers = 1;
    summary.host = capability.host = (char *)ours[i];
    summary.has_state = summary.has_cores = summary.has_memory_total_mib = 1;
    summary.cores = 4;
    summary.memory_total_mib = 8192;
    detail.summary = &summary;
    detail.capability = &capability;
    detail.vms = vms;
    detail.n_vms = 1;
    return (Skein__HostDetail *)codec_copy(&detail.base);
}

static struct model *model_of(const struct cloud *c, bool stale)
{
    const struct node_conf planner = conf_of("hv1");
    const struct step s = {.now = {.mono = 1000, .wall = 1795311000000}, .conf = &planner};
    struct view *view = view_new();
    struct model *m = NULL;
    struct err err;
    for (int i = 0; i < N; i++) {
        const struct node_conf conf = conf_of(ours[i]);
        Skein__ManagerFacts *facts = c != NULL ? part_cut(&conf.manager, &c->facts, ours[i]) : NULL;
        Skein__HostDetail *detail = observed(i);
        part_lay_over(&conf, &(struct part){facts, NULL, stale}, detail);
        view_detail(view, detail, s.now, false);
        skein__host_detail__free_unpacked(detail, NULL);
        skein__manager_facts__free_unpacked(facts, NULL);
    }
    assert_snapshot_text(view, NULL, &s, "\"vms\":");
    _cleanup_json_ json_t *snapshot = snapshot_make(view, NULL, &s, 1);
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    assert_int_equal(m->n_warnings, 0);
    view_free(view);
    return m;
}

static const char *refusal(const struct cloud *c, bool stale, int vm, int host)
{
    _cleanup_(model_freep) struct model *m = model_of(c, stale);
    enum fit_code code = fit_movable(m, vm, m->taken_at, 0, false, NULL);
    return fit_code_name(code != FIT_OK ? code : fit_compatible(m, vm, host, false, NULL));
}

static void rules_are_put_together(void **state)
{
    (void)state;
    struct cloud c;
    cloud_init(&c);
    _cleanup_(model_freep) struct model *m = model_of(&c, false);
    assert_string_equal(m->vms[0].name, "web");
    assert_int_equal(m->n_rules, 2);
    assert_string_equal(m->rules[0].name, NOVA ": group");
    assert_true(m->rules[0].type == RULE_ANTI_AFFINITY && m->rules[0].must);
    assert_int_equal(m->rules[0].n_vms, 2);
    assert_int_equal(m->rules[1].n_vms, 2);
    assert_int_equal(m->rules[1].n_hosts, 2);
    assert_true(m->rules[1].hosts[0] == 0 && m->rules[1].hosts[1] == 2);

    c.rules[0].type = (char *)"of a later version";
    _cleanup_(model_freep) struct model *fewer = model_of(&c, false);
    assert_int_equal(fewer->n_rules, 1);
}

static void the_managers_reasons_replace_the_hypervisors(void **state)
{
    (void)state;
    char *locked[] = {(char *)"MANAGER_REFUSES: it is locked; unlock it"};
    struct cloud c;
    cloud_init(&c);
    assert_string_equal(refusal(&c, false, 0, 2), "OK");
    assert_string_equal(refusal(&c, true, 0, 2), "MANAGER_SILENT");
    c.hosts[2].closed = (char *)"disabled";
    assert_string_equal(refusal(&c, false, 0, 2), "HOST_STATE");
    assert_string_equal(refusal(&c, false, 2, 0), "OK");
    c.hosts[2].has_ours = c.hosts[2].ours = 1; /* people's order says how it stands */
    assert_string_equal(refusal(&c, false, 0, 2), "OK");
    c.hosts[2].name = (char *)"gone";
    assert_string_equal(refusal(&c, false, 0, 2), "OTHER_MANAGER");
    assert_string_equal(refusal(&c, false, 2, 0), "MANAGED");
    c.vms[1].host = c.vms[0].host; /* the books are behind */
    assert_string_equal(refusal(&c, false, 1, 0), "MANAGER_BUSY");
    c.vms[0].busy = (char *)"resizing";
    assert_string_equal(refusal(&c, false, 0, 1), "MANAGER_BUSY");
    c.details[0].blockers = locked;
    c.details[0].n_blockers = 1;
    assert_string_equal(refusal(&c, false, 0, 1), "MANAGER_REFUSES");
}

/* The doctor lists the obstacles of the destination beside those of the VM. */
static void no_host_is_foreign_before_the_managers_first_answer(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = model_of(NULL, true);
    assert_int_equal(fit_compatible(m, 0, 2, false, NULL), FIT_MANAGER_SILENT);
}

static void a_tpm_is_refused_unless_the_manager_migrates_it(void **state _unused_)
{
    struct cloud c;
    cloud_init(&c);
    assert_string_equal(refusal(&c, false, 0, 2), "OK");
    for (int i = 0; i < N; i++)
        c.vms[i].has_refuses_tpm = c.vms[i].refuses_tpm = 1;
    assert_string_equal(refusal(&c, false, 0, 2), "MANAGER_REFUSES");
    assert_string_equal(refusal(&c, false, 2, 0), "OK");
}

static void a_managed_vm_gets_no_virsh_advice(void **state _unused_)
{
    struct cloud c;
    struct fit_refusal why;
    cloud_init(&c);
    _cleanup_(model_freep) struct model *m = model_of(&c, false);
    struct model_device card = {.type = "hostdev"};
    m->vms[0].devices = &card;
    m->vms[0].n_devices = 1;
    assert_int_equal(fit_movable(m, 0, m->taken_at, 0, false, &why), FIT_DEVICE);
    assert_non_null(strstr(why.relax, "with its manager"));
}

static void a_name_that_fits_two_hosts_fits_none(void **state)
{
    (void)state;
    const struct node_conf conf = conf_of("hv1");
    struct cloud c;
    cloud_init(&c);
    assert_ptr_equal(part_host(&conf.manager, &c.facts, "hv1"), &c.hosts[0]);
    assert_ptr_equal(part_host(&conf.manager, &c.facts, "hv2.example.org"), &c.hosts[1]);
    assert_null(part_host(&conf.manager, &c.facts, "hv1.example.com"));
    assert_null(part_host(&conf.manager, &c.facts, "hv"));
    c.hosts[1].name = (char *)"hv1.example.com";
    assert_null(part_host(&conf.manager, &c.facts, "hv1"));
}

/* ---- hv3 and its holders, of which hv2 lives ---- */

struct pair {
    struct cloud cloud;
    struct node_conf conf[2];
    struct member *member;
    struct holder *holder;
    struct member_host host;
    bool manager_away, holder_away;
    unsigned closes, opens;
    msec now;
    uint64_t token;
};

static void manager_answers(struct pair *p, struct step *s, const struct hv_job *job)
{
    struct hv_result result = {.job = job->id, .kind = HV_MANAGER};
    Skein__ManagerHost *host = &p->cloud.hosts[2];
    if (p->manager_away) {
        err_set(&result.err, ERR_UNAUTHENTICATED, "the credentials are refused");
    } else if (job->call->verb == MANAGER_LOOK) {
        result.facts = &p->cloud.facts;
    } else {
        assert_string_equal(job->call->host, "third");
        host->has_ours = host->ours = job->call->reason[0] != '\0';
        host->closed = host->ours ? (char *)"by Skein" : NULL;
        *(host->ours ? &p->closes : &p->opens) += 1;
    }
    holder_hv(p->holder, s, &result);
}

static void pair_run(struct pair *p, msec duration)
{
    for (msec end = p->now + duration; p->now < end; p->now += 100) {
        struct effects out = {0};
        struct step member = {
            .now.mono = p->now, .conf = &p->conf[0], .out = &out, .next_token = &p->token};
        struct step holder = member;
        holder.conf = &p->conf[1];
        holder_tick(p->holder, &holder);
        member_tick(p->member, &member, &p->host);
        for (size_t i = 0; i < out.n; i++) {
            const struct effect e = out.items[i];
            Skein__Frame *frame =
                e.kind == EFFECT_SEND ? skein__frame__unpack(NULL, e.len, e.data) : NULL;
            if (e.kind == EFFECT_JOB && e.job->kind == HV_MANAGER)
                manager_answers(p, &holder, e.job);
            else if (frame != NULL && strcmp(e.key, "hv2") == 0 && !p->holder_away)
                holder_asked(p->holder, &holder, "hv3", frame->request->id,
                             frame->request->manager);
            else if (frame != NULL && strcmp(e.key, "hv3") == 0)
                member_reply(p->member, &member, "hv2", frame->reply);
            skein__frame__free_unpacked(frame, NULL);
        }
        effects_clear(&out);
    }
}

static void pair_init(struct pair *p)
{
    *p = (struct pair){.conf = {conf_of("hv3"), conf_of("hv2")}, .now = 1000};
    cloud_init(&p->cloud);
    p->member = member_new(&p->conf[0]);
    p->holder = holder_new(&p->conf[1], NULL);
    assert_null(holder_new(&p->conf[0], NULL));
    pair_run(p, 5000);
    assert_string_equal(member_holder(p->member), "hv2");
}

static void pair_done(struct pair *p)
{
    member_free(p->member);
    holder_free(p->holder);
}

/* "": it has none, and its VM may move. */
static void has_problem(struct pair *p, const char *words)
{
    const struct step s = {.now.mono = p->now, .conf = &p->conf[0]};
    Skein__HostDetail *detail = observed(2);
    member_lay_over(p->member, &s, detail);
    const char *problem = detail->capability->managed->problem;
    assert_string_equal(problem != NULL ? problem : "", words);
    assert_int_equal(detail->vms[0]->n_blockers, words[0] != '\0');
    skein__host_detail__free_unpacked(detail, NULL);
}

static void who_does_not_answer_is_told_of(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p);
    has_problem(&p, "");
    p.manager_away = true;
    pair_run(&p, 25000);
    has_problem(&p, "the credentials are refused");
    p.manager_away = false;
    pair_run(&p, 25000);
    has_problem(&p, "");
    p.holder_away = true;
    pair_run(&p, 30000);
    has_problem(&p, "no host with the credentials for " NOVA " is responding: hv1 hv2");
    pair_done(&p);
}

static void a_host_is_closed_and_opened_once(void **state)
{
    (void)state;
    struct pair p;
    struct admin *orders = admin_new(NULL);
    pair_init(&p);
    p.host = (struct member_host){.orders = orders, .sleeps = true};
    pair_run(&p, 200);
    assert_int_equal(p.closes, 1);
    p.host = (struct member_host){0}; /* restarted: it does not know yet what was ordered */
    pair_run(&p, 30000);
    assert_true(p.closes == 1 && p.opens == 0);
    p.host.orders = orders;
    pair_run(&p, 30000);
    assert_true(p.closes == 1 && p.opens == 1);

    p.cloud.hosts[2].closed = (char *)"by somebody else";
    pair_run(&p, 15000);
    p.host.sleeps = true;
    pair_run(&p, 15000);
    p.host.sleeps = false;
    pair_run(&p, 15000);
    assert_true(p.closes == 1 && p.opens == 1);
    admin_free(orders);
    pair_done(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_are_put_together),
        cmocka_unit_test(the_managers_reasons_replace_the_hypervisors),
        cmocka_unit_test(no_host_is_foreign_before_the_managers_first_answer),
        cmocka_unit_test(a_tpm_is_refused_unless_the_manager_migrates_it),
        cmocka_unit_test(a_managed_vm_gets_no_virsh_advice),
        cmocka_unit_test(a_name_that_fits_two_hosts_fits_none),
        cmocka_unit_test(who_does_not_answer_is_told_of),
        cmocka_unit_test(a_host_is_closed_and_opened_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
