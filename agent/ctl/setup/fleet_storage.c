/* fleet_storage.c - sets storage.local and storage.unlocked when the cluster is running.
 * The agents report which storage the VMs use. The workstation signs the settings with the admin's
 * key, and a host passes them to its agent, because ssh may be the only way to the hosts. */
#include <stdio.h>

#include "agent/ctl/common/cli_context.h"
#include "agent/ctl/common/context.h"
#include "agent/ctl/common/sign.h"
#include "agent/ctl/common/storage_needs.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/canon.h"

#define START_MS 30000 /* requests are repeated while the new cluster starts up */

json_t *fleet_query_first_host(const struct ssh *ssh, const struct fleet *f, const char *command)
{
    _cleanup_(ssh_task_done) struct ssh_task task = {.host = f->hosts[0].to};
    ssh_all(ssh, command, &task, 1);
    return task.status == 0 ? json_loads(task.out, 0, NULL) : NULL;
}

struct vm_listing {
    const struct ssh *ssh;
    const struct fleet *fleet;
    size_t expected;
    json_t *vms; /* owned */
};

static int request_vms(struct wait_loop *loop, struct err *err _unused_)
{
    struct vm_listing *l = loop->arg;
    _cleanup_json_ json_t *answer =
        fleet_query_first_host(l->ssh, l->fleet, "skein vm list -o json " HOST_SOCKET);
    json_decref(l->vms);
    l->vms = json_incref(json_object_get(answer, "vms"));
    return json_array_size(l->vms) >= l->expected ? WAIT_DONE : WAIT_PENDING;
}

/* Lists the cluster's VMs, retrying until a new leader has received the details of all of them. */
static json_t *list_vms(const struct ssh *ssh, const struct fleet *f)
{
    _cleanup_json_ json_t *status =
        fleet_query_first_host(ssh, f, "skein status -o json " HOST_SOCKET);
    struct vm_listing l = {.ssh = ssh,
                           .fleet = f,
                           .expected = (size_t)json_integer_value(json_object_get(status, "vms"))};
    wait_run(&(struct wait_loop){.arg = &l, .limit = START_MS}, request_vms, &(struct err){0});
    return l.vms;
}

static struct storage_needs detect(const struct ssh *ssh, const struct fleet *f)
{
    _cleanup_json_ json_t *vms = list_vms(ssh, f);
    struct storage_needs needs = storage_count_vms_needing_settings(vms);
    if (f->options->storage_local != NULL)
        needs.local = 0;
    if (f->options->storage_unlocked != NULL)
        needs.unlocked = 0;
    return needs;
}

static bool user_agrees(const struct fleet *f, const struct storage_needs *needs)
{
    struct err declined;
    if (needs->local > 0)
        printf(
            "\nVMs with local disks: %zu\n"
            "With storage.local set to drain, a drain, a rolling update or a critically hot host\n"
            "copies these disks to another host, and then removes the originals. The old host "
            "keeps\n"
            "a private copy for up to 30 days, so that a move back is faster.\n",
            needs->local);
    if (needs->local > 0)
        storage_warn_of_host_tools();
    if (needs->unlocked > 0)
        printf(
            "\nVMs with shared disks that no lock guards, such as Ceph RBD images: %zu\n"
            "With storage.unlocked set to allow, these VMs migrate. The destination stays paused\n"
            "until the source has stopped, so that only one copy writes to a disk.\n",
            needs->unlocked);
    return host_agree(f->options->consent, "Allow Skein to migrate these VMs?", &declined) == 0;
}

static int sign_as_admin(const struct fleet *f, json_t *command, char **ret, struct err *err)
{
    const struct fleet_options *o = f->options;
    const char *admin = fleet_find_admin_with_private_key(f);
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (admin == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s contains no admin's key", o->directory);
    _cleanup_(freep) char *key = xasprintf("%s/people/%s.key", o->directory, admin);
    _cleanup_(context_freep) struct context *own = context_find(f->authority.cluster.uuid, admin);
    struct sign_args args = {.key = key, .passphrase_file = o->passphrase_file};
    if (args.passphrase_file == NULL)
        args.passphrase_file =
            cli_passphrase_file(&(struct cli){.context = own}, own != NULL ? own->key : NULL);
    if (sign_load_signer_without_agent(&f->authority.cluster, &args, &signer, err) < 0)
        return -(int)err->code;
    return sign_seal(signer, json_incref(command), ret, err);
}

struct submission {
    const struct ssh *ssh;
    const char *receiver;
    struct ssh_task *task;
};

static int submit(struct wait_loop *loop, struct err *err _unused_)
{
    const struct submission *s = loop->arg;
    ssh_all(s->ssh, s->receiver, s->task, 1);
    return s->task->status == 0 ? WAIT_DONE : WAIT_PENDING;
}

int fleet_submit_signed(const struct ssh *ssh, const struct fleet *f, const char *receiver,
                        json_t *command, struct err *err)
{
    _cleanup_(freep) char *envelope = NULL;
    if (sign_as_admin(f, command, &envelope, err) < 0)
        return -(int)err->code;
    _cleanup_(ssh_task_done) struct ssh_task task = {
        .host = f->hosts[0].to, .input = envelope, .len = strlen(envelope)};
    struct submission s = {.ssh = ssh, .receiver = receiver, .task = &task};
    wait_run(&(struct wait_loop){.arg = &s, .limit = START_MS}, submit, &(struct err){0});
    return fleet_failures(&task, 1, err);
}

static json_t *values_of_options(const struct fleet_options *o)
{
    return json_pack("{s:s*, s:s*}", STORAGE_LOCAL_KEY, o->storage_local, STORAGE_UNLOCKED_KEY,
                     o->storage_unlocked);
}

void fleet_print_storage_settings(const struct fleet *f)
{
    _cleanup_json_ json_t *values = values_of_options(f->options);
    _cleanup_(freep) char *command = storage_format_config_command(values);
    if (command != NULL)
        printf("== cluster settings\n%s\n\n", command);
    storage_warn_if_copies_are_allowed(values);
}

int fleet_apply_storage_settings(const struct ssh *ssh, const struct fleet *f, json_t *applied,
                                 struct err *err)
{
    _cleanup_json_ json_t *values = values_of_options(f->options);
    const struct storage_needs needs = f->is_new ? detect(ssh, f) : (struct storage_needs){0};
    _cleanup_json_ json_t *proposed = storage_propose_settings(&needs);
    _cleanup_(freep) char *later = storage_format_config_command(proposed);
    if (later != NULL && user_agrees(f, &needs))
        json_object_update(values, proposed);
    else if (later != NULL)
        printf("These VMs will not migrate. To change that, run: %s\n\n", later);
    _cleanup_(freep) char *command = storage_format_config_command(values);
    if (command == NULL)
        return 0;
    _cleanup_json_ json_t *change = json_pack("{s:s, s:O}", "type", "config-set", "values", values);
    if (fleet_submit_signed(ssh, f, "skein setup --signed-settings " HOST_SOCKET, change, err) < 0)
        return err_wrap(err, "the hosts are set up, but the storage settings are not (try: %s)",
                        command);
    json_object_update(applied, values);
    printf("applied: %s\n\n", command);
    return 0;
}
