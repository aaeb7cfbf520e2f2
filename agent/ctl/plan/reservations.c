#include "agent/ctl/plan/reservations.h"

#include "agent/ctl/show/table.h"
#include "proto/canon.h"

static char *memory_cell(const json_t *row)
{
    return xasprintf("%lld MiB", (long long)number_at(row, "memory_mib"));
}

static char *ends_cell(const json_t *row)
{
    if (text_at(row, "plan") != NULL)
        return xasprintf("with plan %s", text_at(row, "plan"));
    return xasprintf("in %lld s", (long long)number_at(row, "remaining_seconds"));
}

static const struct table_column columns[] = {
    {"ID", .path = "id"},
    {"VM", .path = "name"},
    {"HOST", .path = "host"},
    {"VCPUS", .path = "vcpus", .unit = CELL_NUMBER},
    {"MEMORY", .cell = memory_cell, .right = true},
    {"ENDS", .cell = ends_cell},
};

/* -o name prints the ID of each request once. */
static void print_ids(const json_t *list)
{
    const char *previous = "";
    JSON_EACH (item, list) {
        const char *id = text_or(item, "id", "");
        if (strcmp(id, previous) != 0)
            puts(id);
        previous = id;
    }
}

int reservations_command_list(const struct cli *cli)
{
    _cleanup_json_ json_t *answer = NULL;
    struct err err = {0};
    if (cli_get(cli, "/v1/reservations", &answer, &err) < 0)
        return cli_failed(&err);
    const json_t *list = json_at(answer, "reservations");
    if (cli->format == CLI_JSON)
        cli_print_json(answer);
    else if (cli->format == CLI_NAME)
        print_ids(list);
    else if (json_array_size(list) == 0)
        puts("No capacity is reserved.");
    else
        table_print_all(stdout, columns, ARRAY_SIZE(columns), list, false);
    return 0;
}

int reservations_ask_release(const struct cli *cli, const char *name, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *request = json_pack("{s:s}", "reservation", name);
    if (request == NULL)
        return err_set(err, ERR_INVALID, "the reservation's name is not valid UTF-8");
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    return cli_call(cli, "/v1/reservations/release", body, ret, err);
}

int reservations_command_release(const struct cli *cli, const char *name)
{
    _cleanup_json_ json_t *answer = NULL;
    struct err err = {0};
    if (reservations_ask_release(cli, name, &answer, &err) < 0)
        return cli_failed(&err);
    if (cli_print_or_tidy(cli, &answer))
        return 0;
    JSON_EACH (row, json_at(answer, "released"))
        printf("Released the capacity for %s on %s.\n", text_or(row, "name", "an unnamed VM"),
               text_or(row, "host", "-"));
    return 0;
}
