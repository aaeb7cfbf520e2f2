#include "agent/core/orders/settings.h"

#include "proto/base/sorted.h"
#include "proto/codec.h"
#include "proto/json_read.h"

struct settings {
    Skein__Settings *message; /* owned; the oldest command comes first */
    json_t *values;           /* owned; key to text */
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
    free(s);
}

/* ---- reading ---- */

json_t *settings_values(const struct settings *s)
{
    return s != NULL ? s->values : NULL;
}

const char *settings_get(const struct settings *s, const char *key)
{
    return json_string_value(json_object_get(settings_values(s), key));
}

static const Skein__SettingsCommand *command_of(const struct settings *s, const char *key)
{
    for (size_t i = 0; s != NULL && i < s->message->n_commands; i++)
        for (size_t k = 0; k < s->message->commands[i]->n_values; k++)
            if (strcmp(s->message->commands[i]->values[k]->key, key) == 0)
                return s->message->commands[i];
    return NULL;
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

/* ---- changing ---- */

/* Adds a command without values. */
static Skein__SettingsCommand *add_command(struct settings *s, const Skein__Vote *vote)
{
    Skein__Settings *m = s->message;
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
    json_object_set_new(s->values, key, json_string(text));
}

/* Removes the keys of the object, and the commands that are left without a value. */
static void remove_keys(struct settings *s, const json_t *keys)
{
    Skein__Settings *m = s->message;
    size_t commands = 0;
    for (size_t i = 0; i < m->n_commands; i++) {
        Skein__SettingsCommand *c = m->commands[i];
        size_t kept = 0;
        for (size_t k = 0; k < c->n_values; k++) {
            if (json_object_get(keys, c->values[k]->key) == NULL) {
                c->values[kept++] = c->values[k];
                continue;
            }
            json_object_del(s->values, c->values[k]->key);
            skein__setting__free_unpacked(c->values[k], NULL);
        }
        c->n_values = kept;
        if (kept > 0)
            m->commands[commands++] = c;
        else
            skein__settings_command__free_unpacked(c, NULL);
    }
    m->n_commands = commands;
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

static int check_value(const struct trust_command *c, const char *key, const json_t *value,
                       struct err *err)
{
    bool is_tag = starts_with(key, SETTINGS_TAG_PREFIX);
    if (key[0] == '\0' || !codec_text_ok(key, SETTINGS_KEY_MAX))
        return err_set(err, ERR_INVALID,
                       "command: a key must have 1 to %d bytes and no control characters",
                       SETTINGS_KEY_MAX);
    if (!json_is_null(value) &&
        (!json_is_string(value) || !codec_text_ok(json_string_value(value), SETTINGS_VALUE_MAX)))
        return err_set(err, ERR_INVALID,
                       "%s: the value must be one line of text with at most %d bytes", key,
                       SETTINGS_VALUE_MAX);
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

/* A command that only removes keys is always within the limits. */
static int check_limits(const struct settings *s, json_t *values, size_t envelope_len,
                        struct err *err)
{
    size_t keys = json_object_size(s->values), bytes = envelope_len, set = 0;
    JSON_EACH_MEMBER (key, value, values) {
        keys -= settings_get(s, key) != NULL;
        set += json_is_string(value);
    }
    for (size_t i = 0; i < s->message->n_commands; i++)
        bytes += s->message->commands[i]->vote->envelope.len;
    if (set > 0 && (keys + set > SETTINGS_KEYS_MAX || bytes > SETTINGS_BYTES_MAX))
        return err_set(err, ERR_LIMIT,
                       "the cluster stores at most %d settings and tags, with %u MiB of "
                       "signatures; remove some first",
                       SETTINGS_KEYS_MAX, SETTINGS_BYTES_MAX >> 20);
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
    remove_keys(s, values);
    JSON_EACH_MEMBER (key, value, values) {
        if (json_is_null(value))
            continue;
        if (added == NULL)
            added = add_command(s, &vote);
        add_value(s, added, key, json_string_value(value));
    }
    touch(s, at);
    return 0;
}

/* ---- copies ---- */

static bool is_complete(const Skein__SettingsCommand *c)
{
    const Skein__Vote *v = c->vote;
    for (size_t i = 0; i < c->n_values; i++)
        if (c->values[i]->key == NULL || c->values[i]->setting == NULL)
            return false;
    return c->n_values > 0 && v != NULL && v->has_envelope && v->person != NULL &&
           v->reason != NULL && v->at_ms <= TIME_MAX;
}

static int check_message(const Skein__Settings *m, struct err *err)
{
    size_t keys = 0;
    for (size_t i = 0; i < m->n_commands; i++) {
        if (!is_complete(m->commands[i]))
            return err_set(err, ERR_INVALID, "settings: commands[%zu] is incomplete", i);
        keys += m->commands[i]->n_values;
    }
    if (keys > SETTINGS_KEYS_MAX || m->changed_ms > INT64_MAX / 2)
        return err_set(err, ERR_LIMIT, "settings: there are too many keys, or the time is invalid");
    return 0;
}

/* Adds the values of c whose keys are not set yet; only those in the object, unless it is NULL. */
static void copy_command(struct settings *s, const Skein__SettingsCommand *c, const json_t *only)
{
    Skein__SettingsCommand *added = NULL;
    for (size_t i = 0; i < c->n_values; i++) {
        const char *key = c->values[i]->key;
        if (settings_get(s, key) != NULL || (only != NULL && json_object_get(only, key) == NULL))
            continue;
        if (added == NULL)
            added = add_command(s, c->vote);
        add_value(s, added, key, c->values[i]->setting);
    }
}

int settings_restore(struct settings *s, const Skein__Settings *m, struct err *err)
{
    _cleanup_(settings_freep) struct settings *fresh = settings_new();
    if (m != NULL && check_message(m, err) < 0)
        return -(int)err->code;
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
    int rc = check_message(offered, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < offered->n_commands; i++) {
        const Skein__SettingsCommand *c = offered->commands[i];
        struct err why;
        if (is_held(s, c) || verify(c, trust, cluster_uuid, wall, &why) == 0) {
            copy_command(fresh, c, NULL);
            continue;
        }
        if (rc == 0)
            rc = err_set(err, why.code, "the signature of %s on %s is not accepted: %s",
                         c->vote->person, c->values[0]->key, why.msg);
        for (size_t k = 0; k < c->n_values; k++)
            json_object_set_new(rejected, c->values[k]->key, json_true());
    }
    for (size_t i = 0; rc < 0 && i < s->message->n_commands; i++)
        copy_command(fresh, s->message->commands[i], rejected);
    fresh->message->changed_ms = rc == 0 ? offered->changed_ms : s->message->changed_ms;
    replace(s, fresh, offered);
    return rc;
}
