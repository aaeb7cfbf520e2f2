/* links.c - enforces the budgets and time windows of the links between sites. */
#include "agent/core/driving/driver.h"
#include "agent/core/driving/facts.h"
#include "agent/core/driving/slots.h"
#include "agent/core/sites/site_mapping.h"
#include "agent/core/sites/sites.h"
#include "planner/core/model/sites.h"

/* The link also idles between a VM's disks and its memory, and the overlap should cover that. */
#define OVERLAP_MS 2000

struct crossing {
    const json_t *sites, *links, *link;
};

static json_t *measured_links(const struct drive *v, const json_t *sites)
{
    json_t *links = sites_links(state_settings(v->state));
    sites_add_round_trips(sites, v->view, v->driver->term->conf->host, links);
    return links;
}

static bool uses_link(const struct drive *v, const struct crossing *c, const char *from,
                      const char *to)
{
    return sites_find_link(c->links, sites_of_host(c->sites, v->view, from),
                           sites_of_host(c->sites, v->view, to)) == c->link;
}

/* QEMU counts holes and zero pages although it does not send them, and it does not count the memory
 * until the disks have been copied. The plan's estimate supplies what QEMU's figures lack. */
static int64_t count_unsent_mib(const struct plan_move *m, const Skein__VmDetail *vm,
                                const Skein__Progress *p)
{
    uint64_t disks =
        p->iteration > 0 ? p->total_mib - MIN(vm->memory_mib, p->total_mib) : p->total_mib;
    uint64_t copied = MIN(p->transferred_mib, disks);
    uint64_t sent = MIN(copied, vm->local_disk_mib) + (p->transferred_mib - copied);
    uint64_t unsent = (uint64_t)m->estimate_mib - MIN(sent, (uint64_t)m->estimate_mib);
    return (int64_t)(p->iteration > 0 ? MIN(unsent, p->remaining_mib) : unsent);
}

/* A host that shapes its traffic keeps the budget with any number of migrations. Its next migration
 * can therefore be prepared while the data of this one still fills the link. A migration that is
 * repeated may have failed to converge, so it keeps the link to itself. */
static bool may_overlap(const struct drive *v, const struct crossing *c, const struct plan *p,
                        const struct plan_item *o)
{
    const struct plan_move *m = o->move;
    const Skein__Progress *progress = driver_progress_of(v->driver, p->body->id, m->id);
    const Skein__VmDetail *vm;
    if (!driver_shares_shaper(v->i->move, m) || progress == NULL || !progress->shaped ||
        facts_find_vm(v->view, v->s, m, &vm) != TRI_YES || o->permit == NULL ||
        o->permit->attempt > 1)
        return false;
    int64_t round_trip = number_at(c->link, "round_trip_ms");
    msec lead_ms = site_check_ms(round_trip) + site_setup_ms(round_trip) + OVERLAP_MS;
    return site_allows_overlap(m->estimate_ms, round_trip) &&
           count_unsent_mib(m, vm, progress) <= lead_ms * m->how.bandwidth_mib_s / 1000;
}

/* One source host at a time gets the whole budget, so the budget holds without any coordination
 * between the hosts. At most two of its migrations overlap, so that each can converge. */
static bool link_is_busy(const struct drive *v, const struct crossing *c)
{
    unsigned running = 0;
    for (struct running_cursor at = {0}; state_next_running_item(v->state, &at);) {
        if (at.item != v->i && slots_is_held_by(v->driver, at.plan, at.item) &&
            uses_link(v, c, at.item->move->from, at.item->move->to) &&
            (++running > 1 || !may_overlap(v, c, at.plan, at.item)))
            return true;
    }
    for (size_t i = 0; i < v->driver->term->n_proposals; i++) {
        const struct proposal *p = &v->driver->term->proposals[i];
        if (p->out[0] != '\0' && uses_link(v, c, p->out, p->in))
            return true;
    }
    return false;
}

bool driver_shares_shaper(const struct plan_move *a, const struct plan_move *b)
{
    return a->how.link_mbps > 0 && a->how.link_mbps == b->how.link_mbps &&
           strcmp(a->from, b->from) == 0;
}

static bool takes_turns(const struct plan_move *m)
{
    return m->how.link_mbps > 0 && m->how.mode != MIGRATE_OFFLINE;
}

char *driver_name_link(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (!takes_turns(m))
        return NULL;
    _cleanup_json_ json_t *sites = sites_read(state_settings(v->state));
    const char *from = or_empty(sites_of_host(sites, v->view, m->from));
    const char *to = or_empty(sites_of_host(sites, v->view, m->to));
    return strcmp(from, to) < 0 ? xasprintf("%s %s", from, to) : xasprintf("%s %s", to, from);
}

bool driver_link_has_room(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (!takes_turns(m))
        return true;
    _cleanup_json_ json_t *sites = sites_read(state_settings(v->state));
    _cleanup_json_ json_t *links = measured_links(v, sites);
    const struct crossing c = {sites, links,
                               sites_find_link(links, sites_of_host(sites, v->view, m->from),
                                               sites_of_host(sites, v->view, m->to))};
    return c.link == NULL || !link_is_busy(v, &c);
}

/* Both hosts check this too, but would wait for newer settings until the permit expires. */
static int check_mapping(const struct drive *v, const Skein__VmDetail *vm, struct err *err)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *from = view_find(v->view, m->from), *to = view_find(v->view, m->to);
    if (from == NULL || to == NULL || from->capability == NULL || to->capability == NULL)
        return 0;
    const struct site_mapping_facts facts = {state_settings(v->state), v->view, vm,
                                             from->capability, to->capability};
    return site_mapping_verify(&facts, m, err);
}

int driver_check_link(const struct drive *v, const Skein__VmDetail *vm, struct err *err)
{
    const struct plan_move *m = v->i->move;
    _cleanup_json_ json_t *sites = sites_read(state_settings(v->state));
    const char *from = sites_of_host(sites, v->view, m->from);
    const char *to = sites_of_host(sites, v->view, m->to);
    if ((from != to || m->map != NULL) && check_mapping(v, vm, err) < 0)
        return -(int)err->code;
    bool sends_data = m->how.mode != MIGRATE_OFFLINE || migration_is_verbatim_copy(&m->how);
    if (from == to || !sends_data)
        return 0;
    if (!m->how.between_sites)
        return err_set(err, ERR_CONFLICT,
                       "%s and %s were in the same site when the plan was made, but are now in "
                       "the sites %s and %s",
                       m->from, m->to, site_label(from), site_label(to));
    _cleanup_json_ json_t *links = measured_links(v, sites);
    const struct crossing c = {sites, links, sites_find_link(links, from, to)};
    const char *times = text_at(c.link, "windows");
    int64_t mbps = json_integer_value(json_object_get(c.link, "mbps"));
    struct site_windows windows;
    if (mbps > 0 && (m->how.link_mbps > mbps || m->how.bandwidth_mib_s == 0 ||
                     m->how.bandwidth_mib_s > site_budget_mib_s(mbps)))
        return err_set(err, ERR_CONFLICT,
                       "the migration of VM %s was planned with more bandwidth than the current "
                       "budget of %lld Mbit/s between %s and %s",
                       m->vm, (long long)mbps, from, to);
    if (site_windows_parse(times, &windows, err) < 0)
        return -(int)err->code;
    if (!window_open(windows.items, windows.n, moment_world(&v->s->now)))
        return err_set(err, ERR_UNAVAILABLE,
                       "VM %s waits for a time window of the link between %s and %s (%s UTC)",
                       m->vm, from, to, times);
    if (mbps > 0 && link_is_busy(v, &c))
        return err_set(err, ERR_UNAVAILABLE,
                       "VM %s waits until no other migration uses the link between %s and %s",
                       m->vm, from, to);
    return 0;
}
