#include "agent/ctl/common/command_check.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/setting_values.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/json_write.h"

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

int command_check(const struct cli *cli, json_t *user, json_t *command, json_t *batch, json_t **ret,
                  struct err *err)
{
    _cleanup_json_ json_t *request =
        json_pack("{s:O?, s:O*, s:O*}", "command", command, "user", user, "batch", batch);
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

/* Returns the leader's preview, or NULL after any error. */
static json_t *fetch_preview(const struct cli *cli, const struct signer *signer, json_t *command)
{
    _cleanup_json_ json_t *user = NULL;
    json_t *preview = NULL;
    struct err ignored;
    if (command_check_find_user(cli, signer, &user, &ignored) == 0)
        command_check(cli, user, command, NULL, &preview, &ignored);
    return preview;
}

static bool changes_nothing(const struct cli *cli, json_t *command, const json_t *preview)
{
    if (preview == NULL || json_path_is_true(preview, "changed"))
        return false;
    JSON_EACH_MEMBER (key, value, json_at(command, "values"))
        if (!starts_with(key, "tag."))
            return has_stored_values(cli, json_at(command, "values"));
    return json_is_false(json_at(preview, "changed"));
}

bool command_is_unchanged(const struct cli *cli, const struct signer *signer, json_t *command)
{
    _cleanup_json_ json_t *preview = fetch_preview(cli, signer, command);
    return changes_nothing(cli, command, preview);
}

bool command_print_warnings(const json_t *warnings)
{
    static json_t *printed;
    _cleanup_json_ json_t *shown = text_sanitize_json_copy(warnings);
    bool has_news = false;
    if (printed == NULL)
        printed = json_object();
    fflush(stdout);
    JSON_EACH (warning, shown) {
        const char *message = text_of(warning, "message"), *remedy = text_at(warning, "remedy");
        if (json_object_get(printed, message) != NULL)
            continue;
        json_put_flag(printed, message, true);
        local_time_printf(stderr, "warning: %s%s%s\n", message, remedy != NULL ? "; " : "",
                          or_empty(remedy));
        has_news = true;
    }
    return has_news;
}

int command_preview(const struct cli *cli, const struct signer *signer, json_t *command,
                    struct err *err)
{
    _cleanup_json_ json_t *preview = fetch_preview(cli, signer, command);
    if (changes_nothing(cli, command, preview))
        return 0;
    json_put_text(command, "expected", text_at(preview, "expected"));
    if (preview == NULL || !command_print_warnings(json_at(preview, "warnings")))
        return 1;
    if (sign_may_ask(signer) && !confirm("Sign it anyway?"))
        return err_set(err, ERR_CANCELLED, "nothing was signed");
    return 1;
}

int command_preview_for(const struct cli *cli, const struct sign_args *args, json_t *command,
                        struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *user = NULL, *preview = NULL;
    if (args->key != NULL && sign_open(cli, args, &signer, err) < 0)
        return -(int)err->code;
    if (signer != NULL && command_check_find_user(cli, signer, &user, err) < 0)
        return -(int)err->code;
    if (command_check(cli, user, command, NULL, &preview, err) < 0)
        return -(int)err->code;
    command_print_warnings(json_at(preview, "warnings"));
    return 0;
}

int command_preview_unsigned(const struct cli *cli, json_t *command, struct err *err)
{
    return command_preview_for(cli, &(struct sign_args){0}, command, err);
}

void command_print_unsigned(const json_t *command)
{
    _cleanup_(freep) char *text = json_dumps(command, JSON_COMPACT | JSON_SORT_KEYS);
    printf("would sign: %s\n", text != NULL ? text : "?");
}

int command_dry_run(const struct cli *cli, const struct sign_args *args, json_t *command,
                    bool force, struct err *err)
{
    if (force)
        json_put_flag(command, "force", true);
    if (command_preview_for(cli, args, command, err) < 0)
        return -(int)err->code;
    command_print_unsigned(command);
    return 0;
}

json_t *command_unchanged_response(const struct signer *signer, const json_t *command)
{
    return json_pack("{s:s, s:s, s:b}", "order", text_of(command, "type"), "person",
                     sign_name(signer), "changed", false);
}

static int post_with_source(const struct cli *cli, const char *path, const char *envelope,
                            json_t *source, json_t **ret, struct err *err)
{
    if (source == NULL)
        return sign_post_signed_command(cli, path, envelope, ret, err);
    _cleanup_json_ json_t *request = json_loads(envelope, 0, NULL);
    json_object_set(request, "source", source);
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    return sign_post_signed_command(cli, path, body, ret, err);
}

int command_post_with_source(const struct cli *cli, const struct signer *signer, json_t *command,
                             json_t *source, const char *path, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *owned = command;
    _cleanup_(freep) char *envelope = NULL;
    int rc = command_preview(cli, signer, command, err);
    if (rc == 0)
        *ret = command_unchanged_response(signer, command);
    if (rc <= 0)
        return rc;
    if (sign_seal(signer, TAKE_PTR(owned), &envelope, err) < 0)
        return -(int)err->code;
    return post_with_source(cli, path, envelope, source, ret, err);
}

int command_post_if_changed(const struct cli *cli, const struct signer *signer, json_t *command,
                            const char *path, json_t **ret, struct err *err)
{
    return command_post_with_source(cli, signer, command, NULL, path, ret, err);
}

int sign_previewed(const struct cli *cli, const struct sign_args *args, json_t *command,
                   const char *path, json_t **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (sign_open(cli, args, &signer, err) < 0) {
        json_decref(command);
        return -(int)err->code;
    }
    int rc = command_post_if_changed(cli, signer, command, path, ret, err);
    if (rc < 0)
        sign_print_conflict(cli, err);
    return rc;
}
