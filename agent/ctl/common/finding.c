#include "agent/ctl/common/finding.h"

#include "agent/ctl/show/text.h"
#include "proto/canon.h"

void finding_warn(const struct cli *cli, const char *code, const char *about)
{
    struct err err;
    _cleanup_json_ json_t *status = NULL;
    if (cli_call(cli, "/v1/status", NULL, &status, &err) < 0)
        return;
    text_tidy_json(&status);
    const json_t *health = json_object_get(status, "health");
    for (size_t i = 0; i < json_array_size(health); i++) {
        const json_t *f = json_array_get(health, i);
        if (strcmp(text_or(f, "code", ""), code) == 0 &&
            (about == NULL || strcmp(text_or(f, "about", ""), about) == 0))
            fprintf(stderr, "warning: %s; %s\n", text_or(f, "message", ""),
                    text_or(f, "remedy", ""));
    }
}
