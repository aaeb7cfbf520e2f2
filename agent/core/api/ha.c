/* api/ha.c - GET /v1/ha, a VM's stored definition, and the checks of the signed commands. */
#include "agent/core/api/ha.h"

#include "agent/core/api/dead_host.h"
#include "agent/core/api/desired.h"
#include "agent/core/fleet/agent_versions.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/ha/protection.h"
#include "agent/core/state/capacity.h"
#include "planner/core/model/tag_list.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "proto/local_hold.h"

/* ---- VMs ---- */

/* Why the VM is not protected (ha/protection.h); NULL if it is. */
static const char *api_ha_obstacle(const struct api_context *c, const Skein__VmRecord *vm)
{
    if (vm->protect)
        return NULL;
    if (vm->obstacle != NULL)
        return vm->obstacle;
    if (ha_consent(state_ha(c->state)) == NULL)
        return HA_OBSTACLE_DISABLED;
    return ha_failed_unprotected(vm) || ha_is_lost(ha_host(state_ha(c->state), vm->host))
               ? HA_OBSTACLE_FAILED_UNPROTECTED
               : HA_OBSTACLE_PENDING;
}

const char *api_ha_availability(const struct api_context *c, const Skein__VmRecord *vm)
{
    if (vm->state == HA_RECORD(INTERRUPTED) || vm->state == HA_RECORD(CRASHED))
        return "down";
    if (vm->state == HA_RECORD(STOPPED))
        return "stopped";
    const struct view_host *host = view_find(c->view, vm->host);
    if (remembered_host(host, c->step->conf) || reports_hypervisor_is_down(host, c->step))
        return "unknown";
    if (ha_get_vm_fault(vm) == HA_FAULT(PANIC))
        return "panicked";
    return ha_get_vm_fault(vm) == HA_FAULT(IO_ERROR) ? "io-error" : "running";
}

/* A hold on the VM's own host, or a backup, can outlast "hold_until". */
static void mark_local_hold(json_t *vm)
{
    JSON_EACH (item, json_at(vm, "blockers")) {
        const char *blocker = or_empty(json_string_value(item));
        msec end = local_hold_end(blocker);
        if (end == 0 && starts_with(blocker, "BACKUP: ")) {
            json_put_string(vm, "held_locally_until", "the backup ends");
            return;
        }
        if (end > 0 && (text_at(vm, "hold_until") == NULL || end > time_at(vm, "hold_until"))) {
            json_put_string(vm, "held_locally_until", TIME_TEXT(end));
            return;
        }
    }
}

void api_mark_vms(const struct api_context *c, json_t *vms)
{
    JSON_EACH (vm, vms)
        mark_local_hold(vm);
    _cleanup_(api_schedules_done) struct api_schedules schedules = api_get_schedules(c);
    for (size_t i = 0; c->state != NULL && i < json_array_size(vms); i++) {
        json_t *o = json_array_get(vms, i);
        const Skein__VmRecord *vm = ha_vm(state_ha(c->state), text_at(o, "uuid"));
        const char *availability = vm != NULL ? api_ha_availability(c, vm) : "";
        if (strcmp(availability, "down") == 0 || strcmp(availability, "unknown") == 0)
            json_object_set_new(o, "availability", json_string(availability));
        if (vm != NULL && vm->protect)
            json_object_set_new(o, "protected", json_true());
        if (vm != NULL)
            api_put_desired(c, &schedules, vm, o);
    }
}

/* The storage types on which a dead host's locks outlive it. */
static const struct {
    const char *type, *mount, *xml, *delay;
} delays[] = {
    {"nfs", "nfs", NULL,
     "NFSv4 keeps a dead host's locks for one lease period (90 s on a default Linux server); NFSv3 "
     "keeps them until the host returns or you clear them on the server"},
    {"rbd", NULL, "protocol='rbd'",
     "Ceph RBD delays the first write by 30 s if skein doctor reports CEPH_BLOCKLIST"},
    {"cephfs", "ceph", NULL, "CephFS keeps a dead host's locks until it evicts the client (300 s)"},
    {"gluster", "gluster", "protocol='gluster'", "Gluster keeps a dead host's locks for 42 s"},
};

static bool uses_mount(const struct view_host *host, const Skein__VmDetail *vm, const char *type)
{
    const Skein__HostCapability *cap = host != NULL ? host->capability : NULL;
    for (size_t i = 0; cap != NULL && vm != NULL && i < cap->n_storage; i++) {
        const Skein__Pool *pool = cap->storage[i];
        const char *at = pool->mount != NULL ? strstr(pool->mount, type) : NULL;
        if (at == NULL || pool->name == NULL || at >= pool->mount + strcspn(pool->mount, " "))
            continue;
        if (texts_contain_n(vm->storage, vm->n_storage, pool->name))
            return true;
    }
    return false;
}

static json_t *storage_delays(const struct api_context *c, const Skein__VmRecord *vm)
{
    json_t *list = json_array();
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    struct err err;
    if (!vm->protect ||
        host_signed_peek(vm->definition, &skein__vm_definition__descriptor, &m, &err) < 0)
        return list;
    const Skein__VmDefinition *d = (const Skein__VmDefinition *)m;
    for (size_t i = 0; i < ARRAY_SIZE(delays); i++)
        if ((delays[i].xml != NULL && d->xml.len > 0 &&
             memmem(d->xml.data, d->xml.len, delays[i].xml, strlen(delays[i].xml)) != NULL) ||
            (delays[i].mount != NULL &&
             uses_mount(view_find(c->view, vm->host), d->vm, delays[i].mount)))
            json_array_append_new(
                list, json_pack("{s:s, s:s}", "type", delays[i].type, "delay", delays[i].delay));
    return list;
}

static json_t *obstacle_json(const char *code)
{
    if (code == NULL)
        return json_null();
    const struct ha_obstacle *o = ha_obstacle_describe(code);
    return json_pack("{s:s, s:s, s:s}", "code", code, "reason", o->reason, "remedy", o->remedy);
}

static json_t *vm_json(const struct api_context *c, const Skein__VmRecord *vm)
{
    struct err err;
    json_t *holders = json_array();
    for (size_t i = 0; i < vm->n_holders; i++)
        json_array_append_new(holders, json_string(vm->holders[i]->host));
    bool waits = api_ha_restart_is_blocked(c, vm, &err);
    bool is_confirmed = !vm->missing && !vm->unverified && vm->destination == NULL;
    bool is_host_away = remembered_host(view_find(c->view, vm->host), c->step->conf);
    return json_pack(
        "{s:s, s:s, s:s, s:b, s:s, s:b, s:o, s:o, s:b, s:I, s:o, s:o, s:o, s:o*}", "name", vm->name,
        "uuid", vm->uuid, "host", vm->host, "host_confirmed", is_confirmed, "availability",
        api_ha_availability(c, vm), "protected", vm->protect, "obstacle",
        obstacle_json(api_ha_obstacle(c, vm)), "holders", holders, "has_definition",
        vm->definition != NULL, "memory_mib", (json_int_t)MIN(vm->memory_mib, (uint64_t)INT64_MAX),
        "down_since", canon_time(vm->down_since_ms), "waiting",
        waits ? api_text(err.msg) : json_null(), "storage_delays", storage_delays(c, vm),
        "way_back", is_host_away ? dead_host_describe_way_back(vm) : NULL);
}

json_t *api_describe_vm_protection(const struct api_context *c, const char *uuid)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(c->state), uuid);
    return vm != NULL ? vm_json(c, vm) : NULL;
}

static json_t *vms_json(const struct api_context *c, const char *only, const char *uuid)
{
    const struct ha *ha = state_ha(c->state);
    Skein__VmRecord *const *vms;
    size_t n = only != NULL ? ha_vms_of(ha, only, &vms) : ha_vms(ha, &vms);
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++) {
        if (uuid != NULL && strcmp(vms[i]->uuid, uuid) != 0)
            continue;
        if (only == NULL || strcmp(vms[i]->host, only) == 0 || ha_holder(vms[i], only) != NULL)
            json_array_append_new(list, vm_json(c, vms[i]));
    }
    return list;
}

/* ---- hosts and the whole ---- */

static json_t *proof_json(const Skein__LossProof *p)
{
    if (p == NULL)
        return json_null();
    return json_pack("{s:I, s:s, s:s?, s:s?, s:o}", "loss", (json_int_t)p->loss, "kind",
                     ha_proof_name(p->kind), "by", p->by, "message", p->message, "at",
                     canon_time(p->at_ms));
}

/* The loss can be recorded much later, for example when high availability is enabled. */
static json_t *last_seen_json(const struct api_context *c, const Skein__HostRecord *h,
                              const struct view_host *seen)
{
    msec silence = seen != NULL && ha_is_lost(h) ? view_silence(seen, c->step->now) : -1;
    if (silence < 0)
        return json_null();
    return canon_time(MIN((uint64_t)(c->step->now.wall - silence), h->lost_at_ms));
}

static json_t *host_json(const struct api_context *c, const Skein__HostRecord *h)
{
    const struct view_host *seen = view_find(c->view, h->host);
    bool is_asleep = reports_judge_by_name(c->view, c->state, c->step, h->host) == CONDITION_ASLEEP;
    return json_pack("{s:s, s:b, s:b, s:b, s:o, s:o, s:o, s:b, s:o}", "host", h->host, "reachable",
                     seen != NULL && !remembered_host(seen, c->step->conf), "in_standby", is_asleep,
                     "agent_stopped", view_agent_was_stopped(seen), "loss",
                     ha_is_lost(h) ? json_integer((json_int_t)h->loss) : json_null(), "lost_at",
                     canon_time(h->lost_at_ms), "last_seen_at", last_seen_json(c, h, seen),
                     "proven", ha_is_proven_lost(h), "last_proof", proof_json(h->proof));
}

static json_t *names_json(const char (*names)[HA_NAME_SIZE], size_t n)
{
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(list, json_string(names[i]));
    return list;
}

json_t *api_ha_consent_json(const struct api_context *c)
{
    const struct ha_consent *k = ha_consent(state_ha(c->state));
    const Skein__Vote *vote = ha_consent_vote(state_ha(c->state));
    const char *problem = c->reporter != NULL ? reporter_consent_problem(c->reporter) : NULL;
    if (k == NULL)
        return json_null();
    return json_pack(
        "{s:s, s:o, s:s?, s:o, s:o, s:I, s:i, s:b, s:o}", "person", vote->person, "at",
        canon_time(vote->at_ms), "reason", vote->reason, "tags", names_json(k->tags, k->n_tags),
        "fencers", names_json(k->fencers, k->n_fencers), "fence_timeout_s",
        (json_int_t)(k->fence_timeout / 1000), "fences_per_hour", (int)k->fences_per_hour,
        "power_on", k->power_on, "problem", problem != NULL ? api_text(problem) : json_null());
}

int api_show_ha(const struct api_context *c, const struct api_request *r, json_t **ret,
                struct err *err _unused_)
{
    const struct ha *ha = state_ha(c->state);
    _cleanup_(freep) char *only = api_query_text(r->query, "host");
    _cleanup_(freep) char *uuid = api_query_text(r->query, "uuid");
    Skein__VmRecord *const *vms;
    json_t *list = json_array();
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(ha, &hosts);
    for (size_t i = 0; i < n_hosts; i++)
        if (only == NULL || strcmp(only, hosts[i]->host) == 0)
            json_array_append_new(list, host_json(c, hosts[i]));
    json_t *inventory = json_pack(
        "{s:I, s:i, s:I, s:I}", "vms", (json_int_t)ha_vms(ha, &vms), "vms_max", HA_VMS_MAX,
        "definition_bytes", (json_int_t)ha_definition_bytes(ha), "definition_bytes_max",
        (json_int_t)ha_definition_bytes_max(state_has_large_tables(c->state)));
    json_t *consent = api_ha_consent_json(c);
    if (ha_consent(ha) != NULL)
        api_put_signer(consent, ha_consent_vote(ha));
    *ret = json_pack("{s:b, s:o, s:I, s:o, s:o, s:o, s:o, s:o, s:o}", "enabled",
                     ha_consent(ha) != NULL, "consent", consent, "voters",
                     (json_int_t)c->step->conf->n_voters, "old_voters", json_array(), "old_hosts",
                     json_array(), "inventory", inventory, "hosts", list, "fencing",
                     api_fencing_json(c, only), "vms", vms_json(c, only, uuid));
    api_add_ha_restart_forecast(c, *ret);
    return 0;
}

int api_show_definition(const struct api_context *c, const struct api_request *r, json_t **ret,
                        struct err *err)
{
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    const Skein__VmRecord *vm = ha_vm(state_ha(c->state), r->id);
    if (vm == NULL)
        return err_set(err, ERR_NOT_FOUND, "VM %s is not in the inventory; try: skein ha status",
                       r->id);
    if (vm->definition == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "the inventory has no definition of VM %s: another manager owns the VM, its "
                       "host has not sent the definition yet, or the space for definitions is full",
                       vm->name);
    if (host_signed_open(c->step->conf->trust, vm->definition, &skein__vm_definition__descriptor,
                         c->step->now.wall, &m, err) < 0)
        return err_wrap(err, "the definition of VM %s", vm->name);
    const Skein__VmDefinition *d = (const Skein__VmDefinition *)m;
    json_t *xml = json_stringn(d->xml.len > 0 ? (const char *)d->xml.data : "", d->xml.len);
    if (xml == NULL)
        return err_set(err, ERR_INVALID, "the definition of VM %s is not valid UTF-8", vm->name);
    *ret = json_pack("{s:s, s:s, s:s, s:o, s:b, s:o}", "name", vm->name, "uuid", vm->uuid,
                     "signed_by", vm->definition->host, "signed_at", canon_time(d->at_ms),
                     "had_console_password", d->console_password, "xml", xml);
    return 0;
}

/* ---- signed commands ---- */

/* Refuses a selector such as "tier = gold", which would match no VM because of its spaces. */
static int check_selector(const char *selector, struct err *err)
{
    _cleanup_json_ json_t *list = json_array();
    if (tag_list_parse(selector, list, err) < 0)
        return err_wrap(err, "tags");
    const char *first = json_string_value(json_array_get(list, 0));
    if (strcmp(first, selector) != 0)
        return err_set(err, ERR_INVALID,
                       "tags: \"%s\" must be one tag without surrounding spaces, such as \"%s\"",
                       selector, first);
    return 0;
}

static int check_enable(const struct api_context *c, const struct ha_consent *consent,
                        struct err *err)
{
    if (c->step->conf->n_voters < 3)
        return err_set(err, ERR_CONFLICT,
                       "high availability needs three voters, so that a quorum survives the loss "
                       "of a host, but this cluster has %zu; add a host or a witness (see skein "
                       "setup --help)",
                       c->step->conf->n_voters);
    for (size_t i = 0; i < consent->n_fencers; i++)
        if (view_find(c->view, consent->fencers[i]) == NULL)
            return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list",
                           consent->fencers[i]);
    for (size_t i = 0; i < consent->n_tags; i++)
        if (check_selector(consent->tags[i], err) < 0)
            return -(int)err->code;
    return 0;
}

int api_check_ha(const struct api_context *c, const struct ha_command *command, struct err *err)
{
    bool is_up = !remembered_host(view_find(c->view, command->host), c->step->conf) ||
                 agent_versions_is_refused(c->view, command->host, c->step->now.mono);
    if (command->verb == HA_ENABLE)
        return check_enable(c, &command->consent, err);
    if (command->verb == HA_ACKNOWLEDGE && is_up)
        return err_set(err, ERR_CONFLICT, "host %s is up, so it would report its VMs again",
                       command->host);
    if (command->verb == HA_CONFIRM && is_up)
        return err_set(err, ERR_CONFLICT,
                       "the agent on %s is reachable, so the host is not powered off",
                       command->host);
    return 0;
}
