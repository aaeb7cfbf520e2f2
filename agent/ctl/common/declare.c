#include "agent/ctl/common/declare.h"

#include <getopt.h>
#include <time.h>

#include "agent/ctl/common/cli_context.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/output.h"
#include "proto/base/texts.h"

#define OPTIONS_MAX 64
#define FLAG_SIZE 32
/* If a command accepts more operands than this, the error for too many states only the limit. */
#define OPERANDS_NAMED_MAX 4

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

/* Returns the exit status 0. */
static int print_help(const struct cli_settings *settings, const struct cli_row *rows)
{
    _cleanup_(buf_done) struct buf help = {0};
    int column = settings->column > 0 ? settings->column : help_column(rows);
    for (const struct cli_row *row = rows; row->kind != CLI_ROW_END; row++) {
        if (row->help != NULL && row->label != NULL)
            add_entry(&help, row, column);
        else if (row->help != NULL)
            buf_adds(&help, row->help);
    }
    fputs(help.data, stdout);
    return 0;
}

/* ---- the options of every command ---- */

static const struct {
    const char *name;
    enum cli_format format;
} formats[] = {{"table", CLI_TABLE}, {"json", CLI_JSON},  {"wide", CLI_WIDE},
               {"name", CLI_NAME},   {"html", CLI_HTML},  {"advice", CLI_ADVICE},
               {"csv", CLI_CSV},     {"text", CLI_TABLE}, {"uri", CLI_URI}};

static int set_format(struct cli *cli, const char *word)
{
    _cleanup_(buf_done) struct buf known = {0};
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
        if (formats[i].format != CLI_TABLE && (cli->formats & formats[i].format) == 0)
            continue;
        if (strcmp(word, formats[i].name) == 0) {
            cli->format = formats[i].format;
            return CLI_GO;
        }
        if (strcmp(formats[i].name, "text") != 0) /* another name of the table */
            buf_addf(&known, "%s%s", known.len > 0 ? ", " : "", formats[i].name);
    }
    return cli_usage(cli, "-o %.32s: this command supports only these formats: %s", word,
                     known.data);
}

/* How the agent is reached: by an option of every command, or the environment. */
static const struct {
    const char *name, *variable, *otherwise;
    size_t offset; /* in struct cli */
} common[] = {
    {"socket", "SKEIN_SOCKET", NULL, offsetof(struct cli, socket)},
    {"url", "SKEIN_URL", NULL, offsetof(struct cli, url)},
    {"tls-cert", "SKEIN_TLS_CERT", "SKEIN_CERT", offsetof(struct cli, tls_certificate)},
    {"tls-key", "SKEIN_TLS_KEY", "SKEIN_KEY", offsetof(struct cli, tls_key)},
    {"tls-ca", "SKEIN_TLS_CA", NULL, offsetof(struct cli, tls_ca)},
    {"context", "SKEIN_CONTEXT", NULL, offsetof(struct cli, context_name)},
};

enum { COMMON_COUNT = ARRAY_SIZE(common) };

static const char **common_at(struct cli *cli, size_t i)
{
    return (const char **)((char *)cli + common[i].offset);
}

static void apply_variables(struct cli *cli)
{
    bool socket_option = cli->socket != NULL;
    for (size_t i = 0; i < COMMON_COUNT; i++) {
        const char **slot = common_at(cli, i), *value = getenv(common[i].variable);
        if (value == NULL && common[i].otherwise != NULL)
            value = getenv(common[i].otherwise);
        if (*slot == NULL && value != NULL && value[0] != '\0' &&
            !(slot == &cli->url && socket_option))
            *slot = value;
    }
}

static bool is_leading(const char *word, const char *name, bool *ret_whole)
{
    size_t n = strlen(name);
    if (strncmp(word, name, n) != 0 || (word[n] != '\0' && word[n] != '='))
        return false;
    *ret_whole = word[n] == '=';
    return true;
}

int cli_leading(int argc, char **argv)
{
    int n = 0;
    for (bool found = true; found && n + 1 < argc;) {
        const char *word = argv[n + 1];
        bool whole = false; /* --url=URL */
        found = strcmp(word, "-o") == 0 || is_leading(word, "--output", &whole);
        for (size_t i = 0; i < COMMON_COUNT && !found; i++)
            found = strncmp(word, "--", 2) == 0 && is_leading(word + 2, common[i].name, &whole);
        if (found)
            n += whole ? 1 : 2;
    }
    return MIN(n, argc - 1);
}

/* ---- parsing ---- */

enum { OPTION_FIRST = 256, OPTION_COMMON = 512 }; /* getopt_long() returns these plus an index */

/* Each array starts with the command's own n options. */
struct parser {
    size_t n;
    const struct cli_row *rows[OPTIONS_MAX];
    char flags[OPTIONS_MAX][FLAG_SIZE]; /* "--limit" */
    const char *values[OPTIONS_MAX];    /* as typed last; "" for a flag; NULL if absent */
    const char *names[OPTIONS_MAX + COMMON_COUNT + 3];
    struct option longs[OPTIONS_MAX + COMMON_COUNT + 3];
    char letters[2 * OPTIONS_MAX + 8];
    char list_hint[160]; /* set if an operand directly follows the value of a LIST option */
};

static void add_long(struct parser *p, size_t i, const char *name, int has_arg, int value)
{
    p->longs[i] = (struct option){name, has_arg, NULL, value};
    p->names[i] = name;
}

static void add_option(struct parser *p, const struct cli_row *row)
{
    const char *flag = strstr(row->label, "--");
    REQUIRE(flag != NULL && p->n < OPTIONS_MAX);
    size_t i = p->n++;
    bool has_value = row->kind != CLI_ROW_FLAG;
    char letter = flag != row->label ? row->label[1] : row->letter;
    p->rows[i] = row;
    snprintf(p->flags[i], FLAG_SIZE, "%.*s", (int)strcspn(flag, " ["), flag);
    add_long(p, i, p->flags[i] + 2, has_value ? required_argument : no_argument,
             letter != '\0' ? letter : OPTION_FIRST + (int)i);
    if (row->given != NULL)
        p->longs[i].has_arg = optional_argument;
    strcat(p->letters, (char[]){letter, has_value ? ':' : '\0', '\0'});
    if (row->fallback != NULL)
        *(const char **)row->variable = p->values[i] = row->fallback;
}

static const char *value_of(const struct parser *p, const char *name)
{
    size_t i = texts_index_n(p->names, p->n, name);
    return i < p->n ? p->values[i] : NULL;
}

static int wrong_option(const struct cli *cli, const struct parser *p, char **argv, int answer)
{
    const char *word = argv[optind - 1];
    bool is_joined;
    msec left;
    if (answer == ':')
        return cli_usage(cli, "%s requires a value", word);
    if (strncmp(word, "--", 2) != 0)
        return cli_usage(cli, "unknown option -%c", optopt);
    if (is_leading(word, "--until", &is_joined) && texts_contain(p->names, "for") &&
        duration_until(is_joined ? strchr(word, '=') + 1 : or_empty(argv[optind]),
                       (msec)time(NULL) * 1000, &left))
        return cli_usage(cli, "there is no --until; for that time, write --for %lldh%lldm",
                         (long long)left / 3600000, (long long)left / 60000 % 60);
    const char *near = nearest_word(word + 2, p->names);
    if (near != NULL)
        return cli_usage(cli, "unknown option %.64s: did you mean --%s?", word, near);
    return cli_usage(cli, "unknown option %.64s", word);
}

/* Stores optarg for the option i. `next` is the following word of the command line, or NULL. */
static int store_option(const struct cli *cli, struct parser *p, size_t i, const char *next)
{
    const struct cli_row *row = p->rows[i];
    const char **text = row->variable;
    p->values[i] = or_empty(optarg);
    if (row->given != NULL)
        *row->given = true;
    if (row->kind == CLI_ROW_FLAG)
        *(bool *)row->variable = true;
    for (int n = 1; row->kind == CLI_ROW_TEXTS && *text != NULL; n++, text++)
        if (n == CLI_MANY_MAX)
            return cli_usage(cli, "%s can be given at most %d times", p->flags[i], CLI_MANY_MAX);
    if (row->kind == CLI_ROW_TEXT || row->kind == CLI_ROW_TEXTS)
        *text = optarg;
    if (strstr(row->label, " LIST") != NULL && next != NULL && next[0] != '-')
        snprintf(p->list_hint, sizeof p->list_hint, "%s %.50s,%.50s", p->flags[i], p->values[i],
                 next);
    return CLI_GO;
}

static int take_option(struct cli *cli, struct parser *p, char **argv, int c)
{
    if (c == 'o')
        return set_format(cli, optarg);
    if (c >= OPTION_COMMON) {
        const char **slot = common_at(cli, (size_t)(c - OPTION_COMMON));
        if (slot == &cli->socket) /* one way, the last that was said */
            cli->url = NULL;
        *slot = optarg;
        return CLI_GO;
    }
    for (size_t i = 0; i < p->n; i++)
        if (p->longs[i].val == c)
            return store_option(cli, p, i, argv[optind]);
    return wrong_option(cli, p, argv, c);
}

/* Options take precedence over variables, and variables over the context. */
static void apply_defaults(struct cli *cli, const struct parser *p)
{
    cli->context_option = cli->context_name != NULL;
    if (!cli->context_option)
        apply_variables(cli);
    if (cli->url != NULL && cli->url[0] == '\0') {
        cli->url = NULL;
        cli->socket = cli->socket != NULL ? cli->socket : CLI_SOCKET;
    }
    cli_context_apply(cli);
    if (cli->socket == NULL)
        cli->socket = CLI_SOCKET;
    const char *key = value_of(p, "key");
    if (key == NULL || text_is(cli->tls_key, key))
        cli->passphrase_file = value_of(p, "passphrase-file");
}

static int check_operands(const struct cli *cli, const struct parser *p, int min, int max)
{
    if (cli->n_operands < min)
        return cli_usage(cli, "an argument is missing");
    if (cli->n_operands <= max)
        return CLI_GO;
    if (max > OPERANDS_NAMED_MAX)
        return cli_usage(cli, "at most %d arguments are allowed, but there are %d", max,
                         cli->n_operands);
    if (p->list_hint[0] != '\0')
        return cli_usage(cli, "too many arguments; write a list with commas: %s", p->list_hint);
    return cli_usage(cli, "unexpected argument \"%.64s\"%s", cli->operands[max],
                     max == 1 ? ": the command takes one, so run it once for each" : "");
}

/* Checks the value of each option, and sets the variables of the numeric options. */
static int read_values(struct cli *cli, const struct parser *p)
{
    for (size_t i = 0; i < p->n; i++) {
        const struct cli_row *row = p->rows[i];
        cli->n_options += p->values[i] != NULL;
        if (row->kind != CLI_ROW_NUMBER)
            continue;
        int *number = row->variable;
        *number = row->usual;
        if (cli_number(cli, p->flags[i], p->values[i], row->max, number) != 0)
            return 2;
    }
    return output_check_options(cli, p->names, p->values, p->n);
}

int cli_parse_arguments(struct cli *cli, const struct cli_settings *settings,
                        const struct cli_row *rows, int argc, char **argv)
{
    struct parser p = {.letters = ":ho:"};
    struct sign_args *signer = NULL;
    for (const struct cli_row *row = rows; row->kind != CLI_ROW_END; row++) {
        if (row->kind == CLI_ROW_SIGNER)
            signer = row->variable;
        else if (row->kind != CLI_ROW_HELP)
            add_option(&p, row);
    }
    for (size_t i = 0; i < COMMON_COUNT; i++)
        add_long(&p, p.n + i, common[i].name, required_argument, OPTION_COMMON + (int)i);
    add_long(&p, p.n + COMMON_COUNT, "output", required_argument, 'o');
    add_long(&p, p.n + COMMON_COUNT + 1, "help", no_argument, 'h');

    *cli = (struct cli){
        .command = settings->name, .formats = settings->formats, .local = settings->local};
    int rc;
    optind = 0;
    for (int c; (c = getopt_long(argc, argv, p.letters, p.longs, NULL)) != -1;) {
        if ((rc = c == 'h' ? print_help(settings, rows) : take_option(cli, &p, argv, c)) != CLI_GO)
            return rc;
    }
    apply_defaults(cli, &p);
    if (cli->url != NULL && strncmp(cli->url, "https://", 8) != 0)
        return cli_usage(cli, "--url %.128s: the URL must start with https://", cli->url);
    cli->operands = argv + optind;
    cli->n_operands = argc - optind;
    if ((rc = check_operands(cli, &p, settings->min, settings->max)) != CLI_GO ||
        (rc = read_values(cli, &p)) != CLI_GO)
        return rc;
    return signer != NULL && sign_check(cli, signer) != 0 ? 2 : CLI_GO;
}
