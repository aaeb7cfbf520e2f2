#include "agent/core/orders/site_drain.h"

#include <stdio.h>

#include "agent/core/orders/admin.h"
#include "planner/core/model/sites.h"
#include "planner/core/model/tag_key.h"

/* ret gets the names in the form of roll_names(). */
static int read_hosts(const json_t *command, const char *key, char *ret, struct err *err)
{
    const json_t *list = json_object_get(command, key);
    size_t used = 0;
    if (json_array_size(list) == 0)
        return err_set(err, ERR_INVALID, "site drain: \"%s\" is not a list of hosts", key);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = json_string_value(json_array_get(list, i));
        if (name == NULL || !admin_is_host_name(name))
            return err_set(err, ERR_INVALID, "site drain: %s[%zu] is not a valid host name", key,
                           i);
        if (used + strlen(name) + 1 >= ORDER_SITE_NAMES_SIZE)
            return err_set(err, ERR_LIMIT,
                           "site drain: the host names of one site may have at most %d bytes in "
                           "total; divide the site into smaller sites",
                           ORDER_SITE_NAMES_SIZE - 1);
        used += (size_t)snprintf(ret + used, ORDER_SITE_NAMES_SIZE - used, "%s ", name);
    }
    return 0;
}

int site_drain_read(const json_t *command, struct order *ret, struct err *err)
{
    char from[SITE_NAME_MAX + 1], to[SITE_NAME_MAX + 1], together[TAG_KEY_MAX + 1];
    int64_t wave_size;
    *ret = (struct order){.name = SITE_DRAIN_TYPE, .moves_per_hour = ORDER_MOVES_MAX};
    if (command_members(command, SITE_DRAIN_TYPE, err) < 0 ||
        command_text(command, "site", true, from, sizeof from, err) < 0 ||
        command_text(command, "to_site", true, to, sizeof to, err) < 0 ||
        command_text(command, "together", false, together, sizeof together, err) < 0 ||
        command_number(command, "wave_size", SITE_WAVE_SIZE_MAX, &wave_size, err) < 0 ||
        command_part(command, SITE_DRAIN_TYPE, "forecast", err) < 0 ||
        read_hosts(command, "hosts", ret->rolled, err) < 0 ||
        read_hosts(command, "to_hosts", ret->to_hosts, err) < 0)
        return -(int)err->code;
    if (!site_is_name(from) || !site_is_name(to) || strcmp(from, to) == 0)
        return err_set(err, ERR_INVALID,
                       "site drain: \"site\" and \"to_site\" must name two different sites");
    return 0;
}

bool site_drain_is_wave(const struct plan_body *body)
{
    return body->policy[0] == '\0' && strcmp(body->class, "drain") == 0;
}

int site_drain_covers(const struct order *o, const struct plan_body *body, struct err *err)
{
    if (!site_drain_is_wave(body))
        return err_set(err, ERR_DENIED, "a site drain approves only its own waves");
    for (size_t i = 0; i < body->n_moves; i++) {
        const struct plan_move *m = &body->moves[i];
        if (m->type != PLAN_MIGRATE || !roll_names(o->rolled, m->from) ||
            !roll_names(o->to_hosts, m->to) || !m->how.between_sites || m->how.accepted != 0 ||
            m->how.plain || migrate_is_postcopy(m->how.mode))
            return err_set(err, ERR_DENIED,
                           "the site drain approves only encrypted pre-copy migrations between "
                           "its hosts that keep the source disks, so it cannot approve action %s",
                           m->id);
    }
    return 0;
}
