/* skein freeze, unfreeze, hold, except: signed orders that something is left alone, or let off, for
 * a time. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/consequences.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/orders/local_hold.h"
#include "agent/ctl/orders/vm_holds.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/base/names.h"
#include "proto/canon.h"

#define FREEZE_MAX_S (30 * 86400)
#define HOLD_MAX_S (365 * 86400)

/* ---- listing ---- */

/* Prints the holds from migrations and VM metadata. The main table lists only users' holds. */
static void print_other_holds(const json_t *response)
{
    _cleanup_json_ json_t *others = json_array();
    JSON_EACH (row, json_at(response, "all")) {
        const char *source = text_of(row, "source");
        if (strcmp(source, "migration") == 0 || strcmp(source, "metadata") == 0)
            json_array_append(others, row);
    }
    if (json_array_size(others) > 0 && json_array_size(json_at(response, "holds")) > 0)
        putchar('\n');
    vm_holds_print(others);
}

static char *reason_cell(const json_t *row)
{
    bool keeps_ha = json_is_false(json_at(row, "suspends_ha"));
    return xasprintf("%s%s", keeps_ha ? "(HA continues) " : "", text_of(row, "reason"));
}

static int list(const struct cli *cli, const char *path, const char *key, const char *name)
{
    const struct table_column columns[] = {
        {"FREEZE OR VM", .path = name, .absent = "?"},
        {"BY", .path = "person", .absent = "?"},
        {"UNTIL", .path = "until", .absent = "?"},
        {"REASON", .cell = reason_cell, .wrap = true},
    };
    return listing_print_all(
        cli, &(struct listing){path, key, columns, ARRAY_SIZE(columns), print_other_holds});
}

/* ---- signing ---- */

static int say(const struct cli *cli, const json_t *answer, const char *what)
{
    _cleanup_json_ json_t *tidy = text_sanitize_json_copy(answer);
    return cli_print_result(cli, answer, "%s by %s%s%s\n", what, text_or(tidy, "person", "?"),
                            text_at(tidy, "until") != NULL ? " until " : "",
                            text_of(tidy, "until"));
}

struct timed_args {
    struct sign_args sign;
    const char *time, *without;
    bool keeps_ha, lists, release, ends, local, ignores_overlays, replaces;
};

CLI_COMMAND(
    cmd_freeze, struct timed_args, a, (.name = "freeze", .formats = CLI_JSON),
    "usage: skein freeze [--key FILE] --for TIME [--keep-ha] [--reason TEXT]\n"
    "       skein freeze --list [-o json]\n\n"
    "Stop new migrations from starting anywhere in the cluster, until TIME has passed or you run\n"
    "skein unfreeze. Running migrations finish, and policies still propose plans. Requires the\n"
    "operator, approver or admin role.\n\n"
    "A freeze also suspends high availability: a failed host is not fenced, and its VMs are not\n"
    "restarted. Only you or an admin can end your freeze early.\n\n",
    SIGNING_OPTIONS(a.sign),
    OPTION("--for TIME", a.time, "the duration, such as 90s, 30m, 2h or 7d (at most 30 days)"),
    OPTION("--keep-ha", a.keeps_ha,
           "leave high availability working; wake-ups for load still stop"),
    OPTION("--list", a.lists, "list the active freezes"),
    HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein freeze --for 4h --reason \"network maintenance\"\n"
             "  skein freeze --for 14d --keep-ha --reason \"end of quarter\"\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    int64_t seconds;
    int rc;
    if (a.lists)
        return list(cli, "/v1/freezes", "freezes", "id");
    if (a.time == NULL)
        return cli_usage(cli, "--for is missing: a freeze needs a duration");
    if (duration_parse("--for", a.time, FREEZE_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if ((rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    json_t *command = json_pack("{s:s, s:I}", "type", "freeze", "seconds", (json_int_t)seconds);
    if (a.keeps_ha)
        json_object_set_new(command, "keep_ha", json_true());
    if (sign_command(cli, &a.sign, command, "/v1/freezes", &answer, err) < 0)
        return cli_failed(err);
    _cleanup_(freep) char *what = xasprintf("freeze %.12s", text_or(answer, "id", "?"));
    rc = say(cli, answer, what);
    fflush(stdout);
    if (text_at(answer, "wakes_voter") != NULL) {
        _cleanup_(freep) char *voter = text_escape(text_of(answer, "wakes_voter"));
        fprintf(stderr,
                "note: the voter %s is waking from standby, so that the quorum survives a failure; "
                "before you work on the network or the power, check that skein status shows it\n",
                voter);
    }
    consequences_print(cli, a.keeps_ha ? RESTRICTION_FREEZE_KEEP_HA : RESTRICTION_FREEZE);
    if (a.keeps_ha && cli->format != CLI_JSON)
        fputs("note: only protected VMs restart; the other VMs of a failed host start again after "
              "the freeze\n",
              stderr);
    return rc;
}

CLI_COMMAND(
    cmd_unfreeze, struct sign_args, sign, (.name = "unfreeze", .formats = CLI_JSON, .max = 1),
    "usage: skein unfreeze [--key FILE] [--reason TEXT] [FREEZE]\n\n"
    "End the freeze with this ID, or all freezes if no ID is given. Only the user who created a\n"
    "freeze, or an admin, can end it.\n\n",
    SIGNED_BY(sign), HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein unfreeze\n"
             "  skein unfreeze 3f2a9c1b7d10\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    json_t *command = json_pack("{s:s, s:s}", "type", "unfreeze", "freeze",
                                cli->n_operands > 0 ? cli->operands[0] : "");
    if (command == NULL)
        return cli_usage(cli, "the freeze ID is not UTF-8");
    if (sign_command(cli, &sign, command, "/v1/freezes", &answer, err) < 0)
        return cli_failed(err);
    return say(cli, answer, "unfrozen");
}

/* What is for a time, or over. */
static json_t *timed(const char *type, const char *end, int64_t seconds)
{
    return seconds > 0 ? json_pack("{s:s, s:I}", "type", type, "seconds", (json_int_t)seconds)
                       : json_pack("{s:s}", "type", end);
}

/* Sets a hold in the VM's metadata on this host, or releases the hold if `seconds` is 0. */
static int hold_locally(const struct cli *cli, int64_t seconds, const char *reason,
                        bool ignores_overlays)
{
    const char *vm = cli->operands[0];
    msec until = (args_now() / 1000 + seconds + 1) * 1000;
    struct err err = {0};
    int rc;
    if (seconds == 0)
        rc = local_hold_release(vm, &err);
    else if (ignores_overlays)
        rc = local_hold_ignore_backup_overlays(vm, until, &err);
    else
        rc = local_hold_set(vm, until, reason, &err);
    if (rc < 0)
        return cli_failed(&err);
    const char *time = TIME_TEXT(until);
    _cleanup_json_ json_t *result =
        json_pack("{s:o?, s:s?}", "vm", json_string(vm), "until", seconds > 0 ? time : NULL);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    else if (seconds == 0)
        printf("%s has no local hold any more\n", vm);
    else if (ignores_overlays)
        local_time_printf(stdout, "%s can migrate with its current overlays until %s\n", vm, time);
    else
        local_time_printf(stdout, "%s is held on this host until %s\n", vm, time);
    return 0;
}

CLI_COMMAND(
    cmd_hold, struct timed_args, a, (.name = "vm hold", .formats = CLI_JSON, .max = VM_HOLDS_MAX),
    "usage: skein vm hold [--key FILE] --for TIME [--reason TEXT] VM...\n"
    "       skein vm hold --local --for TIME [--reason TEXT | --ignore-overlays] VM\n\n"
    "Pin a VM to its current host for a limited time. Existing plans cannot migrate the VM. New\n"
    "plans can migrate it only if their class is safety, drain or user, and they state that they\n"
    "override the hold.\n\n"
    "VM is a name or a UUID. Requires the operator, approver or admin role. Only the user who\n"
    "created a hold, or an admin, can release it.\n\n"
    "A local hold is for backup scripts on the VM's host. It needs access to libvirt, but no key.\n"
    "No plan overrides a local hold. A VM that got an overlay while it was running waits in the\n"
    "same way, until the overlay is committed.\n\n",
    SIGNING_OPTIONS(a.sign),
    OPTION("--for TIME", a.time, "the duration, such as 90s, 30m, 2h or 7d (at most 365 days)"),
    OPTION("--release", a.release, "end the hold; skein vm release also ends cooldowns"),
    OPTION("--list", a.lists, "list the active holds; skein vm holds also lists cooldowns"),
    OPTION("--local", a.local, "set or release a local hold"),
    OPTION("--replace", a.replaces, "with --local: replace the VM's local hold instead of failing"),
    OPTION("--ignore-overlays", a.ignores_overlays,
           "with --local: let the VM migrate with its current overlays for\n"
           "TIME; use this only if no backup is running"),
    HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein vm hold --for 2h --reason \"vendor is debugging\" db1\n"
             "  skein vm hold --local --for 4h --reason \"nightly backup\" db1\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    int64_t seconds = 0;
    int rc;
    if (a.ignores_overlays && (!a.local || a.time == NULL))
        return cli_usage(cli, "--ignore-overlays needs --local and --for TIME");
    if (cli->n_operands > 1 && (a.local || a.release))
        return cli_usage(cli, "--local and --release take one VM; try: skein vm release VM...");
    if (a.local && a.sign.dry_run)
        return cli_usage(cli, "--dry-run cannot be used with --local");
    if (a.local && a.lists)
        return cli_usage(cli, "skein vm holds lists the local holds");
    if (a.lists)
        return list(cli, "/v1/holds", "holds", "vm");
    if (cli->n_operands == 0)
        return cli_usage(cli, "specify a VM");
    if ((a.time == NULL) != a.release)
        return cli_usage(cli, "specify either --for TIME or --release");
    if (!a.release && duration_parse("--for", a.time, HOLD_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    bool adds_hold = a.local && !a.release && !a.ignores_overlays && !a.replaces;
    if (adds_hold && local_hold_check_none(cli->operands[0], args_now(), err) < 0)
        return cli_failed(err);
    if (a.local)
        return hold_locally(cli, seconds, a.sign.reason, a.ignores_overlays);
    if ((rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    rc = vm_holds_sign(cli, &a.sign, timed("hold", "release", seconds), "/v1/holds", &answer, err);
    if (rc == -ERR_NOT_FOUND && a.release && strstr(err->msg, "skein vm release") != NULL)
        return vm_holds_release(cli, &a.sign, err);
    if (rc < 0)
        return cli_failed(err);
    _cleanup_(freep) char *what =
        cli->n_operands > 1
            ? xasprintf("%d VMs are held", cli->n_operands)
            : xasprintf("%s is %s", cli->operands[0], a.release ? "released" : "held");
    rc = say(cli, answer, what);
    if (!a.release)
        consequences_print(cli, RESTRICTION_HOLD);
    return rc;
}

CLI_COMMAND(
    cmd_vm_release, struct timed_args, a,
    (.name = "vm release", .formats = CLI_JSON, .min = 1, .max = VM_HOLDS_MAX),
    "usage: skein vm release [--reason TEXT] VM...\n"
    "       skein vm release --local VM\n\n"
    "End a VM's holds and cooldowns, so that policies can move the VM at once. A local hold ends\n"
    "only with --local, and a backup keeps the VM on its host until the backup is done.\n"
    "A hold in the VM's metadata is ignored until its time changes. Requires the\n"
    "operator, approver or admin role. Only an admin can end another user's hold.\n\n",
    OPTION("--local", a.local, "on the VM's host: end the local hold of a backup script"),
    SIGNING_OPTIONS(a.sign), EXAMPLES("  skein vm release db1\n"))
{
    int status = 0;
    if (a.local && a.sign.dry_run)
        return cli_usage(cli, "--dry-run cannot be used with --local");
    if (!a.local)
        return sign_check(cli, &a.sign) != 0 ? 2 : vm_holds_release(cli, &a.sign, err);
    for (int i = 0; i < cli->n_operands; i++) {
        struct cli one = *cli;
        one.operands += i;
        one.n_operands = 1;
        int rc = hold_locally(&one, 0, NULL, false);
        status = MAX(status, rc);
    }
    return status;
}

CLI_COMMAND(
    cmd_except, struct timed_args, a, (.name = "vm except", .formats = CLI_JSON, .max = 1),
    "usage: skein vm except [--key FILE] --without WHAT --for TIME --reason TEXT VM\n"
    "       skein vm except [--key FILE] --end VM\n"
    "       skein vm except --list [-o json]\n\n"
    "Exempt a VM from a safety requirement of migrations for a limited time. The exception is\n"
    "recorded in the audit log. VM is a name or a UUID. Requires the admin role.\n\n"
    "WHAT is one or both of these requirements:\n"
    "  disk-lock  A disk lock prevents the VM from running twice. Without it, a host that\n"
    "             recovers at the wrong moment can run a second copy that writes to the same\n"
    "             disk.\n"
    "  tls        TLS encrypts the migration. Without it, anyone on the network can read the VM's\n"
    "             memory. You must request each such migration with skein migrate --no-tls.\n\n",
    SIGNING_OPTIONS(a.sign), OPTION("--without WHAT", a.without, "disk-lock, tls or disk-lock,tls"),
    OPTION("--for TIME", a.time, "the duration, such as 90s, 30m, 2h or 7d (at most 365 days)"),
    OPTION("--end", a.ends, "end the VM's exception"),
    OPTION("--list", a.lists, "list the active exceptions"),
    HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein vm except --without disk-lock --for 30d --reason \"test lab\" web1\n"
             "  skein vm except --end web1\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    int64_t seconds = 0;
    int rc;
    if (a.lists)
        return list(cli, "/v1/exceptions", "exceptions", "vm");
    if (cli->n_operands == 0)
        return cli_usage(cli, "specify a VM");
    if ((a.time == NULL) != a.ends || (a.without == NULL) != a.ends)
        return cli_usage(cli, "specify either --without WHAT and --for TIME, or --end");
    if (!a.ends && duration_parse("--for", a.time, HOLD_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if ((rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    json_t *command = timed("except", "include", seconds);
    if (!a.ends)
        json_object_set_new(command, "without", names_split(a.without, NAMES_COMMAS));
    if (vm_holds_sign(cli, &a.sign, command, "/v1/exceptions", &answer, err) < 0)
        return cli_failed(err);
    _cleanup_(freep) char *what = xasprintf(
        "%s %s%s", cli->operands[0], a.ends ? "had its exception ended" : "may move without ",
        a.ends ? "" : a.without);
    return say(cli, answer, what);
}
