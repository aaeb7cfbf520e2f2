#include "agent/core/orders/gate.h"

#include <stdio.h>

#include "agent/core/orders/scheduled_drain.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/guest_return.h"
#include "proto/canon.h"

#define MINUTE_MS 60000
#define WINDOWS_REPEAT_MS ((msec)8 * 86400 * 1000) /* a week, with a margin for summer time */

const char *gate_verb_name(enum gate_verb v)
{
    return command_get_verb_table(FAMILY_GATE)[v].type;
}

static bool has_role(const struct gate_vote *v)
{
    return (v->roles & command_get_verb_table(FAMILY_GATE)[v->verb].roles) != 0;
}

static int read_verb(const struct trust_command *c, struct gate_vote *v, struct err *err)
{
    const char *type = command_type(c);
    if (text_is(type, ROLL_TYPE)) { /* to plans it is a standing order */
        v->verb = GATE_ORDER;
        return command_validate(c, FAMILY_ROLL, v->reason, err);
    }
    int verb = command_validate(c, FAMILY_GATE, v->reason, err);
    if (verb == -ERR_DENIED && text_is(type, SITE_DRAIN_TYPE))
        return err_set(err, ERR_DENIED, "%s cannot drain a site, which requires the admin role",
                       v->person);
    if (verb == -ERR_DENIED && text_is(type, SCHEDULED_DRAIN_TYPE))
        return err_set(err, ERR_DENIED,
                       "%s cannot schedule a drain: it approves migrations in advance, which "
                       "requires the admin role",
                       v->person);
    if (verb >= 0)
        v->verb = (enum gate_verb)verb;
    return verb;
}

/* How it is to be moved: checked here, so that nothing illegal enters the state. */
static int read_how(const json_t *command, struct gate_vote *v, struct err *err)
{
    const json_t *parameters = json_object_get(command, "parameters");
    struct migration_choice how = {0};
    if (parameters == NULL)
        return 0;
    if (!json_is_object(parameters))
        return err_set(err, ERR_INVALID, "command: \"parameters\" is not an object");
    if (command_part(command, "migrate", "parameters", err) < 0 ||
        migration_read(parameters, "parameters", &how, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *text = json_dumps(parameters, JSON_COMPACT | JSON_SORT_KEYS);
    if (text == NULL || strlen(text) >= sizeof v->parameters)
        return err_set(err, ERR_LIMIT, "command: \"parameters\" are too long");
    snprintf(v->parameters, sizeof v->parameters, "%s", text);
    return 0;
}

/* Returns true if the migration parameters can apply to a group, that is, none is VM-specific. */
static bool suits_group(const char *parameters)
{
    struct migration_choice how;
    gate_how(parameters, &how);
    bool is_live = how.mode == MIGRATE_PRECOPY || migrate_is_postcopy(how.mode);
    return is_live && how.accepted == 0 && how.disks[0] == '\0';
}

static int read_group(const json_t *command, struct gate_vote *v, struct err *err)
{
    const json_t *with = json_object_get(command, "with");
    if (with == NULL)
        return 0;
    if (json_array_size(with) == 0 || json_array_size(with) > GATE_GROUP_MAX)
        return err_set(err, ERR_INVALID, "command: \"with\" must list 1 to %d VMs", GATE_GROUP_MAX);
    if (start_request_in(command) || !suits_group(v->parameters))
        return err_set(
            err, ERR_INVALID,
            "command: \"with\" requires a live migration without \"disks\" and \"accept_loss\"");
    for (; v->n_with < json_array_size(with); v->n_with++) {
        const char *uuid = json_string_value(json_array_get(with, v->n_with));
        if (uuid == NULL || !uuid_is_valid(uuid))
            return err_set(err, ERR_INVALID, "command: with[%zu] is not a UUID", v->n_with);
        snprintf(v->with[v->n_with], UUID_SIZE, "%s", uuid);
    }
    return 0;
}

static int read_request(const json_t *command, struct gate_vote *v, struct err *err)
{
    if (command_text(command, "vm", false, v->vm, sizeof v->vm, err) < 0 ||
        command_flag(command, "privileged", &v->privileged, err) < 0 ||
        command_text(command, "uuid", true, v->uuid, sizeof v->uuid, err) < 0 ||
        command_text(command, "to", true, v->to, sizeof v->to, err) < 0)
        return -(int)err->code;
    if (!uuid_is_valid(v->uuid))
        return err_set(err, ERR_INVALID, "command: \"uuid\" is not a UUID");
    if (start_request_read_duration(command, &v->run_for, err) < 0)
        return -(int)err->code;
    int rc = start_request_in(command) ? start_request_read(command, v->parameters, err)
                                       : read_how(command, v, err);
    return rc < 0 ? rc : read_group(command, v, err);
}

static int read_command(const json_t *command, struct gate_vote *v, struct err *err)
{
    if (v->verb == GATE_ORDER)
        return order_read(command, &v->order, err);
    if (v->verb == GATE_MIGRATE)
        return read_request(command, v, err);
    if (v->verb == GATE_SPREAD) /* see spread_request.h */
        return 0;
    if (gate_verb_is_wake_standby_or_wake_test(v->verb))
        return command_text(command, "host", true, v->to, sizeof v->to, err);
    if (v->verb == GATE_ORDER_REMOVE)
        return command_text(command, "order", true, v->digest, sizeof v->digest, err);
    if (command_flag(command, "rollback", &v->rollback, err) < 0 ||
        later_plans_read(json_object_get(command, "later_plans"), &v->later_plans, err) < 0 ||
        command_text(command, "ticket", false, v->ticket, sizeof v->ticket, err) < 0 ||
        command_text(command, "plan", true, v->plan, sizeof v->plan, err) < 0 ||
        command_text(command, "digest", true, v->digest, sizeof v->digest, err) < 0)
        return -(int)err->code;
    return 0;
}

int gate_command(const struct trust_command *c, struct gate_vote *ret, struct err *err)
{
    struct gate_vote v = {
        .roles = c->roles, .issued_at = c->issued_at, .expires_at = c->expires_at};
    memcpy(v.person, c->person, sizeof v.person);
    memcpy(v.key, c->key, sizeof v.key);
    memcpy(v.nonce, c->nonce, sizeof v.nonce);
    memcpy(v.envelope_digest, c->digest, sizeof v.envelope_digest);
    if (read_verb(c, &v, err) < 0 || read_command(c->command, &v, err) < 0)
        return -(int)err->code;
    /* A domain definition can give its guest any file or device of the host. */
    /* Admin only: `skein vm start --xml` */
    if (v.verb == GATE_MIGRATE && json_object_get(c->command, "source") != NULL &&
        (v.roles & TRUST_ADMIN) == 0)
        return err_set(err, ERR_DENIED, "%s cannot define a new VM, which requires the admin role",
                       v.person);
    *ret = v;
    return 0;
}

int gate_read(const struct trust *trust, const char *cluster_uuid, const uint8_t *envelope,
              size_t len, msec wall, struct gate_vote *ret, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    if (command_open(trust, cluster_uuid, envelope, len, wall, &c, err) < 0)
        return -(int)err->code;
    return gate_command(&c, ret, err);
}

static bool same_person(const struct gate_vote *a, const struct gate_vote *b)
{
    return strcmp(a->person, b->person) == 0 || strcmp(a->key, b->key) == 0;
}

void gate_how(const char *parameters, struct migration_choice *ret)
{
    struct err err;
    *ret = (struct migration_choice){0};
    _cleanup_json_ json_t *o =
        is_nonempty(parameters) ? json_loads(parameters, JSON_REJECT_DUPLICATES, NULL) : NULL;
    if (o != NULL)
        migration_read(o, "parameters", ret, &err);
}

/* Who did not say how wants the VM moved, not its disks. */
bool gate_same_how(const char *parameters, const struct migration_choice *how)
{
    struct migration_choice asked;
    if (parameters == NULL || parameters[0] == '\0')
        return how->mode != MIGRATE_STORAGE && how->mode != MIGRATE_PREPARE && how->accepted == 0;
    gate_how(parameters, &asked);
    return migration_keeps_to(how, &asked);
}

const char *gate_plan_class_for_power_command(const char *verb)
{
    return strcmp(verb, gate_verb_name(GATE_DRILL)) == 0 ? "drill" : "user";
}

bool gate_plan_matches_power_command(const char *verb, const struct plan_body *body,
                                     const char *host)
{
    bool is_test = strcmp(verb, gate_verb_name(GATE_DRILL)) == 0;
    bool ends_asleep = strcmp(verb, gate_verb_name(GATE_STANDBY)) == 0;
    bool only = strcmp(body->class, gate_plan_class_for_power_command(verb)) == 0 &&
                (is_test || body->n_moves == 1);
    for (size_t i = 0; i < body->n_moves; i++)
        only = only && plan_move_is_power(&body->moves[i]) && strcmp(body->moves[i].to, host) == 0;
    return only && body->moves[body->n_moves - 1].type == (ends_asleep ? PLAN_STANDBY : PLAN_WAKE);
}

static size_t count_moves_of(const struct plan_body *body, const char *uuid)
{
    size_t n = 0;
    for (size_t i = 0; i < body->n_moves; i++)
        n += strcmp(body->moves[i].uuid, uuid) == 0;
    return n;
}

bool gate_plan_matches_migration_request(const struct gate_vote *request,
                                         const struct plan_body *body)
{
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        bool named = strcmp(m->uuid, request->uuid) == 0;
        for (size_t i = 0; i < request->n_with && m->type == PLAN_MIGRATE; i++)
            named = named || strcmp(m->uuid, request->with[i]) == 0;
        if (!named || count_moves_of(body, m->uuid) != 1 || strcmp(m->to, request->to) != 0 ||
            !gate_same_how(request->parameters, &m->how))
            return false;
    }
    return count_moves_of(body, request->uuid) == 1;
}

static bool counts(const struct gate_vote *v, const struct plan_body *body, msec wall)
{
    if (wall >= v->expires_at || !has_role(v))
        return false;
    if (v->verb == GATE_MIGRATE && start_request_concerns(v->parameters, body))
        return start_request_matches(v->parameters, v->uuid, v->to, body);
    if (v->verb == GATE_MIGRATE)
        return gate_plan_matches_migration_request(v, body);
    if (v->verb == GATE_ORDER)
        return order_covers(&v->order, body, wall, &(struct err){0}) == 0;
    if (gate_verb_is_wake_standby_or_wake_test(v->verb))
        return gate_plan_matches_power_command(gate_verb_name(v->verb), body, v->to);
    if (v->verb == GATE_ROLLBACK) /* that it names the moves is seen to elsewhere */
        return strcmp(body->class, "rollback") == 0;
    if (v->verb == GATE_SPREAD) /* likewise */
        return strcmp(body->class, "user") == 0;
    if (v->verb == GATE_APPROVE && later_plans_cover(&v->later_plans, body))
        return true;
    return strcmp(v->digest, body->digest) == 0 && strcmp(v->plan, body->id) == 0;
}

bool gate_verb_is_wake_standby_or_wake_test(enum gate_verb verb)
{
    return verb == GATE_DRILL || verb == GATE_WAKE || verb == GATE_STANDBY;
}

bool gate_asks_for_plan(enum gate_verb verb)
{
    return verb == GATE_MIGRATE || verb == GATE_ROLLBACK || verb == GATE_SPREAD ||
           gate_verb_is_wake_standby_or_wake_test(verb);
}

/* Who asked for a plan of class "user", "rollback" or "drill"; NULL when nobody did. */
static const struct gate_vote *find_author(const struct plan_body *body,
                                           const struct gate_vote *votes, size_t n, msec wall)
{
    for (size_t i = 0; i < n; i++)
        if (gate_asks_for_plan(votes[i].verb) && counts(&votes[i], body, wall))
            return &votes[i];
    return NULL;
}

bool gate_ordered_by(const struct gate_vote *v, const struct gate_facts *facts,
                     const struct plan_body *body)
{
    for (size_t i = 0; facts != NULL && facts->orders != NULL && i < body->n_moves; i++) {
        const Skein__Vote *order = admin_orderer(facts->orders, body, &body->moves[i]);
        if (order != NULL &&
            (strcmp(order->person, v->person) == 0 || strcmp(order->key, v->key) == 0))
            return true;
    }
    return false;
}

/* An approval of the plan that is rolled back, which said that rolling it back is included. */
static bool includes_rollback(const struct gate_vote *v, const struct gate_vote *author,
                              const struct gate_facts *facts, bool alone, msec wall)
{
    bool own = !alone && facts != NULL && facts->orders != NULL && author != NULL &&
               same_person(v, author);
    return author != NULL && !own && author->verb == GATE_ROLLBACK && v->verb == GATE_APPROVE &&
           v->rollback && wall < v->expires_at && has_role(v) &&
           strcmp(v->plan, author->plan) == 0 && strcmp(v->digest, author->digest) == 0;
}

/* The approvals that count, each person once, and the standing order that does. */
struct ballots {
    const struct gate_vote *yes[GATE_VOTES_MAX], *order;
    size_t n;
};

static void add_approval(struct ballots *b, const struct gate_vote *v)
{
    for (size_t i = 0; i < b->n; i++)
        if (same_person(b->yes[i], v))
            return;
    b->yes[b->n++] = v;
}

/* Sets err to the reason of the first standing order that does not cover the plan, if any. */
static void explain_uncovered_order(const struct plan_body *body, const struct gate_vote *votes,
                                    size_t n, msec wall, struct err *err)
{
    struct err why;
    for (size_t i = n; i-- > 0;)
        if (votes[i].verb == GATE_ORDER && wall < votes[i].expires_at &&
            order_covers(&votes[i].order, body, wall, &why) < 0)
            err_set(err, ERR_DENIED, "plan %s: %s", body->id, why.msg);
}

/* ---- rules ---- */

/* What every plan needs. */
static const struct gate_rule everyones = {.approvers = 1, .orders = true};

static bool names_a_host(const struct gate_rule *rule, const struct plan_body *body)
{
    for (size_t i = 0; i < body->n_moves; i++)
        if (gate_rule_names_host(rule, body->moves[i].from) ||
            gate_rule_names_host(rule, body->moves[i].to))
            return true;
    return false;
}

static bool brings_tags(const struct gate_rule *rule, const struct gate_facts *facts)
{
    if (rule->n_tags == 0 && rule->n_host_tags == 0)
        return true;
    if (facts == NULL)
        return false;
    if (texts_contain_n(facts->rules, facts->n_rules, rule->name))
        return true;
    /* facts->rules covers the signed tags, so only the local tags remain to be matched. */
    return tags_vm_matches(NULL, rule, facts->vm) &&
           tags_host_matches(NULL, rule, NULL, facts->host);
}

static bool is_brought_by_size(const struct gate_rule *rule, const struct gate_facts *facts)
{
    for (size_t i = 0; facts != NULL && i < facts->n_rules; i++)
        if (starts_with(facts->rules[i], GATE_BY_SIZE) &&
            strcmp(facts->rules[i] + strlen(GATE_BY_SIZE), rule->name) == 0)
            return true;
    return false;
}

bool gate_rule_concerns(const struct gate_rule *rule, const struct plan_body *body,
                        const struct gate_facts *facts)
{
    if (rule->classes == NULL && plan_class_never_waits(body->class))
        return false; /* only a rule that names this class delays a restart or a wake-up */
    if (rule->asked || !gate_rule_names_class(rule, body->class) || !names_a_host(rule, body))
        return false;
    if (body->n_moves < rule->min_actions)
        return is_brought_by_size(rule, facts);
    return brings_tags(rule, facts);
}

static bool is_yes(const struct gate_rule *rule, const struct gate_vote *v)
{
    return gate_rule_names_person(rule, v->person) && gate_rule_takes_ticket(rule, v->ticket);
}

static unsigned count_yes(const struct gate_rule *rule, const struct ballots *b)
{
    unsigned n = 0;
    for (size_t i = 0; i < b->n; i++)
        n += is_yes(rule, b->yes[i]);
    return n;
}

/* Until when so many of them hold: the rule's approvers'th latest end. */
static msec holds_until(const struct gate_rule *rule, const struct ballots *b)
{
    msec until = 0;
    for (size_t i = 0; i < b->n; i++) {
        unsigned longer = 0;
        for (size_t k = 0; k < b->n; k++)
            longer += is_yes(rule, b->yes[k]) && b->yes[k]->expires_at >= b->yes[i]->expires_at;
        if (is_yes(rule, b->yes[i]) && longer >= rule->approvers)
            until = MAX(until, b->yes[i]->expires_at);
    }
    return until;
}

static int not_met(const struct gate_rule *rule, const struct plan_body *body, unsigned n,
                   struct err *err)
{
    if (rule->name == NULL)
        return err_set(err, ERR_DENIED, "plan %s: %u of %u approvals", body->id, n,
                       rule->approvers);
    return err_set(err, ERR_DENIED,
                   "plan %s: %u of %u approvals that approval rule %s counts%s%s%s", body->id, n,
                   rule->approvers, rule->name,
                   rule->ticket != NULL ? "; each approval must name a ticket like " : "",
                   or_empty(rule->ticket), rule->orders ? "" : "; a standing order does not count");
}

/* One rule's demand: by people, or by the order where it allows that. */
static int judge_rule(const struct gate_rule *rule, const struct plan_body *body,
                      const struct ballots *b, struct gate_verdict *ret, struct err *err)
{
    unsigned n = count_yes(rule, b);
    if (rule->approvers >= ret->needed) {
        ret->needed = rule->approvers;
        ret->approvals = n;
    }
    if (n >= rule->approvers) {
        ret->open_until = MIN(ret->open_until, holds_until(rule, b));
        return 0;
    }
    if (!rule->orders || b->order == NULL)
        return not_met(rule, body, n, err);
    memcpy(ret->order, b->order->envelope_digest, sizeof ret->order);
    memcpy(ret->order_name, b->order->order.name, sizeof ret->order_name);
    ret->order_moves_per_hour = b->order->order.moves_per_hour;
    ret->open_until = MIN(ret->open_until, b->order->expires_at);
    return 0;
}

/* What the plan's policy asks for: the gate rule of that name says who counts, else it is a person,
 * or "approver" for anybody who may approve. Never a standing order: the policy wants somebody to
 * look. */
static int judge_ask(const struct plan_ask *ask, const struct gate_rules *rules,
                     const struct plan_body *body, const struct ballots *b,
                     struct gate_verdict *ret, struct err *err)
{
    char *person[] = {ask->approvers, NULL};
    struct gate_rule wanted = everyones;
    if (strcmp(ask->approvers, "approver") != 0)
        wanted.people = person;
    for (size_t i = 0; rules != NULL && i < rules->n; i++)
        if (strcmp(rules->rules[i].name, ask->approvers) == 0)
            wanted = rules->rules[i];
    wanted.orders = false;
    if (judge_rule(&wanted, body, b, ret, err) == 0)
        return 0;
    return err_set(err, ERR_DENIED, "plan %s: its policy asks for the approval of %s%s%s", body->id,
                   ask->approvers, ask->reason[0] != '\0' ? ": " : "", ask->reason);
}

static int judge_rules(const struct gate_rules *rules, const struct gate_facts *facts,
                       const struct plan_body *body, const struct ballots *b,
                       struct gate_verdict *ret, struct err *err)
{
    struct err later;
    /* The consent to high availability approves a recovery plan. Voters and hosts check it. For a
     * wake plan, the voters check that its hosts are in an approved standby. */
    int rc = plan_is_preapproved(body) ? 0 : judge_rule(&everyones, body, b, ret, err);
    for (size_t i = 0; rules != NULL && i < rules->n; i++)
        if (gate_rule_concerns(&rules->rules[i], body, facts) &&
            judge_rule(&rules->rules[i], body, b, ret, rc < 0 ? &later : err) < 0)
            rc = -(int)ERR_DENIED;
    for (size_t i = 0; i < body->n_asks; i++)
        if (judge_ask(&body->asks[i], rules, body, b, ret, rc < 0 ? &later : err) < 0)
            rc = -(int)ERR_DENIED;
    return rc;
}

/* Checks whether enough admins have signed a privileged request, including the requester. Without
 * that flag, an approval grants no access to the host, because the plan carries no warning. The
 * verdict counts the admins unless an approval rule lacks more signatures. */
static int judge_threshold(const struct gate_rules *rules, const struct gate_vote *author,
                           const struct plan_body *body, const struct ballots *b,
                           struct gate_verdict *ret, struct err *err)
{
    unsigned threshold = rules != NULL ? rules->threshold : 1;
    ret->has_threshold = threshold <= 1;
    if (ret->has_threshold || author == NULL || !author->privileged)
        return 0;
    unsigned admins = (author->roles & TRUST_ADMIN) != 0;
    for (size_t i = 0; i < b->n; i++)
        admins += (b->yes[i]->roles & TRUST_ADMIN) != 0 && !same_person(b->yes[i], author);
    ret->has_threshold = admins >= threshold;
    if (ret->has_threshold || ret->needed + admins > threshold + ret->approvals)
        return 0;
    ret->approvals = admins;
    ret->needed = threshold;
    return err_set(err, ERR_DENIED,
                   "plan %s defines a privileged VM, and only %u of %u admins have signed it; "
                   "another admin must approve it",
                   body->id, admins, threshold);
}

static void name_approvers(const struct ballots *b, struct gate_verdict *ret)
{
    for (size_t i = 0; i < b->n; i++) {
        size_t used = strlen(ret->approvers);
        snprintf(ret->approvers + used, sizeof ret->approvers - used, "%s%s", used > 0 ? ", " : "",
                 b->yes[i]->person);
        ret->rollback = ret->rollback || b->yes[i]->rollback;
    }
    ret->rollback = ret->rollback || (b->order != NULL && b->order->order.rollback);
}

/* Several may have asked for the same move: none of them approves it. */
static bool asked_for_it(const struct gate_vote *v, const struct gate_facts *facts,
                         const struct plan_body *body, const struct gate_vote *votes, size_t n,
                         msec wall)
{
    for (size_t i = 0; i < n && plan_class_is_asked_for(body->class); i++)
        if (gate_asks_for_plan(votes[i].verb) && counts(&votes[i], body, wall) &&
            same_person(v, &votes[i]))
            return true;
    return gate_ordered_by(v, facts, body);
}

bool gate_one_person(const struct gate_rules *rules, const struct gate_facts *facts)
{
    return rules != NULL && rules->one_person && facts != NULL && facts->one_person;
}

int gate_judge(const struct gate_rules *rules, const struct gate_facts *facts,
               const struct plan_body *body, const struct gate_vote *votes, size_t n, msec wall,
               struct gate_verdict *ret, struct err *err)
{
    *ret =
        (struct gate_verdict){.needed = plan_is_preapproved(body) ? 0 : 1, .open_until = INT64_MAX};
    const struct gate_vote *no = NULL, *left_out = NULL;
    struct ballots ballots = {.n = 0};
    bool user = plan_class_is_asked_for(body->class), alone = gate_one_person(rules, facts);
    const struct gate_vote *author = user ? find_author(body, votes, n, wall) : NULL;
    if (author != NULL)
        memcpy(ret->author, author->person, sizeof ret->author);
    for (size_t i = 0; i < n; i++) {
        const struct gate_vote *v = &votes[i];
        if (includes_rollback(v, author, facts, alone, wall))
            add_approval(&ballots, v);
        if (!counts(v, body, wall))
            continue;
        ret->rejected = ret->rejected || v->verb == GATE_REJECT;
        ret->cancelled = ret->cancelled || v->verb == GATE_CANCEL;
        if (v->verb == GATE_REJECT || v->verb == GATE_CANCEL)
            no = v;
        else if (v->verb == GATE_ORDER && !user) {
            if (ballots.order == NULL || v->expires_at > ballots.order->expires_at)
                ballots.order = v; /* the order that lasts longest is charged */
        } else if (v->verb == GATE_APPROVE) {
            bool own = asked_for_it(v, facts, body, votes, n, wall);
            if (own && !alone)
                left_out = v;
            else
                add_approval(&ballots, v);
            ret->one_person = ret->one_person || (own && alone);
        }
    }
    name_approvers(&ballots, ret);
    if (no != NULL)
        return err_set(err, ERR_DENIED, "plan %s: %s by %s%s%s", body->id,
                       no->verb == GATE_REJECT ? "rejected" : "cancelled", no->person,
                       no->reason[0] != '\0' ? ": " : "", no->reason);
    if (user && author == NULL)
        return err_set(err, ERR_DENIED,
                       "plan %s has class %s, but no valid signed request covers its migrations",
                       body->id, body->class);
    int rc = judge_rules(rules, facts, body, &ballots, ret, err);
    if (judge_threshold(rules, author, body, &ballots, ret, err) < 0 || rc < 0) {
        struct err why = *err;
        ret->open_until = 0;
        if (left_out != NULL) /* the signer wants to know why the approval did not count */
            return err_set(err, ERR_DENIED, "%s; %s requested the plan and cannot approve it",
                           why.msg, left_out->person);
        if (ballots.n == 0 && ballots.order == NULL)
            explain_uncovered_order(body, votes, n, wall, err);
        return -(int)ERR_DENIED;
    }
    if (author != NULL)
        ret->open_until = MIN(ret->open_until, author->expires_at);
    ret->open = true;
    return 0;
}

int gate_when(const struct gate_rules *rules, const struct gate_facts *facts,
              const struct plan_body *body, bool begun, msec wall, struct err *err)
{
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *r = &rules->rules[i];
        if (gate_rule_concerns(r, body, facts) && !gate_rule_open(r, begun, wall))
            return err_set(
                err, ERR_UNAVAILABLE,
                "plan %s: the current time is outside the time windows of approval rule %s",
                body->id, r->name);
    }
    return 0;
}

msec gate_find_next_window(const struct gate_rule *const *rules, size_t n, msec from)
{
    for (msec at = from; at < from + WINDOWS_REPEAT_MS; at += MINUTE_MS - at % MINUTE_MS) {
        size_t open = 0;
        while (open < n && gate_rule_open(rules[open], false, at))
            open++;
        if (open == n)
            return at;
    }
    return from;
}
