#include "agent/ctl/common/finding.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

void finding_warn(const struct cli *cli, const char *code, const char *about)
{
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    text_tidy_json(&status);
    JSON_EACH (f, json_object_get(status, "health")) {
        if (strcmp(text_or(f, "code", ""), code) == 0 &&
            (about == NULL || strcmp(text_or(f, "about", ""), about) == 0))
            local_time_printf(stderr, "warning: %s; %s\n", text_or(f, "message", ""),
                              text_or(f, "remedy", ""));
    }
}
