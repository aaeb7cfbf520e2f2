#include "agent/core/api/warnings.h"

#include "proto/base/err.h"
#include "proto/json_read.h"

#define ROW(constant, code, remedy) {code, remedy},

static const struct {
    const char *code, *remedy;
} rows[] = {API_WARNINGS(ROW)};

void api_warn(json_t *list, enum api_warning code, const char *fmt, ...)
{
    struct err text; /* makes one line of UTF-8 */
    va_list args;
    va_start(args, fmt);
    err_setv(&text, ERR_CONFLICT, fmt, args);
    va_end(args);
    if (json_find_object_by_string(list, "message", text.msg) == NULL)
        json_array_append_new(list, json_pack("{s:s, s:s, s:s?}", "code", rows[code].code,
                                              "message", text.msg, "remedy", rows[code].remedy));
}
