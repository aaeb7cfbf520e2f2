#include "agent/io/integrations/hooks.h"

#include <jansson.h>
#include <string.h>

#include "agent/io/base/command_run.h"
#include "agent/io/integrations/webhook.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define REASON_MAX 200

/* One line that logs and terminals may have. */
static void tidy(char *text)
{
    text[strcspn(text, "\r\n")] = '\0';
    for (char *c = text; *c != '\0'; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f)
            *c = '?';
    /* Cut within a character, it loses that one; what is no UTF-8 at all says nothing. */
    size_t len = strlen(text), cut = 0;
    json_t *valid = json_string(text);
    while (valid == NULL && cut < MIN(len, (size_t)3))
        valid = json_stringn(text, len - ++cut);
    text[valid != NULL ? len - cut : 0] = '\0';
    json_decref(valid);
}

static int verdict(int answer, const char *rule, const char *reason, struct err *err)
{
    const char *colon = reason[0] != '\0' ? ": " : "";
    if (answer == 0)
        return 0;
    if (answer == 1)
        return err_set(err, ERR_DENIED, "approval rule %s: the hook denied the action%s%s", rule,
                       colon, reason);
    if (answer == 2)
        return err_set(err, ERR_UNAVAILABLE, "approval rule %s: the hook asked to wait%s%s", rule,
                       colon, reason);
    return err_set(err, ERR_UNAVAILABLE, "approval rule %s: the hook failed%s%s", rule, colon,
                   reason);
}

/* ---- programs ---- */

static int ask_program(const char *directory, const char *hook, const char *rule, msec patience,
                       const char *question, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, hook);
    const char *const argv[] = {path, NULL};
    char said[REASON_MAX];
    int status = 0;
    struct err why = {0};
    if (command_check_owner(directory, &why) < 0 || command_check_owner(path, &why) < 0 ||
        command_run(argv, question, patience, said, sizeof said, &status, &why) < 0)
        return verdict(3, rule, why.msg, err);
    tidy(said);
    return verdict(status, rule, said, err);
}

/* ---- URLs ---- */

static int ask_url(const char *url, const char *rule, msec patience, const char *question,
                   struct err *err)
{
    static const char *const words[] = {"allow", "deny", "wait"};
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_json_ json_t *answer = NULL;
    struct err why = {0};
    if (webhook_ask(NULL, url, question, (long)patience, &text, &why) < 0 ||
        canon_parse(text.data != NULL ? text.data : "", text.len, url, &answer, &why) < 0)
        return verdict(3, rule, why.msg, err);
    _cleanup_(freep) char *reason = xasprintf("%.*s", REASON_MAX - 1, text_of(answer, "reason"));
    int n = (int)texts_index_n(words, ARRAY_SIZE(words), text_of(answer, "verdict"));
    tidy(reason);
    return verdict(n, rule, n < 3 ? reason : "the response contains no verdict", err);
}

/* ---- both ---- */

static int ask(const char *directory, const json_t *one, struct err *err)
{
    const json_t *question = json_object_get(one, "question");
    const char *hook = json_string_value(json_object_get(one, "hook"));
    const char *rule = json_string_value(json_object_get(question, "rule"));
    msec patience = json_integer_value(json_object_get(one, "seconds")) * 1000;
    _cleanup_(freep) char *text = json_dumps(question, JSON_COMPACT | JSON_SORT_KEYS);
    if (hook == NULL || rule == NULL || text == NULL)
        return err_set(err, ERR_INTERNAL, "the request to an approval hook is incomplete");
    return webhook_url_ok(hook) ? ask_url(hook, rule, patience, text, err)
                                : ask_program(directory, hook, rule, patience, text, err);
}

int hooks_ask(const char *directory, const char *questions, struct err *err)
{
    _cleanup_json_ json_t *list = json_loads(questions, 0, NULL);
    int rc = 0;
    JSON_EACH (one, list)
        if (rc == 0)
            rc = ask(directory, one, err);
    return list != NULL ? rc : err_set(err, ERR_INTERNAL, "the hook requests are not valid JSON");
}
