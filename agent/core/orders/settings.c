#include "agent/core/orders/settings.h"

#include "agent/core/base/messages.h"
#include "agent/core/orders/key_roles.h"
#include "agent/core/orders/settings_index.h"
#include "agent/core/orders/settings_log.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"
#include "proto/json_read.h"

#define ALL_KEYS_MAX (SETTINGS_KEYS_MAX + SETTINGS_TAGS_MAX)

struct settings {
    Skein__Settings *message; /* owned; the oldest command comes first */
    json_t *values;           /* owned; key to text, without the tags */
    struct settings_index index;
    struct settings_log log;
    struct settings_usage usage;
};

struct settings *settings_new(void)
{
    struct settings *s = xcalloc(1, sizeof *s);
    s->message = codec_new_message(&skein__settings__descriptor);
    CODEC_SET(s->message, changed_ms, 0);
    s->values = json_object();
    return s;
}

void settings_free(struct settings *s)
{
    if (s == NULL)
        return;
    skein__settings__free_unpacked(s->message, NULL);
    json_decref(s->values);
    settings_index_done(&s->index);
    settings_log_done(&s->log);
    free(s);
}

/* ---- reading ---- */

json_t *settings_values(const struct settings *s)
{
    return s != NULL ? s->values : NULL;
}

static const struct settings_entry *find_entry(const struct settings *s, const char *key)
{
    return s != NULL && key != NULL ? settings_index_find(&s->index, key) : NULL;
}

const char *settings_get(const struct settings *s, const char *key)
{
    const struct settings_entry *entry = find_entry(s, key);
    return entry != NULL ? entry->value->setting : NULL;
}

static const Skein__SettingsCommand *command_of(const struct settings *s, const char *key)
{
    const struct settings_entry *entry = find_entry(s, key);
    return entry != NULL ? entry->command : NULL;
}

const Skein__Vote *settings_vote(const struct settings *s, const char *key)
{
    const Skein__SettingsCommand *c = command_of(s, key);
    return c != NULL ? c->vote : NULL;
}

msec settings_changed_at(const struct settings *s)
{
    return s != NULL ? (msec)s->message->changed_ms : 0;
}

const Skein__Settings *settings_message(const struct settings *s)
{
    return s->message;
}

struct settings_usage settings_get_usage(const struct settings *s)
{
    return s != NULL ? s->usage : (struct settings_usage){0};
}

size_t settings_count(const struct settings *s)
{
    return s != NULL ? s->usage.settings + s->usage.tags : 0;
}

size_t settings_list_prefix(const struct settings *s, const char *prefix,
                            const struct settings_entry **ret)
{
    *ret = NULL;
    return s != NULL ? settings_index_range(&s->index, prefix, ret) : 0;
}

size_t settings_list_bucket(const struct settings *s, size_t bucket,
                            const struct settings_entry **ret)
{
    *ret = s != NULL ? s->index.buckets[bucket].entries : NULL;
    return s != NULL ? s->index.buckets[bucket].n : 0;
}

/* ---- changing ---- */

static bool is_tag_key(const char *key)
{
    return starts_with(key, SETTINGS_TAG_PREFIX);
}

static void adjust(size_t *total, size_t amount, int sign)
{
    *total = sign > 0 ? *total + amount : *total - amount;
}

/* A command counts as a tag or as a setting according to the first value that it still has. */
static void count_command(struct settings_usage *usage, const Skein__SettingsCommand *c, int sign)
{
    adjust(&usage->envelope_bytes, c->vote->envelope.len, sign);
    if (is_tag_key(c->values[0]->key))
        adjust(&usage->tag_bytes, skein__vote__get_packed_size(c->vote), sign);
    else
        adjust(&usage->setting_bytes, c->vote->envelope.len, sign);
}

static void count_value(struct settings_usage *usage, const Skein__Setting *v, int sign)
{
    if (!is_tag_key(v->key)) {
        adjust(&usage->settings, 1, sign);
        return;
    }
    adjust(&usage->tags, 1, sign);
    adjust(&usage->tag_bytes, strlen(v->key) + strlen(v->setting), sign);
}

/* Adds a command without values. */
static Skein__SettingsCommand *add_command(Skein__Settings *m, const Skein__Vote *vote)
{
    Skein__SettingsCommand *c = codec_new_message(&skein__settings_command__descriptor);
    c->vote = CODEC_COPY(vote);
    ARRAY_PUSH(m->commands, m->n_commands, c);
    return c;
}

static void add_value(struct settings *s, Skein__SettingsCommand *c, const char *key,
                      const char *text)
{
    Skein__Setting *v = codec_new_message(&skein__setting__descriptor);
    v->key = xstrdup(key);
    v->setting = xstrdup(text);
    ARRAY_PUSH(c->values, c->n_values, v);
    settings_index_add(&s->index, (struct settings_entry){v, c});
    count_value(&s->usage, v, 1);
    if (c->n_values == 1)
        count_command(&s->usage, c, 1);
    if (!is_tag_key(key))
        json_object_set_new(s->values, key, json_string(text));
}

/* Logs a change of the key. Removes its value, if any, and a command that is left without one. */
static void remove_key(struct settings *s, const char *key)
{
    const struct settings_entry *found = find_entry(s, key);
    settings_log_add(&s->log, key);
    if (found == NULL)
        return;
    Skein__SettingsCommand *c = found->command;
    size_t at = 0;
    while (c->values[at] != found->value)
        at++;
    count_value(&s->usage, found->value, -1);
    count_command(&s->usage, c, -1);
    settings_index_remove(&s->index, key);
    json_object_del(s->values, key);
    messages_remove(c->values, &c->n_values, at);
    if (c->n_values > 0) {
        count_command(&s->usage, c, 1);
        return;
    }
    at = 0;
    while (s->message->commands[at] != c)
        at++;
    messages_remove(s->message->commands, &s->message->n_commands, at);
}

/* ---- revoked orders ---- */

static uint64_t digest_prefix(const char *digest)
{
    char digits[17] = "";
    memcpy(digits, digest, strnlen(digest, sizeof digits - 1));
    return strtoull(digits, NULL, 16);
}

/* The position of the prefix in the sorted list, or the one that it would have. */
static size_t revoked_position(const Skein__Settings *m, uint64_t prefix)
{
    return LOWER_BOUND(i, m->n_revoked, m->revoked[i] < prefix);
}

static void add_revoked(Skein__Settings *m, uint64_t prefix)
{
    size_t at = revoked_position(m, prefix);
    if ((at < m->n_revoked && m->revoked[at] == prefix) || m->n_revoked == SETTINGS_REVOKED_MAX)
        return;
    m->revoked = xrealloc(m->revoked, m->n_revoked + 1, sizeof *m->revoked);
    memmove(&m->revoked[at + 1], &m->revoked[at], (m->n_revoked++ - at) * sizeof *m->revoked);
    m->revoked[at] = prefix;
}

static void touch(struct settings *s, msec at)
{
    s->message->changed_ms = (uint64_t)MAX(at, settings_changed_at(s) + 1);
}

void settings_revoke(struct settings *s, const char *digest, msec at)
{
    settings_log_begin(&s->log, settings_changed_at(s));
    add_revoked(s->message, digest_prefix(digest));
    touch(s, at);
}

bool settings_has_revocations(const struct settings *s)
{
    return s != NULL && s->message->n_revoked > 0;
}

bool settings_is_revoked(const struct settings *s, const char *digest)
{
    if (s == NULL)
        return false;
    uint64_t prefix = digest_prefix(digest);
    size_t at = revoked_position(s->message, prefix);
    return at < s->message->n_revoked && s->message->revoked[at] == prefix;
}

/* Gives s the values of fresh, and adds the revocations of m, which may be NULL. */
static void replace(struct settings *s, struct settings *fresh, const Skein__Settings *m)
{
    struct settings old = *s;
    *s = *fresh;
    *fresh = old;
    s->message->revoked = TAKE_PTR(old.message->revoked);
    s->message->n_revoked = old.message->n_revoked;
    old.message->n_revoked = 0;
    for (size_t i = 0; m != NULL && i < m->n_revoked; i++)
        add_revoked(s->message, m->revoked[i]);
}

/* ---- commands ---- */

json_t *settings_command_values(const struct trust_command *c)
{
    return json_object_get(c->command, "values");
}

#define SETTING_ROW(key) key,
static const char *const operator_settings[] = {OPERATOR_SETTINGS(SETTING_ROW) NULL};

static int check_value(const struct trust_command *c, const char *key, const json_t *value,
                       struct err *err)
{
    bool is_tag = is_tag_key(key);
    if (key[0] == '\0' || !codec_text_ok(key, SETTINGS_KEY_MAX))
        return err_set(err, ERR_INVALID,
                       "command: a key must have 1 to %d bytes and no control characters",
                       SETTINGS_KEY_MAX);
    if (!json_is_null(value) &&
        (!json_is_string(value) || !codec_text_ok(json_string_value(value), SETTINGS_VALUE_MAX)))
        return err_set(err, ERR_INVALID,
                       "%s: the value must be one line of text with at most %d bytes", key,
                       SETTINGS_VALUE_MAX);
    if (texts_contain(operator_settings, key) && (c->roles & TRUST_OPERATOR) != 0)
        return 0;
    if ((c->roles & (is_tag ? TRUST_OPERATOR | TRUST_ADMIN : TRUST_ADMIN)) == 0)
        return err_set(err, ERR_DENIED, "%s has no role that may change %s; this requires the %s",
                       c->person, is_tag ? "tags" : "cluster settings",
                       is_tag ? "operator or admin role" : "admin role");
    return 0;
}

int settings_check(const struct trust_command *c, struct err *err)
{
    json_t *values = settings_command_values(c);
    char reason[COMMAND_REASON_MAX];
    if (strcmp(command_type(c), SETTINGS_VERB) != 0)
        return err_set(err, ERR_INVALID, "command: the type is not \"" SETTINGS_VERB "\"");
    /* ERR_DENIED is ignored here, because the per-key check below names the required role. */
    int rc = command_validate(c, FAMILY_SETTINGS, reason, err);
    if (rc < 0 && rc != -ERR_DENIED)
        return rc;
    if (json_object_size(values) == 0)
        return err_set(err, ERR_INVALID, "command: \"values\" must be an object with a key");
    JSON_EACH_MEMBER (key, value, values)
        if (check_value(c, key, value, err) < 0)
            return -(int)err->code;
    return MIN(rc, 0);
}

/* How many keys a command sets, and how many the store has afterwards. */
struct key_counts {
    size_t set, after;
};

static struct key_counts count_keys(const struct settings *s, const json_t *values, bool of_tags)
{
    struct key_counts n = {.after = of_tags ? s->usage.tags : s->usage.settings};
    JSON_EACH_MEMBER (key, value, values) {
        if (is_tag_key(key) != of_tags)
            continue;
        n.after -= settings_get(s, key) != NULL;
        n.set += json_is_string(value);
    }
    n.after += n.set;
    return n;
}

int settings_check_shared_limits(const struct settings *s, const struct trust_command *c,
                                 size_t envelope_len, struct err *err)
{
    struct key_counts tags = count_keys(s, settings_command_values(c), true);
    struct key_counts others = count_keys(s, settings_command_values(c), false);
    if (tags.set + others.set > 0 && (tags.after + others.after > SETTINGS_KEYS_MAX ||
                                      s->usage.envelope_bytes + envelope_len > SETTINGS_BYTES_MAX))
        return err_set(
            err, ERR_LIMIT,
            "the cluster stores at most %d settings and tags, with %u MiB of signatures, until all "
            "agents run version 0.5.0 or later; upgrade the agents, or remove some tags",
            SETTINGS_KEYS_MAX, SETTINGS_BYTES_MAX >> 20);
    return 0;
}

/* A command that only removes keys is always within the limits. */
static int check_limits(const struct settings *s, json_t *values, size_t envelope_len,
                        struct err *err)
{
    struct key_counts tags = count_keys(s, values, true), others = count_keys(s, values, false);
    if (others.set > 0 && (others.after > SETTINGS_KEYS_MAX ||
                           s->usage.setting_bytes + envelope_len > SETTINGS_BYTES_MAX))
        return err_set(
            err, ERR_LIMIT,
            "the cluster stores at most %d settings, with %u MiB of signatures; remove some first",
            SETTINGS_KEYS_MAX, SETTINGS_BYTES_MAX >> 20);
    if (tags.set > 0 && (tags.after > SETTINGS_TAGS_MAX ||
                         s->usage.tag_bytes + envelope_len > SETTINGS_TAG_BYTES_MAX))
        return err_set(err, ERR_LIMIT,
                       "the cluster stores at most %d tags, in %u MiB with their signatures; to "
                       "remove the tags of deleted VMs, run: skein vm tag --prune",
                       SETTINGS_TAGS_MAX, SETTINGS_TAG_BYTES_MAX >> 20);
    return 0;
}

int settings_apply(struct settings *s, const struct trust_command *c,
                   const ProtobufCBinaryData *envelope, msec at, struct err *err)
{
    json_t *values = settings_command_values(c);
    const char *reason = json_string_value(json_object_get(c->command, "reason"));
    if (settings_check(c, err) < 0 || check_limits(s, values, envelope->len, err) < 0)
        return -(int)err->code;
    const struct command_by by = {c->person, c->key, or_empty(reason), c->roles, c->expires_at};
    const Skein__Vote vote = command_vote(SETTINGS_VERB, &by, envelope, at);
    Skein__SettingsCommand *added = NULL;
    settings_log_begin(&s->log, settings_changed_at(s));
    JSON_EACH_MEMBER (key, value, values) {
        remove_key(s, key);
        if (json_is_null(value))
            continue;
        if (added == NULL)
            added = add_command(s->message, &vote);
        add_value(s, added, key, json_string_value(value));
    }
    touch(s, at);
    return 0;
}

/* ---- copies ---- */

json_t *settings_changed_keys(const struct settings *s, msec since)
{
    return settings_log_keys_since(&s->log, since);
}

Skein__Settings *settings_changes(const struct settings *s, msec since)
{
    _cleanup_(json_decrefp) json_t *keys = settings_changed_keys(s, since);
    if (keys == NULL)
        return NULL;
    Skein__Settings without_values = *s->message;
    without_values.n_commands = 0;
    Skein__Settings *m = CODEC_COPY(&without_values);
    CODEC_SET(m, since_ms, (uint64_t)since);
    const Skein__SettingsCommand *original = NULL;
    Skein__SettingsCommand *copy = NULL;
    JSON_EACH_MEMBER (key, unused, keys) {
        const struct settings_entry *entry = find_entry(s, key);
        if (entry == NULL) {
            ARRAY_PUSH(m->removed, m->n_removed, xstrdup(key));
            continue;
        }
        if (copy == NULL || entry->command != original)
            copy = add_command(m, entry->command->vote);
        original = entry->command;
        ARRAY_PUSH(copy->values, copy->n_values, CODEC_COPY(entry->value));
    }
    return m;
}

static bool is_complete(const Skein__SettingsCommand *c)
{
    const Skein__Vote *v = c->vote;
    for (size_t i = 0; i < c->n_values; i++)
        if (c->values[i]->key == NULL || c->values[i]->setting == NULL)
            return false;
    return c->n_values > 0 && v != NULL && v->has_envelope && v->person != NULL &&
           v->reason != NULL && v->at_ms <= TIME_MAX;
}

static int check_message(const struct settings *s, const Skein__Settings *m, struct err *err)
{
    size_t keys = 0;
    for (size_t i = 0; i < m->n_commands; i++) {
        if (!is_complete(m->commands[i]))
            return err_set(err, ERR_INVALID, "settings: commands[%zu] is incomplete", i);
        keys += m->commands[i]->n_values;
    }
    if (keys > ALL_KEYS_MAX || m->changed_ms > INT64_MAX / 2)
        return err_set(err, ERR_LIMIT, "settings: there are too many keys, or the time is invalid");
    uint64_t version = s->message->changed_ms;
    if (m->has_since_ms && (version < m->since_ms || version > m->changed_ms))
        return err_set(err, ERR_STALE, "settings: the changes are for another version");
    return 0;
}

/* Adds the values of c whose keys are not set yet; only those in the object, unless it is NULL. */
static void copy_command(struct settings *s, const Skein__SettingsCommand *c, const json_t *only)
{
    Skein__SettingsCommand *added = NULL;
    for (size_t i = 0; i < c->n_values && settings_count(s) < ALL_KEYS_MAX; i++) {
        const char *key = c->values[i]->key;
        if (settings_get(s, key) != NULL || (only != NULL && json_object_get(only, key) == NULL))
            continue;
        if (added == NULL)
            added = add_command(s->message, c->vote);
        add_value(s, added, key, c->values[i]->setting);
    }
}

struct settings *settings_copy_for_keys(const struct settings *s, const json_t *keys)
{
    struct settings *copy = settings_new();
    /* A command counts towards the usage until its last value is gone, so it is copied whole. */
    JSON_EACH_MEMBER (key, unused, keys) {
        const Skein__SettingsCommand *c = command_of(s, key);
        if (c != NULL && command_of(copy, key) == NULL)
            copy_command(copy, c, NULL);
    }
    copy->usage = s->usage;
    copy->message->changed_ms = s->message->changed_ms;
    return copy;
}

/* Applies the parts of a message of changes that need no signature. A full copy can omit any key,
 * so a removal needs none either. */
static void begin_changes(struct settings *s, const Skein__Settings *m)
{
    settings_log_begin(&s->log, settings_changed_at(s));
    for (size_t i = 0; i < m->n_removed; i++)
        remove_key(s, m->removed[i]);
    for (size_t i = 0; i < m->n_revoked; i++)
        add_revoked(s->message, m->revoked[i]);
}

static void overwrite_with_command(struct settings *s, const Skein__SettingsCommand *c)
{
    for (size_t i = 0; i < c->n_values; i++)
        remove_key(s, c->values[i]->key);
    copy_command(s, c, NULL);
}

int settings_restore(struct settings *s, const Skein__Settings *m, struct err *err)
{
    _cleanup_(settings_freep) struct settings *fresh = settings_new();
    if (m != NULL && check_message(s, m, err) < 0)
        return -(int)err->code;
    if (m != NULL && m->has_since_ms) {
        begin_changes(s, m);
        for (size_t i = 0; i < m->n_commands; i++)
            overwrite_with_command(s, m->commands[i]);
        s->message->changed_ms = m->changed_ms;
        return 0;
    }
    for (size_t i = 0; m != NULL && i < m->n_commands; i++)
        copy_command(fresh, m->commands[i], NULL);
    fresh->message->changed_ms = m != NULL ? m->changed_ms : 0;
    replace(s, fresh, m);
    return 0;
}

static bool is_held(const struct settings *s, const Skein__SettingsCommand *c)
{
    for (size_t i = 0; i < c->n_values; i++)
        if (!text_is(settings_get(s, c->values[i]->key), c->values[i]->setting))
            return false;
    const Skein__SettingsCommand *held = command_of(s, c->values[0]->key);
    return held != NULL && codec_equal(&held->vote->base, &c->vote->base);
}

/* The signature is checked as of the time at which the voters applied the command. */
static int verify(const Skein__SettingsCommand *c, const struct trust *trust,
                  const char *cluster_uuid, msec wall, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    const Skein__Vote *v = c->vote;
    if (command_open(trust, cluster_uuid, v->envelope.data, v->envelope.len,
                     MIN((msec)v->at_ms, wall), &t, err) < 0 ||
        settings_check(&t, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < c->n_values; i++) {
        const char *text =
            json_string_value(json_object_get(settings_command_values(&t), c->values[i]->key));
        if (text == NULL || strcmp(text, c->values[i]->setting) != 0 ||
            strcmp(t.person, v->person) != 0)
            return err_set(err, ERR_DENIED, "the value differs from the signed command");
    }
    return 0;
}

int settings_learn(struct settings *s, const Skein__Settings *offered, const struct trust *trust,
                   const char *cluster_uuid, msec wall, struct err *err)
{
    _cleanup_(settings_freep) struct settings *fresh = settings_new();
    _cleanup_(json_decrefp) json_t *rejected = json_object();
    int rc = check_message(s, offered, err);
    if (rc < 0)
        return rc;
    if (offered->has_since_ms)
        begin_changes(s, offered);
    for (size_t i = 0; i < offered->n_commands; i++) {
        const Skein__SettingsCommand *c = offered->commands[i];
        struct err why;
        if (is_held(s, c) || verify(c, trust, cluster_uuid, wall, &why) == 0) {
            if (offered->has_since_ms)
                overwrite_with_command(s, c);
            else
                copy_command(fresh, c, NULL);
            continue;
        }
        if (rc == 0)
            rc = err_set(err, why.code, "the signature of %s on %s is not accepted: %s",
                         c->vote->person, c->values[0]->key, why.msg);
        for (size_t k = 0; k < c->n_values; k++)
            json_object_set_new(rejected, c->values[k]->key, json_true());
    }
    if (rc == 0)
        s->message->changed_ms = offered->changed_ms;
    if (offered->has_since_ms)
        return rc;
    for (size_t i = 0; rc < 0 && i < s->message->n_commands; i++)
        copy_command(fresh, s->message->commands[i], rejected);
    fresh->message->changed_ms = s->message->changed_ms;
    replace(s, fresh, offered);
    return rc;
}
