#include "agent/ctl/common/listing.h"

#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

int listing_print_all(const struct cli *cli, const struct listing *listing)
{
    _cleanup_json_ json_t *response = NULL;
    json_t *rows = NULL;
    struct err err = {0};
    if (cli_get(cli, listing->route, &response, &err) < 0)
        return cli_failed(&err);
    if (cli->format == CLI_JSON) {
        cli_print_json(response);
        return 0;
    }
    /* Report a response that cannot be parsed, instead of printing an empty list. */
    if (json_read_object_array(response, listing->member, &rows, &err) < 0) {
        err_wrap(&err, "cannot read the agent's response");
        return cli_failed(&err);
    }
    if (cli->format == CLI_NAME) {
        JSON_EACH (row, rows)
            puts(text_or(row, listing->columns[0].path, "?"));
        return 0;
    }
    table_print_all(stdout, listing->columns, listing->n, rows, cli->format == CLI_WIDE);
    if (listing->footer != NULL)
        listing->footer(response);
    return 0;
}

int listing_print_one(const struct cli *cli, const struct listing *listing, const char *noun)
{
    _cleanup_json_ json_t *response = NULL;
    struct err err = {0};
    if (cli_get(cli, listing->route, &response, &err) < 0)
        return cli_failed(&err);
    const json_t *row =
        json_find_object_by_string(json_at(response, listing->member), "name", cli->operands[0]);
    if (row == NULL) {
        err_set(&err, ERR_NOT_FOUND, "there is no %s \"%.64s\"; try: %s", noun, cli->operands[0],
                SHELL("skein %s list", noun));
        return cli_failed(&err);
    }
    if (cli->format == CLI_JSON)
        cli_print_json(row);
    else
        table_print_details(stdout, listing->columns, listing->n, row);
    return 0;
}
