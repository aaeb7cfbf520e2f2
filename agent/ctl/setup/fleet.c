#include "agent/ctl/setup/fleet.h"

#include <stdio.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/run.h"
#include "agent/ctl/common/ssh.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "agent/ctl/setup/undo_check.h"
#include "proto/base/shell.h"
#include "proto/base/version.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define NOTES_MAX (1u << 20)

static void fleet_done(struct fleet *f)
{
    for (size_t i = 0; i < f->n; i++) {
        json_decref(f->hosts[i].facts);
        free(f->hosts[i].name);
        free(f->hosts[i].address);
    }
    free(f->hosts);
    json_decref(f->notes);
    authority_done(&f->authority);
}

/* ---- asking and telling ---- */

/* Who has no skein, or one without setup, says nothing: that is no failure. */
static int ask_all(const struct ssh *ssh, struct fleet *f, struct ssh_task *tasks, struct err *err)
{
    ssh_all(ssh, "skein setup --facts || :", tasks, f->n);
    for (size_t i = 0; i < f->n; i++) {
        json_decref(f->hosts[i].facts);
        f->hosts[i].facts = tasks[i].status == 0 ? json_loads(tasks[i].out, 0, NULL) : NULL;
    }
    fleet_leave_out(f, tasks);
    return fleet_failures(tasks, f->n, err);
}

static bool lacks_agent(const struct fleet_host *h)
{
    return !json_is_true(json_object_get(h->facts, "agent"));
}

/* 1: they lack them still, as this is a look alone. */
static int bring_packages(const struct ssh *ssh, struct fleet *f, struct ssh_task *tasks,
                          struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0}, archive = {0};
    _cleanup_(freep) struct ssh_task *some = xcalloc(f->n, sizeof *some);
    size_t n = 0;
    for (size_t i = 0; i < f->n; i++)
        if (lacks_agent(&f->hosts[i])) {
            some[n++].host = f->hosts[i].to;
            buf_addf(&names, " %s", f->hosts[i].to->name);
        }
    int rc = n > 0 ? fleet_read_packages(f->options, &archive, err) : 0;
    if (rc < 0 || n == 0)
        return rc;
    const char *source = archive.len > 0 ? "local files" : "the hosts' repositories";
    if (f->options->repository != NULL)
        source = f->options->repository;
    printf("the packages skein and skein-agent (from %s) will be installed on:%s\n"
           "Installing them starts no service. The remaining changes are shown after the "
           "installation.\n",
           source, names.data);
    fflush(stdout);
    if (f->options->consent == HOST_DRY_RUN)
        return 1;
    if ((rc = host_agree(f->options->consent, "Install them?", err)) == 0)
        rc = fleet_install(ssh, f->options, &archive, some, n, err);
    for (size_t i = 0; i < n; i++)
        ssh_task_done(&some[i]);
    if (rc < 0 || (rc = ask_all(ssh, f, tasks, err)) < 0)
        return rc;
    for (size_t i = 0; i < f->n; i++)
        if (lacks_agent(&f->hosts[i]))
            return err_set(err, ERR_UNSUPPORTED,
                           "%s: the installed skein has no setup command; upgrade it to version %s",
                           f->hosts[i].to->name, skein_version);
    return 0;
}

/* Each host is told what it is to be. *ret_changes: how many have something to change. */
static int tell_all(const struct ssh *ssh, const struct fleet *f, struct ssh_task *tasks,
                    bool really, size_t *ret_changes, struct err *err)
{
    _cleanup_(freep) char **orders = xcalloc(f->n, sizeof *orders);
    int rc = 0;
    *ret_changes = 0;
    for (size_t i = 0; rc == 0 && i < f->n; i++) {
        _cleanup_json_ json_t *order = NULL;
        if ((rc = fleet_order(f, &f->hosts[i], really, &order, err)) < 0)
            break;
        orders[i] = json_dumps(order, JSON_COMPACT);
        tasks[i].input = orders[i];
        tasks[i].len = strlen(orders[i]);
    }
    if (rc == 0)
        ssh_all(ssh, really ? "skein setup --order - --yes" : "skein setup --order - --dry-run",
                tasks, f->n);
    if (rc == 0)
        rc = fleet_failures(tasks, f->n, err);
    for (size_t i = 0; i < f->n; i++) {
        *ret_changes += rc == 0 && strcmp(tasks[i].out, HOST_NOTHING) != 0;
        if (orders[i] != NULL)
            explicit_bzero(orders[i], strlen(orders[i]));
        free(orders[i]);
        tasks[i].input = NULL;
        tasks[i].len = 0;
    }
    return rc;
}

static void show_all(const struct fleet *f, const struct ssh_task *tasks)
{
    for (size_t i = 0; i < f->n; i++)
        if (strcmp(tasks[i].out, HOST_NOTHING) != 0)
            printf("== %s (%s)\n%s\n", f->hosts[i].name, f->hosts[i].address, tasks[i].out);
}

/* ---- the identity ---- */

static int make_identity(const struct fleet_options *o, const char *directory, struct err *err)
{
    _cleanup_(args_wipep) char *passphrase = NULL;
    const struct authority_custody custody = {.one_person = true};
    struct cluster cluster;
    int rc;
    if ((o->passphrase_file != NULL &&
         (rc = args_passphrase(o->passphrase_file, &passphrase, err)) < 0) ||
        (rc = cluster_new(o->cluster != NULL ? o->cluster : "skein", &cluster, err)) < 0)
        return rc;
    return authority_create(directory, &cluster, o->admin, passphrase, &custody, args_now(), err);
}

static int open_identity(struct fleet *f, const char *directory, struct err *err)
{
    const struct pki_keys keys = {args_ask_passphrase, getenv("SKEIN_ROOT_PASSPHRASE_FILE")};
    const char *wanted = f->options->cluster;
    int rc = f->is_new ? make_identity(f->options, directory, err) : 0;
    authority_done(&f->authority);
    if (rc < 0 || (rc = authority_open(directory, &keys, args_now(), &f->authority, err)) < 0)
        return rc;
    if (wanted != NULL && strcmp(wanted, f->authority.cluster.name) != 0)
        return err_set(
            err, ERR_CONFLICT,
            "%s is the identity directory of cluster %s; use another --directory for cluster %s",
            directory, f->authority.cluster.name, wanted);
    return 0;
}

static void show_identity(const struct fleet *f)
{
    const struct fleet_options *o = f->options;
    printf(
        "== cluster %s is new\n"
        "Its CA keys will be stored in %s. Anyone with access to that directory can add hosts and\n"
        "admins.\n"
        "Its only user, %s, may approve their own plans. When you add more users, turn this off:\n"
        "  skein roster set --one-person no\n\n",
        f->authority.cluster.name, o->directory, o->admin);
}

int fleet_read_notes(const char *directory, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/" FLEET_NOTES, directory), *text = NULL;
    if (file_exists(path) && file_read(path, NOTES_MAX, &text, NULL, err) < 0)
        return -(int)err->code;
    *ret = text != NULL ? json_loads(text, 0, NULL) : json_pack("{s:{}, s:[]}", "hosts", "voters");
    return json_is_object(json_object_get(*ret, "hosts")) &&
                   json_is_array(json_object_get(*ret, "voters"))
               ? 0
               : err_set(err, ERR_INVALID, "%s is damaged or was not written by skein setup", path);
}

int fleet_write_notes(const json_t *notes, const char *directory, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/" FLEET_NOTES, directory);
    _cleanup_(freep) char *text = json_dumps(notes, JSON_INDENT(2));
    return file_write(path, text, strlen(text), 0600, FILE_ANY_GROUP, err);
}

/* ---- the whole ---- */

/* Revoking an issuer locks out every host that has not received certificates from elsewhere. */
static int check_all_reached(const struct fleet *f, struct err *err)
{
    if (f->n == 0)
        return err_set(err, ERR_UNAVAILABLE, "ssh reaches no host that could become the issuer");
    JSON_EACH (host, f->options->staying) {
        const char *name = text_of(host, "name");
        bool reached = text_is(f->options->leaving, name);
        for (size_t i = 0; i < f->n; i++) {
            const json_t *facts = f->hosts[i].facts;
            reached = reached || (json_object_get(facts, "certificate") != NULL &&
                                  json_path_equals(json_object_get(facts, "member"), "host", name));
        }
        if (!reached)
            return err_set(err, ERR_UNAVAILABLE,
                           "%s must learn the new issuer, but ssh does not reach it or its Skein "
                           "is too old; upgrade it and run %s, or use --force",
                           name, SHELL("skein setup %s", name));
    }
    return 0;
}

static void warn_without_witness(const struct fleet *f)
{
    if (json_object_size(json_object_get(f->notes, "hosts")) != 2)
        return;
    printf("warning: a cluster of two hosts has only one voter. It stops planning while that host "
           "is down,\nand it cannot restart the VMs of a failed host. To fix both, add a third, "
           "small machine that\nneeds no libvirt: skein setup --witness HOST\n\n");
}

static int carry_out(const struct ssh *ssh, struct fleet *f, struct ssh_task *tasks,
                     struct err *err)
{
    const struct fleet_options *o = f->options;
    size_t changes;
    int rc = ask_all(ssh, f, tasks, err);
    if (rc < 0 || (rc = check_all_reached(f, err)) < 0)
        return rc;
    fleet_show_block_disks(ssh, f);
    if ((rc = bring_packages(ssh, f, tasks, err)) != 0 || (rc = fleet_meet(f, err)) < 0 ||
        (rc = tell_all(ssh, f, tasks, false, &changes, err)) < 0)
        return MIN(rc, 0);
    fleet_remember(f);
    if (f->is_new && o->enables_ha && json_object_size(json_object_get(f->notes, "hosts")) < 3)
        return err_set(err, ERR_CONFLICT,
                       "--ha needs three hosts, or two hosts and a witness (--witness HOST)");
    warn_without_witness(f);
    fleet_print_storage_settings(f);
    if (o->enables_ha)
        puts("== high availability\nskein ha enable, unless it is enabled already\n");
    bool changes_cluster = o->storage_local != NULL || o->storage_unlocked != NULL || o->enables_ha;
    if (changes == 0 && !changes_cluster) {
        fputs(HOST_NOTHING, stdout);
        if (f->is_new || o->consent == HOST_DRY_RUN)
            return 0;
        rc = fleet_write_notes(f->notes, o->directory, err);
        fleet_write_context(f);
        return rc;
    }
    if (f->is_new)
        show_identity(f);
    if (o->leaving == NULL && o->issuer == NULL)
        show_all(f, tasks);
    if (o->consent == HOST_DRY_RUN)
        return 0;
    if ((rc = host_agree(o->consent, "Apply these changes to the hosts?", err)) < 0 ||
        (f->is_new && (rc = open_identity(f, o->directory, err)) < 0) ||
        (rc = fleet_write_notes(f->notes, o->directory, err)) < 0)
        return rc;
    if (changes > 0)
        printf("setting up %zu host%s\n", changes, changes == 1 ? "" : "s");
    fflush(stdout);
    if (tell_all(ssh, f, tasks, true, &changes, err) < 0)
        rc = err_wrap(err, "setup did not finish (run the same command again to continue, or use "
                           "--undo to revert)");
    else
        rc = fleet_report(ssh, f, tasks, err);
    fleet_write_context(f);
    return rc;
}

/* A host whose certificates were all revoked is set up again only if it is named. */
static void forget_departed(struct fleet *f)
{
    _cleanup_json_ json_t *issued = NULL, *revoked = json_object();
    struct err err;
    if (f->options->leaving != NULL)
        fleet_forget_host(f->notes, f->options->leaving);
    authority_list(&f->authority, args_now(), &issued, &err);
    JSON_EACH (crt, issued) {
        const char *status = text_of(crt, "status");
        const char *name = text_of(crt, "name");
        if (strcmp(text_of(crt, "use"), "agent") == 0 && strcmp(status, "expired") != 0 &&
            !json_is_false(json_object_get(revoked, name)))
            json_object_set_new(revoked, name, json_boolean(strcmp(status, "revoked") == 0));
    }
    JSON_EACH_MEMBER (name, all, revoked) {
        if (json_is_true(all))
            fleet_forget_host(f->notes, name);
    }
}

/* The named ones, and those that the fleet has already. */
static int with_all(const struct ssh *ssh, struct fleet *f, struct inventory *hosts,
                    struct err *err)
{
    f->given = hosts->n;
    forget_departed(f);
    fleet_recall_ways(f->notes, hosts);
    fleet_recall(f->notes, hosts);
    struct ssh_task *tasks = xcalloc(hosts->n, sizeof *tasks);
    f->hosts = xcalloc(hosts->n, sizeof *f->hosts);
    f->n = hosts->n;
    for (size_t i = 0; i < hosts->n; i++)
        tasks[i].host = f->hosts[i].to = &hosts->hosts[i];
    int rc = carry_out(ssh, f, tasks, err);
    for (size_t i = 0; i < hosts->n; i++)
        ssh_task_done(&tasks[i]);
    free(tasks);
    return rc;
}

int fleet_setup(struct inventory *hosts, const struct fleet_options *o, struct err *err)
{
    char trial[] = "/dev/shm/skein-trial-XXXXXX";
    _cleanup_(freep) char *cluster = xasprintf("%s/cluster.json", o->directory);
    _cleanup_(fleet_done) struct fleet f = {.options = o, .is_new = !file_exists(cluster)};
    _cleanup_(ssh_close) struct ssh ssh = {0};
    if (f.is_new && mkdtemp(trial) == NULL)
        return err_set(err, ERR_IO, "%s: %m", trial);
    int rc = open_identity(&f, f.is_new ? trial : o->directory, err);
    if (rc == 0 && (rc = fleet_read_notes(o->directory, &f.notes, err)) == 0 &&
        (rc = ssh_open(&ssh, err)) == 0)
        rc = with_all(&ssh, &f, hosts, err);
    if (f.is_new)
        run_succeeds((const char *const[]){"rm", "-rf", "--", trial, NULL});
    return rc;
}

/* ---- undo ---- */

/* Runs skein setup --undo. If Skein was uninstalled, uses the binary that the package saved. */
#define UNDO(how)                                                                                  \
    "kept=" HOST_UNDO "/program; if [ ! -e " HOST_UNDO " ]; then echo nothing to undo; "           \
    "elif [ -e $kept/loader ] && ! command -v skein >/dev/null; then "                             \
    "$kept/loader --library-path $kept $kept/skein setup --undo " how "; "                         \
    "else skein setup --undo " how "; fi"
#define FORCE_REMOVAL "export " HOST_FORCE_REMOVAL "=1; "

/* Each host judges the quorum, and must know by their names in the cluster who leaves with it. */
static char *make_undo_preview(const json_t *notes, const struct inventory *hosts)
{
    _cleanup_json_ json_t *after = json_deep_copy(notes), *names = json_array();
    struct buf command = {0};
    fleet_forget(after, hosts);
    JSON_EACH_MEMBER (name, address, json_at(notes, "hosts"))
        if (json_object_get(json_at(after, "hosts"), name) == NULL)
            json_array_append_new(names, json_string(name));
    for (size_t i = 0; i < hosts->n; i++)
        json_array_append_new(names, json_string(hosts->hosts[i].name));
    _cleanup_(freep) char *list = json_join(names, ",");
    shell_append_quoted_printf(&command, "export " UNDO_HOSTS_VARIABLE "=%s; ", list);
    buf_adds(&command, UNDO("--dry-run"));
    return buf_take(&command);
}

static int undo_all(const struct ssh *ssh, struct ssh_task *tasks, size_t n,
                    enum host_consent consent, const char *preview, struct err *err)
{
    ssh_all(ssh, preview, tasks, n);
    if (fleet_failures(tasks, n, err) < 0)
        return -(int)err->code;
    size_t unchanged = 0;
    for (size_t i = 0; i < n; i++) {
        printf("== %s\n%s\n", tasks[i].host->name, tasks[i].out);
        unchanged += strstr(tasks[i].out, "nothing to undo") != NULL;
    }
    if (consent == HOST_DRY_RUN || unchanged == n)
        return 0;
    if (host_agree(consent, "Revert these changes and stop the agents?", err) < 0)
        return -(int)err->code;
    /* A refusal at this point would leave some hosts undone. */
    ssh_all(ssh, FORCE_REMOVAL UNDO("--yes"), tasks, n);
    if (fleet_failures(tasks, n, err) < 0)
        return -(int)err->code;
    puts("undone; each agent's state was moved to /var/lib/skein/undone-* on its host\nthe "
         "packages are still installed; to remove them, run: apt purge skein-agent skein "
         "(or dnf remove)");
    return 0;
}

int fleet_undo(struct inventory *hosts, const char *directory, enum host_consent consent,
               bool is_forced, struct err *err)
{
    _cleanup_(ssh_close) struct ssh ssh = {0};
    _cleanup_json_ json_t *notes = NULL;
    if (fleet_read_notes(directory, &notes, err) < 0 || ssh_open(&ssh, err) < 0)
        return -(int)err->code;
    fleet_recall_ways(notes, hosts);
    struct ssh_task *tasks = xcalloc(hosts->n, sizeof *tasks);
    for (size_t i = 0; i < hosts->n; i++)
        tasks[i].host = &hosts->hosts[i];
    _cleanup_(freep) char *preview =
        is_forced ? xstrdup(FORCE_REMOVAL UNDO("--dry-run")) : make_undo_preview(notes, hosts);
    int rc = undo_all(&ssh, tasks, hosts->n, consent, preview, err);
    for (size_t i = 0; i < hosts->n; i++)
        ssh_task_done(&tasks[i]);
    free(tasks);
    if (rc < 0 || consent == HOST_DRY_RUN || json_object_get(notes, "ssh") == NULL)
        return rc;
    fleet_forget(notes, hosts);
    return fleet_write_notes(notes, directory, err);
}
