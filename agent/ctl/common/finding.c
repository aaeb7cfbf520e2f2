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

void finding_warn_of_freeze(const json_t *status)
{
    _cleanup_json_ json_t *freezes = text_sanitize_json_copy(json_at(status, "freezes"));
    JSON_EACH (freeze, freezes)
        if (json_path_is_true(freeze, "shutdown"))
            fputs("warning: no plan starts, because the cluster is shut down; to start it, run: "
                  "skein cluster start\n",
                  stderr);
        else
            fprintf(stderr,
                    "warning: no plan starts before %s, because %s has frozen the cluster; to "
                    "end the freeze, run: skein unfreeze\n",
                    LOCAL_TIMESTAMP(time_at(freeze, "until")), text_of(freeze, "person"));
}

void finding_warn_if_freeze_blocks_ha(const struct cli *cli)
{
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    JSON_EACH (freeze, json_at(status, "freezes"))
        if (json_path_is_true(freeze, "suspends_ha") && !json_path_is_true(freeze, "shutdown")) {
            finding_warn(cli, "SKEIN_FROZEN", NULL);
            return;
        }
}
