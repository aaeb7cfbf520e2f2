/* skein migrate VM HOST: a signed request for one move; or for a disk, to another pool. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/preview.h"
#include "agent/ctl/common/vm_connections.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/plan/placement.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/plan/reservations.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/plan/wait.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/migration.h"
#include "proto/base/names.h"
#include "proto/canon.h"

struct how_args {
    const char *mode, *parallel, *bandwidth, *downtime, *deadline, *storage, *disks, *place;
    const char *losses;
    bool xbzrle, steady, copies, plain, rdma;
};

/* Of a VM that leaves its host. */
static bool way_given(const struct how_args *a)
{
    return a->mode != NULL || a->parallel != NULL || a->bandwidth != NULL || a->downtime != NULL ||
           a->deadline != NULL || a->disks != NULL || a->xbzrle || a->steady || a->copies ||
           a->plain || a->rdma;
}

static int quantity_read(const char *option, const char *text, enum quantity_unit unit, int max,
                         uint32_t *ret, struct err *err)
{
    int value = (int)*ret, rc = args_quantity(option, text, unit, max, &value, err);
    *ret = (uint32_t)value;
    return rc;
}

/* "vda=fast" */
static int place_read(const struct how_args *a, struct migration_choice *c, struct err *err)
{
    size_t disk = strcspn(a->place, "=");
    if (way_given(a))
        return err_set(err, ERR_INVALID,
                       "--storage cannot be combined with other migration options");
    if (disk >= sizeof c->disks || a->place[disk] == '\0' ||
        strlen(a->place + disk + 1) >= sizeof c->pool)
        return err_set(err, ERR_INVALID,
                       "--storage: \"%.200s\" must have the form DISK=POOL, such as vda=fast",
                       a->place);
    *c = (struct migration_choice){.mode = MIGRATE_STORAGE};
    memcpy(c->disks, a->place, disk);
    snprintf(c->pool, sizeof c->pool, "%s", a->place + disk + 1);
    return migration_check(c, err);
}

/* Every field is written out: what was signed is what is carried out. */
static int how_read(const struct how_args *a, struct migration_choice *c, struct err *err)
{
    if (a->place != NULL)
        return place_read(a, c, err);
    *c = (struct migration_choice){
        .xbzrle = a->xbzrle, .plain = a->plain || a->rdma, .rdma = a->rdma};
    if (a->mode != NULL && !migrate_mode_find(a->mode, &c->mode))
        return err_set(err, ERR_INVALID, "--mode: \"%s\" is not a migration mode", a->mode);
    if (c->mode == MIGRATE_PREPARE)
        return err_set(err, ERR_INVALID, "to prepare a copy, run: skein copies --prepare");
    c->auto_converge =
        !a->steady && c->mode != MIGRATE_OFFLINE && c->mode != MIGRATE_POSTCOPY_AFTER_PRECOPY;
    if (a->copies)
        c->storage = MIGRATE_STORAGE_ALL;
    if (a->storage != NULL &&
        (!migrate_storage_find(a->storage, &c->storage) || c->storage == MIGRATE_STORAGE_NONE))
        return err_set(err, ERR_INVALID, "--copy-storage: \"%s\" is neither all nor incremental",
                       a->storage);
    if (a->disks != NULL && strlen(a->disks) >= sizeof c->disks)
        return err_set(err, ERR_LIMIT, "--disks: the list is too long");
    if (a->disks != NULL)
        snprintf(c->disks, sizeof c->disks, "%s", a->disks);
    int parallel = 0;
    if ((a->parallel != NULL && args_number("--parallel", a->parallel, 255, &parallel, err) < 0) ||
        quantity_read("--bandwidth", a->bandwidth, UNIT_MIB, 1000000, &c->bandwidth_mib_s, err) <
            0 ||
        quantity_read("--downtime", a->downtime, UNIT_MILLISECONDS, MIGRATION_PAUSE_MAX_MS,
                      &c->downtime_ms, err) < 0 ||
        quantity_read("--deadline", a->deadline, UNIT_SECONDS, MIGRATION_DEADLINE_MAX_S,
                      &c->deadline_s, err) < 0)
        return -(int)err->code;
    c->parallel = (uint32_t)parallel;
    return migration_check(c, err);
}

/* "snapshots, next-start" */
static int losses_read(const char *list, struct migration_choice *c, struct err *err)
{
    if (list == NULL)
        return 0;
    _cleanup_json_ json_t *names = names_split(list, NAMES_WORDS);
    if (json_array_size(names) == 0)
        json_array_append_new(names, json_string("")); /* so that the check below fails */
    JSON_EACH (name, names)
        if (inventory_accept(json_string_value(name), &c->accepted, err) < 0)
            return err_wrap(err, "--accept-loss");
    return 0;
}

/* Adds the VMs that must migrate together with this VM to the command, and their data to *mib.
 * Fails if the leader can make no plan. */
static int add_group(const struct cli *cli, json_t *command, bool is_dry_run, int64_t *mib,
                     struct err *err)
{
    _cleanup_json_ json_t *preview = NULL, *with = json_array();
    const char *uuid = text_of(command, "uuid");
    json_t *request =
        json_pack("{s:s, s:[{s:s, s:s}], s:O*}", "kind", "moves", "moves", "vm", uuid, "to",
                  text_of(command, "to"), "parameters", json_at(command, "parameters"));
    if (preview_fetch_plan(cli, request, &preview, err) < 0)
        return -(int)err->code;
    if (text_at(preview, "nothing") != NULL)
        return err_set(err, ERR_CONFLICT, "%s", text_at(preview, "nothing"));
    JSON_EACH (move, json_at(preview, "moves")) {
        if (is_dry_run)
            text_print_line(cli_text_stream(cli), "%s would move to %s: %s, ~%s, downtime ~%s",
                            text_of(move, "vm"), text_of(move, "to"),
                            MIB_TEXT(number_at(move, "mib")), MS_TEXT(number_at(move, "ms")),
                            MS_TEXT(number_at(move, "downtime_ms")));
        if (strcmp(text_or(move, "uuid", uuid), uuid) == 0)
            continue;
        text_print_line(stderr, "%s must migrate too, because a rule keeps the VMs together",
                        text_of(move, "vm"));
        *mib = sat_add(*mib, MAX(number_at(move, "mib"), 0));
        json_array_append(with, json_at(move, "uuid"));
    }
    if (json_array_size(with) == 0)
        return 0;
    json_object_set(command, "with", with);
    /* If the group cannot be requested, the refusal for the single VM explains the limits. */
    _cleanup_json_ json_t *result = NULL;
    if (command_check(cli, NULL, command, NULL, &result, &(struct err){0}) == -ERR_INVALID)
        json_object_del(command, "with");
    return 0;
}

/* The signature must cover every VM in the plan. Takes ownership of command. */
static int post_request(const struct cli *cli, const struct signer *signer, const json_t *vm,
                        json_t *command, bool is_dry_run, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *owned = command;
    int64_t mib =
        sat_add(MAX(number_at(vm, "memory_mib"), 0), MAX(number_at(vm, "local_disk_mib"), 0));
    /* A signed request gets the same refusal. */
    if (add_group(cli, command, is_dry_run, &mib, err) < 0 && is_dry_run)
        return -(int)err->code;
    if (command_preview(cli, signer, command, err) < 0)
        return -(int)err->code;
    msec needed = lifetime_for_request(mib, number_at(command, "parameters.bandwidth_mib_s"));
    return sign_post_for(cli, signer, needed, TAKE_PTR(owned), "/v1/migrations", ret, err);
}

/* The planner cannot change signed settings, so the connections are chosen before the signature. */
static json_t *make_safe_parameters(const struct migration_choice *asked, const json_t *vm)
{
    struct migration_choice how = *asked;
    if (vm_choose_connections(vm, &how) && rekey_needs_one_connection(asked))
        fprintf(stderr,
                "warning: this VM migrates on %u connections, without post-copy or xbzrle, "
                "because " REKEY_REASON "\n",
                how.parallel);
    return migration_request(&how);
}

static void warn_of_side_effects(const struct cli *cli, const char *plan)
{
    _cleanup_json_ json_t *doc = NULL;
    if (plan != NULL && cli_http_get_json(cli, &doc, &(struct err){0}, "/v1/plans/%s", plan) == 0)
        plan_print_cautions(stderr, json_object_get(doc, "body"));
}

/* A shut-off VM migrates offline, unless the user has asked for something else. */
static int choose_mode(const struct how_args *given, const json_t *vm, struct migration_choice *how,
                       struct err *err)
{
    if (given->mode != NULL || given->place != NULL || !json_path_equals(vm, "state", "stopped"))
        return 0;
    how->mode = MIGRATE_OFFLINE;
    how->auto_converge = false;
    if (migration_check(how, err) < 0)
        return err_wrap(err, "VM %s is shut off", text_of(vm, "name"));
    return 0;
}

static int request(const struct cli *cli, const struct sign_args *args,
                   const struct how_args *given, struct migration_choice *choice,
                   struct signer **signer, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL;
    const json_t *vm = NULL;
    int rc;
    if ((rc = cli_call(cli, "/v1/vms", NULL, &vms, err)) < 0 ||
        (rc = vm_find_in(vms, cli->operands[0], &vm, err)) < 0 ||
        (rc = choose_mode(given, vm, choice, err)) < 0 ||
        (rc = sign_open(cli, args, signer, err)) < 0)
        return rc;
    bool has_settings = way_given(given) || given->place != NULL || choice->accepted != 0 ||
                        choice->mode == MIGRATE_OFFLINE;
    const char *to = cli->n_operands > 1 ? cli->operands[1] : text_or(vm, "host", "");
    _cleanup_(freep) char *chosen = NULL;
    if (cli->n_operands > 1 && choice->mode == MIGRATE_OFFLINE)
        placement_warn_of_rules(cli, text_or(vm, "uuid", ""), to);
    if (cli->n_operands == 1 && choice->mode != MIGRATE_STORAGE) {
        if ((rc = placement_destination(cli, vm, choice->storage != MIGRATE_STORAGE_NONE,
                                        !args->dry_run, &chosen, err)) < 0)
            return rc;
        to = chosen;
    }
    json_t *command = json_pack("{s:s, s:s, s:s, s:s}", "type", "migrate", "vm",
                                text_or(vm, "name", ""), "uuid", text_or(vm, "uuid", ""), "to", to);
    if (command == NULL)
        return err_set(err, ERR_INVALID, "the host name is not valid UTF-8 text");
    if (has_settings)
        json_object_set_new(command, "parameters", make_safe_parameters(choice, vm));
    rc = post_request(cli, *signer, vm, command, args->dry_run, ret, err);
    bool has_reserved = chosen != NULL && !args->dry_run;
    if (rc < 0 && rc != -ERR_TIMEOUT && has_reserved) { /* after a timeout, a plan may follow */
        _cleanup_json_ json_t *released = NULL;
        reservations_ask_release(cli, text_or(vm, "uuid", ""), &released, &(struct err){0});
    }
    return rc;
}

struct migrate_args {
    struct sign_args sign;
    struct wait_args wait;
    struct how_args args;
};

CLI_COMMAND(
    cmd_migrate, struct migrate_args, a,
    (.name = "migrate", .formats = CLI_JSON | CLI_WIDE, .min = 1, .max = 2),
    "usage: skein migrate [--key FILE] [--cert FILE] [--reason TEXT] [--wait[=SECONDS]]\n"
    "                     [--mode MODE] [--xbzrle] [--parallel N] [--no-auto-converge]\n"
    "                     [--bandwidth MIB] [--downtime MS] [--deadline TIME] [--no-tls] [--rdma]\n"
    "                     [--copy-storage[=WHICH]] [--disks LIST] [--accept-loss LIST] VM [HOST]\n"
    "       skein migrate [...] --storage DISK=POOL VM\n\n"
    "Migrate one VM, or print the reason why it cannot migrate. The plan must satisfy every rule.\n"
    "Requires the operator or admin role. VM is a name or a UUID. A paused VM stays paused,\n"
    "and a shut-off VM stays shut off.\n"
    "The plan includes the VMs that a must rule keeps on the same host as VM.\n"
    "Without HOST, the destination is the best host according to skein vm place. Capacity for a\n"
    "running VM is reserved on that host until the plan ends.\n\n" SELF_APPROVAL_HELP
    "The planner chooses how to migrate the VM, unless you give one of these options:\n",
    OPTION("--mode MODE", a.args.mode,
           "precopy; postcopy: switch to post-copy if pre-copy does not\n"
           "converge; postcopy-after-precopy: switch after the first pass;\n"
           "offline: the default for a shut-off VM. Post-copy requires\n"
           "postcopy_allowed in the VM's metadata"),
    OPTION("--xbzrle", a.args.xbzrle, "compress pages that are sent more than once"),
    OPTION("--parallel N", a.args.parallel,
           "use N connections; a VM above 8 GiB always gets at least 2"),
    OPTION("--no-auto-converge", a.args.steady, "do not throttle the guest's CPUs"),
    OPTION("--bandwidth MIB", a.args.bandwidth,
           "use at most MIB MiB/s instead of the link's speed; the source's\n"
           "migration.bandwidth_mib_s and a site's budget still apply"),
    OPTION("--downtime MS", a.args.downtime,
           "limit the downtime to MS milliseconds; the VM's own limit also\n"
           "applies"),
    OPTION("--deadline TIME", a.args.deadline,
           "abort the migration after TIME (30s, 5m, 2h; at most 7d), and do\n"
           "not start it if it is predicted to take longer. Post-copy cannot be\n"
           "aborted, so it starts only if it is expected to finish in time"),
    OPTION_MAYBE("--copy-storage[=WHICH]", a.args.copies, a.args.storage,
                 "copy the VM's local disks: all (default) or incremental; the files\n"
                 "of a shut-off VM are copied as they are, with its snapshots"),
    OPTION("--disks LIST", a.args.disks, "copy only these disks, for example vda,vdb"),
    OPTION("--no-tls", a.args.plain,
           "send the VM's memory unencrypted; requires an admin's exception"),
    OPTION("--rdma", a.args.rdma,
           "send the memory over RDMA, on a trusted network; implies --no-tls"),
    OPTION("--accept-loss LIST", a.args.losses,
           "migrate although these items are lost, for example snapshots;\n"
           "a refusal names the item. The plan shows the list to the approver"),
    OPTION("--storage DISK=POOL", a.args.place,
           "move one disk of a running VM to another storage pool on the same\n"
           "host; the old file is deleted if nothing else uses it"),
    HELP_TEXT("Incompatible options are refused.\n\n"), SIGNING_OPTIONS(a.sign),
    WAIT_OPTION(a.wait), WIDE_PLAN_ENTRY,
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    EXAMPLES("  skein migrate web1 hv3\n"
             "  skein migrate --reason \"noisy neighbour\" --wait web1 hv3\n"
             "  skein migrate --mode postcopy db1 hv3\n"
             "  skein migrate --bandwidth 50 --downtime 100 db1 hv3\n"
             "  skein migrate --deadline 5m --wait db1 hv3\n"
             "  skein migrate --copy-storage --wait template hv3\n"
             "  skein migrate --copy-storage --disks vdb web1 hv3\n"
             "  skein migrate --copy-storage --accept-loss snapshots web1 hv3\n"
             "  skein migrate --storage vda=ceph-ssd --wait web1\n"))
{
    struct migration_choice how;
    _cleanup_json_ json_t *answer = NULL;
    int rc;
    if ((rc = wait_check(cli, &a.wait)) != 0 || (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if (how_read(&a.args, &how, err) < 0 || losses_read(a.args.losses, &how, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (cli->n_operands > 1 && cli->operands[1][0] == '\0')
        return cli_usage(cli, "the destination is empty; omit it to let Skein choose a host");
    if (cli->n_operands > 1 && a.args.place != NULL)
        return cli_usage(cli,
                         "--storage keeps the VM on its host, so do not specify a destination");
    if (cli->n_operands == 1 && a.args.place == NULL && how.accepted != 0)
        return cli_usage(cli, "the destination host is missing, and --accept-loss requires one");
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (request(cli, &a.sign, &a.args, &how, &signer, &answer, err) < 0) {
        const char *to = cli->n_operands > 1 ? cli->operands[1] : "";
        if (a.wait.given && a.wait.seconds == NULL && isdigit((unsigned char)to[0]))
            fputs("hint: to limit the wait, write --wait=SECONDS\n", stderr);
        return cli_failed(err);
    }
    struct self_approval approval = self_approval_open(cli, signer, &a.sign, &a.wait);
    if (!approval.enabled) /* otherwise the plan is shown with its warnings */
        warn_of_side_effects(cli, text_at(answer, "plan"));
    return self_approve_request(&approval, answer, &a.wait);
}
