/* ha_hosts.c - what libvirt and the machines do when high availability is enabled. */
#include "agent/core/execution/start_gate.h"
#include "agent/core/planning/start_order.h"
#include "proto/canon.h"
#include "tests/sim/all.h"

#define HOOK_TIMEOUT_MS 15000
#define BOOT_MS 3000

static const struct dom gone;
static const struct dom stopped = {
    .present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_STOPPED};
static const struct dom shut_down = {.present = true,
                                     .persistent = true,
                                     .was_shut_down = true,
                                     .state = SKEIN__VM_STATE__VM_STOPPED};
static const struct dom runs = {
    .present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_RUNNING};

static bool is_active(const struct dom *d)
{
    return d->present && d->state != SKEIN__VM_STATE__VM_STOPPED;
}

int ha_running_on(const struct sim *s, int vm)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (s->doms[i][vm].present && s->doms[i][vm].state == SKEIN__VM_STATE__VM_RUNNING)
            return i;
    return -1;
}

/* ---- signatures: a document names the host and the digest ---- */

static char *signature_of(const char *host, const uint8_t digest[HASH_SIZE])
{
    char hex[HASH_HEX_SIZE];
    hash_hex(digest, hex);
    return xasprintf("%s %s", host, hex);
}

static int sign_as_host(const struct trust *trust _unused_, const char *host,
                        const uint8_t digest[HASH_SIZE], msec wall _unused_, char **ret,
                        struct err *err _unused_)
{
    *ret = signature_of(host, digest);
    return 0;
}

static int verify_host(const struct trust *trust _unused_, const char *host,
                       const uint8_t digest[HASH_SIZE], const char *document, size_t len,
                       msec wall _unused_, struct err *err)
{
    _cleanup_(freep) char *expected = signature_of(host, digest);
    if (len != strlen(expected) || memcmp(document, expected, len) != 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the signature is not valid");
    return 0;
}

void ha_hosts_make(struct sim *s)
{
    s->trust.sign_as_host = sign_as_host;
    s->trust.verify_host = verify_host;
    ha_restore_make(s);
    for (int i = 0; i < s->n_hosts; i++) {
        s->hosts[i].conf.boot = 1;
        s->hosts[i].conf.fences = true;
    }
}

void ha_add_metadata(const struct sim *s, int vm, Skein__VmDetail *detail)
{
    static Skein__Tag after = SKEIN__TAG__INIT, timeout = SKEIN__TAG__INIT, gold = SKEIN__TAG__INIT;
    static Skein__Tag *tags[] = {&after, &timeout}, *gold_tags[] = {&gold};
    static char seconds[16];
    detail->priority = s->ha->vms[vm].priority;
    detail->has_priority = detail->priority != 0;
    CODEC_SET(detail, definition_digest, disks_hash_definition(s, vm));
    if (s->all != NULL)
        all_describe_vm(s, vm, detail);
    if (s->ha->vms[vm].is_gold) {
        gold.key = (char *)"tier";
        gold.value = (char *)"gold";
        detail->tags = gold_tags;
        detail->n_tags = ARRAY_SIZE(gold_tags);
        return;
    }
    if (!s->ha->has_order || vm != HA_AFTER_VM)
        return;
    snprintf(seconds, sizeof seconds, "%ds", HA_AFTER_TIMEOUT_S);
    after.key = (char *)START_ORDER_TAG;
    after.value = (char *)"vm1";
    timeout.key = (char *)START_ORDER_TIMEOUT_TAG;
    timeout.value = seconds;
    detail->tags = tags;
    detail->n_tags = ARRAY_SIZE(tags);
}

/* ---- the hook ---- */

static void hook_end(struct sim *s, struct hook *slot, bool passed)
{
    struct hook hook = *slot;
    slot->token = 0;
    s->ha->hosts[hook.host].hooks--;
    if (s->ha->hosts[hook.host].off || s->hosts[hook.host].conf.boot != hook.boot) {
        if (hook.incoming) /* the source's call ends when its peer is gone */
            hook.done(s, &hook, false);
        return;
    }
    s->counts->starts_refused += !passed;
    SIM_TRACE(s, "%s: the hook %s %s", s->hosts[hook.host].name, passed ? "passes" : "refuses",
              s->vm_names[hook.vm]);
    hook.done(s, &hook, passed);
}

static struct hook *find_hook(struct sim *s, uint64_t token)
{
    for (size_t i = 0; i < HA_HOOKS_MAX; i++)
        if (s->ha->hooks[i].token == token)
            return &s->ha->hooks[i];
    return NULL;
}

/* Without the agent's answer, the hook refuses the listed VMs and all migrations. */
static void hook_times_out(struct sim *s, struct later *l)
{
    struct hook *hook = find_hook(s, l->a);
    if (hook == NULL)
        return;
    const struct ha_sim_host *h = &s->ha->hosts[hook->host];
    hook_end(s, hook, !h->gate || (!h->listed[hook->vm] && !hook->incoming));
}

static void hook_asks(struct sim *s, struct later *l)
{
    const struct hook *hook = find_hook(s, l->a);
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    if (hook == NULL)
        return;
    call.method = (char *)(hook->incoming ? "incoming" : "start");
    call.path = s->uuids[hook->vm];
    call.query = (char *)(s->ha->hosts[hook->host].listed[hook->vm] ? "listed" : "");
    struct event event = {.kind = EVENT_API, .token = hook->token, .call = &call};
    agent_step(s, &s->hosts[hook->host], &event);
}

void ha_hook(struct sim *s, const struct hook *hook, bool incoming)
{
    struct hook *slot = find_hook(s, 0);
    const struct sim_host *h = &s->hosts[hook->host];
    REQUIRE(slot != NULL);
    *slot = *hook;
    slot->token = START_GATE_TOKEN | ++s->ha->last_hook;
    slot->boot = h->conf.boot;
    slot->incoming = incoming;
    s->ha->hosts[hook->host].hooks++;
    bool asks = h->node != NULL && s->ha->hosts[hook->host].gate;
    sim_later(s, asks ? HOOK_TIMEOUT_MS : 5, -1, hook_times_out)->a = slot->token;
    if (!asks)
        return;
    struct later *l = sim_later(s, 5, hook->host, hook_asks);
    l->a = slot->token;
    l->orphaned = hook_times_out;
}

static void hook_answer_arrives(struct sim *s, struct later *l)
{
    struct hook *hook = find_hook(s, l->a);
    if (hook != NULL)
        hook_end(s, hook, l->b != 0);
}

bool ha_hook_answered(struct sim *s, const struct effect *e)
{
    if (s->ha == NULL || !start_gate_is_token(e->token))
        return false;
    struct later *l = sim_later(s, sim_between(s, 1, 20), -1, hook_answer_arrives);
    l->a = e->token;
    l->b = memmem(e->data, e->len, "refusal", strlen("refusal")) == NULL;
    return true;
}

static bool is_starting(const struct sim *s, int host, int vm)
{
    for (size_t i = 0; i < HA_HOOKS_MAX && s->ha->hosts[host].hooks > 0; i++) {
        const struct hook *hook = &s->ha->hooks[i];
        if (hook->token != 0 && hook->host == host && hook->vm == vm &&
            hook->boot == s->hosts[host].conf.boot)
            return true;
    }
    return false;
}

/* ---- users ---- */

static void user_start_done(struct sim *s, const struct hook *hook, bool passed)
{
    if (!passed || is_active(&s->doms[hook->host][hook->vm]))
        return;
    ha_check_started(s, hook->host, hook->vm, false);
    world_set(s, hook->host, hook->vm, runs);
}

void ha_user_starts(struct sim *s, int host, int vm)
{
    const struct dom *d = &s->doms[host][vm];
    if (!d->present || is_active(d) || s->hosts[host].libvirt_down_until > s->now ||
        is_starting(s, host, vm))
        return;
    s->ha->vms[vm].start_requested = true;
    SIM_TRACE(s, "%s: virsh start %s", s->hosts[host].name, s->vm_names[vm]);
    ha_hook(s, &(struct hook){.host = host, .vm = vm, .done = user_start_done}, false);
}

void ha_user_shuts_down(struct sim *s, int vm)
{
    int host = ha_running_on(s, vm);
    if (host < 0 || s->migrations[vm].active || s->hosts[host].libvirt_down_until > s->now)
        return;
    SIM_TRACE(s, "%s: %s shuts itself down", s->hosts[host].name, s->vm_names[vm]);
    s->ha->vms[vm].shut_down = true;
    s->ha->vms[vm].start_requested = false;
    s->counts->shutdowns++;
    world_set(s, host, vm, shut_down);
}

/* ---- failures of VMs and clocks ---- */

static int find_victim(struct sim *s, int vm)
{
    int host = ha_running_on(s, vm);
    if (host < 0 || s->hosts[host].hung_until > s->now)
        return -1;
    s->ha->vms[vm].crashes++;
    return host;
}

void ha_kill_vm(struct sim *s, int vm)
{
    int host = find_victim(s, vm);
    if (host < 0)
        return;
    SIM_TRACE(s, "%s: the process of %s is killed", s->hosts[host].name, s->vm_names[vm]);
    s->counts->vm_crashes++;
    struct dom dead = stopped;
    dead.crashed = true;
    world_set(s, host, vm, dead);
    world_abort_migration(s, vm);
}

void ha_panic_vm(struct sim *s, int vm)
{
    int host = s->migrations[vm].active ? -1 : find_victim(s, vm);
    if (host < 0)
        return;
    s->counts->vm_panics++;
    struct dom panicked = runs;
    panicked.state = SKEIN__VM_STATE__VM_CRASHED;
    world_set(s, host, vm, panicked);
}

void ha_set_clock(struct sim *s, int host, msec error)
{
    SIM_TRACE(s, "%s: its clock is wrong by %lld ms", s->hosts[host].name, (long long)error);
    s->hosts[host].skew = error;
    s->ha->clocks_were_wrong = true;
    s->counts->wrong_clocks++;
}

/* ---- the agent's calls ---- */

static void deliver(struct sim *s, struct later *l)
{
    struct event event = {.kind = EVENT_HV, .result = l->data};
    agent_step(s, &s->hosts[l->host], &event);
    hv_result_done(l->data);
}

static void drop_result(struct later *l)
{
    hv_result_done(l->data);
}

static void result_orphaned(struct sim *s _unused_, struct later *l)
{
    drop_result(l);
}

/* The result is already out of date when it arrives. Takes what it owns. */
void ha_answer(struct sim *s, int host, unsigned life, const struct hv_result *r, msec delay)
{
    struct later *l = sim_later(s, delay, host, deliver);
    l->life = life;
    l->data = xmemdup(r, sizeof *r);
    l->orphaned = result_orphaned;
    l->forget = drop_result;
}

static void agent_start_done(struct sim *s, const struct hook *hook, bool passed)
{
    struct hv_result r = {.job = hook->job, .kind = HV_START};
    if (!passed)
        err_set(&r.err, ERR_HYPERVISOR, "the hook has refused the start");
    else if (s->faults && sim_chance(s, s->ha->start_failures))
        err_set(&r.err, ERR_HYPERVISOR, "QEMU has exited");
    else if (!is_active(&s->doms[hook->host][hook->vm])) {
        ha_check_started(s, hook->host, hook->vm, true);
        world_set(s, hook->host, hook->vm, runs);
    }
    ha_answer(s, hook->host, hook->life, &r, sim_between(s, 50, 1500));
}

/* Returns false if the hook will answer later. */
static bool start(struct sim *s, const struct later *l, int vm, struct hv_result *r)
{
    const struct hv_job *job = l->data;
    const struct dom *d = &s->doms[l->host][vm];
    if (is_active(d) || is_starting(s, l->host, vm))
        return err_set(&r->err, ERR_EXISTS, "the domain is already active") < 0;
    if (job->definition == NULL && !d->present)
        return err_set(&r->err, ERR_NOT_FOUND, "the domain is not defined") < 0;
    if (job->definition != NULL)
        disks_check_definition(s, vm, job->definition);
    world_set(s, l->host, vm, stopped);
    ha_hook(
        s,
        &(struct hook){
            .host = l->host, .vm = vm, .job = job->id, .life = l->life, .done = agent_start_done},
        false);
    return false;
}

static void forget(struct sim *s, int host, int vm, enum hv_forget what, struct err *err)
{
    const struct dom d = s->doms[host][vm];
    bool is_whole = d.state == SKEIN__VM_STATE__VM_RUNNING;
    bool has_panicked = d.state == SKEIN__VM_STATE__VM_CRASHED;
    bool keeps_definition = what == HV_FORGET_MIGRATION || what == HV_FORGET_PANIC;
    if (!d.present)
        err_set(err, ERR_NOT_FOUND, "the domain is not defined");
    else if (s->migrations[vm].active || is_starting(s, host, vm) ||
             (what == HV_FORGET_DEFINITION && is_active(&d)) ||
             what == HV_FORGET_LATE_COPY || /* invariant H1 allows no such copy */
             (what == HV_FORGET_PANIC && !has_panicked) ||
             (what == HV_FORGET_MIGRATION && (is_whole || has_panicked || !is_active(&d))))
        err_set(err, ERR_CONFLICT, "the domain is in another state");
    if (err->code != ERR_OK)
        return;
    if (is_whole)
        ha_check_destroy(s, host, vm);
    s->counts->copies_removed++;
    world_set(s, host, vm, keeps_definition && d.persistent ? stopped : gone);
}

static void guest_stops(struct sim *s, struct later *l)
{
    int vm = (int)l->a, host = (int)l->b;
    bool was_asked = s->ha->vms[vm].is_stopping;
    s->ha->vms[vm].is_stopping = false;
    if (!was_asked || ha_running_on(s, vm) != host)
        return;
    SIM_TRACE(s, "%s: %s has shut down as requested", s->hosts[host].name, s->vm_names[vm]);
    world_set(s, host, vm, shut_down);
}

static void request_shutdown(struct sim *s, int host, int vm, struct err *err)
{
    if (ha_running_on(s, vm) != host)
        err_set(err, ERR_CONFLICT, "the domain is not running");
    else if (s->migrations[vm].active)
        err_set(err, ERR_CONFLICT, "a job is running on the VM");
    if (err->code != ERR_OK || s->ha->vms[vm].is_stopping)
        return;
    if (s->now < s->ha->vms[vm].deaf_until) {
        SIM_TRACE(s, "%s ignores the request to shut down", s->vm_names[vm]);
        return;
    }
    s->ha->vms[vm].is_stopping = true;
    struct later *l = sim_later(s, sim_between(s, 100, HA_GUEST_STOP_MS), -1, guest_stops);
    l->a = (uint64_t)vm;
    l->b = (uint64_t)host;
}

static void store_gate(struct sim *s, int host, const char *list)
{
    struct ha_sim_host *h = &s->ha->hosts[host];
    h->gate = list != NULL;
    for (int vm = 0; vm < s->n_vms; vm++)
        h->listed[vm] = list != NULL && strstr(list, s->uuids[vm]) != NULL;
}

static void describe(const struct sim *s, int host, int vm, struct hv_result *r)
{
    const struct dom *d = &s->doms[host][vm];
    Skein__VmDetail detail = SKEIN__VM_DETAIL__INIT;
    detail.uuid = (char *)s->uuids[vm];
    detail.name = (char *)s->vm_names[vm];
    detail.has_vcpus = detail.has_memory_mib = 1;
    detail.vcpus = s->vm_vcpus[vm];
    detail.memory_mib = s->vm_mib[vm];
    ha_add_metadata(s, vm, &detail);
    r->vm = (Skein__VmDetail *)codec_copy(&detail.base);
    r->seen =
        (struct hv_seen){.present = d->present, .state = d->state, .persistent = d->persistent};
}

static void read_definition(const struct sim *s, int vm, struct hv_result *r)
{
    char *xml = disks_format_definition(s, vm);
    r->definition = xmalloc(sizeof *r->definition);
    skein__vm_definition__init(r->definition);
    r->definition->has_xml = 1;
    r->definition->xml = (ProtobufCBinaryData){strlen(xml), (uint8_t *)xml};
}

static void drop_job(struct later *l)
{
    hv_job_done(l->data);
}

/* Returns false if the hook will answer later. */
static bool carry_out(struct sim *s, const struct later *l, struct hv_result *r)
{
    const struct hv_job *job = l->data;
    struct sim_host *h = &s->hosts[l->host];
    if (job->kind == HV_GATE) {
        store_gate(s, l->host, job->definition);
        return true;
    }
    if (h->libvirt_down_until > s->now)
        return err_set(&r->err, ERR_UNAVAILABLE, "libvirt is not responding") < 0;
    if (job->kind == HV_OBSERVE) {
        r->detail = world_observe(s, h);
        return true;
    }
    int vm = sim_vm_index(s, job->move.uuid);
    if (job->begin_by_mono != 0 && s->now > job->begin_by_mono)
        err_set(&r->err, ERR_UNAVAILABLE, "the call was not started in time");
    else if (job->kind == HV_START)
        return start(s, l, vm, r);
    else if (job->kind == HV_FORGET)
        forget(s, l->host, vm, job->move.forget, &r->err);
    else if (job->kind == HV_SHUTDOWN || job->kind == HV_SUSPEND)
        request_shutdown(s, l->host, vm, &r->err);
    else if (job->kind == HV_DESCRIBE)
        describe(s, l->host, vm, r);
    else
        read_definition(s, vm, r);
    return true;
}

/* A call that libvirt has received is carried out even if the agent has died since. */
static void call_due(struct sim *s, struct later *l)
{
    const struct hv_job *job = l->data;
    struct hv_result r = {.job = job->id, .kind = job->kind};
    bool same_boot = !s->ha->hosts[l->host].off && s->hosts[l->host].conf.boot == l->a;
    bool by_agent = job->kind == HV_GATE || job->kind == HV_OBSERVE;
    if (same_boot && job->kind == HV_OBSERVE && s->ha->hosts[l->host].hooks > 0) {
        l->again = 50; /* the hook holds a domain's lock */
        return;
    }
    bool slow = s->hosts[l->host].hv_slow_until > s->now;
    if (same_boot && (!by_agent || s->hosts[l->host].life == l->life) && carry_out(s, l, &r))
        ha_answer(s, l->host, l->life, &r, sim_between(s, 1, slow ? 3000 : 60));
    drop_job(l);
}

bool ha_job(struct sim *s, struct sim_host *h, struct effect *e)
{
    enum hv_kind kind = e->job->kind;
    if (kind == HV_FENCE) {
        ha_bmc_job(s, h, e);
        return true;
    }
    if (kind != HV_OBSERVE && kind != HV_DEFINITION && kind != HV_DESCRIBE && kind != HV_START &&
        kind != HV_FORGET && kind != HV_GATE && kind != HV_SHUTDOWN && kind != HV_SUSPEND)
        return false;
    struct hv_job job = hv_job_take(e->job);
    bool slow = h->hv_slow_until > s->now;
    struct later *l = sim_later(s, sim_between(s, 1, slow ? 3000 : 60), h->index, call_due);
    l->a = h->conf.boot;
    l->data = xmemdup(&job, sizeof job);
    l->orphaned = call_due;
    l->forget = drop_job;
    return true;
}

/* ---- power ---- */

void ha_isolate(struct sim *s, int host, msec duration)
{
    for (int i = 0; i < s->n_hosts; i++) {
        if (i == host)
            continue;
        network_cut(s->net, host, i, s->now + duration);
        network_cut(s->net, i, host, s->now + duration);
    }
}

/* The VMs count as running meanwhile, because they may still write. */
void ha_hang(struct sim *s, struct sim_host *h, msec duration)
{
    if (s->ha->hosts[h->index].off || h->asleep)
        return;
    SIM_TRACE(s, "%s hangs for %lld ms", h->name, (long long)duration);
    s->counts->hangs++;
    h->frozen_until = h->libvirt_down_until = h->hung_until = s->now + duration;
    s->links_changed++;
}

/* A migration that a user started may be in post-copy. Its other half is then useless. */
static int find_half(struct sim *s, int host, int vm)
{
    const struct migration *m = &s->migrations[vm];
    if (!m->active || (m->from != host && m->to != host))
        return -1;
    s->counts->deaths_in_migration++;
    if (!m->by_hand || !sim_chance(s, 50000))
        return -1;
    return m->from == host ? m->to : m->from;
}

static bool may_run_on(const struct sim *s, int vm, int host)
{
    const struct migration *m = &s->migrations[vm];
    if (s->doms[host][vm].present || (m->active && m->to == host))
        return true;
    /* The host may have claimed the VM for a start or a migration. */
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if (plan_item_live(at.item) && text_is(at.item->move->uuid, s->uuids[vm]) &&
            text_is(at.item->move->to, s->hosts[host].name))
            return true;
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    return record != NULL && ha_holder(record, s->hosts[host].name) != NULL;
}

/* After a power cut of all hosts, no earlier failure counts against a VM. */
static void note_power_loss(struct sim *s, int host)
{
    bool all_are_off = true;
    for (int i = 0; i < s->n_hosts; i++)
        all_are_off = all_are_off && (s->ha->hosts[i].off || s->hosts[i].asleep);
    s->ha->had_blackout = s->ha->had_blackout || all_are_off;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
        if (may_run_on(s, vm, host)) {
            s->ha->vms[vm].host_failures++;
            s->ha->vms[vm].failed_hosts |= UINT64_C(1) << host;
        }
        if (all_are_off)
            s->ha->vms[vm].lost_host = false;
        else if (s->doms[host][vm].present ||
                 (record != NULL && ha_holder(record, s->hosts[host].name) != NULL))
            s->ha->vms[vm].lost_host = true;
    }
}

void ha_power_off(struct sim *s, struct sim_host *h, msec duration)
{
    int halves[SIM_VMS_MAX] = {0};
    if (s->ha->hosts[h->index].off || h->asleep)
        return;
    SIM_TRACE(s, "%s loses power", h->name);
    s->counts->power_losses++;
    s->ha->hosts[h->index].off = true;
    note_power_loss(s, h->index);
    h->power_until = h->libvirt_down_until = s->now + duration;
    h->frozen_until = h->hung_until = 0;
    agent_crash(s, h, 0);
    for (int vm = 0; vm < s->n_vms; vm++)
        halves[vm] = find_half(s, h->index, vm);
    world_power_loss(s, h);
    for (int vm = 0; vm < s->n_vms; vm++) {
        s->vm_broken[vm] = false;
        if (halves[vm] < 0 || s->ha->hosts[halves[vm]].off)
            continue;
        struct dom half = s->doms[halves[vm]][vm];
        half.present = true;
        half.state = SKEIN__VM_STATE__VM_PAUSED;
        world_set(s, halves[vm], vm, half);
    }
}

void ha_power_on(struct sim *s, struct sim_host *h)
{
    if (s->ha->hosts[h->index].off)
        h->power_until = h->libvirt_down_until = MIN(h->power_until, s->now + BOOT_MS);
}

/* libvirt starts before the agent does, and tries its autostart VMs. */
static void boot(struct sim *s, struct sim_host *h)
{
    SIM_TRACE(s, "%s boots", h->name);
    s->ha->hosts[h->index].off = false;
    h->conf.boot++;
    h->libvirt_down_until = s->now;
    h->up_at = s->now + sim_between(s, 200, 3000);
    for (int vm = 0; vm < s->n_vms; vm++)
        if (s->ha->vms[vm].autostart)
            ha_user_starts(s, h->index, vm);
}

void ha_hosts_tick(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (s->ha->hosts[i].off && s->now >= s->hosts[i].power_until)
            boot(s, &s->hosts[i]);
}
