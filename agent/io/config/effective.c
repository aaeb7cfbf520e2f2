#include "agent/io/config/effective.h"

#include <math.h>

#include "agent/core/ha/failures.h"
#include "agent/core/leader/leader.h"
#include "agent/core/notices/forms.h"
#include "agent/core/orders/settings.h"
#include "agent/core/planning/power_pause.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/backoff.h"
#include "agent/io/config/check_values.h"
#include "agent/io/config/keys.h"
#include "agent/io/config/summary_settings.h"
#include "agent/io/integrations/notifier.h"
#include "agent/io/integrations/prometheus.h"
#include "agent/io/integrations/webhook.h"
#include "planner/core/energy.h"
#include "planner/core/model/network.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/tag_values.h"
#include "planner/core/model/write_budget.h"
#include "proto/base/names.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
#define HIDDEN "(hidden)"

enum kind {
    COMPARED,  /* should be equal on all hosts */
    PER_HOST,  /* may differ between the hosts' files */
    RECEIVERS, /* secret and compared; KEY and KEY.NAME each add one to the file's list */
    PASSWORD,  /* exists only as a cluster setting */
};

/* The keys of agent.conf that can be cluster settings. Types and limits are in config.c. */
static const struct shared {
    const char *name;
    enum kind kind;
} shared[] = {
    {"notices.to", RECEIVERS},
    {"notices.ignore", COMPARED},
    {"notices.after_s", COMPARED},
    {"notices.console", PER_HOST},
    {"notices.from", PER_HOST},
    {"notices.smtp", PER_HOST},
    {"notices.smtp_user", PER_HOST},
    {"notices.smtp_password", PASSWORD},
    {"notices.proxy", PER_HOST},
    {"notices.no_proxy", PER_HOST},
    {"report.export", RECEIVERS},
    {"limits.total", COMPARED},
    {"limits.inflow_per_host", COMPARED},
    {"limits.outflow_per_host", COMPARED},
    {"limits.moves_per_hour", COMPARED},
    {"limits.min_gain", COMPARED},
    {"limits.min_up_s", COMPARED},
    {"plans.lifetime_s", COMPARED},
    {"policies.evaluate_interval_s", COMPARED},
    {"policies.agreement", COMPARED},
    {"policies.hold_s", COMPARED},
    {"raft.wanted", PER_HOST},
    {"issuer.from", PER_HOST},
};

struct effective {
    struct config config; /* a shallow copy of the file's; changed fields point into owned */
    void **owned;
    size_t n_owned, cap_owned;
    json_t *shown, *compared;
};

static void *own(struct effective *e, void *memory)
{
    return *ARRAY_APPEND(e->owned, e->n_owned, e->cap_owned, memory);
}

static void *field_at(struct effective *e, size_t offset)
{
    return (char *)&e->config + offset;
}

static const struct shared *shared_of(const char *key)
{
    for (size_t i = 0; i < ARRAY_SIZE(shared); i++) {
        size_t n = strlen(shared[i].name);
        if (starts_with(key, shared[i].name) &&
            (key[n] == '\0' || (shared[i].kind == RECEIVERS && key[n] == '.' &&
                                key[n + 1] != '\0' && key[strspn(key, NAME_CHARACTERS)] == '\0')))
            return &shared[i];
    }
    return NULL;
}

static int set_number(struct effective *e, const struct key *k, const char *text, struct err *err)
{
    enum quantity_unit unit;
    char *end;
    double v = strtod(text, &end);
    if (config_key_unit(k, &unit)) {
        int64_t whole;
        if (quantity_parse_whole(text, unit, (int64_t)k->min, (int64_t)k->max, &whole, err) < 0)
            return err_wrap(err, "%s.%s", k->group, k->name);
        v = (double)whole;
    } else if (end == text || *end != '\0' || !(v >= k->min && v <= k->max) ||
               (k->type == KEY_INT && v > floor(v))) {
        return err_set(err, ERR_INVALID, "%s.%s: expected a %snumber from %g to %g", k->group,
                       k->name, k->type == KEY_INT ? "whole " : "", k->min, k->max);
    }
    if (k->type == KEY_INT)
        *(int *)field_at(e, k->offset) = (int)v;
    else
        *(double *)field_at(e, k->offset) = v;
    return 0;
}

static int set_voter_count(struct effective *e, const struct key *k, const char *text,
                           struct err *err)
{
    if (!consists_of(text, "01357", 1))
        return err_set(err, ERR_INVALID, "raft.wanted: must be 1, 3, 5 or 7, or 0 for automatic");
    if (e->config.raft_replace_after_s == 0 && text[0] != '0')
        return err_set(
            err, ERR_INVALID,
            "raft.wanted: the voters are fixed, because raft.replace_after_s is 0 in agent.conf");
    return set_number(e, k, text, err);
}

static void set_list(struct effective *e, const struct key *k, const char *text)
{
    _cleanup_json_ json_t *names = names_split(text, NAMES_WORDS);
    size_t n = json_array_size(names);
    char **items = own(e, xcalloc(n + 1, sizeof *items));
    for (size_t i = 0; i < n; i++)
        items[i] = own(e, xstrdup(json_string_value(json_array_get(names, i))));
    *(char ***)field_at(e, k->offset) = items;
    *(size_t *)field_at(e, k->count_offset) = n;
}

static int check_receiver(const char *key, const char *text, struct err *err)
{
    _cleanup_(receiver_done) struct receiver r = {0};
    bool is_report = starts_with(key, "report.");
    if (is_report && (!webhook_url_ok(text) || strchr(text, ' ') != NULL) &&
        !starts_with(text, "command:"))
        return err_set(err, ERR_INVALID, "%s: expected an https:// or http:// URL", key);
    if (receiver_parse(text, &r, err) < 0)
        return err_wrap(err, "%s", key);
    if (starts_with(r.address, "command:") && r.form == FORM_JSON)
        return err_set(err, ERR_DENIED,
                       "%s: a cluster setting cannot run a program on the hosts; put this receiver "
                       "into agent.conf on every host",
                       key);
    return 0;
}

/* The names of the receivers of notifications are kept in a parallel list. */
static int add_receiver(struct effective *e, const struct key *k, const char *key, const char *text,
                        struct err *err)
{
    char ***list = field_at(e, k->offset);
    size_t *n = field_at(e, k->count_offset);
    if (check_receiver(key, text, err) < 0)
        return -(int)err->code;
    size_t at = texts_index_n(*list, *n, text);
    if (at >= NOTIFIER_RECEIVERS_MAX)
        return err_set(err, ERR_LIMIT, "%s: at most %d receivers are allowed", key,
                       NOTIFIER_RECEIVERS_MAX);
    if (at == *n) {
        char **longer = own(e, xcalloc(*n + 1, sizeof *longer));
        for (size_t i = 0; i < *n; i++)
            longer[i] = (*list)[i];
        longer[(*n)++] = own(e, xstrdup(text));
        *list = longer;
    }
    if (list == &e->config.notices.to)
        e->config.notices.names[at] = own(e, xstrdup(key));
    return 0;
}

/* The SMTP user and password are checked when a mail is sent, so they can be set one by one. */
static int check_notices(const struct config *c, struct err *err)
{
    struct notifier_settings s = c->notices;
    s.smtp_user = s.smtp_password_file = (char *)"";
    return notifier_check(&s, err);
}

static int set_value(struct effective *e, const struct shared *s, const char *key, const char *text,
                     struct err *err)
{
    const struct key *k = config_key(s->name);
    if (s->kind == PASSWORD) {
        e->config.notices.smtp_password = own(e, xstrdup(text));
        return 0;
    }
    if (s->kind == RECEIVERS)
        return add_receiver(e, k, key, text, err);
    if (strcmp(key, "raft.wanted") == 0)
        return set_voter_count(e, k, text, err);
    if (k->type == KEY_INT || k->type == KEY_NUMBER)
        return set_number(e, k, text, err);
    if (strstr(text, "://") != NULL && strchr(text, '@') != NULL)
        return err_set(err, ERR_INVALID, "%s: the URL must not contain credentials; %s", key,
                       strcmp(key, "notices.proxy") == 0
                           ? "set a proxy that requires a password in agent.conf"
                           : "for mail, use notices.smtp_user and notices.smtp_password");
    if (k->type == KEY_STRINGS)
        set_list(e, k, text);
    else
        *(char **)field_at(e, k->offset) = own(e, xstrdup(text));
    return strcmp(k->group, "issuer") == 0 ? config_check_issuers(&e->config, err)
                                           : check_notices(&e->config, err);
}

/* ---- describing the result ---- */

/* A URL is cut after its server, and loses its credentials. */
static json_t *redacted(const char *text)
{
    const char *scheme_end = strstr(text, "://");
    if (scheme_end == NULL)
        return json_string(text);
    const char *server = scheme_end + 3, *end = server + strcspn(server, "/?#");
    const char *at = strrchr(server, '@');
    int prefix = (int)(server - text);
    if (at != NULL && at > end) /* possibly a password with a slash */
        return json_sprintf("%.*s" HIDDEN, prefix, text);
    if (at != NULL)
        server = at + 1;
    return json_sprintf("%.*s%.*s/" HIDDEN, prefix, text, (int)(end - server), server);
}

static void show(struct effective *e, const char *key, json_t *value, const char *source,
                 bool secret)
{
    json_array_append_new(e->shown, json_pack("{s:s, s:o, s:s, s:b}", "key", key, "value",
                                              value != NULL ? value : json_string("(not UTF-8)"),
                                              "source", source, "secret", secret));
}

static char *sorted_list(struct effective *e, const struct key *k)
{
    size_t n = *(size_t *)field_at(e, k->count_offset);
    _cleanup_(freep) char **items = xcalloc(n + 1, sizeof *items);
    struct buf text = {0};
    for (size_t i = 0; i < n; i++)
        items[i] = (*(char ***)field_at(e, k->offset))[i];
    qsort(items, n, sizeof *items, compare_texts);
    for (size_t i = 0; i < n; i++)
        buf_addf(&text, "%s%s", i > 0 ? "," : "", items[i]);
    return buf_take(&text);
}

static char *value_text(struct effective *e, const struct key *k)
{
    if (k->type == KEY_INT)
        return xasprintf("%d", *(int *)field_at(e, k->offset));
    if (k->type == KEY_NUMBER)
        return xasprintf("%g", *(double *)field_at(e, k->offset));
    return k->type == KEY_STRINGS ? sorted_list(e, k) : xstrdup(*(char **)field_at(e, k->offset));
}

/* 16 bits are enough to tell two lists apart, and too few to confirm a guessed secret. */
static json_t *count_and_checksum(size_t n, const char *noun, const char *text)
{
    uint8_t hash[HASH_SIZE];
    if (n == 0)
        return json_string("none");
    hash_domain("skein.setting/1", text, strlen(text), hash);
    return json_sprintf("%zu %s%s, checksum %02x%02x", n, noun, n == 1 ? "" : "s", hash[0],
                        hash[1]);
}

static void describe_receivers(struct effective *e, const struct shared *s,
                               const struct config *file, json_t *accepted)
{
    const struct key *k = config_key(s->name);
    size_t in_file = *(const size_t *)(const void *)((const char *)file + k->count_offset);
    size_t n = *(size_t *)field_at(e, k->count_offset);
    JSON_EACH_MEMBER (key, value, accepted)
        if (shared_of(key) == s)
            show(e, key, redacted(json_string_value(value)), "cluster", true);
    for (size_t i = 0; i < in_file; i++)
        show(e, own(e, xasprintf("%s[%zu]", s->name, i)),
             redacted((*(char ***)field_at(e, k->offset))[i]), "agent.conf", true);
    if (n == 0)
        show(e, s->name, json_string(""), "default", true);
    json_object_set_new(e->compared, s->name,
                        count_and_checksum(n, "receiver", own(e, sorted_list(e, k))));
}

static void describe(struct effective *e, const struct shared *s, const struct config *file,
                     json_t *accepted)
{
    const char *source = "default";
    if (json_object_get(accepted, s->name) != NULL)
        source = "cluster";
    else if (json_object_get(file->keys_in_file, s->name) != NULL)
        source = "agent.conf";
    if (s->kind == RECEIVERS) {
        describe_receivers(e, s, file, accepted);
        return;
    }
    if (s->kind == PASSWORD) {
        show(e, s->name, json_string(e->config.notices.smtp_password != NULL ? HIDDEN : ""), source,
             true);
        return;
    }
    const char *text = own(e, value_text(e, config_key(s->name)));
    bool has_credentials = strstr(text, "://") != NULL && strchr(text, '@') != NULL;
    show(e, s->name, has_credentials ? redacted(text) : json_string(text), source, has_credentials);
    if (s->kind == COMPARED)
        json_object_set_new(e->compared, s->name,
                            json_string(own(e, text_label(text, CODEC_NAME_MAX))));
}

/* Shows the settings of Prometheus and of sites, which their modules read from the store. */
static void describe_module_settings(struct effective *e, json_t *values, struct err *problem)
{
    JSON_EACH_MEMBER (key, value, values) {
        const char *text = json_string_value(value);
        struct err err;
        if (text == NULL || (!prometheus_is_setting(key) && !sites_is_setting(key)))
            continue;
        if ((sites_is_setting(key) ? sites_check_setting : prometheus_check_setting)(key, text,
                                                                                     &err) < 0)
            *problem = problem->code == ERR_OK ? err : *problem;
        else if (strcmp(key, PROMETHEUS_TOKEN) == 0)
            show(e, key, json_string(HIDDEN), "cluster", true);
        else if (strcmp(key, PROMETHEUS_URL) == 0 && strchr(text, '@') != NULL)
            show(e, key, redacted(text), "cluster", true);
        else
            show(e, key, json_string(text), "cluster", false);
    }
}

/* Checks only the syntax of the name, because the policy can be activated later. */
static int check_policy_name(const char *key, const char *name, struct err *err)
{
    if (name[0] != '\0' && name[strspn(name, NAME_CHARACTERS)] == '\0' &&
        strstr(name, ".lua") == NULL)
        return 0;
    return err_set(err, ERR_INVALID, "%s: must be the name of a policy; try: skein policy list",
                   key);
}

/* Settings that exist only in the replicated state and have no equivalent in agent.conf. */
static const struct {
    const char *key, *fallback;
    int (*check)(const char *key, const char *text, struct err *err);
} stored[] = {
    {LEADER_DRAIN_SETTING, "", check_policy_name},
    {BREAKER_RESET_KEY, "", breaker_validate_setting},
    {ENERGY_PAUSE_KEY, "", power_pause_validate_setting},
    {WRITE_BUDGET_KEY, WRITE_BUDGET_DEFAULT, write_budget_validate_setting},
    {STORAGE_LOCAL_KEY, "", storage_validate_setting_value}, /* unset is like none of its values */
    {STORAGE_KEEP_COPIES_KEY, "on", storage_validate_setting_value},
    {STORAGE_UNLOCKED_KEY, "refuse", storage_validate_setting_value},
    {NOTICES_PLANS_KEY, NOTICES_PLANS_DEFAULT, summary_validate_setting},
    {SUMMARY_NIGHT_KEY, "", summary_validate_setting},
    {SUMMARY_SEND_KEY, SUMMARY_SEND_DEFAULT, summary_validate_setting},
    {ENERGY_PRICE_KEY, "", summary_validate_setting},
    {ENERGY_ESTIMATE_KEY, "0", summary_validate_setting},
    {ENERGY_STANDBY_KEY, ENERGY_STANDBY_DEFAULT, summary_validate_setting},
    {NETWORK_MOVABLE_KEY, "", network_validate_movable_setting},
    {NETWORK_ON_DEMAND_KEY, "", network_validate_on_demand_setting},
    {HA_CRASH_RESTARTS_KEY, HA_CRASH_RESTARTS_DEFAULT, ha_validate_failure_setting},
    {HA_ON_PANIC_KEY, HA_ON_PANIC_DEFAULT, ha_validate_failure_setting},
};

static void describe_stored(struct effective *e, json_t *values, struct err *problem)
{
    for (size_t i = 0; i < ARRAY_SIZE(stored); i++) {
        const char *key = stored[i].key, *text = json_string_value(json_object_get(values, key));
        struct err err;
        if (text == NULL)
            show(e, key, json_string(stored[i].fallback), "default", false);
        else if (stored[i].check(key, text, &err) == 0)
            show(e, key, json_string(text), "cluster", false);
        else if (problem->code == ERR_OK)
            *problem = err;
    }
}

/* ---- the whole ---- */

static struct effective *copy_of(const struct config *file)
{
    struct effective *e = xcalloc(1, sizeof *e);
    struct notifier_settings *notices = &e->config.notices;
    e->config = *file;
    e->shown = json_array();
    e->compared = json_object();
    notices->file = &file->notices;
    notices->names = own(e, xcalloc(NOTIFIER_RECEIVERS_MAX, sizeof *notices->names));
    for (size_t i = 0; i < notices->n_to; i++)
        notices->names[i] = own(e, xasprintf("notices.to[%zu]", i));
    return e;
}

struct effective *effective_new(const struct config *file, json_t *values, struct err *problem)
{
    struct effective *e = copy_of(file);
    json_t *accepted = e->config.keys_in_cluster = json_object();
    problem->code = ERR_OK;
    JSON_EACH_MEMBER (key, value, values) {
        const struct shared *s = shared_of(key);
        struct err err;
        if (s == NULL || !json_is_string(value))
            continue;
        const struct config before = e->config;
        if (set_value(e, s, key, json_string_value(value), &err) == 0) {
            json_object_set(accepted, key, value);
            continue;
        }
        e->config = before;
        if (problem->code == ERR_OK)
            *problem = err;
    }
    /* The password in a host's file is sent only to the server that the same file names. */
    if (strcmp(e->config.notices.smtp, file->notices.smtp) != 0)
        e->config.notices.smtp_password_file = (char *)"";
    for (size_t i = 0; i < ARRAY_SIZE(shared); i++)
        describe(e, &shared[i], file, accepted);
    describe_module_settings(e, values, problem);
    describe_stored(e, values, problem);
    _cleanup_(freep) char *params = json_dumps(file->policies_params, JSON_SORT_KEYS);
    json_object_set_new(e->compared, "policies.params",
                        count_and_checksum(json_array_size(file->policies_params), "group",
                                           params != NULL ? params : ""));
    return e;
}

void effective_free(struct effective *e)
{
    if (e == NULL)
        return;
    for (size_t i = 0; i < e->n_owned; i++)
        free(e->owned[i]);
    free(e->owned);
    json_decref(e->config.keys_in_cluster);
    json_decref(e->shown);
    json_decref(e->compared);
    free(e);
}

const struct config *effective_config(const struct effective *e)
{
    return &e->config;
}

json_t *effective_shown(const struct effective *e)
{
    return e->shown;
}

json_t *effective_compared(const struct effective *e)
{
    return e->compared;
}

static int check_key(const char *key, struct err *err)
{
    const char *names[ARRAY_SIZE(shared) + ARRAY_SIZE(stored) + 1] = {NULL};
    for (size_t i = 0; i < ARRAY_SIZE(stored); i++) {
        if (strcmp(key, stored[i].key) == 0)
            return 0;
        names[i] = stored[i].key;
    }
    if (shared_of(key) != NULL || starts_with(key, SETTINGS_TAG_PREFIX)) /* checked separately */
        return 0;
    if (sites_is_setting(key))
        return sites_check_setting(key, NULL, err);
    if (prometheus_is_setting(key))
        return prometheus_check_setting(key, NULL, err);
    if (config_key(key) != NULL || strchr(key, '[') != NULL)
        return err_set(err, ERR_INVALID,
                       "%.*s is not a cluster setting; change it in each host's agent.conf "
                       "(/etc/skein/agent.conf by default), then restart the agents",
                       (int)strspn(key, NAME_CHARACTERS "[]"), key);
    for (size_t i = 0; i < ARRAY_SIZE(shared); i++)
        names[i + ARRAY_SIZE(stored)] = shared[i].name;
    const char *near = nearest_word(key, names);
    /* What follows the name could be a secret in the wrong place. */
    return err_set(err, ERR_NOT_FOUND, "there is no setting \"%.*s%s\"; %s%s%s",
                   (int)strspn(key, NAME_CHARACTERS), key,
                   key[strspn(key, NAME_CHARACTERS)] != '\0' ? "..." : "",
                   near != NULL ? "did you mean " : "for a list, run: skein config show",
                   near != NULL ? near : "", near != NULL ? "?" : "");
}

/* These checks apply only to new values, so a stored value keeps its effect. */
static int check_new_value(const char *key, const json_t *value, struct err *err)
{
    const char *text = json_string_value(value);
    struct tag_key tag;
    if (json_is_null(value))
        return 0;
    if (text == NULL || !codec_text_ok(text, SETTINGS_VALUE_MAX))
        return err_set(err, ERR_INVALID,
                       "%s: the value must be one line of text with at most %d bytes", key,
                       SETTINGS_VALUE_MAX);
    if (tag_setting_parse(key, &tag))
        return tag_value_check(tag.kind, tag.key, text, err);
    if (sites_is_setting(key) && ends_with(key, ".hosts") && host_patterns_check(text, err) < 0)
        return err_wrap(err, "%s", key);
    return 0;
}

int effective_check(const struct config *file, json_t *changes, struct err *err)
{
    JSON_EACH_MEMBER (key, value, changes)
        if (check_key(key, err) < 0 || check_new_value(key, value, err) < 0)
            return -(int)err->code;
    effective_free(effective_new(file, changes, err));
    return -(int)err->code;
}
