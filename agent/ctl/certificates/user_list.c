/* skein user list and show: print the roster, with certificate expiry times if they are known. */
#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/show/table.h"
#include "proto/canon.h"
#include "tls/authority/authority.h"

static void add_expiry(json_t *user, const json_t *issued)
{
    const char *latest = NULL;
    JSON_EACH (crt, issued) {
        const char *end = text_of(crt, "not_after");
        if (json_path_equals(crt, "key", text_or(user, "key", "?")) &&
            !json_path_equals(crt, "status", "revoked") &&
            (latest == NULL || strcmp(end, latest) > 0))
            latest = end;
    }
    if (latest != NULL)
        json_object_set_new(user, "expires_at", json_string(latest));
}

static char *roles_cell(const json_t *user)
{
    const json_t *list = json_at(user, "roles");
    return json_array_size(list) > 0 ? json_join(list, ",") : xstrdup("-");
}

static const struct table_column columns[] = {
    {"NAME", .path = "name", .absent = "?"},
    {"ROLES", .cell = roles_cell},
    {"EXPIRES", .path = "expires_at", .most = 10},
    {"KEY", .path = "key", .most = 12},
};

int user_list(const struct cli *cli, const char *directory, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *issued = NULL;
    _cleanup_(authority_done) struct authority a = {0};
    struct err offline;
    int rc = cli_get(cli, "/v1/users", &doc, err);
    if (rc < 0)
        return rc;
    if (directory != NULL && authority_open(directory, NULL, args_now(), &a, &offline) == 0)
        authority_list(&a, args_now(), &issued, &offline);
    const json_t *users = json_object_get(doc, "users");
    JSON_EACH (user, users) {
        add_expiry(user, issued);
        if (cli->format == CLI_NAME)
            puts(text_or(user, "name", "?"));
    }
    const json_t *one =
        cli->n_operands > 0 ? json_find_object_by_string(users, "name", cli->operands[0]) : NULL;
    if (cli->n_operands > 0 && one == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no user \"%.64s\"; try: skein user list",
                       cli->operands[0]);
    if (cli->format == CLI_JSON)
        cli_print_json(one != NULL ? one : doc);
    else if (one != NULL)
        table_print_details(stdout, columns, ARRAY_SIZE(columns), one);
    else if (cli->format != CLI_NAME)
        table_print_all(stdout, columns, ARRAY_SIZE(columns), json_at(doc, "users"), false);
    if (a.roster != NULL && (int64_t)a.roster->version > number_at(doc, "roster_version"))
        fprintf(stderr, "warning: %s contains a newer roster; run: skein cert publish\n",
                directory);
    return 0;
}
