/* skein vm start: a signed request to start a VM on the best host. */

#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/placement.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/tag_key.h"
#include "proto/canon.h"

/* The XML travels in a signed command, which is encoded and limited to 192 KiB. */
#define DEFINITION_MAX (96u << 10)
#define RUN_FOR_MAX_S ((int64_t)365 * 86400)

static int check_kind(const json_t *answer, struct err *err)
{
    const char *kind = text_or(answer, "kind", ""), *name = text_or(answer, "vm.name", "");
    const char *host = text_or(answer, "vm.host", "");
    if (text_at(answer, "vm.doubt") != NULL)
        return err_set(err, ERR_UNAVAILABLE, "VM %s cannot start, because %s; see: skein why VM",
                       name, text_at(answer, "vm.doubt"));
    if (strcmp(kind, "migrate") == 0)
        return err_set(err, ERR_EXISTS, "VM %s is not shut off: it is active on %s", name, host);
    if (strcmp(kind, "exists") == 0)
        return err_set(err, ERR_EXISTS,
                       "VM %s already exists on %s; start it by name, or give the new VM another "
                       "name and UUID",
                       name, host);
    return 0;
}

/* Chooses the host, and returns the command to sign and the placement's response. */
static int make_command(const struct cli *cli, const json_t *xml, const char *host, bool force,
                        bool reserves, json_t **ret, json_t **ret_placed, struct err *err)
{
    const json_t *placement = json_at(xml, "request"), *source = json_at(xml, "definition");
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_json_ json_t *request =
        xml != NULL ? json_deep_copy(placement) : json_pack("{s:s}", "vm", cli->operands[0]);
    int rc;
    if (request == NULL ||
        (host != NULL && json_object_set_new(request, "host", json_string(host)) < 0))
        return err_set(err, ERR_INVALID, "the name of the VM or host is not valid UTF-8 text");
    if (json_string_length(source) > DEFINITION_MAX)
        return err_set(err, ERR_LIMIT, "the domain XML is larger than %u KiB",
                       DEFINITION_MAX >> 10);
    if (!reserves)
        json_object_set_new(request, "reserve_seconds", json_integer(0));
    if (force)
        json_object_set_new(request, "force", json_true());
    if ((rc = placement_ask(cli, request, &answer, err)) < 0 || (rc = check_kind(answer, err)) < 0)
        return rc;
    if (text_at(answer, "wake.host") != NULL) /* the plan wakes the hosts first */
        json_object_set(answer, "host", json_at(answer, "wake.host"));
    if ((rc = placement_check(answer, true, err)) < 0)
        return rc;
    const json_t *vm = xml != NULL ? placement : json_at(answer, "vm");
    *ret = json_pack("{s:s, s:b, s:s, s:s, s:s, s:O*, s:O*}", "type", "migrate", "start", true,
                     "vm", text_or(vm, "name", ""), "uuid", text_or(vm, "uuid", ""), "to",
                     text_at(answer, "host"), "source", source, "placement", placement);
    *ret_placed = TAKE_PTR(answer);
    return 0;
}

/* Returns a new list of steps that set the VM's tags. A null value removes the tag. */
static json_t *list_tag_steps(const char *uuid, const json_t *tags)
{
    _cleanup_json_ json_t *values = json_object();
    json_t *steps = json_array();
    JSON_EACH_MEMBER (key, value, tags) {
        _cleanup_(freep) char *setting = tag_setting(TAG_VM, uuid, key);
        json_object_set(values, setting, value);
    }
    batch_add_values(steps, values);
    return steps;
}

/* Stores the current value of each of the VM's `tags` in ret, or null if the tag is not set. The
 * caller restores these values if the start fails. */
static int read_present_tags(const struct cli *cli, const char *uuid, json_t *tags, json_t *ret,
                             struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (json_object_size(tags) > 0 && cli_call(cli, "/v1/tags", NULL, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (key, value, tags)
        json_object_set_new(ret, key, json_null());
    JSON_EACH (item, json_at(doc, "tags")) {
        if (json_path_equals(item, "id", uuid) &&
            json_object_get(ret, text_of(item, "key")) != NULL)
            json_object_set(ret, text_of(item, "key"), json_at(item, "value"));
    }
    return 0;
}

/* Requests the start together with the VM's tags, so that rules apply to it. Consumes `command`. */
static int request_start(const struct cli *cli, const struct signer *signer, json_t *command,
                         json_t *tags, json_t **ret, struct err *err)
{
    const char *uuid = text_of(command, "uuid");
    _cleanup_json_ json_t *steps = list_tag_steps(uuid, tags), *before = json_object();
    struct err ignored; /* a failed undo only leaves unused tags behind */
    json_t *start = batch_add(steps, "/v1/migrations", command);
    if (read_present_tags(cli, uuid, tags, before, err) < 0)
        return -(int)err->code;
    int rc = batch_post(cli, signer, steps, err);
    if (rc == 0)
        rc = batch_wait_for_plan(cli, start, err);
    *ret = json_incref(json_at(start, "response"));
    /* The leader can still find no plan after the voters have stored the request and the tags. */
    _cleanup_json_ json_t *undo = list_tag_steps(uuid, before);
    if (rc < 0 && !sign_is_dry_run(signer) && !wait_is_outage(err) && rc != -ERR_UNKNOWN)
        batch_post(cli, signer, undo, &ignored);
    return rc;
}

static void print_run_time(const struct cli *cli, const char *id)
{
    _cleanup_json_ json_t *plan = NULL;
    if (cli_http_get_json(cli, &plan, &(struct err){0}, "/v1/plans/%s", id) < 0)
        return;
    text_tidy_json(&plan);
    JSON_EACH (effect, json_at(plan, "impact.effects"))
        if (json_path_equals(effect, "code", "runs-until"))
            local_time_printf(stderr, "note: %s\n", text_of(effect, "message"));
}

struct start_args {
    bool privileged, force;
    struct sign_args sign;
    struct wait_args wait;
    const char *file, *host, *time;
    const char *tags[CLI_MANY_MAX + 1];
};

CLI_COMMAND(
    cmd_start, struct start_args, a, (.name = "vm start", .formats = CLI_JSON, .max = 1),
    "usage: skein vm start [--host HOST] [--for TIME] [--reason TEXT] [--wait[=SECONDS]] VM\n"
    "       skein vm start [--host HOST] [--reason TEXT] [--tag KEY=VALUE]... --xml FILE\n\n"
    "Start a shut-off VM on the host that skein vm place chooses. If that is not the VM's current\n"
    "host, the plan first migrates the VM's definition. With --xml, define and start a new VM;\n"
    "the VM's disks must already exist. Requires the operator or admin role, and with --xml the\n"
    "admin role. The plan first wakes the hosts in standby that the start needs.\n\n"
    "If a policy such as office_hours would stop the VM now, your start wins, and the VM runs "
    "until\n"
    "its next closing time.\n\n" SELF_APPROVAL_HELP,
    OPTION("--xml FILE", a.file, "the libvirt domain XML of a new VM (-: standard input)"),
    OPTION("--tag KEY=VALUE", a.tags,
           "give the new VM this tag, which counts for the choice of its\n"
           "host (repeatable)"),
    OPTION("--privileged", a.privileged,
           "allow XML that gives access to the host, such as QEMU arguments or\n"
           "files outside the storage pools; the plan then waits for as many\n"
           "admins as the roster threshold, and a threshold of 1 needs no option"),
    OPTION("--host HOST", a.host, "start the VM on this host, if the host can take it"),
    OPTION("--force", a.force, "continue even if protected VMs could then not be restarted"),
    OPTION("--for TIME", a.time,
           "let policies stop the VM only after this time, such as 90m or 2h;\n"
           "a safety policy can still stop it"),
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    EXAMPLES("  skein vm start db2\n"
             "  skein vm start --for 2h dev1\n"
             "  skein vm start --xml web9.xml --tag role=web --yes --wait\n"))
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *xml = NULL, *placed = NULL, *answer = NULL;
    json_t *command = NULL;
    int64_t seconds = 0;
    int rc;
    if ((a.file != NULL) == (cli->n_operands == 1))
        return cli_usage(cli, "specify either a VM or --xml FILE");
    if (a.tags[0] != NULL && a.file == NULL)
        return cli_usage(cli, "--tag is for a new VM; tag a defined VM with skein vm tag");
    _cleanup_json_ json_t *given = json_object();
    if (placement_add_tags_to_request(given, a.tags, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.time != NULL && a.file != NULL)
        return cli_usage(cli,
                         "--for is for a defined VM; to keep a new VM running, run: skein vm hold");
    if (a.time != NULL && duration_parse("--for", a.time, RUN_FOR_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.privileged && a.file == NULL)
        return cli_usage(cli, "--privileged requires --xml");
    if ((rc = wait_check(cli, &a.wait)) != 0 || (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if ((a.file != NULL && placement_read_xml(a.file, &xml, err) < 0) ||
        placement_add_tags_to_request(json_at(xml, "request"), a.tags, err) < 0 ||
        sign_open(cli, &a.sign, &signer, err) < 0 ||
        make_command(cli, xml, a.host, a.force, !a.sign.dry_run, &command, &placed, err) < 0 ||
        (a.privileged && json_object_set_new(command, "privileged", json_true()) < 0) ||
        (seconds > 0 &&
         json_object_set_new(command, "run_for_seconds", json_integer(seconds)) < 0) ||
        request_start(cli, signer, command, json_at(given, "tags"), &answer, err) < 0) {
        placement_release(cli, placed);
        return cli_failed(err);
    }
    struct self_approval approval = self_approval_open(cli, signer, &a.sign, &a.wait);
    rc = self_approve_request(&approval, answer, &a.wait);
    if (rc == 0)
        print_run_time(cli, text_of(answer, "plan"));
    return rc;
}
