#include "agent/ctl/policy/order_limits.h"

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/shipped.h"
#include "agent/ctl/common/windows.h"
#include "agent/ctl/policy/policy_held.h"
#include "proto/base/names.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

int64_t order_limits_default_moves(const char *class, const json_t *status)
{
    return automation_default_moves(class, number_at(status, "vms"));
}

json_t *order_limits_command(const char *name, const struct policy_version *policy)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:b}", "type", "order", "name", name, "policy",
                     policy->name, "policy_digest", policy->digest, "moves_per_hour", 0, "rollback",
                     0);
}

static int set_number(json_t *command, const char *key, const char *option, const char *text,
                      struct err *err)
{
    int value;
    if (text == NULL)
        return 0;
    int rc = args_number(option, text, ORDER_LIMITS_MOVES_MAX, &value, err);
    if (rc == 0)
        json_object_set_new(command, key, json_integer(value));
    return rc;
}

int order_limits_apply(const struct order_limits *l, json_t *command, struct err *err)
{
    if (set_number(command, "moves_per_hour", "--moves-per-hour", l->moves, err) < 0 ||
        set_number(command, "max_actions", "--max-actions", l->max_actions, err) < 0)
        return -(int)err->code;
    if (l->rollback)
        json_object_set_new(command, "rollback", json_true());
    if (l->alerts_from != NULL)
        json_object_set_new(command, "alerts_from", json_string(l->alerts_from));
    if (l->hosts != NULL)
        json_object_set_new(command, "hosts", host_list_parse(l->hosts));
    return windows_from_option(l->windows, command, err);
}

int order_limits_record(const struct cli *cli, const char *name, json_t **ret, struct err *err)
{
    *ret = NULL;
    if (name[0] == '\0' || strspn(name, POLICY_NAME_CHARS) != strlen(name))
        return err_set(err, ERR_INVALID, "\"%.64s\" is not a policy name; try: skein policy list",
                       name);
    int rc = cli_http_get_json(cli, ret, err, "/v1/policies/%s", name);
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

int order_limits_version(const json_t *record, const char *name, const struct policy_params *params,
                         struct policy_version *ret, struct err *err)
{
    const char *active = text_at(record, "active.digest");
    if (active != NULL) {
        ret->source = policy_held(record, active, &ret->len);
    } else {
        const char *shipped = shipped_policy(name, &ret->len);
        ret->source = shipped != NULL ? xasprintf("%.*s", (int)ret->len, shipped) : NULL;
    }
    const char *near = ret->source == NULL ? shipped_nearest(name) : NULL;
    if (near != NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "policy %.64s has no active version; did you mean \"%s\"?", name, near);
    if (ret->source == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "policy %.64s has no active version; try: skein policy list, skein policy "
                       "manual FILE",
                       name);
    return policy_version_check(name, params, ret, err);
}

int order_check_removal(const json_t *order, struct err *err)
{
    if (!json_path_is_true(order, "drains_at_shutdown"))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "nothing was signed, because without standing order %s, a host's shutdown stops "
                   "its VMs instead of migrating them; to accept that, add --force",
                   text_of(order, "id"));
}

int order_check_removals(const struct cli *cli, const char *id, const char *policy, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_get(cli, "/v1/orders", &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (order, json_object_get(doc, "orders")) {
        if (policy != NULL && !json_path_equals(order, "policy", policy))
            continue;
        if (starts_with(text_of(order, "digest"), id) && order_check_removal(order, err) < 0)
            return -(int)err->code;
    }
    return 0;
}
