#include "agent/core/orders/tokens.h"

#include "agent/core/base/messages.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

struct tokens {
    Skein__Token **items; /* sorted by hash */
    size_t n, cap;
};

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
    size_t i = FIND_POINTER_INDEX_BY_TEXT(token->approvals, token->n_approvals, person, c->person);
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

void tokens_revoke_invalid(struct tokens *t, vote_is_valid_fn *is_valid, void *arg, msec at)
{
    struct err ignored;
    for (size_t i = 0; i < t->n; i++) {
        Skein__Token *token = t->items[i];
        if (judge(token, at, &ignored) < 0 || is_valid(arg, token->vote))
            continue;
        const struct command_by by = {.person = "a roster change",
                                      .key = "",
                                      .reason = "its creator's signature is no longer valid",
                                      .expires_at = (msec)token->vote->expires_at_ms};
        const Skein__Vote vote = command_vote("token-revoke", &by, &token->vote->envelope, at);
        token->revoked = CODEC_COPY(&vote);
    }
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
           tokens_host_is_valid(t->host) && t->role != NULL && tokens_role_is_valid(t->role) &&
           vote_is_whole(t->vote) && (t->revoked == NULL || vote_is_whole(t->revoked)) &&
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
