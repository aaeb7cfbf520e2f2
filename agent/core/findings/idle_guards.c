#include "agent/core/findings/idle_guards.h"

#include <strings.h>

#include "proto/base/texts.h"
#include "proto/json_read.h"

/* ---- approval rules ---- */

static bool pattern_has_host(const char *pattern, const struct view *view)
{
    FOR_EACH_VIEW_HOST (host, view)
        if (gate_pattern_matches(pattern, host->name))
            return true;
    return false;
}

static bool gate_has_tagged_host(const struct gate_rule *rule, const struct view *view,
                                 const struct settings *settings)
{
    FOR_EACH_VIEW_HOST (host, view)
        if (tags_host_matches(settings, rule, host->name, host->capability))
            return true;
    return false;
}

static bool gate_has_tagged_vm(const struct gate_rule *rule, const struct view *view,
                               const struct unlisted_vms *unlisted, const struct settings *settings)
{
    FOR_EACH_VIEW_HOST (host, view)
        for (size_t k = 0; k < host->n_vms; k++)
            if (tags_vm_matches(settings, rule, host->vms[k]))
                return true;
    for (size_t k = 0; k < unlisted->n; k++)
        if (tags_vm_matches(settings, rule, unlisted->vms[k]))
            return true;
    return false;
}

int idle_gate_rule(const struct gate_rule *rule, const struct view *view,
                   const struct unlisted_vms *unlisted, const struct settings *settings,
                   bool complete, struct err *err)
{
    for (size_t i = 0; rule->hosts != NULL && rule->hosts[i] != NULL; i++)
        if (!pattern_has_host(rule->hosts[i], view))
            return err_set(err, ERR_NOT_FOUND,
                           "approval rule %s names host \"%s\", which matches no host of the "
                           "cluster",
                           rule->name, rule->hosts[i]);
    if (complete && rule->n_host_tags > 0 && !gate_has_tagged_host(rule, view, settings))
        return err_set(err, ERR_NOT_FOUND, "the host_tags of approval rule %s match no host",
                       rule->name);
    if (complete && rule->n_tags > 0 && !gate_has_tagged_vm(rule, view, unlisted, settings))
        return err_set(err, ERR_NOT_FOUND, "the tags of approval rule %s match no VM", rule->name);
    return 0;
}

static bool nearly_matches(const char *pattern, const char *host)
{
    size_t p = strlen(pattern), h = strlen(host), n = MIN(p, h);
    if (pattern[p - 1] == '*')
        return strncasecmp(pattern, host, p - 1) == 0;
    const char *longer = p > h ? pattern : host;
    return strncasecmp(pattern, host, n) == 0 && (p == h || longer[n] == '.');
}

static int check_spelling(const struct gate_rule *rule, const struct view *view, const char *host,
                          struct err *err)
{
    for (size_t i = 0; !gate_rule_names_host(rule, host) && rule->hosts[i] != NULL; i++)
        if (nearly_matches(rule->hosts[i], host) && !pattern_has_host(rule->hosts[i], view))
            return err_set(err, ERR_DENIED,
                           "approval rule %s names \"%s\", but the host is called %s; an admin "
                           "must correct the rule (skein roster set --gates)",
                           rule->name, rule->hosts[i], host);
    return 0;
}

int misspelt_gate_rule(const struct gate_rules *rules, const struct view *view,
                       const struct plan_body *body, const struct plan_move *move, struct err *err)
{
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *r = &rules->rules[i];
        if (!r->asked && gate_rule_names_class(r, body->class) &&
            (check_spelling(r, view, move->from, err) < 0 ||
             check_spelling(r, view, move->to, err) < 0))
            return -ERR_DENIED;
    }
    return 0;
}

/* ---- placement rules ---- */

static bool selects(json_t *selector, const struct settings *settings, enum tag_kind kind,
                    const char *id, Skein__Tag *const *tags, size_t n)
{
    JSON_EACH_MEMBER (key, wanted, selector) {
        const char *value = tags_get_effective(settings, kind, id, tags, n, key);
        if (!text_is(value, json_string_value(wanted)))
            return false;
    }
    return true;
}

static bool selects_a_host(json_t *selector, const struct view *view,
                           const struct settings *settings)
{
    FOR_EACH_VIEW_HOST (host, view) {
        const Skein__HostCapability *c = host->capability;
        if (c != NULL && selects(selector, settings, TAG_HOST, host->name, c->tags, c->n_tags))
            return true;
    }
    return false;
}

typedef bool vm_test(const json_t *rule, const struct settings *settings,
                     const Skein__VmDetail *vm);

static bool has_tag(const struct settings *settings, const Skein__VmDetail *vm, const char *key)
{
    return key != NULL && tags_get_for_vm(settings, vm, key) != NULL;
}

static bool is_member(const json_t *rule, const struct settings *settings,
                      const Skein__VmDetail *vm)
{
    const json_t *vms = json_object_get(rule, "vms"),
                 *without = json_object_get(rule, "without_tags");
    if (json_list_contains(vms, vm->uuid))
        return true;
    JSON_EACH (item, without)
        if (has_tag(settings, vm, json_string_value(item)))
            return false;
    return vms == NULL && selects(json_object_get(rule, "select"), settings, TAG_VM, vm->uuid,
                                  vm->tags, vm->n_tags);
}

/* A VM that matches both groups is in the first. */
static bool is_in_second_group(const json_t *rule, const struct settings *settings,
                               const Skein__VmDetail *vm)
{
    return selects(json_object_get(rule, "apart_from"), settings, TAG_VM, vm->uuid, vm->tags,
                   vm->n_tags) &&
           !is_member(rule, settings, vm);
}

/* For a rule with "each". */
static bool is_in_a_group(const json_t *rule, const struct settings *settings,
                          const Skein__VmDetail *vm)
{
    const char *key = strchr(json_string_value(json_object_get(rule, "each")), ':');
    return (key != NULL ? has_tag(settings, vm, key + 1) : vm->owner != NULL) &&
           is_member(rule, settings, vm);
}

static bool any_vm(vm_test *test, const json_t *rule, const struct view *view,
                   const struct unlisted_vms *unlisted, const struct settings *settings)
{
    FOR_EACH_VIEW_HOST (host, view)
        for (size_t k = 0; k < host->n_vms; k++)
            if (test(rule, settings, host->vms[k]))
                return true;
    for (size_t k = 0; k < unlisted->n; k++)
        if (test(rule, settings, unlisted->vms[k]))
            return true;
    return false;
}

int idle_placement_rule(const json_t *rule, const struct view *view,
                        const struct unlisted_vms *unlisted, const struct settings *settings,
                        bool complete, struct err *err)
{
    const char *name = json_string_value(json_object_get(rule, "name"));
    json_t *hosts = json_object_get(rule, "hosts"), *vms = json_object_get(rule, "vms");
    bool by_tags =
        json_object_get(rule, "select") != NULL || json_object_get(rule, "without_tags") != NULL;
    const char *each = json_string_value(json_object_get(rule, "each"));
    json_t *select_hosts = json_object_get(rule, "select_hosts");
    if (name == NULL)
        return 0;
    JSON_EACH (item, hosts) {
        const char *host = json_string_value(item);
        if (host != NULL && view_find(view, host) == NULL)
            return err_set(err, ERR_NOT_FOUND,
                           "placement rule %s names host \"%s\", which is not in the cluster", name,
                           host);
    }
    if (!complete)
        return 0;
    JSON_EACH (vm, vms) {
        const char *uuid = json_string_value(vm);
        if (uuid != NULL && view_vm(view, uuid, NULL) == NULL &&
            FIND_POINTER_BY_TEXT(unlisted->vms, unlisted->n, uuid, uuid) == NULL)
            return err_set(err, ERR_NOT_FOUND,
                           "placement rule %s names VM %s, which is on no host; a VM that was "
                           "created again has a new UUID",
                           name, uuid);
    }
    if (by_tags && !any_vm(is_member, rule, view, unlisted, settings))
        return err_set(err, ERR_NOT_FOUND, "the tags of placement rule %s match no VM", name);
    if (each != NULL && !any_vm(is_in_a_group, rule, view, unlisted, settings))
        return err_set(err, ERR_NOT_FOUND,
                       "placement rule %s applies to no VM, because no VM has a value for %s", name,
                       each);
    json_t *second = json_object_get(rule, "apart_from");
    if (second != NULL && !any_vm(is_in_second_group, rule, view, unlisted, settings))
        return err_set(err, ERR_NOT_FOUND,
                       "the second group of placement rule %s has no VM outside the first group",
                       name);
    if (select_hosts != NULL && !selects_a_host(select_hosts, view, settings))
        return err_set(err, ERR_NOT_FOUND, "the host tags of placement rule %s match no host",
                       name);
    return 0;
}
