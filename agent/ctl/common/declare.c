#include "agent/ctl/common/declare.h"

#include "agent/ctl/common/rename.h"

#define OPTIONS_MAX 32
#define NAME_SIZE 32

/* ---- help ---- */

static int help_column(const struct cli_row *rows)
{
    int column = 0;
    for (const struct cli_row *row = rows; row->kind != CLI_ROW_END; row++) {
        if (row->label != NULL && row->help != NULL)
            column = MAX(column, (int)strlen(row->label) + 4);
    }
    return column;
}

/* Appends one option to the help. After a long label, the text starts on the next line. */
static void add_entry(struct buf *help, const struct cli_row *row, int column)
{
    if ((int)strlen(row->label) + 2 < column)
        buf_addf(help, "  %-*s", column - 2, row->label);
    else
        buf_addf(help, "  %s\n%*s", row->label, column, "");
    const char *line = row->help;
    for (const char *end; (end = strchr(line, '\n')) != NULL; line = end + 1)
        buf_addf(help, "%.*s\n%*s", (int)(end - line), line, column, "");
    buf_addf(help, "%s\n", line);
}

static char *make_help(const struct cli_settings *settings, const struct cli_row *rows)
{
    _cleanup_(buf_done) struct buf help = {0};
    int column = settings->column > 0 ? settings->column : help_column(rows);
    for (const struct cli_row *row = rows; row->kind != CLI_ROW_END; row++) {
        if (row->help != NULL && row->label != NULL)
            add_entry(&help, row, column);
        else if (row->help != NULL)
            buf_adds(&help, row->help);
    }
    return alias_use_typed_name_in_text(help.data);
}

/* ---- parsing ---- */

/* The input of cli_parse(). */
struct parser {
    struct cli_option options[OPTIONS_MAX + 1];
    size_t n;
    /* The following arrays have one element for each option. */
    const struct cli_row *rows[OPTIONS_MAX];
    char flags[OPTIONS_MAX][NAME_SIZE]; /* "--limit" */
    const char *numbers[OPTIONS_MAX];   /* the value of a CLI_ROW_NUMBER, as it was typed */
};

static void add_option(struct parser *p, const struct cli_row *row)
{
    const char *flag = strstr(row->label, "--");
    REQUIRE(flag != NULL && p->n < OPTIONS_MAX);
    size_t i = p->n++;
    struct cli_option *option = &p->options[i];
    p->rows[i] = row;
    snprintf(p->flags[i], NAME_SIZE, "%.*s", (int)strcspn(flag, " ["), flag);
    *option =
        (struct cli_option){.name = p->flags[i] + 2, .letter = row->letter, .set = row->given};
    if (flag != row->label)
        option->letter = row->label[1];
    if (row->kind == CLI_ROW_TEXTS)
        option->letter = CLI_MANY;

    if (row->kind == CLI_ROW_FLAG)
        option->set = row->variable;
    else if (row->kind == CLI_ROW_NUMBER)
        option->text = &p->numbers[i];
    else
        option->text = row->variable;
    if (row->fallback != NULL && option->text != NULL)
        *option->text = row->fallback;
}

static int read_numbers(const struct cli *cli, const struct parser *p)
{
    for (size_t i = 0; i < p->n; i++) {
        const struct cli_row *row = p->rows[i];
        if (row->kind != CLI_ROW_NUMBER)
            continue;
        int *number = row->variable;
        *number = row->usual;
        if (cli_number(cli, p->flags[i], p->numbers[i], row->max, number) != 0)
            return 2;
    }
    return CLI_GO;
}

int cli_parse_arguments(struct cli *cli, const struct cli_settings *settings,
                        const struct cli_row *rows, int argc, char **argv)
{
    struct parser p = {0};
    struct sign_args *signer = NULL;
    for (const struct cli_row *row = rows; row->kind != CLI_ROW_END; row++) {
        if (row->kind == CLI_ROW_SIGNER)
            signer = row->variable;
        else if (row->kind != CLI_ROW_HELP)
            add_option(&p, row);
    }

    _cleanup_(freep) char *help = make_help(settings, rows);
    *cli = (struct cli){.command = alias_get_typed_command_name(settings->name),
                        .help = help,
                        .formats = settings->formats,
                        .local = settings->local};
    int rc = cli_parse(cli, argc, argv, p.options, settings->min, settings->max);
    cli->help = NULL;
    for (const struct cli_option *o = p.options; o->name != NULL; o++)
        cli->n_options += o->set != NULL ? *o->set : *o->text != NULL;
    if (rc == CLI_GO)
        rc = read_numbers(cli, &p);
    if (rc == CLI_GO && signer != NULL && sign_check(cli, signer) != 0)
        return 2;
    return rc;
}
