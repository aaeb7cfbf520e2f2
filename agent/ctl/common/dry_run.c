#include "agent/ctl/common/dry_run.h"

#include "agent/ctl/common/command_check.h"
#include "proto/canon.h"
#include "proto/json_read.h"

static bool has_ended;

int dry_run_end(const struct cli *cli, const struct signer *signer, json_t *commands,
                struct err *err)
{
    _cleanup_json_ json_t *user = NULL, *previews = json_array();
    bool has_key = sign_key_digest(signer)[0] != '\0';
    if (has_key && command_check_find_user(cli, signer, &user, err) < 0)
        return -(int)err->code;
    JSON_EACH (command, commands) {
        json_t *preview = NULL;
        if (command_check(cli, user, command, commands, &preview, err) < 0)
            return -(int)err->code;
        json_object_del(command, "source"); /* a policy's text is too long to print */
        json_object_set(preview, "command", command);
        json_array_append_new(previews, preview);
    }

    JSON_EACH (preview, previews) {
        command_print_warnings(json_at(preview, "warnings"));
        if (cli->format == CLI_JSON)
            continue;
        if (json_is_false(json_at(preview, "changed")))
            puts("the command would change nothing");
        else
            command_print_unsigned(json_at(preview, "command"));
    }
    _cleanup_json_ json_t *result = json_pack("{s:b, s:O}", "dry_run", true, "previews", previews);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    has_ended = true;
    return err_set(err, ERR_CANCELLED, "this is a dry run");
}

bool dry_run_take_success(const struct err *err)
{
    bool result = has_ended && err->code == ERR_CANCELLED;
    has_ended = false;
    return result;
}
