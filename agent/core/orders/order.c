#include "agent/core/orders/order.h"

#include "agent/core/orders/admin.h"
#include "agent/core/orders/scheduled_drain.h"
#include "agent/core/orders/site_drain.h"
#include "proto/canon.h"
#include "proto/plan_classes.h"

/* The i-th text of a list; absent lists are empty. */
static int list_text(const json_t *command, const char *key, size_t i, size_t max, size_t size,
                     char *ret, struct err *err)
{
    const json_t *list = json_object_get(command, key);
    const char *text = json_string_value(json_array_get(list, i));
    if (list != NULL && (!json_is_array(list) || json_array_size(list) > max))
        return err_set(err, ERR_INVALID,
                       "standing order: \"%s\" must be a list of at most %zu items", key, max);
    if (i >= json_array_size(list))
        return 1;
    if (text == NULL || text[0] == '\0' || strlen(text) >= size)
        return err_set(err, ERR_INVALID, "standing order: \"%s\"[%zu] is not a valid name", key, i);
    memcpy(ret, text, strlen(text) + 1);
    return 0;
}

static int read_lists(const json_t *command, struct order *o, struct err *err)
{
    char window[WINDOW_TEXT_SIZE];
    int rc;
    while (
        (rc = list_text(command, "classes", o->n_classes, ORDER_CLASSES_MAX, sizeof o->classes[0],
                        o->classes[o->n_classes % ORDER_CLASSES_MAX], err)) == 0)
        o->n_classes++;
    if (rc < 0)
        return rc;
    while ((rc = list_text(command, "hosts", o->n_hosts, ORDER_HOSTS_MAX, sizeof o->hosts[0],
                           o->hosts[o->n_hosts % ORDER_HOSTS_MAX], err)) == 0)
        o->n_hosts++;
    if (rc < 0)
        return rc;
    while ((rc = list_text(command, "windows", o->n_windows, ORDER_WINDOWS_MAX, sizeof window,
                           window, err)) == 0)
        if (window_parse(window, &o->windows[o->n_windows++], err) < 0)
            return -(int)err->code;
    return rc < 0 ? rc : 0;
}

/* Without its windows: they say when a host's turn begins, and moves end with the turn. */
static int read_roll(const json_t *command, struct order *ret, struct err *err)
{
    struct roll_terms terms;
    if (roll_read_terms(command, &terms, err) < 0)
        return -(int)err->code;
    *ret = (struct order){
        .name = ROLL_TYPE, .policy = ADMIN_DRAIN_POLICY, .moves_per_hour = ROLL_MOVES_PER_HOUR};
    ret->shuts_down = drain_fallbacks_shut_down(&terms.fallbacks);
    ret->suspends = drain_fallbacks_contain(&terms.fallbacks, "suspend");
    memcpy(ret->rolled, terms.hosts, sizeof ret->rolled);
    return 0;
}

int order_read(const json_t *command, struct order *ret, struct err *err)
{
    struct order o = {0};
    int64_t max_actions, moves;
    uint8_t digest[HASH_SIZE];
    const char *type = json_string_value(json_object_get(command, "type"));
    if (type != NULL && strcmp(type, ROLL_TYPE) == 0)
        return read_roll(command, ret, err);
    if (type != NULL && strcmp(type, SITE_DRAIN_TYPE) == 0)
        return site_drain_read(command, ret, err);
    if (text_is(type, SCHEDULED_DRAIN_TYPE))
        return scheduled_drain_read_order(command, ret, err);
    if (command_members(command, "order", err) < 0 ||
        command_flag(command, "rollback", &o.rollback, err) < 0 ||
        command_flag(command, "until_revoked", &o.until_revoked, err) < 0 ||
        command_text(command, "name", true, o.name, sizeof o.name, err) < 0 ||
        command_text(command, "policy", true, o.policy, sizeof o.policy, err) < 0 ||
        command_text(command, "policy_digest", true, o.policy_digest, sizeof o.policy_digest, err) <
            0 ||
        command_text(command, "alerts_from", false, o.alerts_from, sizeof o.alerts_from, err) < 0 ||
        command_number(command, "max_actions", PLAN_MOVES_MAX, &max_actions, err) < 0 ||
        command_number(command, "moves_per_hour", ORDER_MOVES_MAX, &moves, err) < 0 ||
        read_lists(command, &o, err) < 0)
        return -(int)err->code;
    if (!hash_from_hex(o.policy_digest, digest))
        return err_set(err, ERR_INVALID, "standing order: \"policy_digest\" is not a valid digest");
    if (moves < 1 && o.alerts_from[0] == '\0')
        return err_set(err, ERR_INVALID, "standing order: \"moves_per_hour\" is missing");
    o.max_actions = (unsigned)max_actions;
    o.moves_per_hour = (unsigned)moves;
    *ret = o;
    return 0;
}

bool order_names_host(const struct order *o, const char *host)
{
    return texts_contain_n(o->hosts, o->n_hosts, host) || o->n_hosts == 0;
}

static bool names_class(const struct order *o, const char *class)
{
    return texts_contain_n(o->classes, o->n_classes, class) || o->n_classes == 0;
}

bool order_names_emergencies(const struct order *o)
{
    return texts_contain_n(o->classes, o->n_classes, PLAN_CLASS_EMERGENCY);
}

/* Checks that the plan only wakes hosts or evacuates the hosts of the rolling update. */
static int roll_covers(const struct order *o, const struct plan_body *body, struct err *err)
{
    for (size_t i = 0; i < body->n_moves; i++) {
        const struct plan_move *m = &body->moves[i];
        bool empties = m->type == PLAN_MIGRATE || (m->type == PLAN_SHUTDOWN && o->shuts_down) ||
                       (m->type == PLAN_SUSPEND && o->suspends);
        if (m->type != PLAN_WAKE && (!empties || !roll_names(o->rolled, m->from)))
            return err_set(err, ERR_DENIED,
                           "the rolling update approves only migrations away from its hosts, so it "
                           "cannot approve action %s",
                           m->id);
    }
    return 0;
}

int order_covers(const struct order *o, const struct plan_body *body, msec wall, struct err *err)
{
    if (o->to_hosts[0] != '\0')
        return site_drain_covers(o, body, err);
    if (wall < o->start_at)
        return err_set(err, ERR_DENIED, "the scheduled drain starts at %s", TIME_TEXT(o->start_at));
    /* A scheduled drain cannot know which policy will answer drains at its start. */
    bool is_scheduled =
        o->start_at != 0 && body->policy[0] != '\0' && strcmp(body->class, "drain") == 0;
    if (!is_scheduled && strcmp(o->policy, body->policy) != 0)
        return err_set(err, ERR_DENIED, "standing order %s is for policy %s", o->name, o->policy);
    for (size_t i = 0; i < body->n_moves; i++)
        if (body->moves[i].how.accepted != 0)
            return err_set(err, ERR_DENIED,
                           "standing order %s cannot approve a migration that uses --accept-loss",
                           o->name);
    for (size_t i = 0; i < body->n_moves; i++)
        if (body->moves[i].definition != NULL) /* it could give its guest any file of the host */
            return err_set(err, ERR_DENIED, "standing order %s cannot approve defining a new VM",
                           o->name);
    if (o->rolled[0] != '\0')
        return roll_covers(o, body, err);
    if (strcmp(o->policy_digest, body->policy_digest) != 0)
        return err_set(err, ERR_DENIED,
                       "standing order %s is for another version of policy %s (%.12s, not %.12s)",
                       o->name, o->policy, o->policy_digest, body->policy_digest);
    if (o->moves_per_hour == 0)
        return err_set(err, ERR_DENIED, "standing order %s only allows alerts", o->name);
    if (!names_class(o, body->class) && !(body->emergency && order_names_emergencies(o)))
        return err_set(err, ERR_DENIED, "standing order %s does not cover plans of class %s",
                       o->name, body->class);
    if (o->max_actions > 0 && body->n_moves > o->max_actions)
        return err_set(
            err, ERR_DENIED,
            "standing order %s covers plans of at most %u actions, but this plan has %zu", o->name,
            o->max_actions, body->n_moves);
    for (size_t i = 0; i < body->n_moves; i++)
        if (!order_names_host(o, body->moves[i].from) || !order_names_host(o, body->moves[i].to))
            return err_set(err, ERR_DENIED, "standing order %s does not cover host %s", o->name,
                           order_names_host(o, body->moves[i].from) ? body->moves[i].to
                                                                    : body->moves[i].from);
    if (!window_open(o->windows, o->n_windows, wall))
        return err_set(err, ERR_DENIED, "standing order %s does not apply outside its time windows",
                       o->name);
    return 0;
}
