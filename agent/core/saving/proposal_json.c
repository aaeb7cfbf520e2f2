#include "agent/core/saving/proposal_json.h"

#include "agent/core/saving/proposal_text.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/tag_values.h"
#include "planner/core/no_saving.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* The choice of voters is stored in host tags. The leader does not choose by itself, because a host
 * that gives up its vote still needs a wake test. */
static void put_voter_tags(const struct saving_proposal *p, json_t *values)
{
    const struct model *m = p->model;
    if (json_array_size(p->preferred) == 0)
        return;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        bool is_chosen = json_list_contains(p->preferred, h->name);
        if (is_chosen == (model_tag(&h->tags, TAG_VOTER) != NULL))
            continue;
        _cleanup_(freep) char *key = tag_setting(TAG_HOST, h->name, TAG_VOTER);
        json_object_set_new(values, key,
                            is_chosen ? json_string(TAG_VOTER_PREFERRED) : json_null());
    }
}

/* Returns NULL if no setting changes. */
static json_t *make_settings_command(const struct saving_proposal *p)
{
    _cleanup_json_ json_t *values = json_object();
    if (p->allows_copies)
        json_put_string(values, STORAGE_LOCAL_KEY, "power");
    if (p->voters != p->facts->voters)
        json_object_set_new(values, "raft.wanted", json_sprintf("%d", p->voters));
    put_voter_tags(p, values);
    if (json_object_size(values) == 0)
        return NULL;
    return json_pack("{s:s, s:O}", "type", "config-set", "values", values);
}

/* The leader has the last word on the voters, and may also choose a host that stays awake anyway.
 */
static json_t *list_hosts_without_vote(const struct saving_proposal *p)
{
    const struct model *m = p->model;
    json_t *names = json_array();
    if (json_array_size(p->preferred) == 0)
        return names;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (!json_list_contains(p->preferred, h->name) && installed_host_may_sleep(h))
            json_array_append_new(names, json_string(h->name));
    return names;
}

static bool lacks_bmcs(const struct saving_proposal *p)
{
    return p->forecast.candidates == 0 && installed_lacks_drivers(p->model);
}

/* Returns the hosts on which a client estimates the saving. */
static json_t *describe_assumptions(const struct saving_proposal *p)
{
    const struct model *m = p->model;
    struct installation how = saving_plan_installation(p, p->voters);
    how.adds_bmcs = lacks_bmcs(p);
    if (how.adds_bmcs && json_at(p->facts->request, "voters") == NULL)
        how.voters = MIN(p->voters, INSTALLED_VOTERS);
    json_t *assumed = installed_describe(m, &how);
    if (p->forecast.voter == NULL)
        return assumed;

    /* Of the voters, only the one that is going to sleep takes a wake test. */
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        const json_t *host = json_object_get(json_at(assumed, "hosts"), h->name);
        bool is_other_voter =
            json_path_is_true(host, "voter") && !text_is(p->forecast.voter, h->name);
        if (is_other_voter && h->last_wake_proof <= 0)
            json_put_flag(json_at(host, "power"), "can_wake", false);
    }
    return assumed;
}

/* Returns the lines that say why no host can sleep. They name nothing that the proposal changes. */
static json_t *explain_no_saving(const struct saving_proposal *p)
{
    const struct installation how = saving_plan_installation(p, p->voters);
    _cleanup_(installed_draft_done) struct model after = installed_draft(p->model);
    installed_assume(&after, &how);
    for (struct model_host *h = after.hosts; h < after.hosts + after.n_hosts; h++)
        if (json_object_get(p->pinned, h->name) != NULL)
            h->stays_awake = json_string_by_key(p->pinned, h->name);

    _cleanup_(freep) char *text = standby_describe_obstacles(&after, after.limits.n_plus);
    json_t *lines = json_array();
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest))
        json_array_append_new(lines, json_string(line + strspn(line, " ")));
    return lines;
}

/* Copies take hours and disk space, and a sleeping reserve delays restarts, so a script must ask
 * for both. Returns the options that it lacks, or NULL. */
static const char *find_missing_consent(const struct saving_proposal *p)
{
    bool delays_restarts = p->proposes_reserve && p->facts->has_protected_vms;
    if (delays_restarts && p->proposes_copies)
        return "--copy-disks --param reserve=standby";
    if (delays_restarts)
        return "--param reserve=standby";
    return p->proposes_copies ? "--copy-disks" : NULL;
}

static json_t *make_question(const struct saving_proposal *p)
{
    if (p->forecast.voter != NULL && p->forecast.candidates == 1)
        return json_sprintf("Let %s sleep at night?", p->forecast.voter);
    return json_string("Switch power saving on?");
}

static void put_hosts(const struct saving_proposal *p, json_t *o)
{
    const struct power_forecast *f = &p->forecast;
    json_object_set_new(o, "standby_hosts", json_integer(f->asleep_idle));
    json_object_set_new(o, "standby_hosts_now", json_integer(f->asleep_now));
    json_object_set(o, "pinned_hosts", p->pinned);
    json_object_set(o, "local_disks", p->disks);
    json_put_flag(o, "copies_disks", p->copies_disks);
    json_put_flag(o, "lacks_bmcs", lacks_bmcs(p));
    json_put_text(o, "issuer", p->issuer.from);
    json_put_text(o, "new_issuer", p->issuer.to);
    json_object_set_new(o, "assumed", describe_assumptions(p));
}

static void put_voters(const struct saving_proposal *p, json_t *o)
{
    json_object_set_new(o, "voters_before", json_integer(p->facts->voters));
    json_object_set_new(o, "voters", json_integer(p->voters));
    json_object_set(o, "preferred_voters", p->preferred);
    json_object_set_new(o, "without_vote", list_hosts_without_vote(p));
    json_put_text(o, "sleeping_voter", p->forecast.voter);
}

static void put_tests(const struct saving_proposal *p, json_t *o)
{
    const struct power_forecast *f = &p->forecast;
    json_object_set_new(o, "wake_tests", json_integer(f->untested));
    json_object_set_new(o, "test_migrations", json_integer(saving_count_test_migrations(p)));
    json_object_set_new(o, "test_seconds", json_integer(saving_estimate_test_duration(p) / 1000));
    json_put_flag(o, "has_tested_host", p->busy != NULL || f->untested < f->candidates);
    json_put_flag(o, "needs_approver", p->facts->needs_approver);
    if (p->facts->is_paused && f->untested > 0)
        json_put_string(o, "obstacle",
                        "no host can take its wake test during a pause; run: skein power resume");
}

json_t *saving_proposal_to_json(const struct saving_proposal *p)
{
    json_t *o = json_pack("{s:O, s:O, s:o}", "params", p->params, "added_params", p->added_params,
                          "notes", saving_list_notes(p));
    put_hosts(p, o);
    put_voters(p, o);
    put_tests(p, o);
    if (!saving_is_worthwhile(p)) {
        json_object_set_new(o, "no_saving", explain_no_saving(p));
        return o;
    }
    json_object_set_new(o, "changes", saving_list_changes(p));
    json_object_set_new(o, "question", make_question(p));
    json_object_set_new(o, "settings_command", make_settings_command(p));
    json_put_text(o, "consent_options", find_missing_consent(p));
    return o;
}
