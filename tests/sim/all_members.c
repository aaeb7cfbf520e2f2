/* all_members.c - draws the optional members of commands from the product's schema.
 *
 * A flag, a number, a text with choices and an object of such members need no code here, so a new
 * member of these types is drawn at once. Any other member needs a row in the table of recipes. */
#include "agent/core/orders/command_schema.h"
#include "agent/core/state/revision.h"
#include "tests/lib/signed_samples.h"
#include "tests/sim/all.h"

#define PERCENT_PRESENT 25
#define PERCENT_PRESENT_IN_OBJECT 12 /* many of the migration settings exclude each other */

/* ---- recipes: each returns a new value, or NULL if none suits the command ---- */

static json_t *draw_ticket(struct sim *s _unused_, const json_t *command _unused_)
{
    return json_string(ALL_TICKET);
}

static json_t *draw_vm_name(struct sim *s, const json_t *command)
{
    return json_string(s->vm_names[sim_vm_index(s, text_of(command, "uuid"))]);
}

static json_t *draw_later_plans(struct sim *s, const json_t *command)
{
    const struct plan_body *body = state_plan(s->witness, text_of(command, "plan"))->body;
    if (!list_has_word("drain restore", ' ', body->class))
        return NULL;
    const struct plan_move *m = &body->moves[body->n_moves - 1];
    return json_pack("{s:s, s:[s]}", "class", body->class, "hosts",
                     text_is(body->class, "drain") ? m->from : m->to);
}

static json_t *draw_windows(struct sim *s, const json_t *command _unused_)
{
    return json_pack("[s]", all_draw_window(s));
}

static json_t *draw_fallbacks(struct sim *s, const json_t *command)
{
    static const char *const choices[] = {"wait", "restart", "shutdown", "suspend", "skip"};
    int n_choices = ARRAY_SIZE(choices) - json_path_equals(command, "type", "roll");
    json_t *list = json_array();
    for (int vm = 0; vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        if (host < 0 || !json_list_contains(json_at(command, "hosts"), s->hosts[host].name))
            continue;
        if (all_percent(s, 60))
            json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "vm", s->vm_names[vm], "uuid",
                                                  s->uuids[vm], "fallback",
                                                  choices[all_draw(s, n_choices)]));
    }
    return list;
}

static json_t *draw_classes(struct sim *s, const json_t *command _unused_)
{
    static const char *const classes[] = {"drain", "optimise", "thermal", "emergency", "safety"};
    return json_pack("[s]", classes[all_draw(s, ARRAY_SIZE(classes))]);
}

static json_t *list_hosts(struct sim *s, unsigned percent)
{
    json_t *hosts = json_array();
    for (int i = 0; i < s->n_hosts; i++)
        if (!all_is_removed(s, i) && all_percent(s, percent))
            json_array_append_new(hosts, json_string(s->hosts[i].name));
    return hosts;
}

static json_t *draw_some_hosts(struct sim *s, const json_t *command _unused_)
{
    return list_hosts(s, 70);
}

static json_t *draw_all_hosts(struct sim *s, const json_t *command _unused_)
{
    return list_hosts(s, 100);
}

static json_t *draw_freeze(struct sim *s, const json_t *command _unused_)
{
    Skein__Freeze *const *freezes;
    size_t n = admin_freezes(state_admin(s->witness), &freezes);
    return n > 0 ? json_string(freezes[all_draw(s, (int)n)]->id) : NULL;
}

static json_t *draw_past_time(struct sim *s, const json_t *command _unused_)
{
    return json_string(TIME_TEXT(all_wall(s) - ALL_MINUTE_MS));
}

/* The further VMs of a hold or a release. */
static json_t *draw_further_vms(struct sim *s, const json_t *command)
{
    int vm = (sim_vm_index(s, text_of(command, "uuid")) + 1) % s->n_vms;
    json_t *item = json_pack("{s:s, s:s}", "vm", s->vm_names[vm], "uuid", s->uuids[vm]);
    if (json_path_equals(command, "type", "release-all"))
        json_object_update_new(item, json_pack("{s:i, s:o}", "seconds", 60, "metadata_until",
                                               draw_past_time(s, command)));
    return json_pack("[o]", item);
}

/* Naming an alarm twice has no further effect. */
static json_t *draw_same_alarm(struct sim *s _unused_, const json_t *command)
{
    return json_pack("[{s:s, s:s, s:I}]", "code", text_of(command, "code"), "about",
                     text_of(command, "about"), "extent", json_integer_at_path(command, "extent"));
}

static json_t *draw_rate(struct sim *s, const json_t *command _unused_)
{
    return json_integer(all_between(s, 100, 1000));
}

static json_t *draw_revision(struct sim *s, const json_t *command)
{
    json_t *revision = revision_of_subject(s->witness, command, all_wall(s));
    return json_is_string(revision) ? revision : NULL;
}

static json_t *draw_active_digest(struct sim *s, const json_t *command)
{
    const Skein__PolicyRecord *record =
        library_find(state_library(s->witness), text_of(command, "policy"));
    return record != NULL && record->active != NULL ? json_string(record->active->digest) : NULL;
}

static const struct member_recipe {
    const char *name; /* MEMBER, or TYPE.MEMBER for one type of command */
    json_t *(*draw)(struct sim *s, const json_t *command);
    const char *json; /* instead of a function; with neither, all_commands.c draws the member */
} recipes[] = {
    {"ticket", .draw = draw_ticket},
    {"vm", .draw = draw_vm_name},
    {"later_plans", .draw = draw_later_plans},
    {"windows", .draw = draw_windows},
    {"fallbacks", .draw = draw_fallbacks},
    {"bandwidth_mib_s", .draw = draw_rate},
    {"downtime_ms", .draw = draw_rate},
    {"accept_loss", .json = "[\"snapshots\"]"},
    {"tls", .json = "true"},
    {"expected", .draw = draw_revision},
    {"policy-switch.digest", .draw = draw_active_digest},
    {"order.classes", .draw = draw_classes},
    {"order.hosts", .draw = draw_some_hosts},
    {"order.alerts_from", .json = "\"cora\""},
    {"site-drain.together", .json = "\"" ALL_VM_TAG "\""},
    {"site-drain.forecast", .json = "{\"waves\": 1, \"vms\": 4, \"mib\": 2000, \"seconds\": 60}"},
    {"unfreeze.freeze", .draw = draw_freeze},
    {"release-all.metadata_until", .draw = draw_past_time},
    {"hold.with", .draw = draw_further_vms},
    {"release-all.with", .draw = draw_further_vms},
    {"alarm-acknowledge.with", .draw = draw_same_alarm},
    {"dns", .json = "[\"new.example.org\"]"},
    {"addresses", .json = "[\"192.0.2.1\"]"},
    {"ha-enable.tags", .json = "[\"" ALL_VM_TAG "=" ALL_VM_TAG_VALUE "\"]"},
    {"cluster-restore.hosts", .draw = draw_all_hosts},
    /* These depend on the VM, or on other members. */
    {.name = "migrate.mode"},
    {.name = "migrate.copy_storage"},
    {.name = "migrate.start"},
    {.name = "spread.start"},
    {.name = "migrate.privileged"},
    {.name = "policy-revert.shadow"},
    /* all_force() adds these. */
    {.name = "maintenance.force"},
    {.name = "restore.force"},
};

static const struct member_recipe *find_recipe(const json_t *command, const char *member)
{
    _cleanup_(freep) char *qualified = xasprintf("%s.%s", text_of(command, "type"), member);
    const struct member_recipe *recipe =
        FIND_BY_TEXT(recipes, ARRAY_SIZE(recipes), name, qualified);
    return recipe != NULL ? recipe : FIND_BY_TEXT(recipes, ARRAY_SIZE(recipes), name, member);
}

/* ---- drawing ---- */

static bool is_present(const json_t *value)
{
    return value != NULL && !(json_is_string(value) && json_string_length(value) == 0);
}

static json_t *draw_choice(struct sim *s, const char *choices)
{
    const char *chosen = choices;
    int n = 1;
    for (const char *space = strchr(choices, ' '); space != NULL; space = strchr(space + 1, ' '))
        if (all_draw(s, ++n) == 0)
            chosen = space + 1;
    return json_stringn(chosen, strcspn(chosen, " "));
}

static json_t *draw_count(struct sim *s, const struct command_member *member)
{
    bool is_duration = ends_with(member->name, "seconds") || ends_with(member->name, "_s");
    int64_t count = MAX(is_duration ? all_between(s, 20, 300) : all_between(s, 1, 3), member->min);
    return json_integer(member->max > 0 ? MIN(count, member->max) : count);
}

static json_t *draw_plain_value(struct sim *s, const json_t *command,
                                const struct command_member *member)
{
    const struct member_recipe *recipe = find_recipe(command, member->name);
    if (recipe != NULL && recipe->draw != NULL)
        return recipe->draw(s, command);
    if (recipe != NULL)
        return recipe->json != NULL ? json_loads(recipe->json, JSON_DECODE_ANY, NULL) : NULL;
    if (member->type == MEMBER_FLAG)
        return json_true();
    if (member->type == MEMBER_COUNT || member->type == MEMBER_NUMBER)
        return draw_count(s, member);
    if (member->type == MEMBER_TEXT && member->choices != NULL)
        return draw_choice(s, member->choices);
    return NULL;
}

static json_t *draw_value(struct sim *s, const json_t *command, const struct command_member *member)
{
    bool is_object = member->type == MEMBER_OBJECT && member->members != NULL;
    if (!is_object || find_recipe(command, member->name) != NULL)
        return draw_plain_value(s, command, member);
    json_t *object = json_object();
    for (const struct command_member *m = member->members; m->name != NULL; m++)
        if (m->required || all_percent(s, PERCENT_PRESENT_IN_OBJECT))
            json_object_set_new(object, m->name, draw_plain_value(s, command, m));
    return object;
}

void all_draw_members(struct sim *s, json_t *command)
{
    const struct command_row *row = command_find_definition_by_type(text_of(command, "type"), NULL);
    for (const struct command_member *m = row->members; m->name != NULL; m++) {
        if (is_present(json_object_get(command, m->name)) || !all_percent(s, PERCENT_PRESENT))
            continue;
        bool is_excluded = text_is(m->name, "parameters") && json_path_is_true(command, "start");
        if (!is_excluded)
            json_object_set_new(command, m->name, draw_value(s, command, m));
    }
}

/* ---- coverage: types of commands that share a list of members also share its coverage ---- */

static bool was_drawn(const struct all_report *report, const struct command_member *member)
{
    return ARRAY_CONTAINS(report->members, report->n_members, member);
}

static void note(struct all_report *report, const struct command_member *member)
{
    if (was_drawn(report, member))
        return;
    REQUIRE(report->n_members < ALL_MEMBERS_MAX);
    report->members[report->n_members++] = member;
}

/* The schema nests objects only one level deep. */
static void note_parts(struct all_report *report, const struct command_member *member,
                       const json_t *object)
{
    for (const struct command_member *m = member->members; m != NULL && m->name != NULL; m++)
        if (is_present(json_object_get(object, m->name)))
            note(report, m);
}

void all_note_members(struct all_report *report, const json_t *command)
{
    struct err err;
    if (command_schema_check(command, &err) < 0)
        return;
    const struct command_row *row = command_find_definition_by_type(text_of(command, "type"), NULL);
    for (const struct command_member *m = row->members; m->name != NULL; m++) {
        const json_t *value = json_object_get(command, m->name);
        if (!is_present(value))
            continue;
        note(report, m);
        note_parts(report, m, value);
        JSON_EACH (item, value)
            note_parts(report, m, item);
    }
}

void all_list_undrawn_members(const struct all_report *report, struct buf *ret)
{
    const struct command_row *row;
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        if (all_find_exemption(row->type) != NULL)
            continue;
        for (const struct command_member *m = row->members; m->name != NULL; m++) {
            if (!was_drawn(report, m))
                buf_addf(ret, "%s never had the member %s; see tests/sim/all_members.c\n",
                         row->type, m->name);
            for (const struct command_member *k = m->members; k != NULL && k->name != NULL; k++)
                if (!was_drawn(report, k))
                    buf_addf(ret, "%s never had the member %s.%s; see tests/sim/all_members.c\n",
                             row->type, m->name, k->name);
        }
    }
}
