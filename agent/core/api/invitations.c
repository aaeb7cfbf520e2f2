#include "agent/core/api/invitations.h"

#include "agent/core/api/api_priv.h"
#include "proto/canon.h"

#define MESSAGE_MAX 4096 /* bytes; the largest passkey takes about 2,600 */
#define ID_MAX 64
#define OPEN_KEPT_MS 30000  /* an unused link ends soon after its command was interrupted */
#define USED_KEPT_MS 600000 /* covers a prompt for the admin's passphrase */

static json_t *find_current(const json_t *table, const char *id, msec now)
{
    json_t *entry = json_object_get(table, id);
    msec kept = json_path_equals(entry, "state", "open") ? OPEN_KEPT_MS : USED_KEPT_MS;
    return now - json_integer_at_path(entry, "updated") < kept ? entry : NULL;
}

int invitations_update(json_t *table, const json_t *message, msec now, json_t **ret,
                       struct err *err)
{
    const char *id = text_of(message, "id"), *state = text_at(message, "state");
    if (!consists_of(id, DIGITS "abcdef", ID_MAX) || state == NULL)
        return err_set(err, ERR_INVALID, "an invitation needs a hexadecimal id and a state");

    /* The command knows which passkey came first, also if another leader has received it. */
    json_t *passkey = json_object_get(message, "passkey");
    if (!json_is_object(passkey))
        passkey = json_object_get(find_current(table, id, now), "passkey");
    *ret = json_pack("{s:O?}", "passkey", passkey);
    json_t *entry =
        json_pack("{s:s, s:s*, s:O*, s:I}", "state", state, "nonce", text_at(message, "nonce"),
                  "passkey", passkey, "updated", (json_int_t)now);

    /* An object keeps the order of insertion, so its first entry is the least recently updated. */
    json_object_del(table, id);
    if (json_object_size(table) == INVITATIONS_MAX)
        json_object_del(table, json_object_iter_key(json_object_iter(table)));
    json_object_set_new(table, id, entry);
    return 0;
}

int invitations_claim(json_t *table, const json_t *message, msec now, json_t **ret, struct err *err)
{
    json_t *entry = find_current(table, text_of(message, "id"), now);
    if (entry == NULL)
        return err_set(err, ERR_NOT_FOUND, "this link is not valid, or is no longer valid");
    if (json_path_equals(entry, "state", "expired"))
        return err_set(err, ERR_EXPIRED, "this link has expired");

    json_t *offered = json_object_get(message, "passkey");
    const json_t *first = json_object_get(entry, "passkey");
    if (first != NULL && !json_equal(first, offered))
        return err_set(err, ERR_CONFLICT, "this link has already been used");
    if (json_is_object(offered))
        json_object_set(entry, "passkey", offered);
    *ret = json_pack("{s:s, s:s?}", "state", text_of(entry, "state"), "nonce",
                     text_at(entry, "nonce"));
    return 0;
}

int api_relay_invitation(struct api *api, struct api_context *c, const struct caller *caller,
                         const struct api_request *r, struct err *err)
{
    _cleanup_json_ json_t *message = NULL;
    json_t *response = NULL;
    if (r->body_len == 0 || r->body_len > MESSAGE_MAX)
        return err_set(err, ERR_INVALID, "the request must be JSON of at most %d bytes",
                       MESSAGE_MAX);
    if (canon_parse((const char *)r->body, r->body_len, "request", &message, err) < 0)
        return -(int)err->code;
    if (strcmp(r->query, API_READ_ONLY) == 0)
        return err_set(err, ERR_DENIED, "inviting a user requires the admin role");
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);

    if (api->invitations == NULL)
        api->invitations = json_object();
    invitations_handler *handle =
        strcmp(r->path, INVITATIONS_PATH) == 0 ? invitations_update : invitations_claim;
    int rc = handle(api->invitations, message, c->step->now.mono, &response, err);
    if (rc == 0)
        api_answer(c, caller, 200, response);
    return rc;
}
