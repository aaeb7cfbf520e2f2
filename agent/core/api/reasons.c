#include "agent/core/api/reasons.h"

#include "agent/core/api/api_priv.h"
#include "proto/base/format.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

json_t *reasons_add(json_t *explanation, const char *code, const char *remedy, const char *format,
                    ...)
{
    char message[1024];
    FORMAT_ARGS(message, sizeof message, format);
    text_cut(message, sizeof message - 8);
    json_t *reason =
        json_pack("{s:s, s:o, s:n}", "code", code, "message", api_text(message), "remedy");
    json_put_text(reason, "remedy", remedy);
    json_array_append_new(json_put_array(explanation, "reasons"), reason);
    reasons_suggest(explanation, remedy);
    return reason;
}

void reasons_suggest(json_t *explanation, const char *command)
{
    if (text_at(explanation, "command") == NULL)
        json_put_text(explanation, "command", command);
}
