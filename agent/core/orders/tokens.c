#include "agent/core/orders/tokens.h"

#include <stdio.h>

#include "agent/core/base/messages.h"
#include "proto/base/endpoint.h"
#include "proto/base/shell.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"

struct tokens {
    Skein__Token **items; /* sorted by hash */
    size_t n, cap;
};

/* ---- commands ---- */

const char *tokens_event(enum tokens_verb v)
{
    static const char *const events[] = {
        [TOKENS_CREATE] = "token.created",
        [TOKENS_REVOKE] = "token.revoked",
        [TOKENS_APPROVE] = "token.approved",
        [TOKENS_USE] = "token.used",
    };
    REQUIRE((size_t)v < ARRAY_SIZE(events));
    return events[v];
}

/* As in certificates (tls/pki/names.h). */
static bool name_ok(const char *name)
{
    return consists_of(name, LETTERS DIGITS "._-", TOKENS_NAME_SIZE - 1) &&
           strspn(name, LETTERS DIGITS) > 0;
}

static bool role_ok(const char *role)
{
    return strcmp(role, "host") == 0 || strcmp(role, "agent") == 0;
}

/* What cannot stand in a certificate must not be signed: the token would be spent for nothing. */
static bool is_dns(const char *text)
{
    return consists_of(text, LETTERS DIGITS ".-_", 253);
}

int tokens_names(const json_t *command, const char *key, const char *ret[TOKENS_NAMES_MAX],
                 size_t *ret_n, struct err *err)
{
    const json_t *list = json_object_get(command, key);
    bool dns = strcmp(key, "dns") == 0;
    *ret_n = 0;
    if (list != NULL && (!json_is_array(list) || json_array_size(list) > TOKENS_NAMES_MAX))
        return err_set(err, ERR_INVALID, "command: \"%s\" must be a list of at most %d items", key,
                       TOKENS_NAMES_MAX);
    JSON_EACH_AT (i, item, list) {
        if (!json_is_string(item))
            return err_set(err, ERR_INVALID, "command: %s[%zu] is not a string", key, i);
        if (dns ? !is_dns(json_string_value(item)) : !address_is_ip(json_string_value(item)))
            return err_set(err, ERR_INVALID, "command: %s[%zu] \"%.60s\" is none", key, i,
                           json_string_value(item));
        ret[(*ret_n)++] = json_string_value(item);
    }
    return 0;
}

static int read_create(const json_t *command, struct tokens_command *c, struct err *err)
{
    const char *names[TOKENS_NAMES_MAX];
    size_t n;
    if (command_text(command, "hash", true, c->hash, sizeof c->hash, err) < 0 ||
        command_text(command, "host", true, c->host, sizeof c->host, err) < 0 ||
        command_text(command, "role", true, c->role, sizeof c->role, err) < 0 ||
        command_flag(command, "replace", &c->replace, err) < 0 ||
        tokens_names(command, "dns", names, &n, err) < 0 ||
        tokens_names(command, "addresses", names, &n, err) < 0)
        return -(int)err->code;
    if (!is_hex(c->hash, HASH_HEX_SIZE - 1))
        return err_set(err, ERR_INVALID, "command: \"hash\" must be 64 hexadecimal digits");
    if (!name_ok(c->host))
        return err_set(err, ERR_INVALID, "command: \"%.64s\" is not a valid host name", c->host);
    if (!role_ok(c->role))
        return err_set(err, ERR_INVALID, "command: role \"%s\": expected host or agent", c->role);
    snprintf(c->id, sizeof c->id, "%.*s", TOKENS_ID_SIZE - 1, c->hash);
    return 0;
}

static int read_revoke(const json_t *command, struct tokens_command *c, struct err *err)
{
    int rc = command_text(command, "token", true, c->id, sizeof c->id, err);
    if (rc == 0 && !is_hex(c->id, TOKENS_ID_SIZE - 1))
        return err_set(err, ERR_INVALID, "command: \"%s\" is not a token; try: skein token list",
                       c->id);
    return rc;
}

int tokens_read(const struct trust_command *t, struct tokens_command *ret, struct err *err)
{
    struct tokens_command c = {.roles = t->roles, .expires_at = t->expires_at};
    memcpy(c.person, t->person, sizeof c.person);
    memcpy(c.key, t->key, sizeof c.key);
    int verb = command_validate(t, FAMILY_TOKENS, c.reason, err);
    if (verb < 0)
        return verb;
    c.verb = (enum tokens_verb)verb;
    if ((c.verb != TOKENS_REVOKE ? read_create(t->command, &c, err)
                                 : read_revoke(t->command, &c, err)) < 0)
        return -(int)err->code;
    *ret = c;
    return 0;
}

/* ---- approval of a token by several admins ---- */

static bool has_same_terms(const json_t *a, const json_t *b)
{
    static const char *const terms[] = {"hash", "host", "role", "dns", "addresses", "replace"};
    for (size_t i = 0; i < ARRAY_SIZE(terms); i++) {
        const json_t *x = json_object_get(a, terms[i]), *y = json_object_get(b, terms[i]);
        if (x != y && !json_equal(x, y))
            return false;
    }
    return true;
}

int tokens_check_approvals(const struct trust *trust, const char *cluster_uuid,
                           const struct trust_command *create, const json_t *approvals, msec wall,
                           struct err *err)
{
    _cleanup_json_ json_t *people = json_pack("[s]", create->person);
    _cleanup_json_ json_t *keys = json_pack("[s]", create->key);
    for (size_t i = 0; i < MIN(json_array_size(approvals), (size_t)TOKENS_APPROVALS_MAX); i++) {
        _cleanup_(trust_command_done) struct trust_command t = {0};
        const json_t *envelope = json_array_get(approvals, i);
        struct tokens_command c;
        struct err ignored;
        if (!json_is_string(envelope) ||
            command_open(trust, cluster_uuid, (const uint8_t *)json_string_value(envelope),
                         json_string_length(envelope), wall, &t, &ignored) < 0 ||
            tokens_read(&t, &c, &ignored) < 0 || c.verb != TOKENS_APPROVE ||
            !has_same_terms(create->command, t.command) || json_list_contains(people, t.person) ||
            json_list_contains(keys, t.key))
            continue;
        json_array_append_new(people, json_string(t.person));
        json_array_append_new(keys, json_string(t.key));
    }
    if (json_array_size(people) >= trust_threshold(trust))
        return 0;
    return err_set(err, ERR_DENIED,
                   "only %zu of %u admins have signed the token; ask another admin to run: %s",
                   json_array_size(people), trust_threshold(trust),
                   SHELL("skein token approve %.12s", text_of(create->command, "hash")));
}

json_t *tokens_approvals_to_json(const Skein__Token *token)
{
    json_t *list = json_array();
    for (size_t i = 0; i < token->n_approvals; i++) {
        const ProtobufCBinaryData *envelope = &token->approvals[i]->envelope;
        json_array_append_new(list, json_stringn((const char *)envelope->data, envelope->len));
    }
    return list;
}

/* ---- what is held ---- */

struct tokens *tokens_new(void)
{
    return xcalloc(1, sizeof(struct tokens));
}

void tokens_free(struct tokens *t)
{
    if (t == NULL)
        return;
    codec_free_message_list(t->items, t->n);
    free(t);
}

size_t tokens_all(const struct tokens *t, Skein__Token *const **ret)
{
    *ret = t->items;
    return t->n;
}

static Skein__Token *find(const struct tokens *t, const char *beginning)
{
    size_t len = strlen(beginning);
    for (size_t i = 0; len > 0 && i < t->n; i++)
        if (strncmp(t->items[i]->hash, beginning, len) == 0)
            return t->items[i];
    return NULL;
}

const Skein__Token *tokens_find(const struct tokens *t, const char *id)
{
    return find(t, id);
}

const char *tokens_status(const Skein__Token *token, msec wall)
{
    if (token->has_used_at_ms)
        return "used";
    if (token->revoked != NULL)
        return "revoked";
    return wall >= (msec)token->vote->expires_at_ms ? "expired" : "open";
}

static int judge(const Skein__Token *token, msec wall, struct err *err)
{
    if (token->has_used_at_ms)
        return err_set(err, ERR_CONFLICT, "the token was used already, at %s",
                       TIME_TEXT((msec)token->used_at_ms));
    if (token->revoked != NULL)
        return err_set(err, ERR_DENIED, "the token was revoked by %s", token->revoked->person);
    if (wall >= (msec)token->vote->expires_at_ms)
        return err_set(err, ERR_EXPIRED, "the token expired at %s",
                       TIME_TEXT((msec)token->vote->expires_at_ms));
    return 0;
}

int tokens_judge(const struct tokens *t, const Skein__TokenUse *use, msec wall,
                 const Skein__Token **ret, struct err *err)
{
    char hash[HASH_HEX_SIZE];
    const Skein__Token *token =
        use->proof != NULL && token_hash(use->proof, hash) ? find(t, hash) : NULL;
    if (token == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no such token");
    int rc = judge(token, wall, err);
    if (rc < 0)
        return rc;
    if (!text_is(use->host, token->host))
        return err_set(err, ERR_DENIED, "the token was issued for another host");
    if (!text_is(use->role, token->role))
        return err_set(err, ERR_DENIED, "the token is for the role %s", token->role);
    *ret = token;
    return 0;
}

/* ---- changes ---- */

/* Those that ended long ago are forgotten. */
static void forget(struct tokens *t, msec at)
{
    for (size_t i = t->n; i-- > 0;)
        if (at >= (msec)t->items[i]->vote->expires_at_ms + TOKENS_KEEP_MS)
            messages_remove(t->items, &t->n, i);
}

/* That which expired first. One that has not may not be forgotten: it could be given again. */
static bool forget_one(struct tokens *t, msec at)
{
    size_t first = t->n;
    for (size_t i = 0; i < t->n; i++)
        if (at >= (msec)t->items[i]->vote->expires_at_ms &&
            (first == t->n ||
             t->items[i]->vote->expires_at_ms < t->items[first]->vote->expires_at_ms))
            first = i;
    if (first == t->n)
        return false;
    messages_remove(t->items, &t->n, first);
    return true;
}

static void insert(struct tokens *t, Skein__Token *token)
{
    size_t at = LOWER_BOUND(i, t->n, strcmp(t->items[i]->hash, token->hash) <= 0);
    ARRAY_INSERT(t->items, t->n, t->cap, at, token);
}

static int create(struct tokens *t, const struct tokens_command *c, const Skein__Vote *vote,
                  msec at, struct err *err)
{
    forget(t, at);
    if (find(t, c->id) != NULL)
        return err_set(err, ERR_EXISTS, "token %s already exists", c->id);
    if (t->n >= TOKENS_MAX && !forget_one(t, at))
        return err_set(err, ERR_LIMIT, "the limit of %d unexpired tokens is reached", TOKENS_MAX);
    Skein__Token *token = codec_new_message(&skein__token__descriptor);
    token->hash = xstrdup(c->hash);
    token->host = xstrdup(c->host);
    token->role = xstrdup(c->role);
    token->vote = CODEC_COPY(vote);
    insert(t, token);
    return 0;
}

/* Records an admin's approval of the token, replacing any earlier approval by that admin. */
static int approve(Skein__Token *token, const struct tokens_command *c, const Skein__Vote *vote,
                   struct err *err)
{
    size_t i = INDEX_BY_TEXT(token->approvals, token->n_approvals, ->person, c->person);
    if (strcmp(token->vote->person, c->person) == 0)
        return err_set(err, ERR_DENIED, "%s created the token, so another admin must approve it",
                       c->person);
    if (i == TOKENS_APPROVALS_MAX)
        return err_set(err, ERR_LIMIT, "the token already has the maximum of %d approvals",
                       TOKENS_APPROVALS_MAX);
    if (i < token->n_approvals)
        skein__vote__free_unpacked(token->approvals[i], NULL);
    else
        token->approvals = xrealloc(token->approvals, ++token->n_approvals, sizeof(Skein__Vote *));
    token->approvals[i] = CODEC_COPY(vote);
    return 0;
}

int tokens_apply(struct tokens *t, const struct tokens_command *c,
                 const ProtobufCBinaryData *envelope, msec at, struct err *err)
{
    const Skein__Vote vote = command_vote(command_get_verb_table(FAMILY_TOKENS)[c->verb].type,
                                          COMMAND_BY(c), envelope, at);
    if (c->verb == TOKENS_CREATE)
        return create(t, c, &vote, at, err);
    Skein__Token *token = find(t, c->id);
    if (token == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no token %s; try: skein token list", c->id);
    int rc = judge(token, at, err);
    if (rc == 0 && c->verb == TOKENS_APPROVE)
        return approve(token, c, &vote, err);
    if (rc == 0)
        token->revoked = CODEC_COPY(&vote);
    return rc;
}

int tokens_use(struct tokens *t, const Skein__TokenUse *use, msec at, const Skein__Token **ret,
               struct err *err)
{
    const Skein__Token *found;
    int rc = tokens_judge(t, use, at, &found, err);
    if (rc < 0)
        return rc;
    Skein__Token *token = find(t, found->hash);
    CODEC_SET(token, used_at_ms, (uint64_t)at);
    token->issuer = xstrdup(use->issuer != NULL ? use->issuer : "");
    token->request = xstrdup(use->request != NULL ? use->request : "");
    *ret = token;
    return 0;
}

/* ---- the image ---- */

void tokens_image(const struct tokens *t, Skein__StateImage *image)
{
    image->tokens = messages_copy(t->items, t->n, &image->n_tokens);
}

static bool vote_is_whole(const Skein__Vote *v)
{
    return v != NULL && v->has_envelope && v->person != NULL && v->has_at_ms &&
           v->has_expires_at_ms && v->expires_at_ms <= INT64_MAX / 2;
}

static bool is_whole(const Skein__Token *t)
{
    for (size_t i = 0; i < t->n_approvals; i++)
        if (!vote_is_whole(t->approvals[i]))
            return false;
    return t->hash != NULL && is_hex(t->hash, HASH_HEX_SIZE - 1) && t->host != NULL &&
           name_ok(t->host) && t->role != NULL && role_ok(t->role) && vote_is_whole(t->vote) &&
           (t->revoked == NULL || vote_is_whole(t->revoked)) &&
           (!t->has_used_at_ms || (t->issuer != NULL && t->request != NULL));
}

int tokens_restore(struct tokens *t, const Skein__StateImage *image, struct err *err)
{
    REQUIRE(t->n == 0);
    for (size_t i = 0; i < image->n_tokens; i++) {
        const Skein__Token *token = image->tokens[i];
        if (!is_whole(token) || t->n >= TOKENS_MAX ||
            (t->n > 0 && strcmp(t->items[t->n - 1]->hash, token->hash) >= 0))
            return err_set(err, ERR_INVALID, "tokens[%zu]", i);
        insert(t, CODEC_COPY(token));
    }
    return 0;
}
