/* all_commands.c - draws commands from the product's table (command_types.h).
 *
 * A command starts as its sample in tests/lib/signed_samples.h. Its recipe aims it at a subject for
 * which it can succeed. A type without a recipe is sent as its sample, with a random host and VM.
 * all_members.c then adds optional members. */
#include "agent/core/state/alarms.h"
#include "tests/lib/signed_samples.h"
#include "tests/sim/all.h"

#define ANY_FEATURE ALL_FEATURE_COUNT
#define TOTAL_WEIGHT 1000 /* a type's probability per step is its weight divided by this */
#define DEFAULT_WEIGHT 2
#define PERCENT_REPEATED 15 /* by an impatient user, or by a second one */
#define PERCENT_MORE_HOSTS 35
#define PERCENT_ABANDONED 30
#define PERCENT_DEFAULT_FENCE_TIMEOUT 40
#define SAMPLE_NAME "sample"

static const char sample_policy[] = "local P = policy { name = 'sample', api = 1 }\n"
                                    "function P.trigger(c) return false, 'it is a sample' end\n"
                                    "return P\n";

static const struct {
    const char *type, *reason;
} exemptions[] = {
    {"config-test", "the I/O shell executes it"},
    {"audit-archive", "the I/O shell executes it"},
    {"leftover-release", "the I/O shell executes it"},
    {"cluster-accept-loss", "the Raft model cannot lose its state after a change of voters"},
};

const char *all_find_exemption(const char *type)
{
    for (size_t i = 0; i < ARRAY_SIZE(exemptions); i++)
        if (text_is(exemptions[i].type, type))
            return exemptions[i].reason;
    return NULL;
}

/* ---- suitable hosts, VMs and plans ---- */

static bool is_closed(const struct sim *s, int host)
{
    return !all_is_open(s, host);
}

static bool is_restorable(const struct sim *s, int host)
{
    return is_closed(s, host) && !all_is_retired(s, host);
}

/* Users leave at least half of the hosts open, so that most work stays feasible. */
static bool may_close(const struct sim *s, int host)
{
    int n_closed = 1;
    for (int i = 0; i < s->n_hosts; i++)
        n_closed += i != host && all_serves(s, i) && is_closed(s, i);
    return all_serves(s, host) && 2 * n_closed <= all_count_serving_hosts(s);
}

static bool is_destination(const struct sim *s, int host)
{
    return all_is_open(s, host) && all_serves(s, host);
}

static bool may_drain(const struct sim *s, int host)
{
    return may_close(s, host) && all_count_vms(s, host) > 0;
}

static bool is_cordoned(const struct sim *s, int host)
{
    return is_closed(s, host) && !admin_drains(state_admin(s->witness), s->hosts[host].name);
}

static bool is_spare(const struct sim *s, int host)
{
    bool must_vote = all_is_voter(s, host) && !s->all->has[WITH_SLEEPING_VOTER];
    return all_is_powered(s, host) && all_count_vms(s, host) == 0 && !must_vote;
}

static bool is_away(const struct sim *s, int host)
{
    return !all_is_well(s, host) && !all_stays_off(s, host);
}

static bool has_idle_fence_device(const struct sim *s, int host)
{
    return ha_consent(state_ha(s->witness)) != NULL && s->ha->hosts[host].bmc != BMC_NONE &&
           all_count_vms(s, host) == 0;
}

/* A confirmation for a host that runs, or boots meanwhile, would be the operator's mistake. */
static bool awaits_confirmation(const struct sim *s, int host)
{
    const Skein__HostRecord *record = ha_host(state_ha(s->witness), s->hosts[host].name);
    bool stays_off = s->ha->hosts[host].off && s->hosts[host].power_until > s->now + ALL_NOTICED_MS;
    return stays_off && ha_is_lost(record) && !ha_is_proven_lost(record);
}

static bool is_held(const struct sim *s, int vm)
{
    return admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s)) != NULL;
}

static bool is_excepted(const struct sim *s, int vm)
{
    return admin_excepts(state_admin(s->witness), s->uuids[vm], ADMIN_WITHOUT_DISK_LOCK,
                         all_wall(s));
}

static bool is_down(const struct sim *s, int vm)
{
    return ha_running_on(s, vm) < 0 && !s->ha->vms[vm].shut_down && !s->all->vms[vm].is_parked;
}

static bool waits(const struct plan *p)
{
    return p->state == ALL_PLAN(PENDING_APPROVAL);
}

static bool is_unfinished(const struct plan *p)
{
    return !plan_state_ended(p->state);
}

static bool is_ongoing(const struct plan *p)
{
    return p->state == ALL_PLAN(ONGOING);
}

static bool is_paused(const struct plan *p)
{
    return p->state == ALL_PLAN(PAUSED);
}

static bool has_moved_vms(const struct plan *p)
{
    return p->state == ALL_PLAN(SUCCEEDED) && plan_body_only_moves(p->body);
}

/* ---- the members that a sample cannot know. False: the command has no subject now. ---- */

static bool put(json_t *command, const char *key, json_t *value)
{
    return json_object_set_new(command, key, value) == 0;
}

static bool fill_duration(struct sim *s, json_t *command)
{
    return put(command, "seconds", json_integer(all_percent(s, 50) ? 60 : 36000));
}

static void fill_start(struct sim *s, json_t *command, int vm)
{
    put(command, "start", json_true());
    if (!s->all->vms[vm].is_unborn)
        return;
    put(command, "source", json_sprintf("<domain><uuid>%s</uuid></domain>", s->uuids[vm]));
    put(command, "placement",
        json_pack("{s:s, s:s, s:i, s:i}", "name", s->vm_names[vm], "uuid", s->uuids[vm], "vcpus",
                  (int)s->vm_vcpus[vm], "memory_mib", (int)s->vm_mib[vm]));
    if (all_percent(s, 40))
        put(command, "privileged", json_true());
}

static void fill_live_migration(struct sim *s, json_t *command, int vm, int host)
{
    if (all_percent(s, 8)) {
        put(command, "to", json_string(s->hosts[host].name));
        put(command, "parameters",
            json_pack("{s:s, s:[s], s:s}", "mode", "storage", "disks", "vda", "pool", DISKS_POOL));
    } else if (s->all->vms[vm].kind == KIND_LOCAL_DISK && all_percent(s, 70)) {
        put(command, "parameters", json_pack("{s:s}", "copy_storage", "all"));
    } else if (all_percent(s, 10)) {
        put(command, "with", json_pack("[s]", s->uuids[(vm + 1) % s->n_vms]));
    }
}

/* The request suits the state of the VM. */
static bool fill_migration(struct sim *s, json_t *command)
{
    int vm = sim_vm_index(s, text_of(command, "uuid")), host = ha_running_on(s, vm);
    if (host >= 0)
        fill_live_migration(s, command, vm, host);
    else if (s->all->vms[vm].is_unborn || all_percent(s, 50))
        fill_start(s, command, vm);
    else
        put(command, "parameters", json_pack("{s:s}", "mode", "offline"));
    return true;
}

static bool fill_rollback(struct sim *s, json_t *command)
{
    const struct plan_body *body = state_plan(s->witness, text_of(command, "plan"))->body;
    json_t *moves = json_array();
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        json_array_append_new(moves, json_pack("{s:s, s:s}", "uuid", m->uuid, "to", m->from));
    return put(command, "moves", moves);
}

/* Any list will do: a preview is outdated by the time that its migrations are planned. */
static bool fill_spread(struct sim *s, json_t *command)
{
    json_t *moves = json_at(command, "moves");
    _cleanup_json_ json_t *starts = json_array();
    for (int vm = 0; vm < s->n_vms; vm++) {
        _cleanup_json_ json_t *move = json_pack("{s:s, s:s}", "uuid", s->uuids[vm], "to",
                                                s->hosts[all_draw(s, s->n_hosts)].name);
        if (all_percent(s, 30))
            json_array_append(moves, move);
        if (ha_running_on(s, vm) < 0 && !s->all->vms[vm].is_unborn)
            json_array_append(starts, move);
    }
    if (json_array_size(starts) == 0 || all_percent(s, 50))
        return true;
    put(command, "moves", json_incref(starts));
    return put(command, "start", json_true());
}

json_t *all_make_order(const struct sim *s, const char *policy)
{
    const Skein__PolicyRecord *record = library_find(state_library(s->witness), policy);
    if (record == NULL || record->active == NULL)
        return NULL;
    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:b}", "type", "order", "name", policy, "policy",
                     policy, "policy_digest", record->active->digest, "moves_per_hour", 200,
                     "until_revoked", true);
}

static const char *draw_policy(struct sim *s)
{
    return s->days->names[all_draw(s, (int)s->days->n_policies)];
}

static bool fill_order(struct sim *s, json_t *command)
{
    return json_object_update_new(command, all_make_order(s, draw_policy(s))) == 0;
}

static bool fill_order_id(struct sim *s, json_t *command)
{
    Skein__Vote *const *orders;
    size_t n = state_orders(s->witness, &orders);
    return n > 0 && put(command, "order", json_string(orders[all_draw(s, (int)n)]->key));
}

static bool fill_site_drain(struct sim *s, json_t *command)
{
    json_t *from = json_array(), *to = json_array();
    for (int i = 0; i < s->n_hosts; i++)
        json_array_append_new(all_is_remote(s, i) ? from : to, json_string(s->hosts[i].name));
    put(command, "hosts", from);
    return put(command, "to_hosts", to);
}

static bool fill_schedule(struct sim *s, json_t *command)
{
    msec start = all_wall(s) + all_between(s, 5000, 2 * ALL_MINUTE_MS);
    return put(command, "start_at", json_string(TIME_TEXT(start)));
}

/* Users seldom abandon a drain, so most drains last long enough for the checks of progress. */
static bool wants_restore(struct sim *s, json_t *command)
{
    const char *name = json_string_value(json_array_get(json_at(command, "hosts"), 0));
    bool is_unfinished_drain = admin_drains(state_admin(s->witness), name) &&
                               all_count_vms(s, sim_host_index(s, name)) > 0;
    return !is_unfinished_drain || all_percent(s, PERCENT_ABANDONED);
}

static bool fill_policy_digest(struct sim *s _unused_, json_t *command)
{
    char digest[HASH_HEX_SIZE];
    library_digest(sample_policy, strlen(sample_policy), digest);
    return put(command, "digest", json_string(digest));
}

static bool fill_policy_source(struct sim *s, json_t *command)
{
    put(command, "source", json_string(sample_policy));
    return fill_policy_digest(s, command);
}

static bool fill_revert(struct sim *s, json_t *command)
{
    const Skein__PolicyRecord *record = library_find(state_library(s->witness), SAMPLE_NAME);
    if (record == NULL || (record->shadow == NULL && record->active == NULL))
        return false;
    put(command, "shadow", json_boolean(record->shadow != NULL));
    return fill_policy_digest(s, command);
}

static bool fill_switch(struct sim *s, json_t *command)
{
    const Skein__PolicyRecord *record = library_find(state_library(s->witness), draw_policy(s));
    if (record == NULL)
        return false;
    put(command, "policy", json_string(record->name));
    return put(command, "to", json_string(record->switched_to != NULL ? "on" : "off"));
}

static const char *draw_rule_name(struct sim *s)
{
    return all_percent(s, 70) ? SAMPLE_NAME : "second";
}

static bool fill_rule(struct sim *s, json_t *command)
{
    if (json_path_equals(command, "type", "rule-set") && all_percent(s, 40))
        json_object_del(command, "suspend");
    return put(command, "rule", all_draw_rule(s, draw_rule_name(s)));
}

static bool fill_rule_name(struct sim *s, json_t *command)
{
    return put(command, "rule", json_string(draw_rule_name(s)));
}

static bool fill_roll(struct sim *s, json_t *command)
{
    json_t *hosts = json_array();
    int first = all_draw(s, s->n_hosts);
    for (int i = all_draw(s, 3); i >= 0; i--)
        json_array_append_new(hosts, json_string(s->hosts[(first + i) % s->n_hosts].name));
    put(command, "hosts", hosts);
    return roll_is_over(state_roll(s->witness));
}

static bool fill_roll_id(struct sim *s, json_t *command)
{
    const Skein__Roll *roll = state_roll(s->witness);
    return !roll_is_over(roll) && put(command, "roll", json_string(roll->id));
}

static bool fill_ha_enable(struct sim *s, json_t *command)
{
    /* By default the voters fence, but the Raft model replays old entries under later voters. */
    json_t *fencers = json_array();
    int n_fencers = s->all->has[WITH_STANDBY] ? s->n_voters : s->n_hosts; /* they stay awake */
    for (int i = 0; i < n_fencers; i++)
        if (!all_is_spare_voter(s, i))
            json_array_append_new(fencers, json_string(s->hosts[i].name));
    put(command, "fencers", fencers);
    /* Many faults end before the default timeout. */
    if (s->conf.all_scenario != NULL || !all_percent(s, PERCENT_DEFAULT_FENCE_TIMEOUT))
        put(command, "fence_timeout_s", json_integer(7));
    return ha_consent(state_ha(s->witness)) == NULL;
}

static bool fill_loss(struct sim *s, json_t *command)
{
    const Skein__HostRecord *record = ha_host(state_ha(s->witness), text_of(command, "host"));
    return put(command, "loss", json_integer((json_int_t)record->loss));
}

static bool fill_acknowledgement(struct sim *s, json_t *command)
{
    const char *uuid = json_string_value(json_array_get(json_at(command, "uuids"), 0));
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), uuid);
    if (record == NULL || all_percent(s, 50))
        return true;
    json_object_del(command, "uuids");
    return put(command, "host", json_string(record->host));
}

static bool fill_settings(struct sim *s, json_t *command)
{
    json_t *values = s->all->has[WITH_SETTINGS] ? all_draw_settings(s, 4) : json_object();
    for (int i = all_draw(s, 4); i >= 0 && s->all->has[WITH_API_2]; i--) {
        _cleanup_(freep) char *key = xasprintf("tag.vm.%s/home", s->uuids[all_draw(s, s->n_vms)]);
        put(values, key, json_string(s->hosts[all_draw(s, s->n_hosts)].name));
    }
    put(command, "values", values);
    return json_object_size(values) > 0;
}

static bool fill_alarm(struct sim *s, json_t *command)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    const json_t *health = json_at(status, "health");
    if (json_array_size(health) == 0)
        return false;
    const json_t *alarm = json_array_get(health, (size_t)all_draw(s, (int)json_array_size(health)));
    put(command, "code", json_string(text_of(alarm, "code")));
    put(command, "about", json_string(text_of(alarm, "about")));
    put(command, "extent", json_integer(json_integer_at_path(alarm, "extent")));
    return fill_duration(s, command);
}

static bool fill_acknowledged_alarm(struct sim *s, json_t *command)
{
    Skein__Acknowledgement *const *acks;
    size_t n = state_list_acknowledgements(s->witness, &acks);
    if (n == 0)
        return false;
    const char *key = acks[all_draw(s, (int)n)]->key;
    size_t code_length = strcspn(key, " ");
    put(command, "code", json_stringn(key, code_length));
    return put(command, "about", json_string(key + MIN(code_length + 1, strlen(key))));
}

static bool fill_backup(struct sim *s, json_t *command)
{
    if (s->all->backup == NULL)
        return false;
    put(command, "source", json_string(s->all->backup));
    return put(command, "size", json_integer((json_int_t)strlen(s->all->backup)));
}

static bool fill_shutdown(struct sim *s, json_t *command)
{
    return put(command, "power_off", json_boolean(all_percent(s, 40)));
}

static bool switch_hosts_on(struct sim *s, json_t *command _unused_)
{
    if (!state_cluster_is_shut_down(s->witness))
        return false;
    for (int i = 0; i < s->n_hosts; i++)
        if (!all_stays_off(s, i))
            ha_power_on(s, &s->hosts[i]);
    return true;
}

/* ---- the recipes ---- */

struct recipe {
    const char *type;
    enum all_feature feature;
    int weight;
    bool (*host)(const struct sim *s, int host); /* NULL: any */
    bool (*vm)(const struct sim *s, int vm);     /* NULL: any */
    bool (*plan)(const struct plan *p);          /* NULL: the command names no plan */
    bool (*fill)(struct sim *s, json_t *command);
    const char *user; /* NULL: the admin */
};

static const struct recipe recipes[] = {
    {"approve", ANY_FEATURE, .weight = 50, .plan = waits, .user = "anna"},
    {"reject", WITH_REQUESTS, .weight = 15, .plan = waits, .user = "anna"},
    {"cancel", WITH_REQUESTS, .weight = 10, .plan = is_unfinished},
    {"pause", WITH_REQUESTS, .weight = 12, .plan = is_ongoing},
    {"resume", WITH_REQUESTS, .weight = 8, .plan = is_paused},
    {"rollback", WITH_REQUESTS, .weight = 6, .plan = has_moved_vms, .fill = fill_rollback},
    {"migrate", WITH_REQUESTS, .weight = 30, .host = is_destination, .fill = fill_migration,
     .user = "cora"},
    {"spread", WITH_REQUESTS, .weight = 6, .fill = fill_spread, .user = "cora"},
    {"order", ANY_FEATURE, .weight = 3, .fill = fill_order},
    {"order-remove", ANY_FEATURE, .weight = 2, .fill = fill_order_id},
    {"drill", WITH_STANDBY, .weight = 4, .host = is_spare},
    {"wake", WITH_STANDBY, .weight = 14, .host = is_away},
    {"standby", WITH_STANDBY, .weight = 25, .host = is_spare},
    {"site-drain", WITH_SITES, .weight = 5, .fill = fill_site_drain},
    {"drain-schedule", WITH_DRAINS, .weight = 2, .host = may_close, .fill = fill_schedule},
    {"cordon", WITH_DRAINS, .weight = 3, .host = may_close},
    {"uncordon", WITH_DRAINS, .weight = 20, .host = is_cordoned},
    {"drain", WITH_DRAINS, .weight = 14, .host = may_drain},
    {"maintenance", WITH_DRAINS, .weight = 2, .host = may_close},
    {"restore", WITH_DRAINS, .weight = 16, .host = is_restorable, .fill = wants_restore},
    {"freeze", WITH_HOLDS, .weight = 4, .fill = fill_duration},
    {"unfreeze", WITH_HOLDS, .weight = 20},
    {"hold", WITH_HOLDS, .weight = 8, .fill = fill_duration},
    {"release", WITH_HOLDS, .weight = 8, .vm = is_held},
    {"release-all", WITH_HOLDS, .weight = 4},
    {"include", ANY_FEATURE, .weight = 10, .vm = is_excepted},
    {"policy-shadow", WITH_POLICIES, .weight = 2, .fill = fill_policy_source},
    {"policy-promote", WITH_POLICIES, .weight = 2, .fill = fill_policy_source},
    {"policy-revert", WITH_POLICIES, .weight = 20, .fill = fill_revert},
    {"policy-switch", WITH_HOLDS, .weight = 4, .fill = fill_switch},
    {"policy-pause", WITH_HOLDS, .weight = 3},
    {"policy-resume", WITH_HOLDS, .weight = 15},
    {"rule-add", WITH_RULES, .weight = 15, .fill = fill_rule},
    {"rule-set", WITH_RULES, .weight = 4, .fill = fill_rule},
    {"rule-remove", WITH_RULES, .weight = 8, .fill = fill_rule_name},
    {"token-create", ANY_FEATURE, .weight = 5},
    {"token-approve", ANY_FEATURE, .weight = 5, .user = PEOPLE_SECOND_ADMIN},
    {"roll", WITH_ROLLS, .weight = 10, .fill = fill_roll},
    {"roll-pause", WITH_ROLLS, .weight = 5, .fill = fill_roll_id},
    {"roll-resume", WITH_ROLLS, .weight = 25, .fill = fill_roll_id},
    {"roll-cancel", WITH_ROLLS, .weight = 4, .fill = fill_roll_id},
    {"ha-enable", WITH_HA, .weight = 50, .fill = fill_ha_enable},
    {"ha-disable", WITH_HA, .weight = 1},
    {"ha-drill", WITH_HA, .weight = 3, .host = has_idle_fence_device},
    {"ha-confirm", WITH_HA, .weight = 80, .host = awaits_confirmation, .fill = fill_loss},
    {"ha-restart", WITH_HA, .weight = 20, .vm = is_down},
    {"ha-acknowledge", ANY_FEATURE, .weight = 8, .vm = is_down, .fill = fill_acknowledgement},
    {"alarm-acknowledge", ANY_FEATURE, .weight = 15, .fill = fill_alarm},
    {"alarm-unacknowledge", ANY_FEATURE, .weight = 8, .fill = fill_acknowledged_alarm},
    {"config-set", ANY_FEATURE, .weight = 10, .fill = fill_settings},
    {"cluster-backup", ANY_FEATURE, .weight = 4},
    {"cluster-restore", ANY_FEATURE, .weight = 4, .fill = fill_backup},
    {"cluster-shutdown", WITH_SHUTDOWN, .weight = 5, .fill = fill_shutdown},
    {"cluster-start", WITH_SHUTDOWN, .weight = 30, .fill = switch_hosts_on},
};

static const struct recipe *find_recipe(const char *type)
{
    static const struct recipe plain = {.feature = ANY_FEATURE, .weight = DEFAULT_WEIGHT};
    const struct recipe *recipe = FIND_BY_TEXT(recipes, ARRAY_SIZE(recipes), type, type);
    return recipe != NULL ? recipe : &plain;
}

/* Returns -1 if no index suits. */
static int draw_index(struct sim *s, int n, bool (*suits)(const struct sim *, int))
{
    int drawn = -1, n_suitable = 0;
    for (int i = 0; i < n; i++) {
        if (suits != NULL && !suits(s, i))
            continue;
        if (all_draw(s, ++n_suitable) == 0)
            drawn = i;
    }
    return drawn;
}

static const struct plan *draw_plan(struct sim *s, bool (*suits)(const struct plan *))
{
    const struct plan *drawn = NULL;
    FOR_EACH_PLAN (p, s->witness) /* newer plans are more likely */
        if (suits(p) && !all_is_burst_plan(s, p) && (drawn == NULL || all_percent(s, 60)))
            drawn = p;
    return drawn;
}

static void draw_second_host(struct sim *s, const struct recipe *recipe, json_t *command)
{
    json_t *hosts = json_object_get(command, "hosts");
    if (recipe->host == NULL || hosts == NULL || !all_percent(s, PERCENT_MORE_HOSTS))
        return;
    const char *name = s->hosts[draw_index(s, s->n_hosts, recipe->host)].name;
    if (!json_list_contains(hosts, name))
        json_array_append_new(hosts, json_string(name));
}

/* Returns NULL if the command has no subject now. */
static json_t *make_command(struct sim *s, const char *type)
{
    const struct recipe *recipe = find_recipe(type);
    int host = draw_index(s, s->n_hosts, recipe->host);
    int vm = draw_index(s, s->n_vms, recipe->vm);
    if (host < 0 || vm < 0)
        return NULL;
    struct sample_subjects about = {s->hosts[host].name, s->uuids[vm], SAMPLE_TOKEN, SAMPLE_HASH};
    if (recipe->plan != NULL) {
        const struct plan *p = draw_plan(s, recipe->plan);
        if (p == NULL)
            return NULL;
        about.plan = p->body->id;
        about.digest = p->body->digest;
    }
    _cleanup_json_ json_t *command = signed_sample(type, &about);
    REQUIRE(command != NULL); /* a new type needs a sample in tests/lib/signed_samples.h */
    if (recipe->fill != NULL && !recipe->fill(s, command))
        return NULL;
    draw_second_host(s, recipe, command);
    if (s->conf.all_scenario == NULL)
        all_draw_members(s, command);
    return TAKE_PTR(command);
}

static bool send(struct sim *s, json_t *command)
{
    const char *user = find_recipe(text_of(command, "type"))->user;
    if (user == NULL || json_at(command, "source") != NULL) /* only an admin defines a VM */
        user = ALL_ADMIN;
    return all_send_as(s, user, json_incref(command));
}

bool all_try_command(struct sim *s, const char *type)
{
    _cleanup_json_ json_t *command = make_command(s, type);
    return command != NULL && send(s, command);
}

void all_draw_command(struct sim *s)
{
    const struct command_row *row;
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        const struct recipe *recipe = find_recipe(row->type);
        bool is_enabled = recipe->feature == ANY_FEATURE || s->all->has[recipe->feature];
        REQUIRE(i < ALL_COMMANDS_MAX);
        if (!is_enabled || all_find_exemption(row->type) != NULL)
            continue;
        all_reseed(s, i);
        if (all_draw(s, TOTAL_WEIGHT) >= recipe->weight)
            continue;
        _cleanup_json_ json_t *command = make_command(s, row->type);
        bool is_repeated = all_percent(s, PERCENT_REPEATED);
        if (command == NULL || !send(s, command))
            continue;
        s->conf.report->accepted[i]++;
        if (is_repeated)
            send(s, command);
    }
}
