#include "agent/core/orders/scheduled_drain.h"

#include <stdio.h>

#include "proto/json_write.h"

int scheduled_drain_read(const struct trust_command *t, msec at, struct admin_command *ret,
                         struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command drain = *t;
    drain.command = json_copy(t->command);
    drain.issued_at = at; /* the deadline counts from the start */
    snprintf(drain.nonce, sizeof drain.nonce, "%.*s", ADMIN_ID_SIZE - 1, t->digest);
    json_put_string(drain.command, "type", admin_verb_name(ADMIN_DRAIN));
    json_object_del(drain.command, "start_at");
    json_object_del(drain.command, "windows");
    return admin_read(&drain, ret, err);
}

static int read_times(const json_t *command, struct order *o, struct err *err)
{
    if (time_parse(text_of(command, "start_at"), &o->start_at, NULL) < 0 || o->start_at <= 0)
        return err_set(err, ERR_INVALID, "command: \"start_at\" is not a time in RFC 3339 format");
    JSON_EACH (window, json_at(command, "windows")) {
        if (o->n_windows == ORDER_WINDOWS_MAX)
            return err_set(err, ERR_LIMIT, "command: \"windows\" has more than %d items",
                           ORDER_WINDOWS_MAX);
        if (window_parse(or_empty(json_string_value(window)), &o->windows[o->n_windows++], err) < 0)
            return err_wrap(err, "command: \"windows\"");
    }
    return 0;
}

int scheduled_drain_read_order(const json_t *command, struct order *ret, struct err *err)
{
    _cleanup_(freep) struct admin_command *drain = xmalloc(sizeof *drain);
    /* The caller checks the signer, as for every standing order. */
    const struct trust_command terms = {.roles = TRUST_ADMIN, .command = json_unconst(command)};
    size_t used = 0;
    *ret = (struct order){.name = SCHEDULED_DRAIN_TYPE,
                          .policy = ADMIN_DRAIN_POLICY,
                          .moves_per_hour = ORDER_MOVES_MAX};
    if (read_times(command, ret, err) < 0 || scheduled_drain_read(&terms, 0, drain, err) < 0)
        return -(int)err->code;
    ret->shuts_down = drain_fallbacks_shut_down(&drain->fallbacks);
    ret->suspends = drain_fallbacks_contain(&drain->fallbacks, "suspend");
    for (size_t i = 0; i < drain->n_hosts; i++) {
        used +=
            (size_t)snprintf(ret->rolled + used, sizeof ret->rolled - used, "%s ", drain->hosts[i]);
        if (used >= sizeof ret->rolled)
            return err_set(err, ERR_LIMIT, "command: \"hosts\" is longer than %zu bytes",
                           sizeof ret->rolled);
    }
    return 0;
}
