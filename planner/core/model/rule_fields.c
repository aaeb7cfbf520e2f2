/* rule_fields.c - reads a rule, and sees that it is whole. */
#include "planner/core/model/model_fields.h"

static const char *const rule_types[] = {
#define X(name, text, kind, scope, needs) text,
    RULE_TYPES(X)
#undef X
        NULL};

static int read_rule_type(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                          void *obj)
{
    int type;
    int rc = fields_word(c, v, w, rule_types, &type);
    if (rc == 0)
        ((struct model_rule *)obj)->type = (enum rule_type)type;
    return rc;
}

static int read_enforcement(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                            void *obj)
{
    static const char *const words[] = {"should", "must", NULL};
    int word;
    int rc = fields_word(c, v, w, words, &word);
    if (rc == 0)
        ((struct model_rule *)obj)->must = word == 1;
    return rc;
}

#define SCOPE_UNSET 99

static int read_scope(struct fields_ctx *c, const struct jnode *v, const struct where *w, void *obj)
{
    static const char *const words[] = {"host", "failure_domain", NULL};
    int word;
    int rc = fields_word(c, v, w, words, &word);
    if (rc == 0)
        ((struct model_rule *)obj)->scope = word == 0 ? SCOPE_HOST : SCOPE_DOMAIN;
    return rc;
}

static int read_rule_names(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                           const char ***ret, int *ret_n)
{
    struct model_strings s = {0};
    int rc = fields_strings(c, v, w, &s);
    *ret = s.items;
    *ret_n = s.n;
    return rc;
}

static int read_rule_vms(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                         void *obj)
{
    struct raw_rule *raw = obj;
    return read_rule_names(c, v, w, &raw->vm_names, &raw->n_vm_names);
}

static int read_rule_hosts(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                           void *obj)
{
    struct raw_rule *raw = obj;
    return read_rule_names(c, v, w, &raw->host_names, &raw->n_host_names);
}

static int read_rule_select(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                            void *obj)
{
    struct raw_rule *raw = obj;
    raw->has_select = true;
    return model_read_tags(c, v, w, &raw->select);
}

static int read_rule_select_hosts(struct fields_ctx *c, const struct jnode *v,
                                  const struct where *w, void *obj)
{
    struct raw_rule *raw = obj;
    raw->has_select_hosts = true;
    return model_read_tags(c, v, w, &raw->select_hosts);
}

static const struct field rule_fields[] = {
    {"name", FIELD_STRING, offsetof(struct model_rule, name), NULL},
    {"type", FIELD_CALL, 0, read_rule_type},
    {"enforcement", FIELD_CALL, 0, read_enforcement},
    {"weight", FIELD_MILLI, offsetof(struct model_rule, weight), NULL},
    {"scope", FIELD_CALL, 0, read_scope},
    {"level", FIELD_FLOOR, offsetof(struct model_rule, level), NULL},
    {"minimum", FIELD_CEIL, offsetof(struct model_rule, minimum), NULL},
    {"maximum", FIELD_FLOOR, offsetof(struct model_rule, maximum), NULL},
    {"vms", FIELD_CALL, 0, read_rule_vms},
    {"hosts", FIELD_CALL, 0, read_rule_hosts},
    {"select", FIELD_CALL, 0, read_rule_select},
    {"select_hosts", FIELD_CALL, 0, read_rule_select_hosts},
    {"description", FIELD_ANY, 0, NULL},
    {0},
};

static int check_rule(struct fields_ctx *c, const struct raw_rule *raw, const struct where *w)
{
    const struct model_rule *r = &raw->rule;
    if (r->name == NULL || r->name[0] == '\0')
        return fields_bad(c, w, "name is missing");
    if ((int)r->type < 0)
        return fields_bad(c, w, "type is missing");
    enum rule_need needs = rule_type_info(r->type)->needs;
    if (raw->vm_names == NULL && !raw->has_select)
        return fields_bad(c, w, "the rule requires either \"vms\" or \"select\"");
    if (raw->vm_names != NULL && raw->has_select)
        return fields_bad(c, w, "\"vms\" and \"select\" cannot be used together");
    if (needs == NEEDS_HOSTS && raw->host_names == NULL && !raw->has_select_hosts)
        return fields_bad(c, w, "the rule requires either \"hosts\" or \"select_hosts\"");
    if (raw->host_names != NULL && raw->has_select_hosts)
        return fields_bad(c, w, "\"hosts\" and \"select_hosts\" cannot be used together");
    if (needs != NEEDS_HOSTS && raw->has_select_hosts)
        return fields_bad(c, w, "\"select_hosts\" is valid only in run-on and not-on rules");
    if (needs != NEEDS_HOSTS && raw->host_names != NULL)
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
    if (rc == 0)
        rc = check_rule(c, ret, w);
    if (rc == 0 && ret->rule.scope == (enum rule_scope)SCOPE_UNSET)
        ret->rule.scope = rule_type_info(ret->rule.type)->scope;
    return rc;
}
