#include "agent/core/state/capacity.h"

#include "agent/core/state/replay_list.h"
#include "agent/core/state/state_priv.h"

/* For the tables whose limit is a number of small entries: the replay list, holds, cordons, the
 * history, alerts, tokens and host records, and the permits and reports of plans. */
#define SMALL_TABLES_BYTES (96u << 20)

/* One budget: a state whose tables are all full still fits into a Raft snapshot. Only the upload of
 * a backup can exceed it, which postpones the next snapshot until the upload has ended. */
_Static_assert((uint64_t)HA_LARGE_DEFINITIONS_BYTES + HA_RECORDS_BYTES + SETTINGS_PACKED_MAX +
                       STATE_ENDED_BYTES + (uint64_t)STATE_OPEN_MAX * PLAN_BODY_MAX +
                       (uint64_t)HEADS_MAX * HEAD_BYTES_MAX + STATE_RESERVATION_BYTES +
                       LIBRARY_BYTES_MAX +
                       (uint64_t)RULEBOOK_RULES_MAX * (RULEBOOK_RULE_MAX + COMMAND_ENVELOPE_MAX) +
                       SMALL_TABLES_BYTES <=
                   CODEC_IMAGE_MAX,
               "the limits of the tables exceed the size of a Raft snapshot");

#define ADVICE_UPGRADE "upgrade all agents to raise the limit"
#define ADVICE_PRUNE "remove the tags of deleted VMs: skein vm tag --prune"
#define ADVICE_SETTINGS "remove unused settings: skein config unset"
#define ADVICE_VMS "undefine unused VMs, or delete the VMs of scrapped hosts: skein ha forget"
#define ADVICE_POLICIES "reuse the name of a policy that you no longer need"
#define ADVICE_COMMANDS "give the commands of scripts a shorter --lifetime"

bool state_has_large_tables(const struct state *st)
{
    return st->has_large_tables;
}

static void visit_all(const struct table_usage *tables, size_t n, table_visitor *visit, void *arg)
{
    for (size_t i = 0; i < n; i++)
        visit(arg, &tables[i]);
}

static void visit_raised_limits(const struct state *st, msec wall, table_visitor *visit, void *arg)
{
    struct settings_usage settings = settings_get_usage(st->settings);
    struct replay_usage commands = replay_list_usage(st, wall);
    size_t definitions = ha_definition_bytes(st->ha);
    _cleanup_(freep) char *signer = xasprintf("unexpired commands of %s", commands.busiest_signer);
    const struct table_usage small[] = {
        {"settings", "settings and tags", TABLE_ENTRIES, settings.settings + settings.tags,
         SETTINGS_KEYS_MAX, ADVICE_UPGRADE},
        {"setting-bytes", "settings and tags", TABLE_BYTES, settings.envelope_bytes,
         SETTINGS_BYTES_MAX, ADVICE_UPGRADE},
        {"definitions", "VM definitions", TABLE_BYTES, definitions, HA_DEFINITIONS_BYTES,
         ADVICE_UPGRADE},
        {"commands", "unexpired commands", TABLE_ENTRIES, commands.all, STATE_USED_MAX,
         ADVICE_UPGRADE},
    };
    const struct table_usage large[] = {
        {"settings", "settings", TABLE_ENTRIES, settings.settings, SETTINGS_KEYS_MAX,
         ADVICE_SETTINGS},
        {"setting-bytes", "settings", TABLE_BYTES, settings.setting_bytes, SETTINGS_BYTES_MAX,
         ADVICE_SETTINGS},
        {"tags", "signed tags", TABLE_ENTRIES, settings.tags, SETTINGS_TAGS_MAX, ADVICE_PRUNE},
        {"tag-bytes", "signed tags", TABLE_BYTES, settings.tag_bytes, SETTINGS_TAG_BYTES_MAX,
         "set many tags with one command, or " ADVICE_PRUNE},
        {"definitions", "VM definitions", TABLE_BYTES, definitions, HA_LARGE_DEFINITIONS_BYTES,
         ADVICE_VMS},
        {"commands", "unexpired commands", TABLE_ENTRIES, commands.all, ROUTINE_COMMANDS_MAX,
         ADVICE_COMMANDS},
        {"user-commands", signer, TABLE_ENTRIES, commands.of_busiest, REPLAY_SIGNER_MAX,
         ADVICE_COMMANDS},
    };
    if (st->has_large_tables)
        visit_all(large, ARRAY_SIZE(large), visit, arg);
    else
        visit_all(small, ARRAY_SIZE(small), visit, arg);
}

static size_t count_active_holds(Skein__Hold *const *holds, size_t n, msec wall)
{
    size_t active = 0;
    for (size_t i = 0; i < n; i++)
        active += (msec)holds[i]->until_ms > wall;
    return active;
}

/* These tables drop their expired entries when they need the space. */
static void visit_expiring(const struct state *st, msec wall, table_visitor *visit, void *arg)
{
    Skein__Hold *const *holds, *const *exceptions;
    size_t n_holds = admin_holds(st->admin, &holds);
    size_t n_exceptions = admin_exceptions(st->admin, &exceptions);
    struct open_plans plans = {0};
    size_t requests = 0, orders = 0, tokens = 0, alerts = 0, freezes = 0;
    FOR_EACH_PLAN (p, st)
        plans.of_kind[work_kind_of(p->body)] += !plan_state_ended(p->state);
    Skein__RequestRecord *const *all_requests = NULL;
    size_t n_all_requests = state_requests(st, &all_requests);
    for (size_t i = 0; i < n_all_requests; i++)
        requests += state_request_open(all_requests[i]);
    Skein__Vote *const *all_orders = NULL;
    size_t n_all_orders = state_orders(st, &all_orders);
    for (size_t i = 0; i < n_all_orders; i++)
        orders += (msec)all_orders[i]->expires_at_ms > wall;
    Skein__Token *const *all_tokens = NULL;
    size_t n_all_tokens = tokens_all(st->tokens, &all_tokens);
    for (size_t i = 0; i < n_all_tokens; i++)
        tokens += (msec)all_tokens[i]->vote->expires_at_ms > wall;
    Skein__Alert *const *all_alerts = NULL;
    size_t n_all_alerts = state_alerts(st, &all_alerts);
    for (size_t i = 0; i < n_all_alerts; i++)
        alerts += state_alert_fires(all_alerts[i], wall);
    Skein__Freeze *const *all_freezes = NULL;
    size_t n_all_freezes = admin_freezes(st->admin, &all_freezes);
    for (size_t i = 0; i < n_all_freezes; i++)
        freezes += (msec)all_freezes[i]->until_ms > wall;
    const struct table_usage tables[] = {
        {"holds", "holds", TABLE_ENTRIES, count_active_holds(holds, n_holds, wall), ADMIN_HOLDS_MAX,
         "release some VMs: skein vm release"},
        {"exceptions", "exceptions", TABLE_ENTRIES,
         count_active_holds(exceptions, n_exceptions, wall), ADMIN_HOLDS_MAX,
         "end some: skein vm except --end"},
        {"freezes", "freezes", TABLE_ENTRIES, freezes, ADMIN_FREEZES_MAX,
         "end some: skein unfreeze"},
        {"plans", "open plans", TABLE_ENTRIES, open_plans_count_unreserved(&plans),
         ROUTINE_PLANS_MAX, "approve or reject the waiting plans: skein plan list"},
        {"requests", "requests without a plan", TABLE_ENTRIES, requests, ROUTINE_REQUESTS_MAX,
         "send fewer requests at a time"},
        {"orders", "standing orders", TABLE_ENTRIES, orders, ROUTINE_ORDERS_MAX,
         "remove some: skein order remove"},
        {"tokens", "unexpired join tokens", TABLE_ENTRIES, tokens, TOKENS_MAX,
         "wait until some have expired"},
        {"alerts", "firing alerts", TABLE_ENTRIES, alerts, STATE_ALERTS_MAX,
         "route only the alerts that policies need to Skein"},
    };
    visit_all(tables, ARRAY_SIZE(tables), visit, arg);
}

void state_visit_tables(const struct state *st, msec wall, table_visitor *visit, void *arg)
{
    Skein__HostRecord *const *hosts;
    Skein__HostAdmin *const *cordons;
    Skein__PolicyRecord *const *policies;
    Skein__Rule *const *rules;
    size_t recorded_hosts = ha_hosts(st->ha, &hosts);
    const struct table_usage tables[] = {
        {"vms", "VM records", TABLE_ENTRIES, ha_count_vms(st->ha), HA_VMS_MAX, ADVICE_VMS},
        {"vm-bytes", "VM records", TABLE_BYTES, ha_record_bytes(st->ha), HA_RECORDS_BYTES,
         ADVICE_VMS},
        {"hosts", "current and former hosts", TABLE_ENTRIES, MAX(recorded_hosts, st->n_heads),
         HA_HOSTS_MAX, "give new hosts the names of removed hosts"},
        {"cordons", "hosts that are out of service", TABLE_ENTRIES,
         admin_hosts(st->admin, &cordons), ROUTINE_CORDONS_MAX,
         "return some to service: skein restore"},
        {"policies", "policies", TABLE_ENTRIES, library_records(st->library, &policies),
         LIBRARY_POLICIES_MAX, ADVICE_POLICIES},
        {"policy-bytes", "policies", TABLE_BYTES, library_bytes(st->library), LIBRARY_BYTES_MAX,
         ADVICE_POLICIES},
        {"rules", "placement rules", TABLE_ENTRIES, rulebook_rules(st->rulebook, &rules),
         RULEBOOK_RULES_MAX, "replace similar rules with one rule that selects by a tag"},
        {"revocations", "revoked automation levels", TABLE_ENTRIES,
         settings_message(st->settings)->n_revoked, SETTINGS_REVOKED_MAX,
         "stop any script that keeps changing automation levels"},
    };
    visit_raised_limits(st, wall, visit, arg);
    visit_expiring(st, wall, visit, arg);
    visit_all(tables, ARRAY_SIZE(tables), visit, arg);
}
