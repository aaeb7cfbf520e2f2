/* skein user list: the roster that the cluster uses, with the certificates' expiry if the identity
 * directory is available. */
#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "tls/authority/authority.h"

static void add_expiry(json_t *user, const json_t *issued)
{
    const char *latest = NULL;
    for (size_t i = 0; i < json_array_size(issued); i++) {
        const json_t *crt = json_array_get(issued, i);
        const char *end = text_or(crt, "not_after", "");
        if (strcmp(text_or(crt, "key", ""), text_or(user, "key", "?")) == 0 &&
            strcmp(text_or(crt, "status", ""), "revoked") != 0 &&
            (latest == NULL || strcmp(end, latest) > 0))
            latest = end;
    }
    if (latest != NULL)
        json_object_set_new(user, "expires_at", json_string(latest));
}

static void print_table(const json_t *doc)
{
    static const struct table_column columns[] = {
        {.name = "NAME"}, {.name = "ROLES"}, {.name = "EXPIRES"}, {.name = "KEY"}};
    const json_t *users = json_object_get(doc, "users");
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i), *list = json_object_get(user, "roles");
        _cleanup_(buf_done) struct buf names = {0};
        _cleanup_(freep) char *day = xasprintf("%.10s", text_or(user, "expires_at", "-"));
        _cleanup_(freep) char *key = xasprintf("%.12s", text_or(user, "key", "-"));
        for (size_t k = 0; k < json_array_size(list); k++)
            buf_addf(&names, "%s%s", k > 0 ? "," : "", json_string_value(json_array_get(list, k)));
        table_line(t);
        table_set(t, 0, text_or(user, "name", "?"));
        table_set(t, 1, names.len > 0 ? names.data : "-");
        table_set(t, 2, day);
        table_set(t, 3, key);
    }
    table_print(t, stdout);
}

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
    for (size_t i = 0; i < json_array_size(users); i++) {
        add_expiry(json_array_get(users, i), issued);
        if (cli->format == CLI_NAME)
            puts(text_or(json_array_get(users, i), "name", "?"));
    }
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (cli->format != CLI_NAME)
        print_table(doc);
    if (a.roster != NULL && (int64_t)a.roster->version > number_at(doc, "roster_version"))
        fprintf(stderr, "warning: %s contains a newer roster; run: skein cert publish\n",
                directory);
    return 0;
}
