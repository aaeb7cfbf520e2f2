/* state/cluster_settings.c - the cluster settings in the replicated state. */
#include "agent/core/orders/tags.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"

const struct settings *state_settings(const struct state *st)
{
    return st->settings;
}

int state_apply_settings(struct state *st, const struct trust_command *c,
                         const Skein__EnvelopePut *put, struct err *err)
{
    _cleanup_(buf_done) struct buf keys = {0};
    if (tags_check_command(state_gates(st), c, err) < 0 ||
        settings_apply(st->settings, c, &put->envelope, st->last.at, err) < 0)
        return -(int)err->code;
    /* For the audit log, which must not contain the values. */
    JSON_EACH_MEMBER (key, value, settings_command_values(c))
        buf_addf(&keys, "%s%s %s", keys.len > 0 ? ", " : "", json_is_null(value) ? "unset" : "set",
                 key);
    _cleanup_(freep) char *about = buf_take(&keys);
    text_cut(about, sizeof st->last.about - 1);
    st->last.kind = STATE_SETTINGS;
    set_text(st->last.about, sizeof st->last.about, about);
    set_text(st->last.reason, sizeof st->last.reason, text_at(c->command, "reason"));
    return 0;
}
