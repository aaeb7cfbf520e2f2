/* api/leftovers.c - GET /v1/leftovers: the files that migrations have left on the hosts. */
#include "agent/core/api/api_priv.h"

static json_t *leftover_json(const char *host, const Skein__Leftover *l)
{
    char since[TIME_TEXT_SIZE];
    time_format((msec)MIN(l->since_ms, (uint64_t)INT64_MAX), since);
    json_t *size = l->has_size_mib && l->size_mib <= INT64_MAX
                       ? json_integer((json_int_t)l->size_mib)
                       : json_null();
    return json_pack("{s:s, s:s?, s:s?, s:s?, s:s?, s:o, s:s, s:s?}", "host", host, "path", l->path,
                     "vm", l->vm, "uuid", l->uuid, "kind", l->kind, "size_mib", size, "since",
                     since, "reason", l->reason);
}

/* Only the leader has current reports from all hosts. */
int api_show_leftovers(const struct api_context *c, const struct api_request *r, json_t **ret,
                       struct err *err)
{
    json_t *list = json_array();
    (void)r;
    (void)err;
    for (size_t i = 0; i < view_count(c->view); i++) {
        const struct view_host *host = view_at(c->view, i);
        const Skein__HostCapability *cap = host->capability;
        bool current = api_leads(c) || strcmp(host->name, c->step->conf->host) == 0;
        for (size_t k = 0; current && cap != NULL && k < cap->n_leftovers; k++)
            json_array_append_new(list, leftover_json(host->name, cap->leftovers[k]));
    }
    *ret = json_pack("{s:o, s:b}", "leftovers", list, "partial", !api_leads(c));
    return 0;
}
