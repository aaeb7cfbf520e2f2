/* all_rest.c - invariant R: after the faults heal, the printed remedies alone lead to rest and to
 * health OK.
 *
 * The users first end their pauses, drains and holds, which are not findings. From then on, the
 * operator only approves plans, waits, and does what the text of a finding's remedy says. */
#include "agent/core/sites/sites.h"
#include "tests/sim/all.h"

#define ROUND_MS 20000
#define RESTED_ROUNDS 4 /* long enough for every policy to run, and for check T8 */
#define IDLE_ROUNDS 6   /* without work or remedies, before the date jumps */
#define JUMPS_MAX 2     /* of an hour each, which lets back-offs and the breaker expire */
#define LIMIT_MS (30 * ALL_MINUTE_MS)
#define ATTEMPTS_MAX 3 /* of one remedy */
#define DRAIN_LIMIT_MS (4 * ALL_MINUTE_MS)
#define WORD_SIZE 80

/* ---- remedies ---- */

static void start_vms(struct sim *s, const char *word _unused_)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (!s->all->vms[vm].is_deleted && !s->ha->vms[vm].shut_down)
            all_start_vm(s, vm);
}

static void acknowledge_vm(struct sim *s, int vm)
{
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    json_t *command = json_pack("{s:s, s:[s]}", "type", "ha-acknowledge", "uuids", s->uuids[vm]);
    if (record != NULL && record->missing)
        all_force(s, command);
    else
        all_send(s, command);
}

static void acknowledge_vms(struct sim *s, const char *host)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
        if (record != NULL && text_is(record->host, host) && ha_running_on(s, vm) < 0)
            acknowledge_vm(s, vm);
    }
}

static void acknowledge_deleted_vm(struct sim *s, const char *name)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (text_is(s->vm_names[vm], name) && s->all->vms[vm].is_deleted)
            acknowledge_vm(s, vm);
}

static void restart_panicked_vms(struct sim *s, const char *word)
{
    for (int i = 0; i < s->n_hosts; i++) {
        for (int vm = 0; vm < s->n_vms; vm++) {
            struct dom dom = s->doms[i][vm];
            if (!dom.present || dom.state != SKEIN__VM_STATE__VM_CRASHED)
                continue;
            dom.state = SKEIN__VM_STATE__VM_STOPPED;
            world_set(s, i, vm, dom);
        }
    }
    start_vms(s, word);
}

static void undefine_copies(struct sim *s, const char *name)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        if (!text_is(s->vm_names[vm], name) && !text_is(s->uuids[vm], name))
            continue;
        int kept = ha_running_on(s, vm);
        for (int i = 0; i < s->n_hosts; i++) {
            if (!s->doms[i][vm].present || s->doms[i][vm].state != SKEIN__VM_STATE__VM_STOPPED)
                continue;
            if (kept < 0)
                kept = i;
            else
                world_set(s, i, vm, (struct dom){0});
        }
    }
}

static void start_cluster(struct sim *s, const char *word _unused_)
{
    all_try_command(s, "cluster-start");
}

static void cancel_roll(struct sim *s, const char *word _unused_)
{
    all_try_command(s, "roll-cancel");
}

static void confirm_deletions(struct sim *s, const char *plan)
{
    const struct plan *p = state_plan(s->witness, plan);
    bool has_deleted_vm = false;
    for (size_t i = 0; p != NULL && i < p->body->n_moves; i++) {
        const struct plan_move *m = p->items[i].move;
        if (plan_item_state(&p->items[i]) == ALL_ACTION(NEEDS_OPERATOR) && !plan_move_is_power(m))
            has_deleted_vm |= s->all->vms[sim_vm_index(s, m->uuid)].is_deleted;
    }
    if (has_deleted_vm)
        all_send_about_plan(s, ALL_ADMIN, "cancel", plan);
}

static void start_vms_of_plan(struct sim *s, const char *plan)
{
    const struct plan *p = state_plan(s->witness, plan);
    for (size_t i = 0; p != NULL && i < p->body->n_moves; i++) {
        const struct plan_move *m = p->items[i].move;
        if (plan_item_state(&p->items[i]) != ALL_ACTION(NEEDS_OPERATOR) || m->type != PLAN_MIGRATE)
            continue;
        int vm = sim_vm_index(s, m->uuid), n_copies = 0;
        for (int host = 0; host < s->n_hosts; host++)
            n_copies += s->doms[host][vm].present;
        if (n_copies == 1 && !s->all->vms[vm].is_deleted)
            all_start_vm(s, vm);
    }
}

static void make_automatic(struct sim *s, const char *policy)
{
    all_send(s, all_make_order(s, policy));
}

static void make_manual(struct sim *s, const char *policy)
{
    Skein__Vote *const *orders;
    _cleanup_json_ json_t *commands = json_array();
    _cleanup_(freep) struct order *order = xcalloc(1, sizeof *order);
    struct err err;
    const Skein__PolicyRecord *record = library_find(state_library(s->witness), policy);
    if (record != NULL && record->switched_to != NULL)
        json_array_append_new(commands, json_pack("{s:s, s:s, s:s}", "type", "policy-switch",
                                                  "policy", policy, "to", "on"));
    for (size_t i = state_orders(s->witness, &orders); i-- > 0;)
        if (state_read_order(orders[i], order, &err) == 0 && text_is(order->policy, policy))
            json_array_append_new(
                commands, json_pack("{s:s, s:s}", "type", "order-remove", "order", orders[i]->key));
    JSON_EACH (command, commands)
        all_send(s, json_incref(command));
}

/* An operator who cannot log in to a host switches it on. */
static void visit_host(struct sim *s, const char *name)
{
    if (!starts_with(name, "hv"))
        return;
    struct all_host *host = &s->all->hosts[sim_host_index(s, name)];
    if (all_stays_off(s, sim_host_index(s, name)))
        host->service = host->service == SERVICE_OFF ? SERVICE_NORMAL : SERVICE_MAINTENANCE;
    all_press_power_button(s, sim_host_index(s, name));
}

static void drain_and_drill(struct sim *s, const char *name, const char *type)
{
    msec until = s->now + DRAIN_LIMIT_MS;
    all_send(s, json_pack("{s:s, s:[s]}", "type", "drain", "hosts", name));
    if (all_stays_off(s, sim_host_index(s, name))) /* a drill begins with a running host */
        visit_host(s, name);
    /* The test needs an empty host, so the operator shuts down the VMs that cannot move. */
    for (int vm = 0; vm < s->n_vms; vm++)
        if (ha_running_on(s, vm) == sim_host_index(s, name) && !all_can_move(s, vm))
            ha_user_shuts_down(s, vm);
    while (all_count_vms(s, sim_host_index(s, name)) > 0 && s->now < until) {
        all_approve_plans(s, 100);
        all_wait(s);
    }
    /* The same applies to the VMs that fit on no other host. */
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
        int host = sim_host_index(s, name);
        if (ha_running_on(s, vm) == host && !all_has_destination(s, &work, host))
            ha_user_shuts_down(s, vm);
    }
    sim_wait(s, ALL_NOTICED_MS);
    all_send(s, json_pack("{s:s, s:s}", "type", type, "host", name));
    all_finish_drills(s);
}

static void drill_fence_device(struct sim *s, const char *name)
{
    /* The drill is refused if the other voters have no quorum. */
    for (int i = 0; i < s->n_hosts; i++)
        if (all_is_voter(s, i) && all_stays_off(s, i))
            visit_host(s, s->hosts[i].name);
    drain_and_drill(s, name, "ha-drill");
}

static void repeat_wake_test(struct sim *s, const char *name)
{
    if (all_count_vms(s, sim_host_index(s, name)) > 0)
        drain_and_drill(s, name, "drill");
    else
        all_send(s, json_pack("{s:s, s:s}", "type", "drill", "host", name));
}

/* All other hosts have returned by now, so only a removed or retired host can still be lost. */
static void confirm_removed_host(struct sim *s, const char *name)
{
    int host = sim_host_index(s, name);
    if (!all_is_removed(s, host) && !all_stays_off(s, host))
        return;
    if (all_is_powered(s, host))
        ha_power_off(s, &s->hosts[host], 2 * LIMIT_MS);
    ha_confirm(s, host);
}

/* skein ha status says that VMs with local disks cannot be protected, and that three voters are
 * needed. If one of these is so, the operator does without high availability. */
static void give_up_protection(struct sim *s, const char *word _unused_)
{
    const struct ha_consent *consent = ha_consent(state_ha(s->witness));
    int voters[SIM_HOSTS_MAX];
    bool is_impossible = electors_list(s, voters) < 3;
    for (int vm = 0; consent != NULL && vm < s->n_vms; vm++)
        if (consent->n_tags == 0 || s->ha->vms[vm].is_gold)
            is_impossible |= s->all->vms[vm].kind == KIND_LOCAL_DISK;
    if (is_impossible)
        all_try_command(s, "ha-disable");
}

/* The operator acts on the first phrase that a remedy contains, and then tries the next ones. */
static const struct remedy {
    const char *phrase;
    const char *type, *member; /* the command to send, and where the word after the phrase goes */
    void (*act)(struct sim *s, const char *word); /* instead of a command */
} remedies[] = {
    {"skein unfreeze", .type = "unfreeze", .member = "freeze"},
    {"skein policy resume", .type = "policy-resume"},
    {"skein host drill", .act = repeat_wake_test},
    {"skein host wake", .type = "wake", .member = "host"},
    {"skein fence drill", .act = drill_fence_device},
    {"skein rule remove", .type = "rule-remove", .member = "rule"},
    {"skein order remove", .type = "order-remove", .member = "order"},
    {"skein policy auto", .act = make_automatic},
    {"skein policy manual", .act = make_manual},
    {"skein cluster start", .act = start_cluster},
    {"skein roll cancel", .act = cancel_roll},
    {"deleted the VM, run: skein plan cancel", .act = confirm_deletions},
    {"start it there; if you have deleted the VM, run: skein plan cancel",
     .act = start_vms_of_plan},
    {"skein ha confirm", .act = confirm_removed_host},
    {"start the VMs", .act = start_vms},
    {"skein ha acknowledge --host", .act = acknowledge_vms},
    {"was deleted, run: skein ha acknowledge --force", .act = acknowledge_deleted_vm},
    {"virsh destroy and virsh start", .act = restart_panicked_vms},
    {"virsh undefine --keep-nvram --keep-tpm", .act = undefine_copies},
    {"reasons and remedies, run: skein ha status", .act = give_up_protection},
    {"on ", .act = visit_host},
};

static void apply(struct sim *s, const struct remedy *remedy, const char *text)
{
    char word[WORD_SIZE] = "";
    sscanf(strstr(text, remedy->phrase) + strlen(remedy->phrase), " %79[^ ,;)]", word);
    if (remedy->act != NULL) {
        remedy->act(s, word);
        return;
    }
    json_t *command = json_pack("{s:s}", "type", remedy->type);
    if (remedy->member != NULL)
        json_object_set_new(command, remedy->member, json_string(word));
    all_send(s, command);
}

/* `attempts` counts by the remedy's text. Returns false if there is nothing left to try. */
static bool follow_remedy(struct sim *s, const char *text, json_t *attempts)
{
    json_int_t n = json_integer_value(json_object_get(attempts, text)), skipped = 0;
    for (size_t i = 0; i < ARRAY_SIZE(remedies); i++) {
        if (strstr(text, remedies[i].phrase) == NULL)
            continue;
        skipped += ATTEMPTS_MAX;
        if (n >= skipped)
            continue;
        json_object_set_new(attempts, text, json_integer(n + 1));
        apply(s, &remedies[i], text);
        return true;
    }
    return false;
}

/* The remedy says to fix the cause. That is a rule if the finding names one. */
static bool remove_rule_against_start(struct sim *s, const json_t *finding)
{
    char name[WORD_SIZE];
    const char *cause = strstr(text_of(finding, "message"), ": rule ");
    if (!json_path_equals(finding, "code", "SKEIN_VM_NOT_STARTED") || cause == NULL)
        return false;
    return sscanf(cause, ": rule %79s", name) == 1 &&
           all_send(s, json_pack("{s:s, s:s}", "type", "rule-remove", "rule", name));
}

/* ---- rest ---- */

static bool blocks_roll(const struct sim *s)
{
    const Skein__Roll *roll = state_roll(s->witness);
    for (size_t i = 0; !roll_is_over(roll) && i < roll->n_hosts; i++)
        if (roll->hosts[i]->stage == ROLL_STAGE(DRAINS) &&
            all_rules_block_drain(s, sim_host_index(s, roll->hosts[i]->host)))
            return true;
    return false;
}

/* Users can write rules that no migration repairs, or that keep a drain from finishing
 * (docs/how-to/placement-rules.md). They remove one such rule at a time, once no plan is open. */
static void remove_impossible_rule(struct sim *s)
{
    FOR_EACH_PLAN (p, s->witness)
        if (all_plan_is_open(p))
            return;
    all_copy_rules(s);
    for (size_t i = 0; i < json_array_size(s->all->rules); i++) {
        if (all_rule_can_be_repaired(s, i) && !blocks_roll(s))
            continue;
        const char *name = text_of(json_array_get(s->all->rules, i), "name");
        all_send(s, json_pack("{s:s, s:s}", "type", "rule-remove", "rule", name));
        return;
    }
}

static void end_restrictions(struct sim *s)
{
    static const char *const types[] = {"resume", "release"};
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        while (all_try_command(s, types[i]) && !s->failed)
            continue;
    all_withdraw_burst(s);
    remove_impossible_rule(s);
    const Skein__Roll *roll = state_roll(s->witness);
    if (roll != NULL && roll->state == ROLL_STATE(PAUSED))
        all_try_command(s, "roll-resume");
    _cleanup_json_ json_t *site_drains = sites_drains(s->witness, all_wall(s));
    JSON_EACH_MEMBER (site, drain, site_drains)
        all_send(
            s, json_pack("{s:s, s:s}", "type", "order-remove", "order", text_of(drain, "digest")));
    for (int i = 0; i < s->n_hosts; i++) {
        const char *name = s->hosts[i].name;
        roll = state_roll(s->witness);
        bool is_updating =
            !roll_is_over(roll) && admin_is_taken(state_admin(s->witness), name, roll->id);
        if (all_is_open(s, i) || is_updating || all_is_retired(s, i))
            continue;
        /* As a refusal advises, the user checks that no update program runs, and insists. */
        _cleanup_json_ json_t *restore =
            json_pack("{s:s, s:[s]}", "type", "restore", "hosts", name);
        if (!all_send(s, json_incref(restore)) && s->now >= s->all->hosts[i].update_ends_at)
            all_force(s, json_incref(restore));
    }
}

/* Returns a description of some work that has not ended, to be freed, or NULL. */
static char *find_work(const struct sim *s)
{
    if (!all_has_stable_leader(s))
        return xstrdup("there is no stable leader");
    FOR_EACH_PLAN (p, s->witness) {
        /* An approved plan may wait for the hourly limit, which a jump of the date ends. */
        if (plan_state_running(p->state) || p->state == ALL_PLAN(PENDING_APPROVAL))
            return xasprintf("%s plan %s has been %s for %lld s", p->body->class, p->body->id,
                             plan_state_name(p->state),
                             (long long)(all_wall(s) - p->changed_at) / 1000);
    }
    for (int i = 0; i < s->n_hosts; i++)
        if (s->days->hosts[i].is_booting)
            return xasprintf("%s boots", s->hosts[i].name);
    if (!roll_is_over(state_roll(s->witness)))
        return xstrdup("the rolling update has not ended");
    if (state_get_cluster_shutdown_or_start(s->witness) != NULL)
        return xstrdup("the cluster has not started");
    return NULL;
}

static bool has_approved_plan(const struct sim *s, msec least_age)
{
    FOR_EACH_PLAN (p, s->witness)
        if (p->state == ALL_PLAN(APPROVED) && all_wall(s) - p->changed_at >= least_age)
            return true;
    return false;
}

static json_t *list_findings(struct sim *s)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    json_t *findings = json_array();
    JSON_EACH (finding, json_at(status, "health")) {
        if (json_path_equals(finding, "severity", "info"))
            continue;
        SIM_TRACE(s, "health: %s: %s", text_of(finding, "code"), text_of(finding, "message"));
        json_array_append(findings, finding);
    }
    return findings;
}

static void judge_end(struct sim *s)
{
    _cleanup_(freep) char *work = find_work(s);
    _cleanup_json_ json_t *findings = list_findings(s);
    all_require(s, R_REST, work == NULL, "%s", or_empty(work));
    all_require(s, R_REST, !has_approved_plan(s, DAYS_HOUR_MS),
                "an approved plan has not begun within an hour");
    s->all->judged[R_HEALTH] = s->all->judged[R_RESTRICTION] = true;
    JSON_EACH (finding, findings) {
        const char *code = text_of(finding, "code");
        bool is_restriction = list_has_word("SKEIN_FROZEN SKEIN_POLICIES_PAUSED", ' ', code);
        all_require(s, is_restriction ? R_RESTRICTION : R_HEALTH, false, "%s remains: %s (%s)",
                    code, text_of(finding, "message"), text_of(finding, "remedy"));
    }
}

static void wait_for_next_round(struct sim *s)
{
    for (msec until = s->now + ROUND_MS; s->now < until;) {
        all_approve_plans(s, 100);
        all_wait(s);
    }
    /* A shutdown or a fencer may switch hosts off after the faults have ended. */
    for (int i = 0; i < s->n_hosts && !all_has_stable_leader(s); i++)
        ha_power_on(s, &s->hosts[i]);
}

/* A rolling update waits for its whole timeout before it gives up a drain that cannot advance, or a
 * host on which a user has started such a VM since. */
static msec get_time_limit(const struct sim *s)
{
    const Skein__Roll *roll = state_roll(s->witness);
    for (int vm = 0; !roll_is_over(roll) && vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        const Skein__RollHost *h = host >= 0 ? roll_host(roll, s->hosts[host].name) : NULL;
        if (h == NULL || (h->stage != ROLL_STAGE(DRAINS) && h->stage != ROLL_STAGE(WORKS)))
            continue;
        if (!all_can_move(s, vm) || all_roll_may_lack_reserve(s, host))
            return LIMIT_MS + state_roll_terms(s->witness)->timeout;
    }
    return LIMIT_MS;
}

void all_come_to_rest(struct sim *s)
{
    _cleanup_json_ json_t *attempts = json_object();
    int n_rested = 0, n_idle = 0, n_jumps = 0;
    for (msec began = s->now, limit = LIMIT_MS; !s->failed && s->now - began < limit;) {
        wait_for_next_round(s);
        if (limit == LIMIT_MS && s->now - began >= limit)
            limit = get_time_limit(s);
        if (!all_has_stable_leader(s))
            continue;
        end_restrictions(s);
        _cleanup_json_ json_t *findings = list_findings(s);
        _cleanup_(freep) char *work = find_work(s);
        bool is_busy = work != NULL;
        JSON_EACH (finding, findings) {
            is_busy |= follow_remedy(s, text_of(finding, "remedy"), attempts);
            is_busy |= remove_rule_against_start(s, finding);
        }
        bool is_rested = !is_busy && json_array_size(findings) == 0 && !has_approved_plan(s, 0);
        n_rested = is_rested ? n_rested + 1 : 0;
        n_idle = is_busy || is_rested ? 0 : n_idle + 1;
        if (n_rested == RESTED_ROUNDS || (n_idle == IDLE_ROUNDS && n_jumps == JUMPS_MAX))
            break;
        if (n_idle == IDLE_ROUNDS) {
            SIM_TRACE(s, "an hour passes");
            s->skipped += DAYS_HOUR_MS;
            json_object_clear(attempts);
            n_jumps++;
            n_idle = 0;
        }
    }
    if (!s->failed)
        judge_end(s);
    if (!s->failed && n_rested == RESTED_ROUNDS)
        all_check_restart(s);
}
