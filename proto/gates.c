#include "proto/gates.h"

#include <stdio.h>

#include "proto/base/pattern.h"
#include "proto/base/suggest.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define APPROVALS_DEFAULT 1
#define OVERRUN_MINUTES_MAX 1440
#define SECONDS_MAX (7 * 86400)
#define HOOK_SECONDS_DEFAULT 5

static const char *const known[] = {
    "name",           "classes", "hosts",           "tags",   "host_tags",
    "min_actions",    "asked",   "approvers",       "people", "orders",
    "ticket",         "windows", "overrun_minutes", "canary", "soak_seconds",
    "notice_seconds", "hook",    "hook_seconds",    NULL};

static int check_members(const json_t *o, struct err *err)
{
    JSON_EACH_MEMBER (key, value, o)
        if (!texts_contain(known, key))
            return err_set(err, ERR_INVALID, "\"%.40s\" is unknown%s", key,
                           SUGGEST(key, known, ""));
    return 0;
}

static int read_text(const json_t *o, const char *key, char **ret, struct err *err)
{
    const json_t *v = json_object_get(o, key);
    const char *text = json_string_value(v);
    if (v == NULL)
        return 0;
    if (text == NULL || text[0] == '\0' || strlen(text) > GATES_TEXT_MAX)
        return err_set(err, ERR_INVALID, "\"%s\" must be a string of 1 to %d bytes", key,
                       GATES_TEXT_MAX);
    for (const char *c = text; *c != '\0'; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f)
            return err_set(err, ERR_INVALID, "\"%s\" contains a control character", key);
    *ret = xstrdup(text);
    return 0;
}

static int read_number(const json_t *o, const char *key, int64_t least, int64_t max, int64_t absent,
                       int64_t *ret, struct err *err)
{
    const json_t *v = json_object_get(o, key);
    *ret = absent;
    if (v == NULL)
        return 0;
    if (!json_is_integer(v) || json_integer_value(v) < least || json_integer_value(v) > max)
        return err_set(err, ERR_INVALID, "\"%s\" is not a whole number from %lld to %lld", key,
                       (long long)least, (long long)max);
    *ret = json_integer_value(v);
    return 0;
}

static int read_list(const json_t *o, const char *key, size_t max, char ***ret, struct err *err)
{
    const json_t *list = json_object_get(o, key);
    size_t n = json_array_size(list);
    if (list == NULL)
        return 0;
    if (n < 1 || n > max) /* an empty one would match everything, or nothing: say what you mean */
        return err_set(err, ERR_INVALID, "\"%s\" must be a list of 1 to %zu names", key, max);
    char **texts = xcalloc(n + 1, sizeof *texts);
    *ret = texts;
    for (size_t i = 0; i < n; i++) {
        const char *text = json_string_value(json_array_get(list, i));
        if (text == NULL || text[0] == '\0' || strlen(text) > GATES_TEXT_MAX)
            return err_set(err, ERR_INVALID, "\"%s\"[%zu] is not a valid name", key, i);
        texts[i] = xstrdup(text);
    }
    return 0;
}

static int read_tags(const json_t *o, const char *member, struct gate_tag **ret, size_t *ret_n,
                     struct err *err)
{
    json_t *tags = json_object_get(o, member);
    if (tags == NULL)
        return 0;
    if (!json_is_object(tags) || json_object_size(tags) < 1 ||
        json_object_size(tags) > GATES_LIST_MAX)
        return err_set(err, ERR_INVALID, "\"%s\" is not an object with 1 to %d members", member,
                       GATES_LIST_MAX);
    *ret = xcalloc(json_object_size(tags), sizeof **ret);
    JSON_EACH_MEMBER (key, value, tags) {
        if (!json_is_string(value))
            return err_set(err, ERR_INVALID, "\"%s\".\"%.40s\" must be a string", member, key);
        (*ret)[(*ret_n)++] = (struct gate_tag){xstrdup(key), xstrdup(json_string_value(value))};
    }
    return 0;
}

static int read_windows(const json_t *o, struct gate_rule *r, struct err *err)
{
    char **texts = NULL;
    int64_t overrun = 0;
    int rc = read_list(o, "windows", GATES_WINDOWS_MAX, &texts, err);
    for (size_t i = 0; texts != NULL && texts[i] != NULL; i++) {
        if (rc == 0)
            rc = window_parse(texts[i], &r->windows[r->n_windows++], err);
        free(texts[i]);
    }
    free(texts);
    if (rc == 0)
        rc = read_number(o, "overrun_minutes", 0, OVERRUN_MINUTES_MAX, 0, &overrun, err);
    if (rc < 0)
        return rc;
    r->overrun = overrun * 60000;
    if (r->overrun > 0 && r->n_windows == 0)
        return err_set(err, ERR_INVALID, "\"overrun_minutes\" without \"windows\"");
    return 0;
}

static int read_ticket(const json_t *o, struct gate_rule *r, struct err *err)
{
    if (read_text(o, "ticket", &r->ticket, err) < 0)
        return -(int)err->code;
    if (r->ticket == NULL)
        return 0;
    if (pattern_read(r->ticket, &r->ticket_regex, err) == 0)
        return 0;
    free(TAKE_PTR(r->ticket)); /* there is nothing to free of the expression */
    return err_wrap(err, "\"ticket\"");
}

static int read_approvals(const json_t *o, struct gate_rule *r, struct err *err)
{
    const json_t *orders = json_object_get(o, "orders");
    int64_t approvers;
    if (read_number(o, "approvers", 1, GATES_APPROVERS_MAX, APPROVALS_DEFAULT, &approvers, err) <
            0 ||
        read_list(o, "people", GATES_LIST_MAX, &r->people, err) < 0 || read_ticket(o, r, err) < 0)
        return -(int)err->code;
    r->approvers = (unsigned)approvers;
    size_t n = 0;
    while (r->people != NULL && r->people[n] != NULL)
        n++;
    if (n > 0 && n < r->approvers)
        return err_set(err, ERR_INVALID, "\"approvers\" is %u, but \"people\" lists only %zu",
                       r->approvers, n);
    if (orders != NULL && !json_is_boolean(orders))
        return err_set(err, ERR_INVALID, "\"orders\" must be true or false");
    bool asks = json_object_get(o, "approvers") != NULL || n > 0 || r->ticket != NULL;
    r->orders = orders != NULL ? json_is_true(orders) : !asks;
    return 0;
}

static int read_canary(const json_t *o, struct gate_rule *r, struct err *err)
{
    int64_t canary, soak;
    if (read_number(o, "canary", 1, 1000, 0, &canary, err) < 0 ||
        read_number(o, "soak_seconds", 0, SECONDS_MAX, 0, &soak, err) < 0)
        return -(int)err->code;
    r->canary = (unsigned)canary;
    r->soak = soak * 1000;
    if (r->soak > 0 && r->canary == 0)
        return err_set(err, ERR_INVALID, "\"soak_seconds\" without \"canary\"");
    return 0;
}

/* A program's name, never a path: what runs on hosts, their own root put there. */
static bool hook_ok(const char *hook)
{
    if (strncmp(hook, "https://", 8) == 0 || strncmp(hook, "http://", 7) == 0)
        return true;
    return hook[0] != '.' && hook[strspn(hook, NAME_CHARACTERS)] == '\0';
}

static int read_hook(const json_t *o, struct gate_rule *r, struct err *err)
{
    int64_t notice, patience;
    if (read_text(o, "hook", &r->hook, err) < 0 ||
        read_number(o, "notice_seconds", 1, SECONDS_MAX, 0, &notice, err) < 0 ||
        read_number(o, "hook_seconds", 1, GATES_HOOK_SECONDS_MAX, HOOK_SECONDS_DEFAULT, &patience,
                    err) < 0)
        return -(int)err->code;
    if (r->hook != NULL && !hook_ok(r->hook))
        return err_set(err, ERR_INVALID,
                       "\"hook\" must be the name of a program, or an http or https URL");
    if (r->hook == NULL && json_object_get(o, "hook_seconds") != NULL)
        return err_set(err, ERR_INVALID, "\"hook_seconds\" without \"hook\"");
    r->notice = notice * 1000;
    r->hook_patience = patience * 1000;
    return 0;
}

static int read_rule(const json_t *o, struct gate_rule *r, struct err *err)
{
    int64_t min_actions;
    if (!json_is_object(o))
        return err_set(err, ERR_INVALID, "not an object");
    if (check_members(o, err) < 0 || read_text(o, "name", &r->name, err) < 0)
        return -(int)err->code;
    if (r->name == NULL)
        return err_set(err, ERR_INVALID, "\"name\" is missing");
    if (read_list(o, "classes", GATES_LIST_MAX, &r->classes, err) < 0 ||
        read_list(o, "hosts", GATES_LIST_MAX, &r->hosts, err) < 0 ||
        read_tags(o, "tags", &r->tags, &r->n_tags, err) < 0 ||
        read_tags(o, "host_tags", &r->host_tags, &r->n_host_tags, err) < 0 ||
        read_number(o, "min_actions", 1, 1000, 0, &min_actions, err) < 0 ||
        read_approvals(o, r, err) < 0 || read_windows(o, r, err) < 0 ||
        read_canary(o, r, err) < 0 || read_hook(o, r, err) < 0)
        return -(int)err->code;
    r->min_actions = (unsigned)min_actions;
    const json_t *asked = json_object_get(o, "asked");
    if (asked != NULL && !json_is_boolean(asked))
        return err_set(err, ERR_INVALID, "\"asked\" must be true or false");
    r->asked = json_is_true(asked);
    return 0;
}

int gate_rules_read(const json_t *list, struct gate_rules **ret, struct err *err)
{
    _cleanup_(gate_rules_freep) struct gate_rules *rules = xcalloc(1, sizeof *rules);
    size_t n = json_array_size(list);
    if (list != NULL && (!json_is_array(list) || n > GATES_MAX))
        return err_set(err, ERR_INVALID, "gates: expected a list of at most %d approval rules",
                       GATES_MAX);
    rules->rules = xcalloc(n, sizeof *rules->rules);
    for (size_t i = 0; i < n; i++) {
        const json_t *o = json_array_get(list, i);
        const char *name = json_string_value(json_object_get(o, "name"));
        rules->n++;
        if (read_rule(o, &rules->rules[i], err) < 0)
            return err_wrap(err, "gates: rule %zu (%.64s)", i + 1, name != NULL ? name : "no name");
        rules->one_person =
            rules->one_person || (rules->rules[i].asked && json_object_size(o) == 2 &&
                                  strcmp(name, GATES_ONE_PERSON) == 0);
        if (FIND_BY_TEXT(rules->rules, i, name, name) != NULL)
            return err_set(err, ERR_INVALID, "gates: two approval rules are named %s", name);
    }
    *ret = TAKE_PTR(rules);
    return 0;
}

static void free_list(char **list)
{
    for (size_t i = 0; list != NULL && list[i] != NULL; i++)
        free(list[i]);
    free(list);
}

static void free_tags(struct gate_tag *tags, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        free(tags[i].key);
        free(tags[i].value);
    }
    free(tags);
}

void gate_rules_free(struct gate_rules *rules)
{
    if (rules == NULL)
        return;
    for (size_t i = 0; i < rules->n; i++) {
        struct gate_rule *r = &rules->rules[i];
        free_list(r->classes);
        free_list(r->hosts);
        free_list(r->people);
        free_tags(r->tags, r->n_tags);
        free_tags(r->host_tags, r->n_host_tags);
        if (r->ticket != NULL)
            regfree(&r->ticket_regex);
        free(r->ticket);
        free(r->hook);
        free(r->name);
    }
    free(rules->rules);
    free(rules);
}

static bool is_in(char *const *list, const char *word)
{
    return list == NULL || texts_contain((const char *const *)list, word);
}

bool gate_rule_names_class(const struct gate_rule *rule, const char *class)
{
    return is_in(rule->classes, class);
}

bool gate_rule_names_person(const struct gate_rule *rule, const char *person)
{
    return is_in(rule->people, person);
}

bool gate_pattern_matches(const char *pattern, const char *host)
{
    size_t len = strlen(pattern);
    bool prefix = pattern[len - 1] == '*';
    return prefix ? strncmp(pattern, host, len - 1) == 0 : strcmp(pattern, host) == 0;
}

bool gate_rule_names_host(const struct gate_rule *rule, const char *host)
{
    for (size_t i = 0; rule->hosts != NULL && rule->hosts[i] != NULL; i++)
        if (gate_pattern_matches(rule->hosts[i], host))
            return true;
    return rule->hosts == NULL;
}

static bool has_outer_space(const char *text)
{
    _cleanup_(freep) char *copy = text_trim(xstrdup(text));
    return strcmp(copy, text) != 0;
}

static int lint_tags(const struct gate_rule *r, const struct gate_tag *tags, size_t n,
                     struct err *err)
{
    for (size_t i = 0; i < n; i++)
        if (has_outer_space(tags[i].key) || has_outer_space(tags[i].value))
            return err_set(
                err, ERR_INVALID,
                "approval rule %s: the tag \"%s\": \"%s\" begins or ends with a space, so "
                "it would match nothing; remove the space",
                r->name, tags[i].key, tags[i].value);
    return 0;
}

int gate_rules_lint(const struct gate_rules *rules, struct err *err)
{
    for (const struct gate_rule *r = rules->rules; r < rules->rules + rules->n; r++) {
        for (size_t i = 0; r->hosts != NULL && r->hosts[i] != NULL; i++) {
            const char *rest = r->hosts[i] + strspn(r->hosts[i], NAME_CHARACTERS);
            if (rest[0] != '\0' && strcmp(rest, "*") != 0)
                return err_set(err, ERR_INVALID,
                               "approval rule %s: \"%s\" cannot match a host name; list each host "
                               "as a string of its own, and use * only at the end",
                               r->name, r->hosts[i]);
        }
        if (r->ticket != NULL &&
            (strstr(r->ticket, "\\d") != NULL || strstr(r->ticket, "\\D") != NULL))
            return err_set(err, ERR_INVALID,
                           "approval rule %s: the ticket pattern is a POSIX regular expression, "
                           "which has no \\d; write [0-9]",
                           r->name);
        if (lint_tags(r, r->tags, r->n_tags, err) < 0 ||
            lint_tags(r, r->host_tags, r->n_host_tags, err) < 0)
            return -ERR_INVALID;
    }
    return 0;
}

bool gate_rule_takes_ticket(const struct gate_rule *rule, const char *ticket)
{
    if (rule->ticket == NULL)
        return true;
    return ticket[0] != '\0' && pattern_fits(&rule->ticket_regex, ticket);
}

bool gate_rule_open(const struct gate_rule *rule, bool begun, msec wall)
{
    msec since = begun ? rule->overrun : 0;
    for (msec ago = 0; ago <= since; ago += 60000) /* windows begin and end with minutes */
        if (window_open(rule->windows, rule->n_windows, sat_sub(wall, ago)))
            return true;
    return false;
}
