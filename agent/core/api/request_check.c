#include "agent/core/api/request_check.h"

#include <strings.h>

#include "agent/core/findings/defined_twice.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/judge.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/orders/storage.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/shared_limits.h"
#include "agent/core/planning/departure.h"
#include "agent/core/sites/site_mapping.h"
#include "agent/core/state/hosts.h"
#include "agent/core/storage/difference.h"
#include "agent/core/storage/disk_check.h"
#include "agent/core/storage/shared_files.h"
#include "planner/core/model/blocker.h"
#include "planner/core/model/defects.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"

#define LOCAL_DISKS_TAG "ha.local-disks"

/* The leader repeats the check before the standby, when it has heard from all hosts. */
static int check_departure(const struct api_context *c, enum gate_verb verb,
                           const struct view_host *h, struct err *err)
{
    if (h->capability == NULL || !view_reachable(h))
        return 0;
    _cleanup_(departures_done) struct departures d = departures_open(c->step, c->view, c->state);
    int rc = departure_check(&d, h->name,
                             verb == GATE_DRILL ? DEPARTURE_WAKE_TEST : DEPARTURE_STANDBY, err);
    return rc == -ERR_STALE ? 0 : rc; /* the plan waits for the first check of a new BMC */
}

static int check_power(const struct api_context *c, enum gate_verb verb, const char *host,
                       struct err *err)
{
    const struct view_host *h = view_find(c->view, host);
    if (h == NULL && (state_power(c->state, host) == NULL || state_host_is_removed(c->state, host)))
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list", host);
    if (verb == GATE_WAKE)
        return 0;
    if (step_votes(c->step->conf, host) && !fleet_reserve_may_sleep(c->state, c->step->conf))
        return err_set(err, ERR_CONFLICT,
                       "%s is a voter, and voters cannot enter standby without reserve=standby; "
                       "see: skein power enable --help",
                       host);
    if (h != NULL && h->capability != NULL && text_is(h->capability->power, "off"))
        return err_set(err, ERR_UNSUPPORTED,
                       "%s cannot enter standby: add its BMC with skein bmc add, or run: %s", host,
                       SHELL("skein power wake-on-lan %s", host));
    if (h == NULL)
        return 0;
    int rc = check_departure(c, verb, h, err);
    if (rc < 0 && departure_host_stays_awake(c->state, h)) /* a drain would not help */
        return rc;
    if (h->summary != NULL && h->summary->vms > 0)
        return err_set(err, ERR_CONFLICT,
                       "VMs run on %s, and only an empty host can enter standby; try: %s", host,
                       SHELL("skein drain %s", host));
    return rc;
}

/* A VM with a writable disk on local storage cannot restart on another host. */
static int check_keeps_protection(const struct api_context *c, const Skein__VmDetail *vm,
                                  const struct migration_choice *how, const Skein__Pool *pool,
                                  struct err *err)
{
    const Skein__VmRecord *record = ha_vm(state_ha(c->state), vm->uuid);
    if (pool->shared || record == NULL || !record->protect)
        return 0;
    const char *accepts = tags_get_effective(state_settings(c->state), TAG_VM, vm->uuid, vm->tags,
                                             vm->n_tags, LOCAL_DISKS_TAG);
    if (accepts != NULL && (strcasecmp(accepts, "yes") == 0 || strcasecmp(accepts, "true") == 0))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "VM %s would lose its protection, because pool %s is not shared; choose a "
                   "shared pool, or first run: %s",
                   record->name, how->pool,
                   SHELL("skein vm tag %s " LOCAL_DISKS_TAG "=yes",
                         shell_choose_vm_name_or_uuid(record->name, record->uuid)));
}

/* A disk's new place is on the VM's own host. */
static int check_copy(const struct api_context *c, const struct gate_vote *vote,
                      const Skein__VmDetail *vm, const struct migration_choice *how,
                      const struct view_host *at, struct err *err)
{
    const Skein__HostCapability *cap = at->capability;
    if (strcmp(at->name, vote->to) != 0)
        return err_set(err, ERR_CONFLICT, "VM %s is on %s, not on %s", vote->vm, at->name,
                       vote->to);
    for (size_t i = 0; cap != NULL && i < cap->n_storage; i++)
        if (strcmp(cap->storage[i]->name, how->pool) == 0)
            return check_keeps_protection(c, vm, how, cap->storage[i], err);
    return err_set(err, ERR_NOT_FOUND, "%s has no active pool \"%s\"; try: virsh pool-list",
                   at->name, how->pool);
}

/* One that names nobody would approve nothing, and nobody would know why. */
static int check_standing(const struct api_context *c, const struct order *order, struct err *err)
{
    if (order->to_hosts[0] != '\0')
        return api_check_site_drain(c, order, err);
    for (size_t i = 0; i < order->n_hosts; i++)
        if (view_find(c->view, order->hosts[i]) == NULL)
            return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list",
                           order->hosts[i]);
    return 0;
}

/* What the VM's host would refuse when people have approved it already. */
static int check_mode(const Skein__VmDetail *vm, const struct migration_choice *how,
                      struct err *err)
{
    bool stopped = vm->has_state && vm->state == SKEIN__VM_STATE__VM_STOPPED;
    if (how->mode == MIGRATE_OFFLINE && !stopped)
        return err_set(err, ERR_CONFLICT, "VM %s is not shut off, so it cannot be migrated offline",
                       vm->name);
    if (how->mode != MIGRATE_OFFLINE && stopped)
        return err_set(err, ERR_CONFLICT, "VM %s is shut off; try: --mode offline%s", vm->name,
                       vm->local_disk_mib > 0 ? " --copy-storage" : "");
    if (migrate_is_postcopy(how->mode) && !vm->postcopy_allowed)
        return err_set(err, ERR_DENIED,
                       "VM %s does not allow post-copy (postcopy_allowed in its metadata)",
                       vm->name);
    if (how->storage != MIGRATE_STORAGE_NONE && vm->has_local_disk_mib && vm->local_disk_mib == 0 &&
        !disk_copy_has_read_only_files(vm, how))
        return err_set(err, ERR_CONFLICT, "VM %s has no local disk; omit --copy-storage", vm->name);
    return 0;
}

static int check_postcopy(const struct migration_choice *how, const struct view_host *to,
                          struct err *err)
{
    if (!migrate_is_postcopy(how->mode) || to->capability == NULL)
        return 0;
    const struct defect_host *host = DEFECT_REPORTED_HOST(to->capability);
    if (!defect_may_affect(LIBVIRT_POSTCOPY_RECOVERY, host))
        return 0;
    _cleanup_(freep) char *effect = defect_describe(LIBVIRT_POSTCOPY_RECOVERY, host);
    return err_set_cause(err, ERR_INCOMPATIBLE, "VERSION_DEFECT", "VERSION_DEFECT: on %s %s; %s",
                         to->name, effect, defect_get(LIBVIRT_POSTCOPY_RECOVERY)->response);
}

static int check_disks(const struct api_context *c, const Skein__VmDetail *vm,
                       const struct migration_choice *asked, const struct view_host *from,
                       const struct view_host *to, struct err *err)
{
    const struct site_mapping_facts facts = {state_settings(c->state), c->view, vm,
                                             from->capability, to->capability};
    struct migration_choice how = *asked;
    struct site_map map;
    if (site_mapping_make(&facts, from->name, to->name, how.storage != MIGRATE_STORAGE_NONE, &map,
                          err) < 0)
        return err_wrap(err, "%s", err->cause);
    how.between_sites = site_mapping_crosses(&facts, from->name, to->name);
    const struct disk_move move = {vm, &how, to->name, &map};
    if (migration_check(&how, err) < 0 || disk_check_choice(&move, to->capability, err) < 0 ||
        shared_files_check_return(c->view, &move, err) < 0)
        return -(int)err->code;
    return disk_check_move(&move, to->capability, to->vms, to->n_vms, err);
}

static int check_preparation(const struct api_context *c, const Skein__VmDetail *vm,
                             const struct view_host *to, struct err *err)
{
    size_t n_open = 0;
    if (state_require_cluster_version(c->state, CLUSTER_VERSION_0_8, "skein copies --prepare",
                                      err) < 0 ||
        storage_check_keeps_copies(state_settings(c->state), vm, err) < 0 ||
        difference_check_preparation(vm, err) < 0)
        return -(int)err->code;
    enum host_condition condition = reports_judge_by_name(c->view, c->state, c->step, to->name);
    if (condition != CONDITION_CURRENT)
        return err_set(err, ERR_UNAVAILABLE, "%s cannot receive a copy, because it %s", to->name,
                       reports_describe(condition));
    FOR_EACH_PLAN (p, c->state)
        n_open += !plan_state_ended(p->state) && p->body->moves[0].type == PLAN_PREPARE_COPY;
    /* They can wait for hours, and must leave room for the plans of other requests. */
    if (n_open >= ROUTINE_PLANS_MAX / 2)
        return err_set(err, ERR_LIMIT,
                       "%zu copies are waiting already; try again when they are done", n_open);
    return 0;
}

/* A host still lists a VM for a moment after the VM has migrated away. */
static bool has_just_left(const struct api_context *c, const char *uuid, const char *host)
{
    _cleanup_json_ json_t *vms = snapshot_vms(c->view, c->state, &c->step->now, host);
    return json_find_object_by_string(vms, "uuid", uuid) == NULL;
}

/* Refuses to move a VM during a backup. Call this before the disk checks, because following their
 * advice could damage the backup. */
static int check_no_backup(const Skein__VmDetail *vm, struct err *err)
{
    struct blocker b;
    const char *name = vm->name != NULL ? vm->name : vm->uuid;
    for (size_t i = 0; i < vm->n_blockers; i++) {
        blocker_read(vm->blockers[i], name, &b);
        if (strcmp(b.code, "BACKUP") == 0)
            return err_set_cause(err, ERR_CONFLICT, "BACKUP",
                                 "BACKUP: VM %s cannot move now: %s; %s", name, b.said, b.remedy);
    }
    return 0;
}

/* The inventory also knows the VMs of hosts that have not listed them to this leader. */
static int explain_unlisted_vm(const struct api_context *c, const struct gate_vote *vote,
                               struct err *err)
{
    const char *name = vote->vm[0] != '\0' ? vote->vm : "?";
    const Skein__VmRecord *record = ha_vm(state_ha(c->state), vote->uuid);
    enum host_condition condition = CONDITION_CURRENT;
    if (record != NULL)
        condition = reports_judge_by_name(c->view, c->state, c->step, record->host);
    if (condition == CONDITION_CURRENT)
        return err_set(err, ERR_NOT_FOUND,
                       "VM %s (%s) is not on any known host; try: skein vm list", name, vote->uuid);
    return err_set(err, ERR_UNAVAILABLE,
                   "VM %s cannot be migrated now, because its host %s %s; try: skein status", name,
                   record->host, reports_describe(condition));
}

/* A request for a move is answered at once where it is plain that there will be no plan. */
int api_check_request(const struct api_context *c, const struct gate_vote *vote, struct err *err)
{
    const struct view_host *from;
    if (gate_verb_is_wake_standby_or_wake_test(vote->verb))
        return check_power(c, vote->verb, vote->to, err);
    if (vote->verb == GATE_ORDER)
        return check_standing(c, &vote->order, err);
    if (vote->verb == GATE_APPROVE)
        return planning_reject_drain_self_approval(leader_get_planning(c->duty), c->state, vote,
                                                   err);
    if (vote->verb != GATE_MIGRATE)
        return 0;
    if (vote->run_for > 0)
        return state_require_cluster_version(c->state, CLUSTER_VERSION_0_8, "skein vm start --for",
                                             err);
    if (start_request_is(vote->parameters))
        return 0;
    const Skein__VmDetail *vm = view_vm(c->view, vote->uuid, &from);
    if (vm == NULL)
        return explain_unlisted_vm(c, vote, err);
    const char *name = vote->vm[0] != '\0' ? vote->vm : vote->uuid;
    struct migration_choice how;
    gate_how(vote->parameters, &how);
    if (inventory_has(how.accepted, ITEM_HOST_DEVICES) &&
        state_require_cluster_version(c->state, CLUSTER_VERSION_0_8, "--accept-loss host-devices",
                                      err) < 0)
        return -(int)err->code;
    if (inventory_has(how.accepted, ITEM_FILE_ATTRIBUTES) &&
        state_require_cluster_version(c->state, CLUSTER_VERSION_0_8,
                                      "--accept-loss file-attributes", err) < 0)
        return -(int)err->code;
    if (check_no_backup(vm, err) < 0)
        return -(int)err->code;
    if (how.mode == MIGRATE_STORAGE)
        return check_copy(c, vote, vm, &how, from, err) < 0
                   ? -(int)err->code
                   : check_disks(c, vm, &how, from, from, err);
    if (how.plain &&
        !admin_excepts(state_admin(c->state), vote->uuid, ADMIN_WITHOUT_TLS, c->step->now.wall))
        return err_set(
            err, ERR_DENIED,
            "VM %s must migrate over TLS, unless an admin grants an exception (skein vm except)",
            name);
    const struct view_host *to = view_find(c->view, vote->to);
    if (to == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list",
                       vote->to);
    if (from == to && how.mode != MIGRATE_PREPARE && has_just_left(c, vote->uuid, to->name))
        return 0;
    if (from == to)
        return err_set(err, ERR_CONFLICT, "VM %s runs on %s already", name, vote->to);
    if (how.mode == MIGRATE_PREPARE)
        return check_preparation(c, vm, to, err);
    if (how.mode == MIGRATE_OFFLINE &&
        duplicate_vm_check_offline_move(c->view, state_ha(c->state), vote->uuid, to->name, err) < 0)
        return -(int)err->code;
    const Skein__HostCapability *source = from->capability, *dest = to->capability;
    if (how.rdma && source != NULL && dest != NULL &&
        (judge_rdma(from->name, source, NULL, err) < 0 ||
         judge_rdma(to->name, dest, or_empty(dest->migration_address), err) < 0))
        return -(int)err->code;
    if (check_postcopy(&how, to, err) < 0)
        return -(int)err->code;
    return check_mode(vm, &how, err) < 0 ? -(int)err->code
                                         : check_disks(c, vm, &how, from, to, err);
}
