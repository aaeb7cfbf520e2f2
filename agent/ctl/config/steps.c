/* steps.c - translates a difference into the signed commands that the other subcommands send. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/config/difference.h"
#include "proto/json_write.h"

struct steps {
    const struct difference *difference;
    json_t *list;
    enum config_kind kind; /* of the current item */
    const char *name;
};

static void name_item(const struct steps *s, json_t *step)
{
    json_put_integer(step, "kind", s->kind);
    json_put_string(step, "item", s->name);
}

/* Takes command. */
static void add_step(const struct steps *s, const char *route, json_t *command)
{
    name_item(s, batch_add(s->list, route, command));
}

/* ---- settings and tags ---- */

enum value_selection { VALUES_SET = 1 << 0, VALUES_REMOVED = 1 << 1 };

static void add_values(struct steps *s, enum config_kind kind, unsigned selection)
{
    _cleanup_json_ json_t *values = json_object();
    JSON_EACH_MEMBER (key, after, s->difference->changes[kind]) {
        json_t *value = json_object_get(s->difference->wanted->items[kind], key);
        if (json_is_null(after) && (selection & VALUES_REMOVED) != 0)
            json_object_set(values, key, after);
        else if (json_is_string(value) && (selection & VALUES_SET) != 0)
            json_object_set(values, key, value);
    }
    size_t first = json_array_size(s->list);
    batch_add_values(s->list, values);
    s->kind = kind;
    for (size_t i = first; i < json_array_size(s->list); i++) {
        json_t *step = json_array_get(s->list, i);
        s->name = json_object_iter_key(json_object_iter(json_at(step, "command.values")));
        name_item(s, step);
    }
}

/* ---- rules and high availability ---- */

static void change_rule(const struct steps *s, const json_t *after)
{
    if (json_is_null(after)) {
        add_step(s, "/v1/rules", json_pack("{s:s, s:s}", "type", "rule-remove", "rule", s->name));
        return;
    }
    const json_t *record = json_find_object_by_string(s->difference->live->rules, "name", s->name);
    const char *suspend = text_at(after, "suspend");
    _cleanup_json_ json_t *rule = json_pack("{s:s, s:s}", "name", s->name, "enforcement", "must");
    json_object_update(rule, json_unconst(after));
    json_object_del(rule, "suspend");
    if (record == NULL)
        add_step(s, "/v1/rules", json_pack("{s:s, s:O}", "type", "rule-add", "rule", rule));
    if (record == NULL && suspend == NULL)
        return;
    json_t *command =
        json_pack("{s:s, s:O, s:s*}", "type", "rule-set", "rule", rule, "suspend", suspend);
    if (suspend == NULL &&
        text_at(record, "until") != NULL) { /* a temporary suspension continues */
        json_put_string(command, "suspend", text_of(record, "mode"));
        json_put_integer(command, "seconds",
                         MAX((time_at(record, "until") - args_now()) / 1000, 1));
    }
    add_step(s, "/v1/rules", command);
}

static void change_ha(const struct steps *s, const json_t *after)
{
    if (!json_path_is_true(after, "enabled")) {
        add_step(s, "/v1/ha", json_pack("{s:s}", "type", "ha-disable"));
        return;
    }
    json_t *command = json_pack("{s:s, s:b}", "type", "ha-enable", "until_revoked", true);
    json_object_update(command, json_unconst(after));
    json_object_del(command, "enabled");
    add_step(s, "/v1/ha", command);
}

/* ---- policies ---- */

/* A policy's state after the steps so far. */
struct policy_state {
    const char *active, *shadow; /* digests, or NULL */
    const char *switched;        /* "on", "off" or "shadow" */
    const json_t *order;
};

static void send_version(const struct steps *s, const char *type, const json_t *version)
{
    add_step(s, "/v1/policies",
             json_pack("{s:s, s:s, s:O, s:O}", "type", type, "policy", s->name, "digest",
                       json_at(version, "digest"), "source", json_at(version, "source")));
}

static void revert(const struct steps *s, const char *digest, bool is_shadow)
{
    if (digest != NULL)
        add_step(s, "/v1/policies",
                 json_pack("{s:s, s:s, s:s, s:b}", "type", "policy-revert", "policy", s->name,
                           "digest", digest, "shadow", is_shadow));
}

/* version is NULL to remove the shadow version. */
static void set_shadow(const struct steps *s, struct policy_state *p, const json_t *version)
{
    if (version == NULL)
        revert(s, p->shadow, true);
    else if (!text_is(p->shadow, text_of(version, "digest")))
        send_version(s, "policy-shadow", version);
    p->shadow = text_at(version, "digest");
}

static void set_active(const struct steps *s, struct policy_state *p, const json_t *version)
{
    const char *digest = text_of(version, "digest");
    if (text_is(p->active, digest))
        return;
    if (text_is(p->shadow, digest)) /* the promotion takes the shadow version */
        p->shadow = NULL;
    else if (p->active == NULL) /* the shadow version was the main one, and is replaced */
        set_shadow(s, p, NULL);
    send_version(s, "policy-promote", version);
    p->active = digest;
}

static void set_switch(const struct steps *s, struct policy_state *p, const char *to)
{
    if (strcmp(p->switched, to) != 0)
        add_step(
            s, "/v1/policies",
            json_pack("{s:s, s:s, s:s}", "type", "policy-switch", "policy", s->name, "to", to));
    p->switched = to;
}

static void remove_order(const struct steps *s, const struct policy_state *p)
{
    if (p->order != NULL)
        add_step(
            s, "/v1/orders",
            json_pack("{s:s, s:s}", "type", "order-remove", "order", text_of(p->order, "digest")));
}

static void set_order(const struct steps *s, const struct policy_state *p, const char *digest,
                      json_t *limits)
{
    _cleanup_json_ json_t *current = configuration_pick(p->order, config_limit_fields);
    if (json_path_equals(p->order, "policy_digest", digest) && json_equal(current, limits) &&
        text_at(p->order, "problem") == NULL)
        return;
    json_t *command = json_pack("{s:s, s:s, s:s, s:s, s:b}", "type", "order", "name", s->name,
                                "policy", s->name, "policy_digest", digest, "until_revoked", true);
    json_object_update(command, limits);
    add_step(s, "/v1/orders", command);
}

/* The first revert activates the previous version, which must not propose anything. */
static void retire_policy(const struct steps *s, struct policy_state *p, const char *previous)
{
    remove_order(s, p);
    if (previous != NULL && strcmp(s->name, "maintenance_drain") != 0) /* it has no switch */
        set_switch(s, p, "off");
    set_shadow(s, p, NULL);
    revert(s, p->active, false);
    revert(s, previous, false);
}

/* A policy is stopped first and started last, so that no intermediate state acts. */
static void change_policy(const struct steps *s, const json_t *after)
{
    const struct live_cluster *live = s->difference->live;
    const json_t *record = json_object_get(live->policies, s->name);
    const json_t *versions = json_object_get(s->difference->wanted->versions, s->name);
    const json_t *version = json_at(versions, "main"), *shadow = json_at(versions, "shadow");
    const char *mode = text_of(after, "mode");
    struct policy_state p = {.active = text_at(record, "active.digest"),
                             .shadow = text_at(record, "shadow.digest"),
                             .switched = configuration_get_switch(record),
                             .order = configuration_find_order(live->orders, s->name)};
    if (json_is_null(after)) {
        retire_policy(s, &p, text_at(record, "previous.digest"));
        return;
    }
    const char *final_switch = "on";
    if (strcmp(mode, "auto") == 0) {
        set_order(s, &p, text_of(version, "digest"), json_at(after, "limits"));
    } else if (strcmp(mode, "manual") == 0) {
        remove_order(s, &p);
    } else {
        /* A single version that does not act needs no promotion, and therefore no admin. */
        bool stays_inactive = p.active == NULL && shadow == NULL;
        if (p.active == NULL)
            set_shadow(s, &p, version);
        if (!stays_inactive || strcmp(mode, "off") == 0 || strcmp(p.switched, "off") == 0)
            set_switch(s, &p, mode);
        if (stays_inactive)
            return;
        final_switch = mode;
    }
    set_active(s, &p, version);
    if (shadow != NULL || json_at(after, "shadow") == NULL)
        set_shadow(s, &p, shadow);
    set_switch(s, &p, final_switch);
}

/* ---- all steps ---- */

static void add_items(struct steps *s, enum config_kind kind, unsigned selection,
                      void (*change)(const struct steps *s, const json_t *after))
{
    s->kind = kind;
    JSON_EACH_MEMBER (name, after, s->difference->changes[kind]) {
        s->name = name;
        if ((selection & (json_is_null(after) ? VALUES_REMOVED : VALUES_SET)) != 0)
            change(s, after);
    }
}

json_t *difference_list_steps(const struct difference *d)
{
    struct steps s = {.difference = d, .list = json_array()};
    add_values(&s, CONFIG_SETTING, VALUES_SET | VALUES_REMOVED);
    /* Old rules and tags go after the new ones have come, so that a rename leaves no gap. */
    add_values(&s, CONFIG_TAG, VALUES_SET);
    add_items(&s, CONFIG_RULE, VALUES_SET, change_rule);
    add_items(&s, CONFIG_RULE, VALUES_REMOVED, change_rule);
    add_items(&s, CONFIG_POLICY, VALUES_SET | VALUES_REMOVED, change_policy);
    add_items(&s, CONFIG_HA, VALUES_SET, change_ha);
    add_values(&s, CONFIG_TAG, VALUES_REMOVED);
    return s.list;
}
