/* skein api: one request to the REST API, signed if it is a command. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/declare.h"
#include "proto/base/file_read.h"
#include "proto/canon.h"

#define BODY_BYTES_MAX (1u << 20)

static int read_body(const char *operand, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    if (operand[0] != '@' && strcmp(operand, "-") != 0)
        text = xstrdup(operand);
    else if (file_read_text(operand + (operand[0] == '@'), BODY_BYTES_MAX, &text, NULL, err) < 0)
        return -(int)err->code;
    return canon_parse(text, strlen(text), "the request's JSON", ret, err);
}

static int sign_body(const struct cli *cli, const struct sign_args *sign, json_t *command,
                     char **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *steps = json_array();
    if (sign_open(cli, sign, &signer, err) < 0)
        return -(int)err->code;
    if (!json_is_array(command))
        return sign_seal(signer, json_incref(command), ret, err);
    JSON_EACH (part, command)
        batch_add(steps, "", json_incref(part));
    return sign_seal_batch(signer, steps, ret, err);
}

/* Prints the response, also that of a refusal. Returns the exit status. */
static int exchange(const struct cli *cli, const char *path, const char *body, struct err *err)
{
    _cleanup_(buf_done) struct buf response = {0};
    long status;
    if (cli_exchange(cli, path, body, &response, &status, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *document = json_loads(or_empty(response.data), 0, NULL);
    if (document != NULL)
        cli_print_json(document);
    else
        fputs(or_empty(response.data), stdout);
    if (status / 100 == 2)
        return 0;
    fflush(stdout);
    err_set(err, err_from_name(text_of(document, "error.code")), "%s (HTTP status %ld)",
            text_or(document, "error.message", "the request failed"), status);
    cli_failed(err);
    return 1;
}

CLI_COMMAND(
    cmd_api, struct sign_args, sign, (.name = "api", .formats = CLI_JSON, .min = 2, .max = 3),
    "usage: skein api [OPTION]... METHOD PATH [JSON|@FILE|-]\n\n"
    "Send a GET or POST request to the REST API, and print the response. The body of a POST "
    "request\n"
    "is standard input by default. A body with the member \"type\" is a command, and is signed "
    "with\n"
    "your key without a confirmation. The exit status is 1 if the agent refuses the request.\n\n",
    SIGNING_OPTIONS(sign),
    EXAMPLES("  skein api GET /v1/hosts\n"
             "  skein api POST /v1/maintenance '{\"type\": \"drain\", \"hosts\": [\"hv3\"]}'\n"))
{
    _cleanup_json_ json_t *request = NULL;
    _cleanup_(freep) char *body = NULL;
    const char *method = cli->operands[0], *typed = cli->operands[1];
    _cleanup_(freep) char *path = xasprintf("/%s", typed + strspn(typed, "/"));
    if (sign_check_values(cli, &sign) != 0)
        return 2;
    if (starts_with(typed, "http"))
        return cli_usage(cli, "PATH is a path such as /v1/hosts; to choose the agent, use --url");
    if (strcasecmp(method, "GET") == 0 && cli->n_operands == 2)
        return exchange(cli, path, NULL, err);
    if (strcasecmp(method, "POST") != 0)
        return cli_usage(cli, "the method must be POST, or GET without a body");
    if (read_body(cli->n_operands == 3 ? cli->operands[2] : "-", &request, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (sign.dry_run && json_at(request, "type") == NULL)
        return cli_usage(cli, "--dry-run requires a command, which has the member \"type\"");
    if (json_at(request, "type") == NULL)
        body = json_dumps(request, JSON_COMPACT | JSON_ENCODE_ANY);
    else if (sign_check(cli, &sign) != 0)
        return 2;
    else if (sign_body(cli, &sign, request, &body, err) < 0)
        return cli_failed(err);
    int status = exchange(cli, path, body, err);
    if (status != 0 && starts_with(err->msg, "envelope:") && json_at(request, "type") == NULL &&
        json_at(request, "payload") == NULL)
        fputs("note: the body was not signed, because it has no \"type\"\n", stderr);
    return status;
}
