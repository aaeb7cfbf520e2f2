#include "agent/ctl/common/dispatch.h"

#include <stdio.h>
#include <string.h>

#include "agent/ctl/common/cli.h"
#include "proto/base/err.h"
#include "proto/base/util.h"

#define COMMANDS_MAX 96
#define LISTED_MAX 20 /* more are for --help */

/* Synonyms from other tools. Each applies only if the command table lacks the word itself. */
static const struct synonym {
    const char *word, *command;
    bool is_guess; /* the word could mean something else, so the command is only suggested */
} synonyms[] = {
    {"ls", "list", false},         {"list", "show", false},     {"list", "status", false},
    {"get", "show", false},        {"describe", "show", false}, {"status", "show", false},
    {"show", "status", false},     {"create", "add", false},    {"delete", "remove", false},
    {"rm", "remove", false},       {"move", "migrate", false},  {"evacuate", "drain", false},
    {"undrain", "restore", false}, {"disable", "off", false},   {"logs", "history", false},
    {"enable", "auto", true},      {"set", "auto", true},       {"untag", "tag", true},
    {"remove", "off", true},
};

const struct command *commands_find(const struct command *table, size_t n, const char *word)
{
    for (size_t i = 0; i < n; i++)
        if (table[i].name != NULL && strcmp(word, table[i].name) == 0)
            return &table[i];
    return NULL;
}

static const struct synonym *find_synonym(const struct command *table, size_t n, const char *word)
{
    for (const struct synonym *s = synonyms; s < synonyms + ARRAY_SIZE(synonyms); s++)
        if (strcmp(word, s->word) == 0 && commands_find(table, n, s->command) != NULL)
            return s;
    return NULL;
}

bool commands_accept(const struct command *table, size_t n, const char *word)
{
    if (commands_find(table, n, word) != NULL)
        return true;
    const struct synonym *synonym = find_synonym(table, n, word);
    return synonym != NULL && !synonym->is_guess;
}

/* Returns true for a command that the help and the suggestions teach. */
static bool is_listed(const struct command *table, size_t i)
{
    bool shares_one_help = table[0].summary == NULL;
    return table[i].name != NULL && (shares_one_help || table[i].summary != UNLISTED);
}

static void print_help(FILE *to, const char *prefix, const struct command *table, size_t n,
                       const char *footer)
{
    /* Without command summaries, print the footer or else the first command's help. */
    if (table[0].summary == NULL) {
        if (footer != NULL)
            fputs(footer, to);
        else
            table[0].run(2, (char *[]){(char *)table[0].name, (char *)"--help", NULL});
        return;
    }
    fprintf(to, "usage: %s COMMAND [ARGUMENT]...\n%s", prefix, table[0].name != NULL ? "\n" : "");
    for (size_t i = 0; i < n; i++) {
        if (table[i].name == NULL)
            fprintf(to, "\n%s:\n", table[i].summary);
        else if (is_listed(table, i))
            fprintf(to, "  %-14s %s\n", table[i].name, table[i].summary);
    }
    fprintf(to, "\nRun \"%s COMMAND --help\" for the options of a command.\n%s", prefix,
            footer != NULL ? footer : "");
}

static int unknown_word(const char *prefix, const struct command *table, size_t n, const char *word)
{
    const char *names[COMMANDS_MAX + 1];
    REQUIRE(n <= COMMANDS_MAX);
    size_t count = 0;
    for (size_t i = 0; i < n; i++)
        if (is_listed(table, i))
            names[count++] = table[i].name;
    names[count] = NULL;
    const struct synonym *synonym = find_synonym(table, n, word);
    const char *near = synonym != NULL ? synonym->command : NULL;
    for (size_t i = 0; i < count && near == NULL; i++) /* a prefix first: "stat" means "status" */
        if (strlen(word) > 1 && strncmp(word, names[i], strlen(word)) == 0)
            near = names[i];
    if (near == NULL)
        near = nearest_word(word, names);
    fprintf(stderr, "%s: unknown %s \"%.64s\"", prefix, word[0] == '-' ? "option" : "command",
            word);
    if (near != NULL)
        fprintf(stderr, "; did you mean \"%s\"?\n", near);
    else
        fprintf(stderr, "; see %s --help\n", prefix);
    return 2;
}

static int no_word(const char *prefix, const struct command *table, size_t n)
{
    fprintf(stderr, "%s: missing command", prefix);
    for (size_t i = 0, listed = 0; i < n && n <= LISTED_MAX; i++)
        if (is_listed(table, i))
            fprintf(stderr, "%s%s", listed++ == 0 ? "; choose one of " : ", ", table[i].name);
    fprintf(stderr, "; see %s --help\n", prefix);
    return 2;
}

/* What every command takes may stand before its word: it is put behind it. "": there is no word. */
static const char *word_first(int argc, char **argv)
{
    int n = cli_leading(argc, argv);
    if (n + 1 >= argc)
        return "";
    char *word = argv[n + 1];
    memmove(argv + 2, argv + 1, (size_t)n * sizeof *argv);
    return argv[1] = word;
}

int commands_run(const char *prefix, const struct command *table, size_t n, const char *footer,
                 int argc, char **argv)
{
    const char *word = word_first(argc, argv);
    if (word[0] == '\0')
        return no_word(prefix, table, n);
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "help") == 0) {
        print_help(stdout, prefix, table, n, footer);
        return 0;
    }
    const struct command *command = commands_find(table, n, word);
    const struct synonym *synonym = find_synonym(table, n, word);
    if (command == NULL && synonym != NULL && !synonym->is_guess) {
        command = commands_find(table, n, synonym->command);
        argv[1] = (char *)command->name;
    }
    if (command != NULL)
        return command->run(argc - 1, argv + 1);
    return unknown_word(prefix, table, n, word);
}
