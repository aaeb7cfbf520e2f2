#include "agent/ctl/common/site_command.h"

#include "agent/ctl/show/text.h"
#include "planner/core/site_waves.h"
#include "proto/base/shell.h"
#include "proto/base/util.h"

char *site_drain_command(const json_t *order)
{
    struct buf line = {0};
    int64_t wave_size = number_at(order, "wave_size");
    shell_append_quoted_printf(&line, "skein drain --site %s --to-site %s",
                               text_or(order, "site", "SITE"), text_or(order, "to_site", "SITE"));
    if (text_at(order, "together") != NULL)
        shell_append_quoted_printf(&line, " --together %s", text_at(order, "together"));
    if (wave_size > 0 && wave_size != SITE_WAVE_SIZE)
        shell_append_quoted_printf(&line, " --wave-size %lld", (long long)wave_size);
    _cleanup_(freep) char *raw = buf_take(&line);
    return text_escape(raw);
}
