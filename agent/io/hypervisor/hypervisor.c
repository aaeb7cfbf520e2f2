#include "agent/io/hypervisor/hypervisor.h"

#include <stdio.h>

#include "agent/io/base/module.h"
#include "agent/io/host/departure_hook.h"
#include "agent/io/host/network/reach.h"
#include "agent/io/host/other_guests.h"
#include "agent/io/host/own_work.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/digest.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/sanlock.h"
#include "agent/io/hypervisor/fence_driver.h"
#include "agent/io/hypervisor/none.h"
#include "agent/io/hypervisor/power_facts.h"
#include "agent/setup/fence_devices.h"
#include "proto/base/clock.h"
#include "proto/base/hash.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "tls/signed/seal.h"

#define LIBVIRT_TLS_PORT "16514"
#define LIBVIRT_CLIENT_CERTIFICATE "/etc/pki/libvirt/clientcert.pem"
#define LIBVIRT_CLIENT_KEY "/etc/pki/libvirt/private/clientkey.pem"
#define REACH_TIMEOUT_MS 1000

int hypervisor_load_libvirt(const struct hypervisor_ops **ret, struct err *err)
{
    void *ops = NULL;
    int rc = module_symbol(LIBVIRT_MODULE, "hypervisor_libvirt_ops", &ops, err);
    if (rc == 0)
        *ret = ops;
    return rc;
}

static int open_scheme(const struct hypervisor_program *program, const struct hypervisor_conf *conf,
                       struct hypervisor **ret, struct err *err)
{
    if (conf->ops != NULL)
        return conf->ops->open(conf, "", ret, err);
    const struct hypervisor_ops *ops = NULL;
    int rc = program->find_ops(conf->uri, &ops, err);
    if (rc < 0)
        return rc;
    const char *colon = strchr(conf->uri, ':');
    return ops->open(conf, colon != NULL ? colon + 1 : "", ret, err);
}

static bool is_simulated(const struct hypervisor *hv)
{
    return text_is(hv->ops->scheme, "sim");
}

/* A witness or a simulated host must not shut down its machine, which runs other services. */
static bool owns_machine(const struct hypervisor *hv)
{
    return hv->ops != &hypervisor_none_ops && !is_simulated(hv) && hv->ops->told == NULL;
}

int hypervisor_open_in(const struct hypervisor_program *program, const struct hypervisor_conf *conf,
                       struct hypervisor **ret, struct err *err)
{
    struct firewall *firewall = NULL;
    int rc = 0;
    if (conf->firewall_ports != NULL)
        rc = firewall_new(conf->firewall_ports, &firewall, err);
    if (rc == 0)
        rc = open_scheme(program, conf, ret, err);
    if (rc < 0) {
        sensors_close(conf->sensors);
        power_driver_free(conf->power);
        firewall_free(firewall);
        if (conf->manager != NULL)
            conf->manager->ops->close(conf->manager);
        return rc;
    }
    (*ret)->program = program;
    (*ret)->manager = conf->manager;
    (*ret)->power = conf->power;
    (*ret)->sensors = (*ret)->ops != &hypervisor_none_ops ? conf->sensors : NULL;
    (*ret)->is_local_libvirt =
        strcmp((*ret)->ops->scheme, "libvirt") == 0 && conf->far_mounts == NULL;
    if ((*ret)->is_local_libvirt && conf->state_dir != NULL)
        digest_open(conf->state_dir);
    (*ret)->power_facts = power_facts_new(conf->fence_directory, conf->power, conf->host,
                                          conf->state_dir, (*ret)->is_local_libvirt);
    (*ret)->firewall = firewall;
    snprintf((*ret)->host, sizeof(*ret)->host, "%s", conf->host);
    snprintf((*ret)->migration_address, sizeof(*ret)->migration_address, "%s",
             or_empty(conf->migration_address));
    (*ret)->hooks = xstrdup(conf->hooks != NULL ? conf->hooks : HOOKS_DIRECTORY);
    (*ret)->fence_directory =
        xstrdup(conf->fence_directory != NULL ? conf->fence_directory : FENCE_DIRECTORY);
    return 0;
}

void hypervisor_close(struct hypervisor *hv)
{
    if (hv == NULL)
        return;
    struct power_driver *power = hv->power;
    struct firewall *firewall = hv->firewall;
    char *hooks = hv->hooks;
    free(hv->fence_directory);
    power_facts_free(hv->power_facts);
    if (hv->manager != NULL)
        hv->manager->ops->close(hv->manager);
    hv->ops->close(hv);
    power_driver_free(power);
    free(hooks);
    firewall_free(firewall);
}

/* Whatever was planned: a host on which something is active does not go to sleep. */
int hypervisor_check_no_active_vms(struct hypervisor *hv, struct err *err)
{
    Skein__HostDetail *detail = NULL;
    struct hv_clock clock = {0};
    int rc = hv->ops->observe(hv, &detail, &clock, err);
    if (rc < 0)
        return rc;
    if (detail->partial)
        rc = err_set(err, ERR_UNAVAILABLE, "libvirt cannot list the VMs, so one may be starting");
    for (size_t i = 0; i < detail->n_vms && rc == 0; i++)
        if (!detail->vms[i]->has_state || detail->vms[i]->state != SKEIN__VM_STATE__VM_STOPPED)
            rc = err_set(err, ERR_CONFLICT, "VM %s is active on this host", detail->vms[i]->name);
    skein__host_detail__free_unpacked(detail, NULL);
    return rc;
}

static int call_power(struct hypervisor *hv, const struct hv_job *job, struct err *err)
{
    if (hv->power == NULL)
        return err_set(err, ERR_UNSUPPORTED, "this host has no power driver");
    if (job->kind == HV_WAKE)
        return power_driver_wake(hv->power, job->move.to, job->mac, err);
    if (job->power_off)
        return power_driver_power_off(hv->power, hv->host, owns_machine(hv), err);
    if (departure_hook_run(hv->hooks, "standby", hv->host, err) < 0 ||
        hypervisor_check_no_active_vms(hv, err) < 0)
        return -(int)err->code;
    if (hv->is_local_libvirt && (own_work_check("", err) < 0 || other_guests_check("", err) < 0))
        return err_wrap(err, "%s must stay up", hv->host);
    return power_driver_standby(hv->power, hv->host, job->mac, owns_machine(hv), err);
}

static int call_fence(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    struct hv_move move = job->move;
    struct err unanswered;
    if (job->fence->op == FENCE_OP_LEASE)
        return sanlock_try_lease(job->fence->lease, &ret->err);
    if (job->fence->op != FENCE_OP_PROBE)
        return fence_driver_call(hv->fence_directory, move.to, job->fence, &ret->fence, &ret->err);
    if (!is_simulated(hv))
        return fence_probe(move.to, LIBVIRT_TLS_PORT, job->fence, &ret->fence, &ret->err);
    snprintf(move.uuid, sizeof move.uuid, "00000000-0000-0000-0000-000000000000");
    ret->fence.libvirt = hv->ops->look_remote(hv, &move, &ret->seen, &unanswered) == 0;
    if (ret->fence.libvirt)
        snprintf(ret->fence.alive, sizeof ret->fence.alive, "its hypervisor responds");
    return 0;
}

static int call_reach(const char *text, bool after_migration, struct err *err)
{
    _cleanup_(freep) char *words = xstrdup(text);
    char *addresses[REACH_MAX], *rest = words;
    enum reach results[REACH_MAX];
    size_t n = 0;
    while (n < REACH_MAX && rest != NULL)
        addresses[n++] = strsep(&rest, " ");
    reach_ask(addresses, n, REACH_TIMEOUT_MS, results);
    for (size_t i = 0; i < n; i++)
        if (results[i] != REACH_ACCEPTED &&
            !(after_migration && reach_host_responds(addresses[i], addresses, results, n)))
            return err_set(err, ERR_UNAVAILABLE, "%s does not accept connections", addresses[i]);
    return 0;
}

static bool is_about_host(enum hv_kind kind)
{
    return kind == HV_OBSERVE || kind == HV_STANDBY || kind == HV_WAKE || kind == HV_FENCE ||
           kind == HV_ASK || kind == HV_MANAGER || kind == HV_TELL || kind == HV_GATE ||
           kind == HV_REACH;
}

/* Where only their manager knows the VMs, nothing can be done to them from here. */
static bool is_beyond(const struct hypervisor *hv, enum hv_kind kind)
{
    bool observes_only = hv->ops->told != NULL || hv->ops == &hypervisor_none_ops;
    return observes_only && !is_about_host(kind) && kind != HV_LOOK && kind != HV_EXAMINE;
}

/* Only a hypervisor that lists this machine's files runs VMs with them. */
static void answer_sought(const Skein__Sought *sought, Skein__HostCapability *cap)
{
    if (cap == NULL || !texts_contain_n(cap->offers, cap->n_offers, "file:"))
        return;
    _cleanup_(freep) char *mounts = probe_mounts();
    for (size_t i = 0; mounts != NULL && i < sought->n_paths; i++)
        files_offer(mounts, sought->paths[i], cap);
}

static int call_observe(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    if (job->bmc_turns != NULL && hv->sensors != NULL)
        sensors_note_refused_bmc_record(hv->sensors, job->bmc_turns->refused_record_ms);
    if (job->unwanted != NULL && hv->is_local_libvirt)
        hv->ops->delete_copies(job->unwanted);
    firewall_keep(hv->firewall);
    int rc = hv->ops->observe(hv, &ret->detail, &ret->clock, &ret->err);
    if (rc == 0 && hv->is_local_libvirt)
        sanlock_find_leases(ret->detail);
    if (rc == 0 && hv->power_facts != NULL && ret->detail->capability != NULL)
        power_facts_add(hv->power_facts, job->bmc_turns, ret->detail->capability);
    if (rc == 0 && job->sought != NULL)
        answer_sought(job->sought, ret->detail->capability);
    return rc;
}

static int call_baseline(struct hypervisor *hv, const struct hv_move *move, struct hv_result *ret,
                         struct err *err)
{
    return hv->ops->baseline != NULL ? hv->ops->baseline(hv, move, &ret->baseline, err) : 0;
}

static int call_precheck(struct hypervisor *hv, const struct hv_move *move, struct hv_result *ret)
{
    int rc = hv->ops->precheck(hv, move, &ret->err);
    if (rc == 0)
        call_baseline(hv, move, ret, NULL); /* it moves without, too */
    return rc;
}

static int call_examine(struct hypervisor *hv, const struct hv_move *move, struct hv_result *ret)
{
    ret->findings = xcalloc(1, sizeof *ret->findings);
    return hv->ops->examine != NULL ? hv->ops->examine(hv, move, ret->findings, &ret->err) : 0;
}

/* Also seals this host's migration address, which skein-hostd on the source verifies. */
static int call_prepare_copy(struct hypervisor *hv, const struct hv_job *job,
                             const struct hv_move *move, struct hv_result *ret)
{
    if (hv->ops->prepare_copy == NULL)
        return err_set(&ret->err, ERR_UNSUPPORTED, "this hypervisor keeps no copies of disks");
    return hv->ops->prepare_copy(hv, job->kind, move, job->vm, &ret->stats, &ret->err);
}

static int call_admit(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    _cleanup_(identity_freep) struct identity *identity = NULL;
    struct err err;
    if (job->vm == NULL)
        return err_set(&ret->err, ERR_INVALID, "the request does not describe the incoming VM");
    int rc = job->move.how.mode == MIGRATE_PREPARE
                 ? call_prepare_copy(hv, job, &job->move, ret)
                 : hv->ops->admit(hv, &job->move, job->vm, &ret->err);
    if (rc < 0 || job->move.starts || !hv->is_local_libvirt)
        return rc;
    if (identity_load(LIBVIRT_CLIENT_CERTIFICATE, LIBVIRT_CLIENT_KEY, NULL, NULL, &identity, &err) <
            0 ||
        seal_sign_address(hv->migration_address, identity, clock_wall(), &ret->address_seal, &err) <
            0)
        log_debug("cannot seal the migration address: %s", err.msg);
    return 0;
}

/* Reads and seals a VM's definition. An HA restart needs the seal if the VM has host access. */
static int call_definition(struct hypervisor *hv, const char *uuid, struct hv_result *ret)
{
    _cleanup_(identity_freep) struct identity *identity = NULL;
    struct err err;
    if (hv->ops->definition == NULL)
        return err_set(&ret->err, ERR_UNSUPPORTED, "this hypervisor has no VM definitions");
    int rc = hv->ops->definition(hv, uuid, &ret->definition, &ret->obstacle, &ret->err);
    if (rc < 0 || ret->definition == NULL || !hv->is_local_libvirt)
        return rc;
    if (identity_load(LIBVIRT_CLIENT_CERTIFICATE, LIBVIRT_CLIENT_KEY, NULL, NULL, &identity, &err) <
            0 ||
        seal_sign_definition(ret->definition, identity, clock_wall(), &err) < 0)
        log_debug("cannot seal the definition of VM %s: %s", uuid, err.msg);
    return 0;
}

/* One call for each kind, so that the compiler misses none. */
static int call(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    const struct hypervisor_ops *ops = hv->ops;
    struct hv_move with_files = job->move;
    with_files.files = job->files;
    const struct hv_move *move = &with_files;
    struct err *err = &ret->err;
    /* A preparation must neither migrate the VM, nor tune or abort a job of libvirt on it. */
    bool would_touch_vm = job->kind == HV_MIGRATE || job->kind == HV_TUNE || job->kind == HV_ABORT;
    if (would_touch_vm && move->how.mode == MIGRATE_PREPARE)
        return call_prepare_copy(hv, job, move, ret);
    switch (job->kind) {
    case HV_OBSERVE:
        if (job->sensors != NULL && hv->sensors != NULL)
            sensors_configure(hv->sensors, job->sensors);
        return call_observe(hv, job, ret);
    case HV_LOOK:
        return ops->look(hv, move->uuid, &ret->seen, err);
    case HV_LOOK_REMOTE:
        return ops->look_remote(hv, move, &ret->seen, err);
    case HV_PRECHECK:
        return call_precheck(hv, move, ret);
    case HV_BASELINE:
        return call_baseline(hv, move, ret, err);
    case HV_DEFINITION:
        return call_definition(hv, move->uuid, ret);
    case HV_EXAMINE:
        return call_examine(hv, move, ret);
    case HV_ADMIT:
        return call_admit(hv, job, ret);
    case HV_MIGRATE:
        return ops->migrate(hv, move, &ret->stats, err);
    case HV_PROGRESS:
        return ops->progress(hv, move->uuid, &ret->progress, err);
    case HV_TUNE:
        return ops->tune != NULL ? ops->tune(hv, move, err) : 0;
    case HV_POSTCOPY:
        return ops->postcopy(hv, move->uuid, err);
    case HV_ABORT:
        return ops->abort(hv, move->uuid, err);
    case HV_TIDY:
        return ops->tidy(hv, move->uuid, err);
    case HV_RESUME:
        return ops->resume(hv, move->uuid, err);
    case HV_DISCARD:
        return ops->discard(hv, move->uuid, err);
    case HV_HANDOVER:
        return ops->handover != NULL ? ops->handover(hv, move, err) : 0;
    case HV_AUTOSTART:
        return ops->autostart != NULL ? ops->autostart(hv, move->uuid, err) : 0;
    case HV_TRANSFER:
        return ops->transfer != NULL ? ops->transfer(hv, move, err) : 0;
    case HV_PROVE:
        return ops->prove != NULL ? ops->prove(hv, move, &ret->proof, err) : 0;
    case HV_TAKE_PROOF:
        return ops->take_proof != NULL ? ops->take_proof(hv, move, job->proof, err) : 0;
    case HV_SHUTDOWN:
        return ops->shutdown(hv, move, err);
    case HV_SUSPEND:
        return ops->suspend(hv, move->uuid, err);
    case HV_DESCRIBE:
    case HV_START:
    case HV_FORGET:
        return ops->start(hv, job, ret);
    case HV_GATE:
        return ops->gate != NULL ? ops->gate(hv, job, err) : 0;
    case HV_DISK_LOOK:
    case HV_DISK_COPY:
    case HV_DISK_PIVOT:
    case HV_DISK_ABORT:
    case HV_DISK_TIDY:
        return ops->disk(hv, job->kind, move, &ret->disk, err);
    case HV_STANDBY:
    case HV_WAKE:
        return call_power(hv, job, err);
    case HV_FENCE:
        return call_fence(hv, job, ret);
    case HV_REACH:
        return call_reach(job->definition, move->arrived, err);
    case HV_OPEN:
        return firewall_open(hv->firewall, move->sources, (msec)move->timeout_ms, err);
    case HV_CLOSE:
        return firewall_close(hv->firewall, move->sources, err);
    case HV_ASK:
    case HV_MANAGER:
        return hv->program->call_outside(hv, job, ret);
    case HV_TELL:
        if (ops->told != NULL)
            ops->told(hv, job->facts);
        return 0;
    case HV_KINDS:
        break;
    }
    return err_set(err, ERR_INTERNAL, "no such call");
}

void hypervisor_call(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    const char *uuid = job->move.uuid;
    *ret = (struct hv_result){.job = job->id, .kind = job->kind};
    /* These jobs only talk to other programs and servers. */
    bool needs_no_root = job->kind == HV_ASK || job->kind == HV_MANAGER || job->kind == HV_REACH;
    if (hv->ops->forward != NULL && !needs_no_root) {
        hv->ops->forward(job, ret);
        return;
    }
    bool of_host = job->kind == HV_EXAMINE && uuid[0] == '\0';
    if (!is_about_host(job->kind) && !of_host && !uuid_is_valid(uuid)) {
        err_set(&ret->err, ERR_INVALID, "\"%s\" is not a valid VM UUID", uuid);
        return;
    }
    int rc =
        is_beyond(hv, job->kind)
            ? err_set(&ret->err, ERR_UNSUPPORTED,
                      hv->ops == &hypervisor_none_ops
                          ? "this host is a witness and runs no VMs"
                          : "the VMs of this host can only be controlled through their manager")
            : call(hv, job, ret);
    REQUIRE(rc == 0 || ret->err.code != ERR_OK);
    if (rc == 0) /* the core reads only err, which may hold a failure that the call overcame */
        ret->err = (struct err){0};
}
