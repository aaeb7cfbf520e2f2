#include "agent/ctl/common/command_check.h"

#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/setting_values.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define BATCH_PREVIEW_BYTES                                                                        \
    (64u << 10) /* the leader judges a larger batch only once it is signed */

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

static int post_check(const struct cli *cli, json_t *user, json_t *command, json_t *batch,
                      json_t *source, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *request = json_pack("{s:O?, s:O*, s:O*, s:O*}", "command", command,
                                               "user", user, "batch", batch, "source", source);
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    return cli_call(cli, "/v1/commands/check", body, ret, err);
}

int command_check(const struct cli *cli, json_t *user, json_t *command, json_t *batch, json_t **ret,
                  struct err *err)
{
    return post_check(cli, user, command, batch, NULL, ret, err);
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

/* The leader cannot say whether a setting has its value already, because that can be a secret. */
static bool changes_nothing(const struct cli *cli, json_t *command, const json_t *preview)
{
    if (json_path_is_true(preview, "changed"))
        return false;
    JSON_EACH_MEMBER (key, value, json_at(command, "values"))
        if (!starts_with(key, "tag."))
            return has_stored_values(cli, json_at(command, "values"));
    return json_is_false(json_at(preview, "changed"));
}

int command_list_previews(const struct cli *cli, const struct signer *signer, json_t *commands,
                          json_t *source, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *user = NULL, *previews = json_array(), *none = json_array();
    bool has_key = signer != NULL && sign_key_digest(signer)[0] != '\0';
    if (has_key && command_check_find_user(cli, signer, &user, err) < 0)
        return -(int)err->code;
    bool is_batch = json_array_size(commands) > 1 &&
                    json_dumpb(commands, NULL, 0, JSON_COMPACT) <= BATCH_PREVIEW_BYTES;
    JSON_EACH_AT (i, command, commands) {
        json_t *preview = NULL, *batch = is_batch ? commands : NULL;
        if (post_check(cli, user, command, i == 0 ? batch : none, source, &preview, err) < 0)
            return -(int)err->code;
        if (changes_nothing(cli, command, preview))
            json_object_update_new(
                preview, json_pack("{s:b, s:[], s:[]}", "changed", false, "effects", "warnings"));
        json_object_set_new(preview, "command", json_copy(command));
        json_object_del(json_at(preview, "command"), "source"); /* it is too long to print */
        json_array_append_new(previews, preview);
    }
    *ret = TAKE_PTR(previews);
    return 0;
}

/* Returns a list with the leader's preview, or NULL after any error. */
static json_t *fetch_preview(const struct cli *cli, const struct signer *signer, json_t *command,
                             json_t *source)
{
    _cleanup_json_ json_t *commands = json_pack("[O?]", command);
    json_t *previews = NULL;
    command_list_previews(cli, signer, commands, source, &previews, &(struct err){0});
    return previews;
}

bool command_is_unchanged(const struct cli *cli, const struct signer *signer, json_t *command)
{
    _cleanup_json_ json_t *previews = fetch_preview(cli, signer, command, NULL);
    return json_is_false(json_at(json_array_get(previews, 0), "changed"));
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

void command_print_previews(FILE *to, const json_t *previews)
{
    _cleanup_json_ json_t *shown = text_sanitize_json_copy(previews), *effects = json_array();
    bool changes = false;
    JSON_EACH (preview, shown) {
        json_array_extend(effects, json_at(preview, "effects"));
        changes = changes || !json_is_false(json_at(preview, "changed"));
    }
    if (to != NULL && !changes && json_array_size(shown) > 0)
        fputs("The command would change nothing.\n", to);
    JSON_EACH_AT (i, effect, to != NULL ? effects : NULL)
        local_time_printf(to, "%s  - %s\n", i == 0 ? "Changes:\n" : "", text_of(effect, "message"));
    JSON_EACH (preview, previews)
        command_print_warnings(json_at(preview, "warnings"));
}

int command_confirm(const struct cli *cli, const struct sign_args *args, json_t *commands,
                    const char *question)
{
    _cleanup_json_ json_t *previews = NULL;
    _cleanup_json_ json_t *list = json_pack(json_is_array(commands) ? "O" : "[O?]", commands);
    struct err err;
    if (args->yes)
        return 0;
    /* During an upgrade, the leader may have no preview of a command that it accepts. */
    if (command_list_previews(cli, NULL, list, NULL, &previews, &err) == 0)
        command_print_previews(stderr, previews);
    else if (err.code == ERR_CONFLICT)
        return cli_failed(&err);
    return sign_prompt_for_confirmation(cli, args, question);
}

static int preview_with_source(const struct cli *cli, const struct signer *signer, json_t *command,
                               json_t *source, struct err *err)
{
    if (sign_is_dry_run(signer)) /* the whole preview follows in place of the signature */
        return 1;
    _cleanup_json_ json_t *previews = fetch_preview(cli, signer, command, source);
    const json_t *preview = json_array_get(previews, 0);
    if (json_is_false(json_at(preview, "changed")))
        return 0;
    json_put_text(command, "expected", text_at(preview, "expected"));
    if (preview == NULL || !command_print_warnings(json_at(preview, "warnings")) ||
        !sign_may_ask(signer))
        return 1;
    command_print_previews(stderr, previews);
    return confirm("Sign it anyway?") ? 1 : err_set(err, ERR_CANCELLED, "nothing was signed");
}

int command_preview(const struct cli *cli, const struct signer *signer, json_t *command,
                    struct err *err)
{
    return preview_with_source(cli, signer, command, NULL, err);
}

int command_preview_unsigned(const struct cli *cli, json_t *command, struct err *err)
{
    _cleanup_json_ json_t *preview = NULL;
    if (command_check(cli, NULL, command, NULL, &preview, err) < 0)
        return -(int)err->code;
    command_print_warnings(json_at(preview, "warnings"));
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
    if (source != NULL && sign_is_dry_run(signer)) {
        _cleanup_json_ json_t *commands = json_pack("[O]", command);
        return dry_run_end(cli, signer, commands, source, err);
    }
    int rc = preview_with_source(cli, signer, command, source, err);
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
