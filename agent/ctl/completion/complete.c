#include "agent/ctl/completion/complete.h"

#include <signal.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/completion/help_text.h"
#include "agent/ctl/completion/values.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define PATH_WORDS_MAX 4
#define COMMON_WORDS_MAX 16
#define AGENT_TIMEOUT_S 2 /* the shell takes no input until the completion has ended */

/* What the words before the cursor have selected. */
struct line {
    int (*run)(int argc, char **argv);
    char *path, *help;          /* owned; of the command */
    json_t *commands, *options; /* owned; see help_text.h */
    int n_operands;
    const char *option;             /* the option that still lacks its value, or NULL */
    char *common[COMMON_WORDS_MAX]; /* a command line with the options that select the agent */
    int n_common;
};

static void line_done(struct line *l)
{
    free(l->path);
    free(l->help);
    json_decref(l->commands);
    json_decref(l->options);
}

/* Returns what the command prints for --help, or "" if it does not exist. The caller frees it. */
static char *capture_help(const struct line *l, const char *path)
{
    _cleanup_(freep) char *words = xstrdup(path);
    char *argv[PATH_WORDS_MAX + 3] = {(char *)"skein"}, *rest = words, *help = NULL;
    int argc = 1;
    while (rest != NULL && rest[0] != '\0' && argc <= PATH_WORDS_MAX)
        argv[argc++] = strsep(&rest, " ");
    argv[argc++] = (char *)"--help";
    size_t len;
    FILE *original = stdout;
    stdout = open_memstream(&help, &len);
    REQUIRE(stdout != NULL);
    l->run(argc, argv);
    REQUIRE(fclose(stdout) == 0);
    stdout = original;
    return help;
}

/* Descends to a subcommand. An old name leads to the command that its help describes. */
static void enter_command(struct line *l, const char *word)
{
    bool is_listed = json_object_get(l->commands, word) != NULL;
    const char *parent = or_empty(l->path);
    _cleanup_(freep) char *typed = xasprintf("%s%s%s", parent, parent[0] != '\0' ? " " : "", word);
    char *help = capture_help(l, typed);
    line_done(l);
    l->help = help;
    l->path = is_listed ? TAKE_PTR(typed) : help_text_read_path(help);
    l->commands = help_text_list_commands(help, l->path);
    l->options = help_text_list_options(help);
    /* Every command takes this option, but only the help of skein itself lists it. */
    json_object_set_new(
        l->options, "--context",
        json_pack("{s:s, s:s}", "value", "NAME", "summary", "use this context (SKEIN_CONTEXT)"));
}

static const char *placeholder_of(const struct line *l, const char *option)
{
    const char *name = strcmp(option, "--output") == 0 ? "-o" : option;
    return text_of(json_object_get(l->options, name), "value");
}

/* Returns 2 for an option of every command, 1 if its value is attached, and 0 for other words. */
static int count_common_words(char *word)
{
    return cli_leading(3, (char *[]){(char *)"skein", word, (char *)"value", NULL});
}

static void keep_common_option(struct line *l, char **words, int n)
{
    /* The output format is not needed, and could keep the agent's texts from being sanitised. */
    if (strcmp(words[0], "-o") == 0 || starts_with(words[0], "--output"))
        return;
    for (int i = 0; i < n && l->n_common < COMMON_WORDS_MAX - 1; i++)
        l->common[l->n_common++] = words[i];
}

static void read_words(struct line *l, int n, char **words)
{
    for (int i = 0; i < n; i++) {
        char *word = words[i];
        if (word[0] != '-') {
            /* Only a plain word may become part of the command line that asks for the help. */
            bool is_name = word[0] != '\0' && strchr(word, ' ') == NULL;
            if (is_name && json_object_size(l->commands) > 0)
                enter_command(l, word);
            else
                l->n_operands++;
            continue;
        }
        int n_common = count_common_words(word);
        bool has_value = n_common == 2 || placeholder_of(l, word)[0] != '\0';
        if (has_value && i + 1 == n) {
            l->option = word;
            return;
        }
        if (n_common > 0)
            keep_common_option(l, words + i, n_common);
        i += has_value;
    }
}

/* ---- printing ---- */

/* The word that is being typed. Its first `fixed` bytes, such as "--vms=a,", are complete. */
struct typed {
    const char *word;
    size_t fixed;
    json_t *printed; /* borrowed; the candidates so far, as keys */
};

static void print_candidate(const struct typed *t, const char *value, const char *description)
{
    if (value[0] == '\0' || !starts_with(value, t->word + t->fixed))
        return;
    if (json_object_get(t->printed, value) != NULL)
        return;
    json_object_set_new(t->printed, value, json_true());
    printf("%.*s%s\t%s\n", (int)t->fixed, t->word, value, description);
}

static void print_candidates(const struct typed *t, json_t *values)
{
    JSON_EACH_MEMBER (value, description, values)
        print_candidate(t, value, json_string_value(description));
    fflush(stdout);
}

static void give_up(int signal _unused_)
{
    _exit(0);
}

static void print_cluster_values(struct line *l, const struct typed *t, const char *option,
                                 const json_t *names)
{
    static const struct cli_settings settings = {.name = "__complete"};
    static const struct cli_row no_rows[] = {{0}};
    struct cli cli;
    if (cli_parse_arguments(&cli, &settings, no_rows, l->n_common, l->common) != CLI_GO)
        return;
    void (*previous)(int) = signal(SIGALRM, give_up);
    alarm(AGENT_TIMEOUT_S);
    JSON_EACH (name, names) {
        _cleanup_json_ json_t *values = json_object();
        values_add_from_cluster(
            &cli, &(struct placeholder){l->path, option, json_string_value(name)}, values);
        print_candidates(t, values);
    }
    alarm(0);
    signal(SIGALRM, previous);
}

/* Returns a new array with each alternative of the placeholders, such as "VM|HOST", once. */
static json_t *split_alternatives(const json_t *placeholders)
{
    json_t *names = json_array();
    JSON_EACH (placeholder, placeholders) {
        _cleanup_(freep) char *copy = xstrdup(json_string_value(placeholder));
        for (char *rest = copy; rest != NULL;) {
            const char *name = strsep(&rest, "|");
            if (!json_list_contains(names, name))
                json_array_append_new(names, json_string(name));
        }
    }
    return names;
}

/* The local values are printed first, so that they appear even if the agent does not respond. */
static void print_values(struct line *l, const struct typed *t, const char *option,
                         const json_t *placeholders)
{
    _cleanup_json_ json_t *names = split_alternatives(placeholders), *values = json_object();
    bool has_files = false;
    JSON_EACH (name, names) {
        const struct placeholder p = {l->path, option, json_string_value(name)};
        has_files = has_files || values_include_files(&p);
        values_add_local(&p, values);
    }
    if (has_files)
        puts("\tfiles");
    print_candidates(t, values);
    print_cluster_values(l, t, option, names);
}

static void print_option_values(struct line *l, struct typed *t, const char *option)
{
    _cleanup_json_ json_t *placeholders = json_pack("[s]", placeholder_of(l, option));
    const char *comma = strrchr(t->word, ',');
    if (comma != NULL)
        t->fixed = MAX(t->fixed, (size_t)(comma - t->word) + 1);
    print_values(l, t, option, placeholders);
}

int complete_print_candidates(int (*run)(int argc, char **argv), int n, char **words)
{
    _cleanup_(line_done) struct line l = {.run = run, .common = {(char *)"skein"}, .n_common = 1};
    _cleanup_json_ json_t *printed = json_object();
    struct typed t = {.word = words[n - 1], .printed = printed};
    enter_command(&l, "");
    read_words(&l, n - 1, words);
    size_t name_len = strcspn(t.word, "=");
    if (l.option != NULL) {
        print_option_values(&l, &t, l.option);
    } else if (t.word[0] == '-' && t.word[name_len] == '=') {
        _cleanup_(freep) char *option = xasprintf("%.*s", (int)name_len, t.word);
        t.fixed = name_len + 1;
        print_option_values(&l, &t, option);
    } else if (t.word[0] == '-') {
        JSON_EACH_MEMBER (name, option, l.options)
            if (starts_with(name, "--") || strcmp(name, "-o") == 0)
                print_candidate(&t, name, text_of(option, "summary"));
    } else if (json_object_size(l.commands) > 0) {
        print_candidates(&t, l.commands);
    } else {
        _cleanup_json_ json_t *placeholders =
            help_text_find_operand(l.help, l.path, l.options, l.n_operands);
        print_values(&l, &t, "", placeholders);
    }
    return 0;
}
