#include "agent/ctl/report/month_command.h"

#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/run.h"
#include "agent/ctl/report/month_gather.h"
#include "agent/ctl/report/month_show.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

/* This host's folders say nothing of a cluster elsewhere. */
static bool asks_own_agent(const struct cli *cli)
{
    return cli->url == NULL && strcmp(cli->socket, CLI_SOCKET) == 0;
}

static int keep(const struct cli *cli, const struct month_args *a)
{
    struct err err = {0};
    if (a->given || cli->n_operands > 0 || a->recorded[0] != NULL || cli->format != CLI_TABLE)
        return cli_usage(cli, "--keep only saves report data, so the only other option that it "
                              "accepts is --kept DIR");
    if (a->kept == NULL && !asks_own_agent(cli))
        return cli_usage(cli, "with --socket or --url, --keep requires a directory for the report "
                              "data: add --kept DIR");
    const char *folder = a->kept != NULL ? a->kept : MONTH_KEPT;
    return month_keep(cli, folder, args_now(), &err) < 0 ? cli_failed(&err) : 0;
}

static int mail(const struct month *month, const json_t *doc, const char *to, struct err *err)
{
    _cleanup_(freep) char *message = NULL;
    size_t len;
    FILE *f = open_memstream(&message, &len);
    REQUIRE(f != NULL);
    month_mail(f, month, doc, to);
    REQUIRE(fclose(f) == 0);
    if (run_program((const char *const[]){"sendmail", "-oi", "-t", NULL}, message, NULL, err) < 0)
        return err_wrap(err, "cannot send the report (sendmail must be in PATH)");
    return 0;
}

static int check_folder(const char *option, const char *path, struct err *err)
{
    return path == NULL || access(path, R_OK | X_OK) == 0
               ? 0
               : err_set(err, ERR_NOT_FOUND, "%s %s: %m", option, path);
}

static int gather(const struct cli *cli, const struct month_args *a, const struct month *month,
                  json_t **ret, struct err *err)
{
    static const char *const recorded[] = {MONTH_RECORDED, NULL};
    struct month_folders folders = {a->kept, a->recorded};
    if (check_folder("--kept", a->kept, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; a->recorded[i] != NULL; i++)
        if (check_folder("--recorded", a->recorded[i], err) < 0)
            return -(int)err->code;
    if (a->kept == NULL && asks_own_agent(cli))
        folders.kept = MONTH_KEPT;
    if (a->recorded[0] == NULL && asks_own_agent(cli) && access(MONTH_RECORDED, R_OK) == 0)
        folders.recorded = recorded; /* root's alone */
    return month_gather(cli, month, &folders, args_now(), ret, err);
}

static int show(const struct cli *cli, const struct month_args *a, const struct month *month)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    if (gather(cli, a, month, &doc, &err) < 0)
        return cli_failed(&err);
    if (cli->format == CLI_JSON) {
        cli_print_json(doc);
        return 0;
    }
    text_tidy_json(&doc);
    if (a->mail != NULL)
        return mail(month, doc, a->mail, &err) < 0 ? cli_failed(&err) : 0;
    if (cli->format == CLI_HTML)
        month_page(stdout, month, doc);
    else if (cli->format != CLI_CSV)
        month_text(stdout, doc);
    else if (a->rows != NULL && strcmp(a->rows, "days") == 0)
        month_csv_days(stdout, doc);
    else
        month_csv_moves(stdout, doc);
    return 0;
}

int month_command(const struct cli *cli, const struct month_args *a)
{
    struct month month;
    if (!a->given && (a->rows != NULL || a->mail != NULL || cli->format == CLI_CSV))
        return cli_usage(cli, "--rows, --mail and -o csv require --month");
    if (a->keep)
        return keep(cli, a);
    if (!a->given)
        return a->kept != NULL || a->recorded[0] != NULL
                   ? cli_usage(cli, "--kept and --recorded require --month")
                   : CLI_GO;
    if (a->month != NULL && cli->n_operands > 0)
        return cli_usage(cli, "specify either a plan or a month, not both");
    const char *word = a->month != NULL ? a->month : cli->n_operands ? cli->operands[0] : "this";
    if (!month_read(word, args_now(), &month))
        return cli_usage(cli,
                         "--month: \"%.32s\" is not a month; use the form 2026-11, or the word "
                         "\"last\" or \"this\"",
                         word);
    if (a->rows != NULL &&
        (cli->format != CLI_CSV || (strcmp(a->rows, "moves") != 0 && strcmp(a->rows, "days") != 0)))
        return cli_usage(cli, "--rows must be \"moves\" or \"days\", and requires -o csv");
    if (a->mail != NULL && cli->format != CLI_TABLE)
        return cli_usage(
            cli, "--mail cannot be used with -o, because the email always contains HTML and CSV");
    if (a->mail != NULL && !month_mail_may_go_to(a->mail))
        return cli_usage(cli, "--mail requires comma-separated addresses such as ops@example.org");
    return show(cli, a, &month);
}
