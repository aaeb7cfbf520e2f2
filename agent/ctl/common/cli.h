/* cli.h - what every command that asks the agent shares: options, the call, output, failing. */
#ifndef SKEIN_AGENT_CTL_COMMON_CLI_H
#define SKEIN_AGENT_CTL_COMMON_CLI_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/quantity.h"
#include "proto/base/units.h"
#include "proto/base/util.h"

#define CLI_SOCKET "/run/skein/agent.sock"

/* Formats of -o; a set of those that a command knows. The table is always there. */
enum cli_format {
    CLI_TABLE = 0,
    CLI_JSON = 1 << 0,
    CLI_WIDE = 1 << 1,
    CLI_NAME = 1 << 2,
    CLI_HTML = 1 << 3,
    CLI_ADVICE = 1 << 4,
    CLI_CSV = 1 << 5,
    CLI_URI = 1 << 6
};

enum { CLI_GO = -1 }; /* the parser's result if the command is to run; else an exit status */

struct cli {
    const char *command; /* "plan show" */
    unsigned formats;
    bool local; /* the command is about this host, so the client configuration does not apply */
    /* filled by cli_parse_arguments() (declare.h) */
    enum cli_format format;
    const char *socket;
    const char *url; /* of an agent elsewhere; NULL: the socket */
    const char *tls_certificate, *tls_key, *tls_ca;
    const char *context_name;    /* NULL: the current context */
    struct context *context;     /* borrowed; NULL: none applies */
    bool context_option;         /* --context was given, which overrides the variables */
    bool fails_over;             /* url is the first of the context's servers */
    const char *avoid;           /* a host that is not asked while the context has others */
    const char *passphrase_file; /* --passphrase-file, if it also opens tls_key */
    char **operands;
    int n_operands;
    int n_options; /* number of command-specific options that were given */
};

#define CLI_MANY_MAX 256 /* how often an option can be repeated */

/* How many of argv, from argv[1] on, are options that every command takes, with their values. */
int cli_leading(int argc, char **argv);
/* Wrong usage, said on stderr: returns 2. */
int cli_usage(const struct cli *cli, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* "error: CODE: message" on stderr: returns 1, or 3 for what is not possible here.
 * For the end of a dry run (dry_run.h), it prints nothing and returns 0. */
int cli_failed(const struct err *err);

/* Is it a plan's id, or the beginning of one? Anything else never becomes part of a path. 0, or 2:
 * said. */
int cli_plan_id(const struct cli *cli, const char *id);
int cli_id(const struct cli *cli, const char *of, const char *id); /* the same of something else */

/* What an option's text says; without one (NULL) *ret stays as it is. 0, or 2: said. */
int cli_number(const struct cli *cli, const char *option, const char *text, int max, int *ret);
int cli_quantity(const struct cli *cli, const char *option, const char *text,
                 enum quantity_unit unit, int max, int *ret);
int cli_amount(const struct cli *cli, const char *option, const char *text, int64_t least,
               int64_t *ret);
int cli_time(const struct cli *cli, const char *option, const char *text, bool *ret_has, msec *ret);
int cli_seed(const struct cli *cli, const char *text, bool *ret_has, uint64_t *ret);
/* NAME=VALUE, the value a number, true, false, or else text: into *params, which is made when it is
 * NULL. */
int cli_param(const struct cli *cli, const char *text, json_t **params);

/* ---- the agent ---- */

/* A new reference in *ret. body NULL: GET; else POST. err has the agent's own code and words, or
 * says why it could not be asked. */
int cli_call(const struct cli *cli, const char *path, const char *body, json_t **ret,
             struct err *err);
/* The same for reading; for people (any format but JSON) made fit for a terminal: see text_tidy. */
int cli_get(const struct cli *cli, const char *path, json_t **ret, struct err *err);

/* Sends a GET request to the agent. The path is formatted as by printf(). */
int cli_http_get_json(const struct cli *cli, json_t **ret, struct err *err, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* The agent's answer as it is, for who hands it on: any status and type. */
int cli_exchange(const struct cli *cli, const char *path, const char *body, struct buf *ret,
                 long *ret_status, struct err *err);
/* A stream as it comes; take answers how much it took, and ends the stream with less. */
int cli_stream(const struct cli *cli, const char *path,
               size_t (*take)(char *data, size_t size, size_t n, void *arg), void *arg,
               struct err *err);

/* Server-sent events: each is called with an event's data, a text, until it answers negatively
 * (which is returned) or the agent ends the stream (ERR_UNAVAILABLE). */
int cli_follow(const struct cli *cli, const char *path,
               int (*each)(void *arg, const char *data, struct err *err), void *arg,
               struct err *err);

/* ---- output ---- */

/* Returns the stream for text, which is stderr if stdout carries a JSON document. */
FILE *cli_text_stream(const struct cli *cli);
/* Prints the document with -o json, and returns true. Otherwise makes it safe for a terminal. */
bool cli_print_or_tidy(const struct cli *cli, json_t **doc);
/* Indented, sorted, one document. */
void cli_print_json(const json_t *doc);
/* Prints the document with -o json, and otherwise the formatted text. Returns the exit status 0. */
int cli_print_result(const struct cli *cli, const json_t *doc, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
