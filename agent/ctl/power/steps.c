#include "agent/ctl/power/steps.h"

#include <stdarg.h>
#include <unistd.h>

#include "agent/ctl/common/context.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/show/text.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

struct arguments {
    char **items;
    size_t n, cap;
};

static void add_option(struct arguments *a, const char *option, const char *value)
{
    if (value != NULL)
        ARRAY_APPEND(a->items, a->n, a->cap, xasprintf("%s=%s", option, value));
}

static void add_common_options(const struct steps *s, struct arguments *a)
{
    const struct cli *cli = s->cli;
    if (cli->context != NULL)
        add_option(a, "--context", cli->context->name);
    if (cli->url == NULL) {
        add_option(a, "--socket", cli->socket);
    } else {
        add_option(a, "--url", cli->fails_over ? NULL : cli->url);
        add_option(a, "--tls-cert", cli->tls_certificate);
        add_option(a, "--tls-key", cli->tls_key);
        add_option(a, "--tls-ca", cli->tls_ca);
    }
    add_option(a, "--key", s->sign.key);
    add_option(a, "--cert", s->sign.certificate);
    add_option(a, "--passphrase-file", s->sign.passphrase_file);
    add_option(a, "--reason", s->sign.reason);
    add_option(a, "--lifetime", s->sign.lifetime);
    ARRAY_APPEND(a->items, a->n, a->cap, xstrdup("--yes"));
}

static void print_transcript(FILE *transcript, FILE *to)
{
    if (fseek(transcript, 0, SEEK_SET) < 0)
        return;
    for (int c; (c = getc(transcript)) != EOF;)
        putc(c, to);
    fflush(to);
}

bool steps_run(const struct steps *s, int (*command)(int argc, char **argv), json_t *words)
{
    struct arguments a = {0};
    JSON_EACH (word, words)
        ARRAY_APPEND(a.items, a.n, a.cap, xstrdup(json_string_value(word)));
    json_decref(words);
    add_common_options(s, &a);
    /* A command may reorder or replace its arguments. */
    _cleanup_(freep) char **argv = xcalloc(a.n + 1, sizeof *argv);
    memcpy(argv, a.items, a.n * sizeof *argv);
    fflush(stdout);
    _cleanup_(fclosep) FILE *transcript = s->verbose ? NULL : tmpfile();
    _cleanup_(closep) int saved = dup(STDOUT_FILENO);
    if (saved >= 0)
        dup2(fileno(transcript != NULL ? transcript : steps_output(s)), STDOUT_FILENO);
    int status = command((int)a.n, argv);
    fflush(stdout);
    if (saved >= 0)
        dup2(saved, STDOUT_FILENO);
    if (status != 0 && transcript != NULL)
        print_transcript(transcript, steps_output(s));
    texts_free(a.items, a.n);
    return status == 0;
}

FILE *steps_output(const struct steps *s)
{
    return s->cli->format == CLI_JSON ? stderr : stdout;
}

void steps_print(const struct steps *s, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(steps_output(s), format, arguments);
    va_end(arguments);
    fflush(steps_output(s));
}

int steps_fetch(const struct steps *s, const char *path, json_t **ret, struct err *err)
{
    int rc = wait_call((struct wait_loop){0}, s->cli, path, NULL, ret, err);
    if (rc == 0 && s->cli->format != CLI_JSON)
        text_tidy_json(ret);
    return rc;
}
