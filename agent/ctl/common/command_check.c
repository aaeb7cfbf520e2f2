#include "agent/ctl/common/command_check.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/setting_values.h"
#include "proto/canon.h"

int command_check_find_user(const struct cli *cli, const struct signer *signer, json_t **ret,
                            struct err *err)
{
    _cleanup_json_ json_t *roster = NULL;
    if (cli_call(cli, "/v1/users", NULL, &roster, err) < 0)
        return -(int)err->code;
    *ret = json_incref(
        json_find_object_by_string(json_at(roster, "users"), "key", sign_key_digest(signer)));
    if (*ret == NULL)
        return err_set(err, ERR_DENIED, "the key of %s is not in the roster; try: skein user list",
                       sign_name(signer));
    return 0;
}

int command_check(const struct cli *cli, json_t *user, json_t *command, json_t **ret,
                  struct err *err)
{
    _cleanup_json_ json_t *request = json_pack("{s:O?, s:O*}", "command", command, "user", user);
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    return cli_call(cli, "/v1/commands/check", body, ret, err);
}

static bool has_stored_values(const struct cli *cli, json_t *values)
{
    _cleanup_json_ json_t *settings = fetch_optional(cli, "/v1/config"), *response = NULL;
    if (settings == NULL || setting_compare(cli, settings, values, &response, &(struct err){0}) < 0)
        return false;
    JSON_EACH_MEMBER (key, result, json_at(response, "settings"))
        if (!json_is_false(json_at(result, "changed")))
            return false;
    return true;
}

bool command_is_unchanged(const struct cli *cli, const struct signer *signer, json_t *command)
{
    _cleanup_json_ json_t *user = NULL, *result = NULL;
    struct err ignored;
    if (command_check_find_user(cli, signer, &user, &ignored) < 0 ||
        command_check(cli, user, command, &result, &ignored) < 0 ||
        json_path_is_true(result, "changed"))
        return false;
    JSON_EACH_MEMBER (key, value, json_at(command, "values"))
        if (!starts_with(key, "tag."))
            return has_stored_values(cli, json_at(command, "values"));
    return json_is_false(json_at(result, "changed"));
}

json_t *command_unchanged_response(const struct signer *signer, const json_t *command)
{
    return json_pack("{s:s, s:s, s:b}", "order", text_of(command, "type"), "person",
                     sign_name(signer), "changed", false);
}

int command_post_if_changed(const struct cli *cli, const struct signer *signer, json_t *command,
                            const char *path, json_t **ret, struct err *err)
{
    if (!command_is_unchanged(cli, signer, command))
        return sign_post(cli, signer, command, path, ret, err);
    *ret = command_unchanged_response(signer, command);
    json_decref(command);
    return 0;
}
