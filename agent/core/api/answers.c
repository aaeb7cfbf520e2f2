/* answers.c - responses and their HTTP statuses. */
#include "agent/core/api/handover.h"

unsigned api_status_of(enum err_code code)
{
    static const unsigned short statuses[ERR_COUNT] = {
        [ERR_INVALID] = 400,      [ERR_UNAUTHENTICATED] = 401, [ERR_DENIED] = 403,
        [ERR_EXPIRED] = 403,      [ERR_NOT_FOUND] = 404,       [ERR_EXISTS] = 409,
        [ERR_STALE] = 409,        [ERR_CONFLICT] = 409,        [ERR_CAPACITY] = 409,
        [ERR_INCOMPATIBLE] = 409, [ERR_CANCELLED] = 409,       [ERR_LIMIT] = 429,
        [ERR_UNSUPPORTED] = 501,  [ERR_UNAVAILABLE] = 503,     [ERR_NOT_LEADER] = 503,
        [ERR_TIMEOUT] = 504,      [ERR_UNKNOWN] = 504,
    };

    unsigned status = (size_t)code < ERR_COUNT ? statuses[code] : 0;
    return status != 0 ? status : 500;
}

/* Takes body. */
void api_answer(struct api_context *c, const struct caller *to, unsigned status, json_t *body)
{
    api_drop_request(c->api, to);
    if (to->remote)
        api_send_answer(c->step, to, status, body);
    else
        effect_answer(c->step, to->token, status, body);
}

void api_answer_status(struct api_context *c, const struct caller *to, unsigned status,
                       const struct err *err)
{
    if (api_pass_to_next_leader(c, to, err))
        return;
    api_answer(c, to, status,
               json_pack("{s:{s:s, s:o}}", "error", "code", err_name(err->code), "message",
                         api_text(err->msg)));
}

void api_answer_err(struct api_context *c, const struct caller *to, const struct err *err)
{
    api_answer_status(c, to, api_status_of(err->code), err);
}
