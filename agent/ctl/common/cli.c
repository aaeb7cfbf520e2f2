#include "agent/ctl/common/cli.h"

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "planner/worker/api/zone.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"

#define AMOUNT_MAX 1000000000000

/* ---- errors ---- */

int cli_usage(const struct cli *cli, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    fprintf(stderr, "skein %s: ", cli->command);
    vfprintf(stderr, fmt, ap);
    fprintf(stderr, "; see skein %s --help\n", cli->command);
    va_end(ap);
    return 2;
}

int cli_id(const struct cli *cli, const char *of, const char *id)
{
    if (!consists_of(id, DIGITS "abcdef", HASH_HEX_SIZE - 1))
        return cli_usage(cli, "\"%.64s\" is not %s ID: an ID consists of hexadecimal digits", id,
                         of);
    return 0;
}

int cli_plan_id(const struct cli *cli, const char *id)
{
    return cli_id(cli, "a plan", id);
}

int cli_failed(const struct err *err)
{
    if (dry_run_take_success(err))
        return 0;
    _cleanup_(freep) char *local = local_time_convert(err->msg);
    _cleanup_(freep) char *message = text_escape(local); /* an agent's words */
    fflush(stdout);
    fprintf(stderr, "error: %s: %s\n", err_name(err->code), message);
    return err->code == ERR_UNSUPPORTED ? 3 : 1;
}

/* ---- values ---- */

int cli_number(const struct cli *cli, const char *option, const char *text, int max, int *ret)
{
    struct err err;
    return text != NULL && args_number(option, text, max, ret, &err) < 0
               ? cli_usage(cli, "%s", err.msg)
               : 0;
}

int cli_quantity(const struct cli *cli, const char *option, const char *text,
                 enum quantity_unit unit, int max, int *ret)
{
    struct err err;
    return args_quantity(option, text, unit, max, ret, &err) < 0 ? cli_usage(cli, "%s", err.msg)
                                                                 : 0;
}

int cli_amount(const struct cli *cli, const char *option, const char *text, int64_t least,
               int64_t *ret)
{
    if (text != NULL && !quantity_parse_count(text, least, AMOUNT_MAX, ret))
        return cli_usage(cli, "%s \"%.40s\" must be a whole number of at least %lld", option, text,
                         (long long)least);
    return 0;
}

int cli_time(const struct cli *cli, const char *option, const char *text, bool *ret_has, msec *ret)
{
    struct err err;
    *ret_has = text != NULL;
    return text != NULL && quantity_parse_time(
                               text, (struct time_rules){.zone_offset = zone_offset}, ret, &err) < 0
               ? cli_usage(cli, "%s: %s", option, err.msg)
               : 0;
}

int cli_seed(const struct cli *cli, const char *text, bool *ret_has, uint64_t *ret)
{
    int64_t v;
    *ret_has = text != NULL;
    if (text == NULL)
        return 0;
    if (!quantity_parse_count(text, 0, INT64_MAX, &v))
        return cli_usage(cli, "--seed \"%.40s\" is not a number from 0 to %lld", text,
                         (long long)INT64_MAX);
    *ret = (uint64_t)v;
    return 0;
}

int cli_param(const struct cli *cli, const char *text, json_t **params)
{
    const char *equals = strchr(text, '=');
    if (equals == NULL || equals == text)
        return cli_usage(cli, "--param \"%.60s\" is not NAME=VALUE", text);
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)(equals - text), text);
    json_t *value = json_loads(equals + 1, JSON_DECODE_ANY | JSON_REJECT_DUPLICATES, NULL);
    if (value == NULL || json_is_object(value) || json_is_array(value) || json_is_null(value)) {
        json_decref(value);
        value = json_string(equals + 1);
    }
    if (*params == NULL)
        *params = json_object();
    if (value == NULL || json_object_set_new(*params, name, value) != 0)
        return cli_usage(cli, "--param \"%.60s\" is not UTF-8", text);
    return 0;
}

/* ---- output ---- */

void cli_print_json(const json_t *doc)
{
    _cleanup_(freep) char *text = json_dumps(doc, JSON_INDENT(2) | JSON_SORT_KEYS);
    _cleanup_(freep) char *escaped = text_escape_lines(text != NULL ? text : "");
    puts(escaped);
}

int cli_print_result(const struct cli *cli, const json_t *doc, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else
        local_time_vprintf(stdout, fmt, ap);
    va_end(ap);
    return 0;
}

bool cli_print_or_tidy(const struct cli *cli, json_t **doc)
{
    if (cli->format == CLI_JSON)
        cli_print_json(*doc);
    else
        text_tidy_json(doc);
    return cli->format == CLI_JSON;
}

FILE *cli_text_stream(const struct cli *cli)
{
    return cli->format == CLI_JSON ? stderr : stdout;
}
