/* skein host remove: takes a host out of the cluster permanently. Every step can be repeated, so an
 * interrupted removal continues when the command is run again. */

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/certificates/publication.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/cli_context.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/orders/host_order.h"
#include "agent/ctl/power/steps.h"
#include "agent/ctl/removal/fence_forget.h"
#include "agent/ctl/setup/fleet.h"
#include "agent/setup/fence_devices.h"
#include "planner/core/issuer_choice.h"
#include "proto/base/suggest.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/removal.h"
#include "tls/authority/authority_users.h"

#define VOTER_WAIT_MS 120000 /* for a new leader or voter */
#define FORGET_WAIT_MS 60000 /* until the other hosts notice that the agent has stopped */
#define REPORT_WAIT_MS 20000 /* until the hosts have reported their VMs */
#define NAMES_MAX 300        /* characters of VM names in a message */

struct removal {
    struct cli cli;
    struct sign_args sign;
    const char *host, *directory;
    bool dry_run, abandon, force;
    struct identity_dir dir;
    json_t *hosts;             /* owned: GET /v1/hosts */
    char *next_issuer;         /* owned; NULL: the issuer stays, or skein setup chooses */
    bool listed, alive;        /* as the cluster reports the host */
    bool issues, has_ssh;      /* it is an issuer; skein setup knows how to reach it */
    bool is_in_standby, wakes; /* wakes: the removal begins with a wake-up */
    bool votes, replaceable;
    size_t voters;
    struct buf active, shut_off; /* names of its VMs */
};

static void removal_done(struct removal *r)
{
    identity_dir_done(&r->dir);
    json_decref(r->hosts);
    free(r->next_issuer);
    buf_done(&r->active);
    buf_done(&r->shut_off);
}

/* ---- what the host is ---- */

static int look_at_vms(struct removal *r, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_get(&r->cli, "/v1/vms", &doc, err);
    const json_t *vms = json_object_get(doc, "vms");
    r->active.len = r->shut_off.len = 0;
    JSON_EACH (vm, vms) {
        bool active = json_path_equals(vm, "state", "running") ||
                      json_path_equals(vm, "state", "paused") ||
                      json_path_equals(vm, "state", "unknown");
        struct buf *to = active ? &r->active : &r->shut_off;
        if (json_path_equals(vm, "host", r->host))
            buf_addf(to, "%s%s", to->len > 0 ? ", " : "", text_or(vm, "name", "?"));
    }
    JSON_EACH (vm, json_at(doc, "arrivals"))
        if (r->alive && json_path_equals(vm, "host", r->host))
            buf_addf(&r->active, "%s%s", r->active.len > 0 ? ", " : "", text_or(vm, "vm", "?"));
    if (r->active.len == 0 && json_list_contains(json_at(doc, "unlisted_hosts"), r->host))
        buf_adds(&r->active, "some with unknown names");
    int64_t counted = number_at(
        json_find_object_by_string(json_object_get(r->hosts, "hosts"), "name", r->host), "vms");
    if (!r->alive && r->active.len + r->shut_off.len == 0 && counted > 0 &&
        counted != QUANTITY_UNKNOWN)
        buf_addf(&r->active, "%lld with unknown names", (long long)counted);
    return rc;
}

static int look_at_cluster(struct removal *r, struct err *err)
{
    _cleanup_json_ json_t *status = NULL;
    int rc;
    if ((rc = cli_get(&r->cli, "/v1/status", &status, err)) < 0 ||
        (rc = cli_get(&r->cli, "/v1/hosts", &r->hosts, err)) < 0)
        return rc;
    const json_t *hosts = json_object_get(r->hosts, "hosts");
    const json_t *voters = json_object_get(status, "voters");
    const json_t *own = json_find_object_by_string(hosts, "name", r->host);
    r->listed = own != NULL;
    r->alive = json_is_true(json_object_get(own, "alive"));
    r->is_in_standby = json_path_equals(own, "state", "standby");
    /* Once it is removed, Skein can neither power the host on nor reach its VMs and its setup. */
    r->wakes = r->is_in_standby && !r->force;
    r->alive = r->alive || r->wakes;
    r->votes = json_find_object_by_string(voters, "host", r->host) != NULL;
    r->voters = json_array_size(voters);
    JSON_EACH (h, hosts)
        if (h != own && json_is_true(json_object_get(h, "alive")) &&
            json_path_equals(h, "state", "up") &&
            json_find_object_by_string(voters, "host", text_or(h, "name", "")) == NULL)
            r->replaceable = true;
    if (json_path_equals(status, "host", r->host) && json_array_size(hosts) > 1) {
        return err_set(err, ERR_CONFLICT,
                       "this command is connected to %s itself; run it on a workstation, or "
                       "connect to another host with --url",
                       r->host);
    }
    return look_at_vms(r, err);
}

static int no_such_host(const struct removal *r, struct err *err)
{
    const json_t *hosts = json_object_get(r->hosts, "hosts");
    _cleanup_(freep) const char **names = xcalloc(json_array_size(hosts) + 1, sizeof *names);
    JSON_EACH_AT (i, host, hosts)
        names[i] = text_or(host, "name", "");
    return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"%s", r->host,
                   SUGGEST(r->host, names, "; try: skein host list"));
}

static void choose_next_issuer(struct removal *r)
{
    if (!r->has_ssh || !fleet_is_issuer(r->directory, r->host))
        return;
    _cleanup_(model_freep) struct model *m = standby_fetch_cluster_snapshot(&r->cli);
    _cleanup_json_ json_t *reachable = fleet_list_ssh_hosts(r->directory);
    const char *name = m != NULL ? issuer_choose_successor(m, reachable, r->host) : NULL;
    if (name != NULL)
        r->next_issuer = xstrdup(name);
}

static int look_at_certificates(struct removal *r, struct err *err)
{
    _cleanup_json_ json_t *issued = NULL;
    bool known = false;
    int rc = authority_list(&r->dir.a, args_now(), &issued, err);
    JSON_EACH (crt, issued) {
        if (!json_path_equals(crt, "name", r->host))
            continue;
        known = known || json_path_equals(crt, "use", "agent");
        if (json_path_equals(crt, "use", "issuer") && json_path_equals(crt, "status", "valid"))
            r->issues = true;
    }
    r->has_ssh = fleet_knows(r->directory, r->host);
    choose_next_issuer(r);
    if (rc == 0 && !known && !r->listed)
        return no_such_host(r, err);
    return rc;
}

static int check_vms(const struct removal *r, struct err *err)
{
    if (r->alive && r->active.len > 0)
        return err_set(err, ERR_CONFLICT,
                       "VMs are still running on %s: %.*s; migrate or shut down these VMs, and run "
                       "this command again",
                       r->host, NAMES_MAX, r->active.data);
    if (r->abandon || r->active.len + r->shut_off.len == 0)
        return 0;
    return err_set(err, ERR_CONFLICT, "%s %s: %.*s%s%.*s; %s, or give them up with --abandon-vms",
                   r->host, r->alive ? "still has shut-off VMs" : "is unreachable and had VMs",
                   NAMES_MAX / 2, r->active.len > 0 ? r->active.data : "",
                   r->active.len > 0 && r->shut_off.len > 0 ? ", " : "", NAMES_MAX / 2,
                   r->shut_off.len > 0 ? r->shut_off.data : "",
                   r->alive ? "migrate them"
                            : "start them on other hosts first (see skein ha --help)");
}

/* The removal's last command is signed after the revocation, so the leader judges it in advance. */
static int check_restarts(const struct removal *r, struct err *err)
{
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:[s], s:b, s:s, s:o*}", "type", "restore", "hosts", r->host, "no_return",
                  true, "reason", REMOVAL_REASON, "force", r->force ? json_true() : NULL);
    int rc = command_preview_unsigned(&r->cli, command, err);
    return r->force ? 0 : rc;
}

static int check(const struct removal *r, struct err *err)
{
    if (r->votes && !r->replaceable && r->voters == 1)
        return err_set(err, ERR_CONFLICT,
                       "%s is the only voter, and no host can replace it; to dissolve the cluster, "
                       "use skein setup --undo",
                       r->host);
    if (r->votes && !r->replaceable && r->voters <= 3 && !r->force)
        return err_set(err, ERR_CONFLICT,
                       "%s is a voter, and no host can replace it, so the next host failure would "
                       "cost the quorum; add a host first with skein setup HOST, or use --force",
                       r->host);
    if (r->issues && !r->has_ssh && !r->force)
        return err_set(
            err, ERR_CONFLICT,
            "%s is a certificate issuer that skein setup did not install; set up another "
            "issuer, renew all hosts from it (skein cert rotate), and then use --force",
            r->host);
    if (r->has_ssh && !r->force && fence_forget_check(&r->cli, r->host, err) < 0)
        return -(int)err->code;
    return r->alive ? check_restarts(r, err) : check_vms(r, err);
}

static void show_steps(const struct removal *r)
{
    printf("removing %s%s from cluster %s takes these steps:\n", r->host,
           r->listed && !r->alive ? " (unreachable)" : "", r->dir.a.cluster.name);
    if (r->is_in_standby)
        puts(r->wakes ? "  wake it from standby" : "  leave it powered off");
    if (r->active.len > 0)
        printf("  %s its running VMs: %s\n", r->alive ? "migrate" : "abandon", r->active.data);
    if (r->shut_off.len > 0)
        printf("  %s its %sVMs: %s\n", r->abandon ? "abandon" : "migrate",
               r->alive ? "shut-off " : "", r->shut_off.data);
    if (r->issues && r->has_ssh)
        printf("  make %s the certificate issuer, which restarts the agents and libvirt "
               "daemons (VMs keep running)\n",
               r->next_issuer != NULL ? r->next_issuer : "another host");
    if (r->votes && r->replaceable)
        printf("  make another host a voter\n");
    if (r->votes && !r->replaceable)
        printf("  leave its voter seat empty, because no host can replace it\n");
    if (r->has_ssh) {
        puts("  delete its kept copies of the VMs' disks");
        puts("  delete its BMC and other fence devices, and those that it stores for other hosts");
        printf("  stop its agent and undo its setup%s\n", r->alive ? "" : ", if ssh reaches it");
    }
    printf("  revoke its certificates\n");
    fflush(stdout);
}

/* ---- the steps ---- */

static struct steps make_steps(const struct removal *r)
{
    struct steps s = {.cli = &r->cli, .sign = r->sign, .verbose = true};
    s.sign.reason = "the host is being removed";
    return s;
}

static int wake(const struct removal *r, struct err *err)
{
    const struct steps s = make_steps(r);
    _cleanup_json_ json_t *hosts = json_pack("[s]", r->host);
    if (steps_wake(&s, hosts, err) < 0)
        return err_wrap(err, "%s was not removed (--force removes it while it is off)", r->host);
    return 0;
}

static struct progress_watch make_watch(const struct removal *r, const char *kind)
{
    return (struct progress_watch){.cli = &r->cli, .kind = kind, .hosts = &r->host, .n_hosts = 1};
}

/* A drain may leave shut-off VMs behind, but a removal may not. */
static int look_for_vms(struct wait_loop *loop, struct err *err)
{
    struct removal *r = loop->arg;
    _cleanup_(progress_watch_done) struct progress_watch watch = make_watch(r, "drain");
    if (progress_watch_fetch(&watch, loop, err) < 0 || look_at_vms(r, err) < 0)
        return -(int)err->code;
    if (check_vms(r, err) < 0)
        return WAIT_PENDING;
    if (progress_has_code(watch.progress, "done"))
        return WAIT_DONE;
    err_set(err, ERR_UNAVAILABLE,
            "%s has not confirmed that it is empty, and was not removed (%.500s); check its agent "
            "and its hypervisor (skein status), and run this command again",
            r->host, text_of(watch.progress, "message"));
    return WAIT_PENDING;
}

/* The hosts report the last migration a little later. */
static int wait_until_empty(struct removal *r, struct err *err)
{
    return wait_run(&(struct wait_loop){.arg = r, .limit = REPORT_WAIT_MS}, look_for_vms, err);
}

/* mode is --wait or --dry-run. */
static bool run_drain(const struct removal *r, const char *mode)
{
    const struct steps s = make_steps(r);
    return steps_run(&s, cmd_drain,
                     json_pack("[s, s, s, s*]", "drain", r->host, mode,
                               r->abandon ? NULL : "--include-shut-off"));
}

/* Shows where the VMs would go, which disks are deleted, and which VMs cannot leave. */
static void preview_drain(const struct removal *r)
{
    if (r->alive && !r->is_in_standby && r->active.len + r->shut_off.len > 0)
        run_drain(r, "--dry-run"); /* a failure is printed, and the drain itself decides */
}

static int drain(struct removal *r, struct err *err)
{
    if (!run_drain(r, "--wait"))
        return err_set(err, ERR_CONFLICT,
                       "%s could not be drained and was not removed; fix the cause above and run "
                       "this command again, or end the drain with skein restore",
                       r->host);
    return wait_until_empty(r, err);
}

static int hand_over_issuer(const struct removal *r, struct err *err)
{
    _cleanup_(inventory_done) struct inventory none = {0};
    const struct fleet_options options = {.directory = r->directory,
                                          .consent = HOST_YES,
                                          .leaving = r->host,
                                          .issuer = r->next_issuer,
                                          .staying = r->force ? NULL : json_at(r->hosts, "hosts")};
    puts("handing over the issuer role");
    fflush(stdout);
    int rc = fleet_setup(&none, &options, err);
    /* A cluster-wide issuer.from overrides the agent.conf files, which now name the new issuer. */
    const struct steps s = make_steps(r);
    return rc < 0 ? rc : steps_unset(&s, "issuer.from", err);
}

static int order(const struct removal *r, const char *type, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    json_t *command = host_order(type, r->cli.operands, 1);
    struct sign_args sign = r->sign;
    if (strcmp(type, "restore") == 0) {
        json_object_set_new(command, "no_return", json_true());
        sign.reason = REMOVAL_REASON;
    }
    /* The user has already decided about the VMs of a host that is down, and the last step only
     * deletes the host's record. */
    bool force = r->force || !r->alive || strcmp(type, "restore") == 0;
    return host_order_sign(&r->cli, &sign, command, force, &answer, err);
}

static int try_maintenance(struct wait_loop *loop, struct err *err)
{
    int rc = order(loop->arg, "maintenance", err);
    return rc == -ERR_EXISTS ? WAIT_DONE : rc; /* an interrupted removal has begun it */
}

/* Repeats the order while the cluster has no leader. */
static int begin_maintenance(struct removal *r, struct err *err)
{
    struct wait_loop loop = {
        .arg = r, .outage = VOTER_WAIT_MS, .retried = WAIT_CODE(ERR_UNAVAILABLE)};
    return wait_run(&loop, try_maintenance, err);
}

static bool is_only_member(const json_t *progress)
{
    return progress_has_code(progress, "member");
}

static int hand_over_vote(const struct removal *r, struct err *err)
{
    _cleanup_(progress_watch_done) struct progress_watch watch = make_watch(r, "removal");
    const struct wait_loop loop = {
        .limit = VOTER_WAIT_MS,
        .outage = VOTER_WAIT_MS,
        .continuation =
            "check that raft.replace_after_s is not 0, and run this command again to continue"};
    watch.to = stdout;
    watch.is_enough = is_only_member;
    int rc = progress_watch_wait(&watch, loop, err);
    return r->force ? 0 : rc;
}

static bool wait_until_forgotten(const struct removal *r)
{
    _cleanup_(progress_watch_done) struct progress_watch watch = make_watch(r, "removal");
    return progress_watch_wait(&watch, (struct wait_loop){.limit = FORGET_WAIT_MS},
                               &(struct err){0}) == 0;
}

static int collect_renewals(const struct removal *r, struct err *err)
{
    const json_t *host = json_find_object_by_string(json_at(r->hosts, "hosts"), "name", r->host);
    int rc =
        fleet_collect_renewals(&r->dir.a, r->host, text_at(host, "trust.certificate_serial"), err);
    return r->force ? 0 : rc;
}

static void stop_agent(const struct removal *r)
{
    struct err err;
    if (r->has_ssh && fleet_stop(r->directory, r->host, &err) == 0)
        printf("stopped the agent on %s and undid its setup; the packages are still installed\n",
               r->host);
    else if (r->alive)
        printf("stop the agent on %s yourself: systemctl disable --now skein-agent\n"
               "then delete its kept copies of the VMs' disks: skein-hostd --delete-copies\n"
               "and the passwords of fence devices: rm -rf " FENCE_DIRECTORY "\n",
               r->host);
    else if (r->has_ssh)
        printf("%s is unreachable; if it returns, run on it: skein setup --undo\n", r->host);
}

static int forget_in_contexts(const struct removal *r, struct err *err)
{
    _cleanup_json_ json_t *names = context_names();
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < json_array_size(names); i++) {
        _cleanup_(context_freep) struct context *c = NULL;
        struct err ignored;
        if (context_open(json_string_value(json_array_get(names, i)), &c, &ignored) < 0 ||
            strcmp(context_text(c, "cluster_uuid"), r->dir.a.cluster.uuid) != 0)
            continue;
        context_remove_server(c, r->host);
        rc = context_save(c, NULL, NULL, NULL, err);
    }
    return rc;
}

/* The issuer role moves first, so that the voters sign their successors with certificates that stay
 * valid. The certificates are revoked last, because a voter needs them to hand over its seat. A
 * host that needed no drain accepts VMs until its maintenance begins, so it is checked again. */
static int carry_out(struct removal *r, struct err *err)
{
    struct err ignored;
    unsigned revoked;
    int rc;
    if ((rc = collect_renewals(r, err)) < 0 || (r->wakes && (rc = wake(r, err)) < 0) ||
        (r->alive && r->active.len + r->shut_off.len > 0 && (rc = drain(r, err)) < 0) ||
        (r->issues && r->has_ssh && (rc = hand_over_issuer(r, err)) < 0) ||
        (r->listed && (rc = begin_maintenance(r, err)) < 0) ||
        (r->alive && (rc = wait_until_empty(r, err)) < 0) ||
        (r->votes && r->replaceable && (rc = hand_over_vote(r, err)) < 0))
        return rc;
    if (r->has_ssh)
        fence_forget_host(&r->cli, r->host);
    if ((rc = fleet_drop(r->directory, r->host, err)) < 0)
        return rc;
    stop_agent(r);
    /* The steps above take minutes, in which others may have changed the revocation list. */
    if ((rc = identity_dir_open(&r->dir, err)) < 0 ||
        (rc = authority_revoke_named(&r->dir.a, r->host, false, args_now(), &revoked, err)) < 0)
        return rc;
    printf("revoked %u certificate%s\n", revoked, revoked == 1 ? "" : "s");
    if ((rc = publication_run(&r->dir, r->host, err)) < 0)
        return rc;
    fflush(stdout);
    bool gone = (r->votes && !r->replaceable) || wait_until_forgotten(r);
    /* A later host of the same name must not start in maintenance mode. The order also removes a
     * dead host whose last certificate this directory does not know. */
    if ((gone || !r->alive) && (!r->votes || r->replaceable))
        order(r, "restore", &ignored);
    if ((rc = forget_in_contexts(r, err)) < 0)
        return rc;
    printf("removed host %s%s\n", r->host,
           gone ? "" : "; skein host list lists it until the other hosts notice that it is gone");
    return 0;
}

static int check_admin(const struct removal *r, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    int rc = sign_open(&r->cli, &r->sign, &signer, err);
    if (rc < 0)
        return rc;
    const struct roster_person *p = roster_by_name(r->dir.a.roster, sign_name(signer));
    return p != NULL && (p->roles & ROLE_ADMIN) != 0
               ? 0
               : err_set(err, ERR_DENIED, "removing a host requires the admin role");
}

static int run(struct removal *r, struct err *err)
{
    const struct pki_keys keys = args_root_keys();
    int rc;
    r->dir = (struct identity_dir){.cli = &r->cli,
                                   .path = r->directory,
                                   .keys = r->dry_run ? NULL : &keys,
                                   .needs_cluster = true,
                                   .preview.to = stdout};
    if ((rc = name_check("host", r->host, err)) < 0 || (rc = identity_dir_open(&r->dir, err)) < 0 ||
        (rc = look_at_cluster(r, err)) < 0 || (rc = look_at_certificates(r, err)) < 0 ||
        (rc = check(r, err)) < 0)
        return rc;
    identity_dir_unlock(&r->dir);
    show_steps(r);
    if (r->dry_run || !r->sign.yes) /* otherwise the drain prints its preview */
        preview_drain(r);
    if (r->dry_run)
        return 0;
    if ((rc = check_admin(r, err)) < 0 ||
        (rc = host_agree(r->sign.yes ? HOST_YES : HOST_ASK, "Remove the host?", err)) < 0)
        return rc;
    return carry_out(r, err);
}

CLI_COMMAND(
    cmd_host_remove, struct removal, given, (.name = "host remove", .min = 1, .max = 1),
    "usage: skein host remove [OPTION]... HOST\n\n"
    "Remove a host from the cluster permanently. The command shows its steps and asks once. It\n"
    "migrates the host's running and shut-off VMs, hands over the issuer and voter roles, undoes\n"
    "the host's setup, and revokes its certificates. It also works if the host is dead. If the\n"
    "command is interrupted, run it again. Requires the admin role and the identity directory.\n\n",
    OPTION("-y, --yes", given.sign.yes, "do not ask for confirmation"),
    OPTION("--dry-run", given.dry_run, "show the steps without running them"),
    OPTION("--abandon-vms", given.abandon,
           "leave shut-off VMs, or the VMs of a dead host, on that host"),
    OPTION("--force", given.force,
           "continue if no host can replace the voter, if protected VMs could\n"
           "then not be restarted, if the host has the only copy of a fence\n"
           "device, or if other hosts cannot be reached over ssh;\n"
           "leave unknown certificates valid; do not wake a host in standby"),
    OPTION("--directory DIR", given.directory,
           "the identity directory (default: from the context)"),
    HELP_TEXT(
        "  --key FILE, --cert FILE your admin key and certificate (default: from the context)\n"),
    OPTION("--passphrase-file FILE", given.sign.passphrase_file,
           "read the key's passphrase from FILE (default: prompt)"),
    OPTION("--key FILE", given.sign.key, NULL), OPTION("--cert FILE", given.sign.certificate, NULL),
    EXAMPLES("  skein host remove --dry-run hv1\n"
             "  skein host remove hv1\n"
             "  skein host remove --yes --abandon-vms hv3\n"))
{
    _cleanup_(removal_done) struct removal r = given;
    int rc;
    r.cli = *cli;
    if ((rc = cli_identity_directory(&r.cli, &r.directory)) != 0 ||
        (!r.dry_run && (rc = sign_check(&r.cli, &r.sign)) != 0))
        return rc;
    r.cli.avoid = r.host = r.cli.operands[0];
    return run(&r, err) < 0 ? cli_failed(err) : 0;
}
