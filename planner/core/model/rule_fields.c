/* rule_fields.c - reads a rule, and sees that it is whole. */
#include "planner/core/model/model_fields.h"

static const char *const rule_types[] = {
#define X(name, text, kind, scope, needs) text,
    RULE_TYPES(X)
#undef X
        NULL};

static const char *const enforcements[] = {"should", "must", NULL};
static const char *const scopes[] = {
    [SCOPE_HOST] = "host", [SCOPE_DOMAIN] = "failure_domain", NULL};

static int read_enforcement(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                            void *must)
{
    int index = 0;
    int rc = fields_word(c, v, w, enforcements, &index);
    *(bool *)must = index != 0;
    return rc;
}

#define SCOPE_UNSET 99

static const struct field rule_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_rule, name), NULL},
    {"type", FIELD_WORD, offsetof(struct model_rule, type), ONE_OF(rule_types, -1)},
    {"enforcement", FIELD_CALL, offsetof(struct model_rule, must), READ_WITH(read_enforcement)},
    {"weight", FIELD_MILLI, offsetof(struct model_rule, weight), NULL},
    {"scope", FIELD_WORD, offsetof(struct model_rule, scope), ONE_OF(scopes, SCOPE_UNSET)},
    {"level", FIELD_FLOOR, offsetof(struct model_rule, level), NULL},
    {"minimum", FIELD_CEIL, offsetof(struct model_rule, minimum), NULL},
    {"maximum", FIELD_FLOOR, offsetof(struct model_rule, maximum), NULL},
    {"vms", FIELD_STRINGS, offsetof(struct raw_rule, vm_names), NULL},
    {"hosts", FIELD_STRINGS, offsetof(struct raw_rule, host_names), NULL},
    {"select", FIELD_TAGS, offsetof(struct raw_rule, select), NULL},
    {"select_hosts", FIELD_TAGS, offsetof(struct raw_rule, select_hosts), NULL},
    {"without_tags", FIELD_STRINGS, offsetof(struct raw_rule, without_tags), NULL},
    {"hosts_without_tags", FIELD_STRINGS, offsetof(struct raw_rule, hosts_without_tags), NULL},
    {"apart_from", FIELD_TAGS, offsetof(struct raw_rule, apart_from), NULL},
    {"each", FIELD_STRING, offsetof(struct raw_rule, each), NULL},
    {"description", FIELD_ANY, 0, NULL},
    {0},
};

static int check_groups(struct fields_ctx *c, const struct raw_rule *raw, const struct where *w)
{
    enum rule_type type = raw->rule.type;
    if (type == RULE_SEPARATE && raw->apart_from.n == 0)
        return fields_bad(c, w,
                          "a separate rule requires \"apart_from\", the tags of the second group");
    if (type != RULE_SEPARATE && raw->apart_from.n > 0)
        return fields_bad(c, w, "\"apart_from\" is valid only in separate rules");
    if (raw->vm_names.known && raw->without_tags.n > 0)
        return fields_bad(c, w, "\"vms\" and \"without_tags\" cannot be used together");
    if (raw->hosts_without_tags.n > 0 &&
        (raw->host_names.known || rule_type_info(type)->needs != NEEDS_HOSTS))
        return fields_bad(
            c, w,
            "\"hosts_without_tags\" is valid only in run-on and not-on rules without \"hosts\"");
    if (raw->each == NULL)
        return 0;
    if (strcmp(raw->each, "owner") != 0 &&
        (strncmp(raw->each, "tag:", 4) != 0 || raw->each[4] == '\0' ||
         strpbrk(raw->each, ",= ") != NULL))
        return fields_bad(c, w,
                          "\"each\" must be \"owner\" or \"tag:KEY\", such as \"tag:service\"");
    if (rule_type_info(type)->needs == NEEDS_HOSTS || type == RULE_KEEP ||
        type == RULE_DEPENDS_ON || type == RULE_SEPARATE)
        return fields_bad(c, w,
                          "\"each\" is valid only in anti-affinity, affinity, spread, at-most and "
                          "exclusive rules");
    return 0;
}

static int check_rule(struct fields_ctx *c, const struct raw_rule *raw, const struct where *w)
{
    const struct model_rule *r = &raw->rule;
    if (r->name == NULL || r->name[0] == '\0')
        return fields_bad(c, w, "name is missing");
    if ((int)r->type < 0)
        return fields_bad(c, w, "type is missing");
    int rc = check_groups(c, raw, w);
    if (rc < 0)
        return rc;
    enum rule_need needs = rule_type_info(r->type)->needs;
    if (!raw->vm_names.known && !raw->has_select)
        return fields_bad(c, w, "the rule requires either \"vms\" or \"select\"");
    if (raw->vm_names.known && raw->has_select)
        return fields_bad(c, w, "\"vms\" and \"select\" cannot be used together");
    if (needs == NEEDS_HOSTS && !raw->host_names.known && !raw->has_select_hosts)
        return fields_bad(c, w, "the rule requires either \"hosts\" or \"select_hosts\"");
    if (raw->host_names.known && raw->has_select_hosts)
        return fields_bad(c, w, "\"hosts\" and \"select_hosts\" cannot be used together");
    if (needs != NEEDS_HOSTS && raw->has_select_hosts)
        return fields_bad(c, w, "\"select_hosts\" is valid only in run-on and not-on rules");
    if (needs != NEEDS_HOSTS && raw->host_names.known)
        return fields_bad(c, w, "\"hosts\" is valid only in run-on and not-on rules");
    if (needs == NEEDS_MINIMUM && r->minimum == QUANTITY_UNKNOWN)
        return fields_bad(c, w, "\"minimum\" is missing");
    if (needs == NEEDS_MAXIMUM && r->maximum == QUANTITY_UNKNOWN)
        return fields_bad(c, w, "\"maximum\" is missing");
    if (needs == NEEDS_MAXIMUM && r->maximum < 1)
        return fields_bad(c, w, "\"maximum\" counts from 1");
    if (r->type == RULE_DEPENDS_ON && raw->has_select)
        return fields_bad(c, w,
                          "a depends-on rule requires \"vms\", a list in which the first VM "
                          "depends on the others");
    if (r->level == 0)
        return fields_bad(c, w, "level counts from 1");
    return 0;
}

int model_read_rule(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                    struct raw_rule *ret)
{
    *ret = (struct raw_rule){.rule = {.type = (enum rule_type) - 1,
                                      .must = true,
                                      .weight = 1000,
                                      .scope = (enum rule_scope)SCOPE_UNSET,
                                      .level = QUANTITY_UNKNOWN,
                                      .minimum = QUANTITY_UNKNOWN,
                                      .maximum = QUANTITY_UNKNOWN},
                             .index = w->index};
    int rc = fields_read(c, rule_fields, v, w, ret);
    ret->has_select = ret->select.items != NULL || ret->without_tags.n > 0 ||
                      (ret->each != NULL && !ret->vm_names.known);
    ret->has_select_hosts = ret->select_hosts.items != NULL || ret->hosts_without_tags.n > 0;
    if (rc == 0)
        rc = check_rule(c, ret, w);
    if (rc == 0 && ret->rule.scope == (enum rule_scope)SCOPE_UNSET)
        ret->rule.scope = rule_type_info(ret->rule.type)->scope;
    return rc;
}
