#include "agent/ctl/common/cli.h"

#include <errno.h>
#include <getopt.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/cli_context.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/show/text.h"
#include "planner/worker/api/zone.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"

#define OPTIONS_MAX 24
/* If a command accepts more operands than this, the error for too many states only the limit. */
#define OPERANDS_NAMED_MAX 4
#define AMOUNT_MAX 1000000000000

/* ---- options ---- */

static const struct {
    const char *name;
    enum cli_format format;
} formats[] = {{"table", CLI_TABLE}, {"json", CLI_JSON},  {"wide", CLI_WIDE},
               {"name", CLI_NAME},   {"html", CLI_HTML},  {"advice", CLI_ADVICE},
               {"csv", CLI_CSV},     {"text", CLI_TABLE}, {"uri", CLI_URI}};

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

/* getopt_long's view of the options; values from 256 up are indices. */
struct parser {
    struct option longs[OPTIONS_MAX + COMMON_COUNT + 3];
    char letters[2 * OPTIONS_MAX + 8];
    const char *names[OPTIONS_MAX + COMMON_COUNT + 3];
};

enum { OPTION_COMMON = 512, OPTION_FIRST = 256 };

static void add_long(struct parser *p, size_t i, const char *name, int has_arg, int value)
{
    p->longs[i] = (struct option){name, has_arg, NULL, value};
    p->names[i] = name;
}

static void build(struct parser *p, const struct cli_option *options)
{
    size_t n = 0;
    strcpy(p->letters, ":ho:");
    for (; options != NULL && options[n].name != NULL; n++) {
        const struct cli_option *o = &options[n];
        REQUIRE(n < OPTIONS_MAX);
        int has_arg = o->text == NULL  ? no_argument
                      : o->set != NULL ? optional_argument
                                       : required_argument;
        add_long(p, n, o->name, has_arg, OPTION_FIRST + (int)n);
        if (o->letter != '\0' && o->letter != CLI_MANY)
            strcat(p->letters, (char[]){o->letter, o->text != NULL ? ':' : '\0', '\0'});
    }
    for (size_t i = 0; i < COMMON_COUNT; i++)
        add_long(p, n++, common[i].name, required_argument, OPTION_COMMON + (int)i);
    add_long(p, n, "output", required_argument, 'o');
    add_long(p, n + 1, "help", no_argument, 'h');
}

static int wrong_option(const struct cli *cli, const struct parser *p, char **argv, int answer)
{
    const char *word = argv[optind - 1];
    if (answer == ':')
        return cli_usage(cli, "%s requires a value", word);
    if (strncmp(word, "--", 2) != 0)
        return cli_usage(cli, "unknown option -%c", optopt);
    const char *near = nearest_word(word + 2, p->names);
    if (near != NULL)
        return cli_usage(cli, "unknown option %.64s: did you mean --%s?", word, near);
    return cli_usage(cli, "unknown option %.64s", word);
}

static const struct cli_option *find_option(const struct cli_option *options, int c)
{
    if (c >= OPTION_FIRST && c < OPTION_COMMON)
        return &options[c - OPTION_FIRST];
    for (; options != NULL && options->name != NULL; options++)
        if (options->letter != '\0' && options->letter == c)
            return options;
    return NULL;
}

static int add_value(const struct cli *cli, const struct cli_option *o)
{
    size_t n = 0;
    while (o->text[n] != NULL)
        n++;
    if (n == CLI_MANY_MAX)
        return cli_usage(cli, "--%s can be given at most %d times", o->name, CLI_MANY_MAX);
    o->text[n] = optarg;
    return CLI_GO;
}

static int take_option(struct cli *cli, const struct parser *p, const struct cli_option *options,
                       char **argv, int c)
{
    if (c == 'h') {
        fputs(cli->help, stdout);
        return 0;
    }
    if (c == 'o')
        return set_format(cli, optarg);
    if (c >= OPTION_COMMON) {
        const char **slot = common_at(cli, (size_t)(c - OPTION_COMMON));
        if (slot == &cli->socket) /* one way, the last that was said */
            cli->url = NULL;
        *slot = optarg;
        return CLI_GO;
    }
    const struct cli_option *o = find_option(options, c);
    if (c == '?' || c == ':' || o == NULL)
        return wrong_option(cli, p, argv, c);
    if (o->letter == CLI_MANY)
        return add_value(cli, o);
    if (o->set != NULL)
        *o->set = true;
    if (o->text != NULL)
        *o->text = optarg;
    return CLI_GO;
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

static const char *option_text(const struct cli_option *options, const char *name)
{
    for (; options != NULL && options->name != NULL; options++)
        if (strcmp(options->name, name) == 0 && options->text != NULL)
            return *options->text;
    return NULL;
}

/* Options take precedence over variables, and variables over the context. */
static void apply_defaults(struct cli *cli, const struct cli_option *options)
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
    const char *key = option_text(options, "key");
    if (key == NULL || (cli->tls_key != NULL && strcmp(key, cli->tls_key) == 0))
        cli->passphrase_file = option_text(options, "passphrase-file");
}

int cli_parse(struct cli *cli, int argc, char **argv, const struct cli_option *options, int min,
              int max)
{
    struct parser p = {0};
    build(&p, options);
    optind = 0;
    for (int c; (c = getopt_long(argc, argv, p.letters, p.longs, NULL)) != -1;) {
        int rc = take_option(cli, &p, options, argv, c);
        if (rc != CLI_GO)
            return rc;
    }
    apply_defaults(cli, options);
    if (cli->url != NULL && strncmp(cli->url, "https://", 8) != 0)
        return cli_usage(cli, "--url %.128s: the URL must start with https://", cli->url);
    cli->operands = argv + optind;
    cli->n_operands = argc - optind;
    if (cli->n_operands > max && max > OPERANDS_NAMED_MAX)
        return cli_usage(cli, "at most %d arguments are allowed, but there are %d", max,
                         cli->n_operands);
    if (cli->n_operands > max)
        return cli_usage(cli, "unexpected argument \"%.64s\"", cli->operands[max]);
    if (cli->n_operands < min)
        return cli_usage(cli, "an argument is missing");
    return output_check_options(cli, options);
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
    _cleanup_(freep) char *message = text_escape(err->msg); /* an agent's words */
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
        vprintf(fmt, ap);
    va_end(ap);
    return 0;
}
