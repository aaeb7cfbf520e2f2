/* observe_list.c - which domains exist, with their states, sizes and metadata.
 *
 * None of these calls uses QEMU's monitor. A full list needs the lock of every domain, however, and
 * libvirt holds that lock while it runs a hook or waits for a QEMU to exit. Meanwhile, the domains
 * with a lifecycle event are listed individually, and the observation is marked as partial. */
#include <stdio.h>

#include "agent/io/host/last_run.h"
#include "agent/io/host/probe.h"
#include "agent/io/hypervisor/start_gate.h"
#include "agent/io/libvirt/observe/observer.h"
#include "proto/base/clock.h"
#include "proto/base/order.h"
#include "proto/base/sorted.h"

#define FULL_LIST_TIMEOUT_MS 4000
#define PARTIAL_LIST_TIMEOUT_MS 1000

struct domain_run {
    char uuid[UUID_SIZE];
    unsigned id;
};

struct listed_domain {
    char uuid[UUID_SIZE];
    char *name;
    unsigned id;
    int state, reason;
    bool autostart;
    struct description *description; /* NULL: this run was known already */
};

/* The data of a query. */
struct domain_list {
    uint64_t number;
    struct domain_run *known; /* sorted by UUID */
    size_t n_known;
    char **only; /* the UUIDs to list; NULL: all */
    size_t n_only;
    struct listed_domain *items;
    size_t n, cap;
};

/* ---- in the query's thread ---- */

char *description_read(virDomainPtr dom, struct description *ret)
{
    struct err err = {0};
    virDomainInfo info = {0};
    ret->persistent = virDomainIsPersistent(dom) > 0;
    char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL || domain_xml_parse(text, &ret->xml, &err) == 0)
        return text;
    /* A host refuses all arrivals while it has a VM of unknown size. */
    virDomainGetInfo(dom, &info);
    ret->vcpus = info.nrVirtCpu;
    ret->memory_mib = (info.maxMem + 1023) / 1024;
    snprintf(ret->unreadable, sizeof ret->unreadable, "%.127s", err.msg);
    return text;
}

static bool is_known_run(const struct domain_list *list, const struct listed_domain *d)
{
    size_t at = LOWER_BOUND(i, list->n_known, strcmp(list->known[i].uuid, d->uuid) < 0);
    return at < list->n_known && strcmp(list->known[at].uuid, d->uuid) == 0 &&
           list->known[at].id == d->id;
}

static void add_domain(struct domain_list *list, virDomainPtr dom, struct listed_domain d)
{
    d.id = virDomainGetID(dom);
    if (virDomainGetUUIDString(dom, d.uuid) < 0 || !uuid_is_valid(d.uuid))
        return;
    if (strcmp(d.uuid, START_GATE_PROBE_UUID) == 0) /* it exists for a moment, and never runs */
        return;
    /* Capacity and placement rules need the size and the tags of every VM, so this cannot wait. */
    if (!is_known_run(list, &d)) {
        struct description description = {0};
        _cleanup_(freep) char *text = description_read(dom, &description);
        if (text == NULL && virGetLastErrorCode() == VIR_ERR_NO_DOMAIN)
            return;
        d.description = xmemdup(&description, sizeof description);
    }
    d.name = xstrdup(or_empty(virDomainGetName(dom)));
    ARRAY_APPEND(list->items, list->n, list->cap, d);
}

DEFINE_TEXT_ORDER(compare_listed, struct listed_domain, .uuid)

/* No event reports a change of the autostart flag. */
static int read_autostart(virConnectPtr conn, struct domain_list *list, struct err *err)
{
    LIBVIRT_LIST(virDomain, flagged, virConnectListAllDomains, conn,
                 VIR_CONNECT_LIST_DOMAINS_AUTOSTART);
    if (flagged.n < 0)
        return libvirt_error(err, "cannot list the VMs");
    for (int k = 0; k < flagged.n; k++) {
        char uuid[VIR_UUID_STRING_BUFLEN] = "";
        virDomainGetUUIDString(flagged.items[k], uuid);
        size_t at = LOWER_BOUND(i, list->n, strcmp(list->items[i].uuid, uuid) < 0);
        if (at < list->n && strcmp(list->items[at].uuid, uuid) == 0)
            list->items[at].autostart = true;
    }
    return 0;
}

static int list_all(const struct libvirt_call *call, void *data, struct err *err)
{
    struct domain_list *list = data;
    virDomainStatsRecordPtr *records = NULL;
    int n = virConnectGetAllDomainStats(call->conn, VIR_DOMAIN_STATS_STATE, &records, 0);
    if (n < 0)
        return libvirt_error(err, "cannot list the VMs");
    for (int i = 0; i < n; i++) {
        const virDomainStatsRecord *r = records[i];
        struct listed_domain d = {.state = VIR_DOMAIN_NOSTATE};
        virTypedParamsGetInt(r->params, r->nparams, "state.state", &d.state);
        virTypedParamsGetInt(r->params, r->nparams, "state.reason", &d.reason);
        add_domain(list, r->dom, d);
    }
    virDomainStatsRecordListFree(records);
    ARRAY_SORT(list->items, list->n, compare_listed);
    return read_autostart(call->conn, list, err);
}

static int list_some(const struct libvirt_call *call, void *data, struct err *err)
{
    struct domain_list *list = data;
    for (size_t i = 0; i < list->n_only; i++) {
        _cleanup_dom_ virDomainPtr dom = virDomainLookupByUUIDString(call->conn, list->only[i]);
        struct listed_domain d = {0};
        int autostart = 0;
        if (dom == NULL || virDomainGetState(dom, &d.state, &d.reason, 0) < 0) {
            if (virGetLastErrorCode() != VIR_ERR_NO_DOMAIN)
                return libvirt_error(err, "cannot read the state of VM %s", list->only[i]);
            continue;
        }
        d.autostart = virDomainGetAutostart(dom, &autostart) == 0 && autostart != 0;
        add_domain(list, dom, d);
    }
    return 0;
}

static void drop_list(void *data)
{
    struct domain_list *list = data;
    for (size_t i = 0; i < list->n; i++) {
        if (list->items[i].description != NULL)
            domain_xml_done(&list->items[i].description->xml);
        free(list->items[i].description);
        free(list->items[i].name);
    }
    texts_free(list->only, list->n_only);
    free(list->items);
    free(list->known);
    free(list);
}

/* ---- the known domains ---- */

static size_t position_of(const struct observer *o, const char *uuid)
{
    return LOWER_BOUND(i, o->n_domains, strcmp(o->domains[i]->uuid, uuid) < 0);
}

struct known_domain *observer_find_domain(const struct observer *o, const char *uuid)
{
    size_t at = position_of(o, uuid);
    return at < o->n_domains && strcmp(o->domains[at]->uuid, uuid) == 0 ? o->domains[at] : NULL;
}

static struct known_domain *find_or_add(struct observer *o, const char *uuid)
{
    struct known_domain *k = observer_find_domain(o, uuid);
    if (k != NULL)
        return k;
    size_t at = position_of(o, uuid);
    k = xcalloc(1, sizeof *k);
    memcpy(k->uuid, uuid, UUID_SIZE);
    k->is_gone = true;
    ARRAY_INSERT(o->domains, o->n_domains, o->cap_domains, at, k);
    return k;
}

void observer_note_ports(struct observer *o, const struct known_domain *k)
{
    const Skein__VmDetail *vm = k->description.xml.vm;
    for (size_t i = 0; vm != NULL && i < vm->n_needs; i++)
        if (starts_with(vm->needs[i], "vacant"))
            o->facts_at = 0;
}

/* Forgets everything that belongs to the domain's current run. */
static void end_run(struct observer *o, struct known_domain *k)
{
    struct known_domain gone = {.is_gone = true};
    memcpy(gone.uuid, k->uuid, sizeof gone.uuid);
    memcpy(gone.warned, k->warned, sizeof gone.warned);
    if (k->state != VIR_DOMAIN_SHUTOFF)
        gone.skein_stop_until = k->skein_stop_until;
    observer_note_ports(o, k);
    query_close(&k->query);
    domain_xml_done(&k->description.xml);
    skein__vm_detail__free_unpacked(k->detail, NULL);
    free(k->name);
    *k = gone;
}

/* A start and an incoming migration have the same state at first, and a query of the job would wait
 * until the start has ended. libvirt's status file names the job. */
static bool has_start_job(const struct observer *o, const struct known_domain *k)
{
    _cleanup_(freep) char *path = xasprintf("/run/libvirt/qemu/%s.xml", k->name);
    _cleanup_(freep) char *status = libvirt_is_local(o->lv) ? probe_read_text(path) : NULL;
    return status != NULL && strstr(status, " async='start'") != NULL;
}

static void apply_domain(struct observer *o, struct listed_domain *d, uint64_t number)
{
    struct known_domain *k = find_or_add(o, d->uuid);
    bool is_new_run = k->is_gone || k->id != d->id;
    if (k->listed_in > number || (is_new_run && d->description == NULL))
        return; /* another list has overtaken this one */
    if (is_new_run) {
        end_run(o, k);
        k->is_gone = false;
        k->id = d->id;
        k->description = *d->description;
        free(TAKE_PTR(d->description));
        k->is_incoming = libvirt_maybe_incoming(d->state, d->reason);
    }
    replace_copy(&k->name, d->name);
    k->listed_in = number;
    k->state = d->state;
    k->reason = d->reason;
    k->autostart = d->autostart;
    if (k->state == VIR_DOMAIN_RUNNING)
        k->was_running = true;
    if (k->was_running || (libvirt_is_starting(k->state, k->reason) && has_start_job(o, k)))
        k->is_incoming = false;
}

static void note_if_absent(struct observer *o, struct known_domain *k, uint64_t number)
{
    if (k->listed_in >= number)
        return;
    end_run(o, k);
    k->listed_in = number;
}

/* Applies and closes a query that has finished. */
static int apply_list(struct observer *o, struct query *q, struct err *err)
{
    struct domain_list *list = query_result(q, err);
    if (list == NULL) {
        query_close(q);
        return -(int)err->code;
    }
    for (size_t i = 0; i < list->n; i++)
        apply_domain(o, &list->items[i], list->number);
    for (size_t i = 0; i < list->n_only; i++)
        note_if_absent(o, find_or_add(o, list->only[i]), list->number);
    if (list->only == NULL) {
        for (size_t i = 0; i < o->n_domains; i++)
            note_if_absent(o, o->domains[i], list->number);
        o->has_list = true;
    }
    query_close(q);
    return 0;
}

static void remove_gone(struct observer *o)
{
    size_t kept = 0;
    for (size_t i = 0; i < o->n_domains; i++) {
        struct known_domain *k = o->domains[i];
        if (k->is_gone) {
            last_run_delete(o->lv->state_dir, k->uuid);
            free(k);
        } else {
            o->domains[kept++] = k;
        }
    }
    o->n_domains = kept;
}

/* ---- at every observation ---- */

static struct domain_list *list_new(struct observer *o)
{
    struct domain_list *list = xcalloc(1, sizeof *list);
    list->number = ++o->lists;
    list->known = xcalloc(o->n_domains + 1, sizeof *list->known);
    for (size_t i = 0; i < o->n_domains; i++) {
        if (o->domains[i]->is_gone)
            continue;
        struct domain_run *run = &list->known[list->n_known++];
        memcpy(run->uuid, o->domains[i]->uuid, UUID_SIZE);
        run->id = o->domains[i]->id;
    }
    return list;
}

static int list_changed_domains(struct observer *o, struct err *err)
{
    static const struct query_type type = {list_some, drop_list};
    if (query_is_open(&o->partial_list) || o->n_to_relist == 0)
        return 0;
    struct domain_list *list = list_new(o);
    list->only = TAKE_PTR(o->to_relist);
    list->n_only = o->n_to_relist;
    o->n_to_relist = 0;
    query_start(&o->partial_list, o->lv, &type, list);
    if (!query_wait(&o->partial_list, observer_wait_until(o, PARTIAL_LIST_TIMEOUT_MS)))
        return 0;
    return apply_list(o, &o->partial_list, err);
}

static int apply_current_list(struct observer *o, struct err *err)
{
    if (apply_list(o, &o->full_list, err) < 0)
        return -(int)err->code;
    query_close(&o->partial_list);
    texts_free(TAKE_PTR(o->to_relist), o->n_to_relist);
    o->n_to_relist = 0;
    o->partial_since = 0;
    remove_gone(o);
    return 0;
}

int observe_list(struct observer *o, struct err *err)
{
    static const struct query_type type = {list_all, drop_list};
    struct err outdated;
    if (query_wait(&o->partial_list, 0))
        apply_list(o, &o->partial_list, &outdated);
    if (query_wait(&o->full_list, 0))
        apply_list(o, &o->full_list, &outdated);
    /* Only a list that began during this observation proves that a VM has not been started. */
    if (!query_is_open(&o->full_list)) {
        query_start(&o->full_list, o->lv, &type, list_new(o));
        o->full_list_number = o->lists;
        if (query_wait(&o->full_list, observer_wait_until(o, FULL_LIST_TIMEOUT_MS)))
            return apply_current_list(o, err);
    }
    if (o->partial_since == 0)
        o->partial_since = clock_mono();
    if (!o->has_list)
        return err_set_cause(err, ERR_UNAVAILABLE, "HYPERVISOR_BUSY",
                             "libvirt has not listed this host's VMs yet");
    return list_changed_domains(o, err);
}

void observe_list_done(struct observer *o)
{
    for (size_t i = 0; i < o->n_domains; i++) {
        end_run(o, o->domains[i]);
        free(o->domains[i]);
    }
    free(o->domains);
    texts_free(o->to_relist, o->n_to_relist);
    query_close(&o->full_list);
    query_close(&o->partial_list);
}
