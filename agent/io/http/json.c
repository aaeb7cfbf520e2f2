#include "agent/io/http/json.h"

#include <string.h>

#include "proto/base/util.h"

void http_json_answer(struct http *http, uint64_t token, unsigned status, json_t *body)
{
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(body);
    REQUIRE(text != NULL);
    if (http != NULL)
        http_answer(http, token, status, text, strlen(text));
}

unsigned http_json_status(const struct err *err, unsigned otherwise)
{
    if (err->code == ERR_NOT_FOUND)
        return 404;
    return err->code == ERR_INVALID ? 400 : otherwise;
}

json_t *http_json_error(const struct err *err)
{
    return json_pack("{s:{s:s,s:s}}", "error", "code", err_name(err->code), "message", err->msg);
}

void http_json_err(struct http *http, uint64_t token, const struct err *err, unsigned otherwise)
{
    http_json_answer(http, token, http_json_status(err, otherwise), http_json_error(err));
}
