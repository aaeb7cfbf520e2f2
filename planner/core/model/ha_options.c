#include "planner/core/model/ha_options.h"

#include "proto/base/shell.h"
#include "proto/json_read.h"

static void add_option(struct buf *text, const json_t *list, const char *first, const char *next)
{
    JSON_EACH_AT (i, item, list)
        buf_addf(text, "%s%s", i == 0 ? first : next, SHELL("%s", json_string_value(item)));
}

char *ha_options_text(const json_t *consent)
{
    struct buf text = {0};
    buf_addf(&text, "--fence-timeout %llds --fences-per-hour %lld%s",
             (long long)number_at(consent, "fence_timeout_s"),
             (long long)number_at(consent, "fences_per_hour"),
             json_path_is_true(consent, "power_on") ? " --power-on" : "");
    add_option(&text, json_at(consent, "fencers"), " --fencers ", ",");
    add_option(&text, json_at(consent, "tags"), " --tag ", " --tag ");
    return buf_take(&text);
}

char *ha_options_build_command(const json_t *consent)
{
    struct buf command = {0};
    _cleanup_(freep) char *options = ha_options_text(consent);
    buf_adds(&command, "skein ha enable ");
    buf_adds(&command, options);
    return buf_take(&command);
}
