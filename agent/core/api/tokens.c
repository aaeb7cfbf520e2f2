/* api/tokens.c - the tokens by which hosts may join: shown, and spent. */
#include "agent/core/api/api_priv.h"
#include "proto/canon.h"

static json_t *vote_json(const Skein__Vote *v)
{
    return json_pack("{s:s, s:s, s:o}", "person", v->person, "at", TIME_TEXT((msec)v->at_ms),
                     "reason", api_text(v->reason != NULL ? v->reason : ""));
}

static int open_token(const struct api_context *c, const Skein__Token *token,
                      struct trust_command *ret, struct err *err)
{
    const struct node_conf *conf = c->step->conf;
    return command_open(conf->trust, conf->cluster_uuid, token->vote->envelope.data,
                        token->vote->envelope.len, c->step->now.wall, ret, err);
}

/* Checks the token's admin approvals early, so that a join does not use up the token and fail. */
static int check_threshold(const struct api_context *c, const Skein__Token *token, struct err *err)
{
    const struct node_conf *conf = c->step->conf;
    _cleanup_(trust_command_done) struct trust_command create = {0};
    _cleanup_json_ json_t *approvals = tokens_approvals_to_json(token);
    if (trust_threshold(conf->trust) <= 1)
        return 0;
    if (open_token(c, token, &create, err) < 0)
        return -(int)err->code;
    return tokens_check_approvals(conf->trust, conf->cluster_uuid, &create, approvals,
                                  c->step->now.wall, err);
}

/* Adds the token's approvals and, if more are needed, the command that an approver must sign. */
static void add_approvals(const struct api_context *c, const Skein__Token *token, json_t *o)
{
    _cleanup_(trust_command_done) struct trust_command create = {0};
    json_t *approvals = json_array();
    struct err err;
    for (size_t i = 0; i < token->n_approvals; i++)
        json_array_append_new(approvals, vote_json(token->approvals[i]));
    json_object_set_new(o, "approvals", approvals);
    if (strcmp(tokens_status(token, c->step->now.wall), "open") == 0 &&
        check_threshold(c, token, &err) < 0 && open_token(c, token, &create, &err) == 0)
        json_object_set(o, "unapproved", create.command);
}

static json_t *token_json(const struct api_context *c, const Skein__Token *token)
{
    msec wall = c->step->now.wall;
    json_t *o =
        json_pack("{s:s%, s:s, s:s, s:s, s:s, s:o}", "id", token->hash,
                  (size_t)(TOKENS_ID_SIZE - 1), "host", token->host, "role", token->role, "until",
                  TIME_TEXT((msec)token->vote->expires_at_ms), "status", tokens_status(token, wall),
                  "created", api_put_signer(vote_json(token->vote), token->vote));
    add_approvals(c, token, o);
    if (token->revoked != NULL)
        json_object_set_new(o, "revoked", vote_json(token->revoked));
    if (token->has_used_at_ms)
        json_object_set_new(o, "used",
                            json_pack("{s:s, s:s, s:s}", "at", TIME_TEXT((msec)token->used_at_ms),
                                      "issuer", token->issuer, "request", token->request));
    return o;
}

json_t *api_show_tokens(const struct api_context *c)
{
    json_t *list = json_array();
    Skein__Token *const *tokens = NULL;
    size_t n_tokens = tokens_all(state_tokens(c->state), &tokens);
    for (size_t i = 0; i < n_tokens; i++)
        json_array_append_new(list, token_json(c, tokens[i]));
    return json_pack("{s:o, s:b}", "tokens", list, "supports_protected", true);
}

/* ---- spending one ---- */

/* The texts of ret are doc's. */
static int read_use(const struct api_request *r, json_t **ret_doc, Skein__TokenUse *ret,
                    struct err *err)
{
    _cleanup_json_ json_t *doc =
        json_loadb((const char *)r->body, r->body_len, JSON_REJECT_DUPLICATES, NULL);
    const char *proof, *request, *host, *role;
    if (json_unpack(doc, "{s:s, s:s, s:s, s:s !}", "proof", &proof, "request", &request, "host",
                    &host, "role", &role) < 0 ||
        !is_hex(proof, HASH_HEX_SIZE - 1) || !is_hex(request, HASH_HEX_SIZE - 1) ||
        strlen(host) >= TOKENS_NAME_SIZE || strlen(role) >= TOKENS_NAME_SIZE)
        return err_set(err, ERR_INVALID,
                       "the request body needs the fields host, role, proof and request; proof and "
                       "request must be 64 hexadecimal digits each");
    skein__token_use__init(ret);
    ret->proof = (char *)(uintptr_t)proof;
    ret->request = (char *)(uintptr_t)request;
    ret->host = (char *)(uintptr_t)host;
    ret->role = (char *)(uintptr_t)role;
    *ret_doc = TAKE_PTR(doc);
    return 0;
}

/* Guesses fill no audit. */
static int refuse(struct api *api, struct api_context *c, const struct caller *caller,
                  const struct err *err)
{
    unsigned untold = 0;
    bool guess = err->code == ERR_NOT_FOUND || err->code == ERR_INVALID;
    if (!guess || hush_tells(&api->guesses, c->step->now.mono, &untold))
        effect_audit(c->step, "token.refused", "{s:s, s:o, s:s, s:o*}", "code", err_name(err->code),
                     "reason", api_text(err->msg), "issuer",
                     caller->remote ? caller->host : c->step->conf->host, "untold",
                     untold > 0 ? json_integer(untold) : NULL);
    return -(int)err->code;
}

static void propose(struct api *api, struct api_context *c, const struct caller *caller,
                    Skein__TokenUse *use, const Skein__Token *token)
{
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    use->issuer = (char *)(uintptr_t)(caller->remote ? caller->host : c->step->conf->host);
    entry.kind_case = SKEIN__ENTRY__KIND_TOKEN_USE;
    entry.token_use = use;
    json_t *answer = json_pack("{s:s%, s:s, s:s%}", "token", token->hash,
                               (size_t)(TOKENS_ID_SIZE - 1), "hash", token->hash, "envelope",
                               (const char *)token->vote->envelope.data, token->vote->envelope.len);
    REQUIRE(answer != NULL); /* envelopes are JSON, verified */
    json_object_set_new(answer, "approvals", tokens_approvals_to_json(token));
    struct call call = {.stage = CALL_PROPOSED, .caller = *caller, .answer = answer};
    call.key = effect_propose(c->step, OWNER_API, &entry);
    api_add_call(api, &call);
}

/* Judged first by what is known already, so that guesses cost no entry; and by every voter when it
 * is applied: of two at once one comes first. */
int api_token_use(struct api *api, struct api_context *c, const struct caller *caller,
                  const struct api_request *r, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    const Skein__Token *token;
    Skein__TokenUse use;
    if (read_use(r, &doc, &use, err) < 0)
        return refuse(api, c, caller, err);
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    if (tokens_judge(state_tokens(c->state), &use, c->step->now.wall, &token, err) < 0 ||
        check_threshold(c, token, err) < 0)
        return refuse(api, c, caller, err);
    if (!api_can_wait(api, err))
        return -(int)err->code;
    propose(api, c, caller, &use, token);
    return 0;
}
