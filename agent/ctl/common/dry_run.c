#include "agent/ctl/common/dry_run.h"

#include "agent/ctl/common/command_check.h"
#include "proto/canon.h"

static bool has_ended;

static int report(const struct cli *cli, const struct signer *signer, json_t *commands,
                  json_t *source, json_t *result, struct err *err)
{
    _cleanup_json_ json_t *previews = NULL;
    if (command_list_previews(cli, signer, commands, source, &previews, err) < 0)
        return -(int)err->code;
    command_print_previews(cli->format == CLI_JSON ? NULL : stdout, previews);
    json_object_update_new(result, json_pack("{s:b, s:O}", "dry_run", true, "previews", previews));
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    return 0;
}

int dry_run_end(const struct cli *cli, const struct signer *signer, json_t *commands,
                json_t *source, struct err *err)
{
    _cleanup_json_ json_t *result = json_object();
    if (report(cli, signer, commands, source, result, err) < 0)
        return -(int)err->code;
    if (cli->format != CLI_JSON)
        puts("Nothing was changed.");
    has_ended = true;
    return err_set(err, ERR_CANCELLED, "this is a dry run");
}

bool dry_run_take_success(const struct err *err)
{
    bool result = has_ended && err->code == ERR_CANCELLED;
    has_ended = false;
    return result;
}

int dry_run_report(const struct cli *cli, const struct sign_args *args, json_t *commands,
                   json_t *forecast, struct err *err)
{
    _cleanup_json_ json_t *list = json_is_object(commands) ? json_pack("[o]", commands) : commands;
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (sign_open(cli, args, &signer, err) < 0)
        return -(int)err->code;
    return report(cli, signer, list, NULL, forecast, err);
}
