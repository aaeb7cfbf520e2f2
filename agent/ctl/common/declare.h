/* declare.h - one declaration for each command, directly above the command's code.
 *
 * The parser, --help and the check of the signing options derive from the declaration. Completion,
 * the command reference and skein-commands(1) are made from --help. For example:
 *
 *   CLI_COMMAND(cmd_hold, struct hold_args, a, (.name = "vm hold", .max = 1),
 *               "usage: skein vm hold --for TIME VM\n\n"
 *               "Pin a VM to its current host.\n\n",
 *               SIGNED_BY(a.sign),
 *               OPTION("--for TIME", a.time, "the duration, such as 2h"),
 *               EXAMPLES("  skein vm hold --for 2h db1\n"))
 *   {
 *       ...
 *   }
 *
 * This defines the function cmd_hold() for a table of dispatch.h. The body runs if the command line
 * is valid, and returns the exit status. The body has the parameters cli, a and err. */
#ifndef SKEIN_AGENT_CTL_COMMON_DECLARE_H
#define SKEIN_AGENT_CTL_COMMON_DECLARE_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/sign.h"

struct cli_settings {
    const char *name; /* "plan show" */
    unsigned formats; /* the formats that -o accepts besides "table" */
    int min, max;     /* operands */
    bool local;       /* the command contacts no agent; see struct cli */
    int column;       /* column of the options' help texts; 0: after the longest label */
};

enum cli_row_kind {
    CLI_ROW_END,
    CLI_ROW_HELP,   /* appears only in the help */
    CLI_ROW_FLAG,   /* variable is a bool */
    CLI_ROW_TEXT,   /* variable is a const char *, which is NULL without the option */
    CLI_ROW_TEXTS,  /* variable is a NULL-terminated array of CLI_MANY_MAX + 1 strings */
    CLI_ROW_NUMBER, /* variable is an int from 1 to max */
    CLI_ROW_SIGNER, /* variable is a struct sign_args, which must name a key */
};

/* One row of a command's help; rows are printed in order. Use the macros below. */
struct cli_row {
    enum cli_row_kind kind;
    const char *label; /* such as "-n, --limit N"; defines the option. NULL: help text only */
    const char *help;  /* the option's help, without indentation; NULL hides the option */
    void *variable;
    bool *given;          /* if not NULL, the value is optional, as in --wait[=SECONDS] */
    const char *fallback; /* default value of a text option */
    int usual, max;       /* default and maximum value of a numeric option */
    char letter;          /* a short form that the help does not show */
};

// clang-format off
#define CLI_ROW_OF(variable) \
    _Generic((variable), bool: CLI_ROW_FLAG, const char *: CLI_ROW_TEXT, const char **: CLI_ROW_TEXTS)

/* The type of the variable decides whether the option is a flag, has a value or can be repeated. */
#define OPTION(label, to, help) {CLI_ROW_OF(to), label, help, .variable = &(to)}
#define OPTION_OR(label, to, text, help) \
    {CLI_ROW_OF(to), label, help, .variable = &(to), .fallback = (text)}
#define OPTION_MAYBE(label, flag, to, help) \
    {CLI_ROW_OF(to), label, help, .variable = &(to), .given = &(flag)}
#define OPTION_NUMBER(label, to, number, limit, help) \
    {_Generic((to), int: CLI_ROW_NUMBER), label, help, .variable = &(to), .usual = (number), \
     .max = (limit)}
#define OPTION_SHORT(short_form, label, to, help) \
    {CLI_ROW_OF(to), label, help, .variable = &(to), .letter = (short_form)}
#define CHECK_SIGNER(sign) {CLI_ROW_SIGNER, .variable = &(sign)} /* see SIGNED_BY in sign.h */

/* A help entry that is listed with the options but defines none, such as "-o json". */
#define HELP_ENTRY(label, text) {CLI_ROW_HELP, label, .help = (text)}
#define HELP_TEXT(text) {CLI_ROW_HELP, .help = (text)}
#define EXAMPLES(text) HELP_TEXT("\nExamples:\n" text)

#define CLI_UNWRAP(...) __VA_ARGS__

#define CLI_COMMAND(function, type, args, settings, usage, ...) \
    int function(int argc, char **argv); \
    static int function##_body(struct cli *cli, type args, struct err *err); \
    int function(int argc, char **argv) \
    { \
        type args = {0}; \
        const struct cli_settings declared = {CLI_UNWRAP settings}; \
        const struct cli_row rows[] = {HELP_TEXT(usage), __VA_ARGS__, {0}}; \
        struct cli cli; \
        struct err err = {0}; \
        int rc = cli_parse_arguments(&cli, &declared, rows, argc, argv); \
        return rc == CLI_GO ? function##_body(&cli, args, &err) : rc; \
    } \
    static int function##_body(struct cli *cli _unused_, type args _unused_, \
                               struct err *err _unused_)

/* Declares a command that takes only the common options. */
#define CLI_PLAIN_COMMAND(function, ...) CLI_COMMAND(function, bool, no_args, __VA_ARGS__)
// clang-format on

/* Parses argv into cli and the rows' variables. Returns CLI_GO, or else the exit status. */
int cli_parse_arguments(struct cli *cli, const struct cli_settings *settings,
                        const struct cli_row *rows, int argc, char **argv);

#endif
