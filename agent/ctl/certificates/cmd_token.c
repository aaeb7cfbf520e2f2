/* skein token: what lets a new host join, once. */
#include <strings.h>
#include <sys/random.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/show/table.h"
#include "proto/base/names.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/token.h"
#include "tls/authority/join_token.h"
#include "tls/pki/file.h"
#include "tls/pki/roots.h"

#define ROOTS_MAX (64 << 10)
#define ROOT_FILE "/etc/pki/skein/machines.pem"

/* ---- list ---- */

static char *status_cell(const json_t *token)
{
    if (json_object_get(token, "unapproved") != NULL)
        return xstrdup("needs approval");
    return xstrdup(text_or(token, "status", "?"));
}

static const struct table_column columns[] = {
    {"TOKEN", .path = "id", .absent = "?"},    {"HOST", .path = "host", .absent = "?"},
    {"ROLE", .path = "role", .absent = "?"},   {"STATUS", .cell = status_cell},
    {"UNTIL", .path = "until", .absent = "?"}, {"BY", .path = "created.person", .absent = "?"},
};

static const struct listing token_listing = {"/v1/tokens", "tokens", columns, ARRAY_SIZE(columns),
                                             NULL};

static CLI_PLAIN_COMMAND(
    cmd_token_list, (.name = "token list", .formats = CLI_JSON),
    "usage: skein token list [-o table|json] [--socket PATH]\n\n"
    "List the join tokens and their status: needs approval, open, used, revoked or expired. A\n"
    "token is removed from the list one week after its expiry time.\n",
    EXAMPLES("  skein token list\n"
             "  skein token list -o json | jq '.tokens[] | select(.status == \"open\")'\n"))
{
    return listing_print_all(cli, &token_listing);
}

/* Fetches the token with this ID from the agent. *ret is a new reference. */
static int fetch_token(const struct cli *cli, const char *id, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_call(cli, "/v1/tokens", NULL, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (token, json_object_get(doc, "tokens")) {
        if (strcasecmp(text_of(token, "id"), id) == 0) {
            *ret = json_incref(token);
            return 0;
        }
    }
    return err_set(err, ERR_NOT_FOUND, "there is no token %.12s; try: skein token list", id);
}

static void note_missing_approval(const struct cli *cli, const char *id)
{
    _cleanup_json_ json_t *token = NULL;
    struct err ignored;
    if (fetch_token(cli, id, &token, &ignored) == 0 && json_object_get(token, "unapproved") != NULL)
        fprintf(stderr, "note: before the token works, another admin must run: %s\n",
                SHELL("skein token approve %s", id));
}

/* ---- create ---- */

struct create_args {
    struct sign_args sign;
    const char *host, *role, *dns, *ip, *root;
    bool replace, ignored;
};

static int oldest(const char *path, char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    int rc = file_read_text(path, ROOTS_MAX, &text, NULL, err);
    return rc < 0 ? rc : roots_oldest(text, ret, err);
}

/* Both roots': the people's stands beside the machines'. */
static int root_digests(const char *path, struct token *token, struct err *err)
{
    const char *slash = strrchr(path, '/');
    int folder = slash != NULL ? (int)(slash - path) + 1 : 0;
    _cleanup_(freep) char *people = xasprintf("%.*speople.pem", folder, path);
    int rc = oldest(path, token->machines, err);
    if (rc == 0)
        rc = oldest(people, token->people, err);
    return rc < 0 ? err_wrap(err, "--root") : 0;
}

static int token_new(const struct create_args *a, struct token *ret, struct err *err)
{
    uint8_t secret[HASH_SIZE];
    *ret = (struct token){0};
    int rc = root_digests(a->root != NULL ? a->root : ROOT_FILE, ret, err);
    if (rc < 0)
        return rc;
    if (getrandom(secret, sizeof secret, 0) != sizeof secret)
        return err_set(err, ERR_IO, "cannot get random numbers: %m");
    hash_hex(secret, ret->secret);
    join_token_mark(ret->secret);
    explicit_bzero(secret, sizeof secret);
    return 0;
}

static json_t *command_of(const struct create_args *a, const char *proof)
{
    char hash[HASH_HEX_SIZE];
    if (!token_hash(proof, hash))
        return NULL;
    json_t *command =
        json_pack("{s:s, s:s, s:s, s:s, s:o, s:o}", "type", "token-create", "host", a->host, "role",
                  a->role != NULL ? a->role : "host", "hash", hash, "dns",
                  names_split(a->dns, NAMES_WORDS), "addresses", names_split(a->ip, NAMES_WORDS));
    if (command != NULL && a->replace)
        json_object_set_new(command, "replace", json_true());
    return command;
}

static void print_token(const struct cli *cli, const struct create_args *a,
                        const struct token *token, const json_t *answer)
{
    char text[TOKEN_TEXT_SIZE];
    token_format(token, text);
    output_make_private();
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *doc = json_pack("{s:s, s:s, s:O*}", "token", text, "host", a->host,
                                               "id", json_object_get(answer, "token"));
        cli_print_json(doc);
    } else {
        printf("%s\n", text);
    }
    explicit_bzero(text, sizeof text);
}

static int create(const struct cli *cli, const struct create_args *a, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *answer = NULL;
    struct token token;
    int rc = token_new(a, &token, err);
    if (rc < 0 || (rc = sign_open(cli, &a->sign, &signer, err)) < 0)
        return rc;
    char proof[HASH_HEX_SIZE];
    if ((rc = join_token_derive_proof(token.secret, proof, err)) < 0)
        return rc;
    json_t *command = command_of(a, proof);
    if (command == NULL)
        return err_set(err, ERR_INVALID, "--host, --role, --dns or --ip is not UTF-8");
    snprintf(token.cluster, sizeof token.cluster, "%s", sign_cluster(signer));
    if ((rc = sign_post(cli, signer, command, "/v1/tokens", &answer, err)) < 0)
        return rc;
    print_token(cli, a, &token, answer);
    explicit_bzero(&token, sizeof token);
    note_missing_approval(cli, text_of(answer, "token"));
    return 0;
}

static CLI_COMMAND(
    cmd_token_create, struct create_args, args, (.name = "token create", .formats = CLI_JSON),
    "usage: skein token create --host NAME [OPTION]...\n\n"
    "Create and print a single-use token with which a host can run skein join. Keep the token\n"
    "secret: anyone who has it can obtain that host's certificates. The token expires after\n"
    "--lifetime (at most 7 days). Requires the admin role. If the roster threshold is above 1,\n"
    "further admins must run skein token approve.\n"
    "The joining host does not reveal the token to the issuer.\n\n",
    OPTION("--host NAME", args.host, "the host that may join"),
    OPTION("--role ROLE", args.role,
           "host: certificates for the agent, libvirt and QEMU (default);\n"
           "agent: only for the agent, on a host without libvirt"),
    HELP_TEXT("  --dns LIST, --ip LIST   comma-separated names and addresses for the host's "
              "certificates\n"),
    OPTION("--replace", args.replace,
           "allow the new host to replace an existing host of that name"),
    OPTION("--root FILE", args.root,
           "the host root CA that the new host will trust; people.pem must be\n"
           "in the same directory (default: " ROOT_FILE ")"),
    SIGNING_OPTIONS(args.sign),
    OPTION("--protected", args.ignored, NULL), /* every token is protected */
    OPTION("--dns NAME", args.dns, NULL), OPTION("--ip ADDRESS", args.ip, NULL),
    EXAMPLES("  skein token create --host hv4 --dns hv4,hv4.lab --ip 10.77.0.4 --key anna.key\n"
             "  skein token create --host hv4 --lifetime 10m --key anna.key >/run/token\n"))
{
    int rc;
    args.sign.lifetime_max = 7 * 86400;
    if ((rc = sign_check(cli, &args.sign)) != 0)
        return rc;
    if (args.host == NULL)
        return cli_usage(cli, "--host is missing");
    return create(cli, &args, err) < 0 ? cli_failed(err) : 0;
}

/* ---- approve ---- */

static int approve(const struct cli *cli, const struct sign_args *sign, struct err *err)
{
    _cleanup_json_ json_t *token = NULL, *answer = NULL;
    if (fetch_token(cli, cli->operands[0], &token, err) < 0)
        return -(int)err->code;
    const char *id = text_of(token, "id");
    const json_t *terms = json_object_get(token, "unapproved");
    if (strncmp(text_of(terms, "hash"), id, strlen(id)) != 0)
        return err_set(err, ERR_CONFLICT, "token %s is %.16s, and needs no approval", id,
                       text_of(token, "status"));
    json_t *command = json_deep_copy(terms);
    json_object_set_new(command, "type", json_string("token-approve"));
    json_object_del(command, "reason");
    if (sign_command(cli, sign, command, "/v1/tokens", &answer, err) < 0)
        return -(int)err->code;
    cli_print_result(cli, answer, "Approved token %s.\n", id);
    note_missing_approval(cli, id);
    return 0;
}

static CLI_COMMAND(
    cmd_token_approve, struct sign_args, sign,
    (.name = "token approve", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein token approve [--key FILE] [--cert FILE] [--reason TEXT] TOKEN\n\n"
    "Approve a join token that another admin has created. A host has access to libvirt on all\n"
    "hosts, so a token needs as many admins as the roster threshold. The approval must still be\n"
    "valid when the host joins. TOKEN is the ID from skein token list. Requires the admin "
    "role.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein token approve --key admin2.key 1f0c93ab55d2\n"))
{
    return approve(cli, &sign, err) < 0 ? cli_failed(err) : 0;
}

/* ---- revoke ---- */

static CLI_COMMAND(
    cmd_token_revoke, struct sign_args, sign,
    (.name = "token revoke", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein token revoke [--key FILE] [--cert FILE] [--reason TEXT] TOKEN\n\n"
    "Revoke an unused join token. TOKEN is the ID from skein token list. Requires the admin "
    "role.\n\n",
    SIGNED_BY(sign),
    EXAMPLES(
        "  skein token revoke --key anna.key --reason \"sent to the wrong room\" 1f0c93ab55d2\n"))
{
    return sign_by_name(cli, &sign, "/v1/tokens", "token-revoke", "token", NULL);
}

int cmd_token(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", "List join tokens and their status", cmd_token_list},
        {"create", "Create a single-use token with which a host can join", cmd_token_create},
        {"approve", "Approve another admin's token", cmd_token_approve},
        {"revoke", "Revoke an unused token", cmd_token_revoke},
    };
    return commands_run("skein token", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
