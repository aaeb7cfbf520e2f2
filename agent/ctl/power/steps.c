#include "agent/ctl/power/steps.h"

#include <stdarg.h>
#include <unistd.h>

#include "agent/ctl/common/context.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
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
        dup2(fileno(transcript != NULL ? transcript : cli_text_stream(s->cli)), STDOUT_FILENO);
    int status = command((int)a.n, argv);
    fflush(stdout);
    if (saved >= 0)
        dup2(saved, STDOUT_FILENO);
    if (status != 0 && transcript != NULL)
        print_transcript(transcript, cli_text_stream(s->cli));
    texts_free(a.items, a.n);
    return status == 0;
}

void steps_print(const struct steps *s, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(cli_text_stream(s->cli), format, arguments);
    va_end(arguments);
    fflush(cli_text_stream(s->cli));
}

int steps_fetch(const struct steps *s, const char *path, json_t **ret, struct err *err)
{
    int rc = wait_call((struct wait_loop){0}, s->cli, path, NULL, ret, err);
    if (rc == 0 && s->cli->format != CLI_JSON)
        text_tidy_json(ret);
    return rc;
}

int steps_unset(const struct steps *s, const char *key, struct err *err)
{
    _cleanup_json_ json_t *config = NULL;
    if (steps_fetch(s, "/v1/config", &config, err) < 0)
        return -(int)err->code;
    const json_t *setting = json_find_object_by_string(json_at(config, "settings"), "key", key);
    if (json_path_equals(setting, "source", "cluster") &&
        !steps_run(s, cmd_config, json_pack("[s, s, s]", "config", "unset", key)))
        return err_set(err, ERR_UNAVAILABLE, "cannot remove the setting %s", key);
    return 0;
}

int steps_wake(const struct steps *s, json_t *hosts, struct err *err)
{
    if (json_array_size(hosts) == 0)
        return 0;
    _cleanup_(freep) char *names = json_join(hosts, ", ");
    json_t *words = json_pack("[s, s]", "wake", "--wait");
    json_array_extend(words, hosts);
    steps_print(s, "==> Waking %s\n", names);
    if (steps_run(s, cmd_host_wake, words))
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "cannot wake %s; to find the cause, run: skein bmc check",
                   names);
}

int steps_follow_plans(const struct steps *s,
                       bool (*is_awaited)(const json_t *plan, const void *arg), const void *arg,
                       struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (steps_fetch(s, "/v1/plans", &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (plan, json_at(doc, "plans")) {
        _cleanup_json_ json_t *ended = NULL;
        if (is_awaited(plan, arg) &&
            plan_follow(s->cli, text_of(plan, "id"), cli_text_stream(s->cli), 0, &ended, err) < 0)
            return -(int)err->code;
    }
    return 0;
}
