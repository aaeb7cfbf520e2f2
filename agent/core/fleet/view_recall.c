/* view_recall.c - what the view knows about hosts that do not report: their names, failure domains
 * and protocol versions, from before the agent's restart or from their replicated records. */
#include "agent/core/fleet/view_priv.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

/* By then an agent that has begun has heard of everybody who is there. */
#define RECALL_AFTER 20000
/* What is kept of those that live changes only so often: it is written to a disk. */
#define HEARD_EVERY (5 * 60000)
/* Two clocks say when a silent one was heard: never to the millisecond the same. */
#define SILENT_SINCE_MS 10000

/* Hosts that an earlier life knew, and that have not spoken up since this one began. */
void view_add_recalled_hosts(struct view *view, struct moment now)
{
    if (view->first_mono == 0)
        view->first_mono = now.mono;
    if (view->recalled == NULL || now.mono - view->first_mono < RECALL_AFTER)
        return;
    JSON_EACH (o, view->recalled) {
        struct entry *e = view_get_entry(view, json_string_value(json_object_get(o, "name")));
        e->evidence.heard_wall = json_integer_value(json_object_get(o, "heard_ms"));
        if (e->known_speaks == 0)
            e->known_speaks = (unsigned)json_integer_value(json_object_get(o, "speaks"));
        if (e->domain == NULL)
            view_set_entry_domain(e, json_string_value(json_object_get(o, "failure_domain")));
    }
    json_decref(TAKE_PTR(view->recalled));
}

unsigned view_get_protocol_version(const struct view *view, const char *host)
{
    bool found;
    size_t at = view_find_entry_index(view, host, &found);
    if (found && view->entries[at]->capability != NULL)
        return view->entries[at]->capability->speaks;
    if (found && view->entries[at]->known_speaks > 0)
        return view->entries[at]->known_speaks;
    const json_t *o = json_find_object_by_string(view->recalled, "name", host);
    return (unsigned)json_integer_value(json_object_get(o, "speaks"));
}

json_t *view_collect_host_names(const struct view *view)
{
    json_t *names = json_object();
    FOR_EACH_VIEW_HOST (h, view)
        json_object_set_new(names, h->name, json_true());
    JSON_EACH (o, view->recalled)
        json_object_set_new(names, text_of(o, "name"), json_true());
    return names;
}

static json_t *host_kept(const struct view *view, const struct view_host *host, struct moment now)
{
    json_t *o = json_pack("{s:s, s:b}", "name", host->name, "gone", !view_reachable(host));
    msec silence = view_silence(host, now), heard = now.wall - silence;
    msec step = view_reachable(host) ? HEARD_EVERY : SILENT_SINCE_MS;
    if (silence >= 0 && heard > 0)
        json_object_set_new(o, "heard_ms", json_integer((heard + step / 2) / step * step));
    if (view_get_protocol_version(view, host->name) > 0)
        json_object_set_new(o, "speaks", json_integer(view_get_protocol_version(view, host->name)));
    if (entry_of(host)->domain != NULL)
        json_object_set_new(o, "failure_domain", json_string(entry_of(host)->domain));
    return o;
}

json_t *view_hosts(const struct view *view, const char *own, struct moment now)
{
    json_t *list = view->recalled != NULL ? json_deep_copy(view->recalled) : json_array();
    for (size_t i = 0; view->recalled == NULL && i < view->n; i++)
        if (strcmp(view->entries[i]->name, own) != 0)
            json_array_append_new(list, host_kept(view, &view->entries[i]->host, now));
    return json_pack("{s:o}", "hosts", list);
}

void view_recall(struct view *view, const json_t *hosts)
{
    json_decref(view->recalled);
    view->recalled = json_array();
    JSON_EACH (o, json_object_get(hosts, "hosts"))
        if (is_nonempty(json_string_value(json_object_get(o, "name"))))
            json_array_append(view->recalled, o);
}

void view_add_recorded(struct view *view, const char *host, const Skein__HostStatus *status)
{
    bool is_new = view_find(view, host) == NULL;
    struct entry *e = view_get_entry(view, host);
    /* A leader that has never been connected to a failed voter still needs its version. */
    if (view_get_protocol_version(view, host) == 0)
        e->known_speaks = status->speaks;
    if (!is_new)
        return;
    e->evidence.heard_wall = (msec)MIN(status->heard_ms, (uint64_t)INT64_MAX / 2);
    view_set_entry_domain(e, status->failure_domain);
    view->thermal_due = 0;
}
