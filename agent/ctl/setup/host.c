#include "agent/ctl/setup/host.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "agent/ctl/common/agent_program.h"
#include "agent/ctl/common/run.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/setup/changes.h"
#include "agent/ctl/setup/identity.h"
#include "agent/ctl/setup/open_ports.h"
#include "agent/ctl/setup/services.h"
#include "agent/ctl/setup/witness.h"
#include "agent/setup/daemons.h"
#include "proto/base/fd.h"
#include "proto/base/installed.h"
#include "proto/base/version.h"
#include "proto/canon.h"
#include "proto/interfaces.h"
#include "proto/json_read.h"
#include "tls/pki/beside.h"
#include "tls/pki/file.h"
#include "tls/pki/layout.h"
#include "tls/pki/pki.h"

#define STATE "/var/lib/skein"
#define AGENT_START_MS 30000 /* until a new agent answers */
#define PEM_MAX (1u << 20)

int host_agree(enum host_consent consent, const char *question, struct err *err)
{
    char line[16] = "";
    if (consent == HOST_YES)
        return 0;
    if (!isatty(STDIN_FILENO))
        return err_set(err, ERR_INVALID,
                       "cannot ask for confirmation without a terminal; use --yes");
    printf("%s [y/N] ", question);
    fflush(stdout);
    bool yes = fgets(line, sizeof line, stdin) != NULL && (line[0] == 'y' || line[0] == 'Y');
    return yes ? 0 : err_set(err, ERR_CANCELLED, "nothing was changed");
}

static int check_host(bool witness, struct err *err)
{
    if (geteuid() != 0)
        return err_set(err, ERR_DENIED, "setting up a host requires root; run: sudo skein setup");
    if (!witness && !file_exists("/etc/libvirt"))
        return err_set(err, ERR_UNSUPPORTED, "libvirt is not installed on this host");
    if (!file_exists("/run/systemd/system"))
        return err_set(err, ERR_UNSUPPORTED,
                       "skein setup requires systemd, which is not running on this host; see "
                       "docs/how-to/install-manually.md");
    if (!services_has_unit("skein-agent.service"))
        return err_set(err, ERR_UNSUPPORTED,
                       "the package skein-agent is not installed on this host");
    const char *manager = services_manager();
    if (manager != NULL)
        return err_set(err, ERR_UNSUPPORTED,
                       "%s manages libvirt's settings on this host; add the host with skein join "
                       "--agent-only instead",
                       manager);
    return 0;
}

/* ---- set up ---- */

static void show_identity(const json_t *order, bool believes)
{
    _cleanup_(freep) char *revocations = identity_own_revocations();
    if (revocations != NULL && !witness_is_ordered(order))
        printf(IDENTITY_CRL ": keep a current copy of %s beside the cluster's revocation list\n",
               revocations);
    if (json_object_get(order, "files") != NULL)
        printf(HOST_PKI ": install the certificates of host %s in cluster %s; certificates from "
                        "other CAs are kept\n",
               text_of(order, "host"), text_of(order, "cluster"));
    else if (!believes)
        printf(HOST_PKI "/CA/cacert.pem: add the CAs that libvirt uses on the other hosts\n");
}

static int ask_agent(struct wait_loop *loop _unused_, struct err *err _unused_)
{
    const char *const status[] = {"/proc/self/exe", "status", HOST_SOCKET, NULL};
    return run_succeeds(status) ? WAIT_DONE : WAIT_PENDING;
}

static bool answers(void)
{
    return wait_run(&(struct wait_loop){.limit = AGENT_START_MS}, ask_agent, &(struct err){0}) == 0;
}

/* What is still wrong is the doctor's to say. */
static int look_after(struct err *err)
{
    struct run run;
    _cleanup_(freep) char *out = NULL;
    const char *const doctor[] = {"/proc/self/exe", "doctor", HOST_SOCKET, NULL};
    if (!answers())
        return err_set(err, ERR_UNAVAILABLE,
                       "the agent is not responding; see: journalctl -u skein-agent");
    if (run_start(doctor, NULL, 0, &run, err) < 0)
        return -(int)err->code;
    run_end(&run, &out, NULL);
    fputs(out, stdout);
    return 0;
}

/* A new directory inherits the SELinux label of its parent, and Debian has no /etc/pki. */
static int restore_labels(struct err *err)
{
    static const char *const top[] = {"restorecon", HOST_PKI, NULL};
    static const char *const own[] = {
        "restorecon",      "-R",  "-i", HOST_PKI "/CA", HOST_PKI "/libvirt", HOST_PKI "/qemu",
        HOST_PKI "/skein", STATE, NULL};
    if (!file_exists("/sys/fs/selinux/enforce"))
        return 0;
    if (run_program(top, NULL, NULL, err) < 0 || run_program(own, NULL, NULL, err) < 0)
        return err_wrap(err, "cannot set the SELinux labels of Skein's files");
    return 0;
}

static int carry_out(const json_t *order, const struct changes *c, struct services *s,
                     struct undo *undo, struct err *err)
{
    _cleanup_(freep) char *agent = agent_program();
    int rc;
    if (agent == NULL)
        return err_set(err, ERR_NOT_FOUND, "nothing was changed");
    if ((rc = undo_begin(undo, err)) < 0 || (rc = identity_link(undo, err)) < 0 ||
        (rc = identity_install(json_object_get(order, "files"), text_of(order, "authorities"), undo,
                               err)) < 0 ||
        (c->serve && (rc = identity_link_revocations(undo, err)) < 0) ||
        (rc = restore_labels(err)) < 0 || (rc = changes_write(c, undo, err)) < 0 ||
        (rc = run_program((const char *const[]){agent, "-n", NULL}, NULL, NULL, err)) < 0 ||
        (rc = services_start(s, undo, err)) < 0 || (rc = undo_settle(undo, err)) < 0)
        return rc;
    return look_after(err);
}

int host_setup(const json_t *order, enum host_consent consent, struct err *err)
{
    _cleanup_(changes_done) struct changes c = {0};
    _cleanup_(undo_done) struct undo undo = {0};
    bool witness = witness_is_ordered(order);
    if (check_host(witness, err) < 0 || witness_check(order, err) < 0 ||
        undo_open(HOST_UNDO, &undo, err) < 0)
        return -(int)err->code;
    struct services s = {.kind = services_kind(), .witness = witness};
    if (services_check(&s, err) < 0 || changes_find(order, s.kind, &c, err) < 0)
        return -(int)err->code;
    bool believes = identity_believes(text_of(order, "authorities"));
    bool new = json_object_get(order, "files") != NULL, again = undo_is_unfinished(&undo);
    s.serve = c.serve || new || !believes || again;
    s.qemu = c.qemu || new || again;
    s.agent = c.agent || new || again;
    services_look(&s);
    if (identity_needs_link(&undo)) {
        puts(HOST_PKI
             "/libvirt-migrate: move to " HOST_PKI
             "/qemu/skein and leave a link, so that AppArmor lets QEMU read the certificates");
    } else if (c.n == 0 && json_array_size(c.ports) == 0 && !services_needed(&s)) {
        fputs(HOST_NOTHING, stdout);
        return 0;
    }
    show_identity(order, believes);
    int rc = changes_show(&c, err);
    if (rc == 0)
        services_show(&s);
    if (rc < 0 || consent == HOST_DRY_RUN)
        return rc;
    rc = host_agree(consent, "Apply these changes to this host?", err);
    return rc < 0 ? rc : carry_out(order, &c, &s, &undo, err);
}

/* ---- undo ---- */

/* What an agent that was not there before remembers is of no use to the next one, and is kept. */
static int keep_state(const char *aside, struct err *err)
{
    FOR_EACH_DIR_ENTRY (e, dir, STATE) {
        _cleanup_(freep) char *from = xasprintf(STATE "/%s", e->d_name);
        _cleanup_(freep) char *to = xasprintf("%s/%s", aside, e->d_name);
        if (e->d_name[0] == '.' || strcmp(from, HOST_UNDO) == 0 ||
            strncmp(e->d_name, "undone", 6) == 0)
            continue;
        if (file_make_directory(aside, 0700, err) < 0)
            return -(int)err->code;
        if (rename(from, to) < 0)
            return err_set(err, ERR_IO, "%s: %m", from);
    }
    return 0;
}

/* Without an agent, nothing would ever delete these copies of guests' disks. If the package is
 * gone, its removal has deleted them. */
static void delete_kept_copies(void)
{
    _cleanup_(freep) char *hostd = installed_path("sbin/skein-hostd");
    struct err err;
    if (hostd == NULL)
        return;
    if (run_program((const char *const[]){hostd, "--delete-copies", NULL}, NULL, NULL, &err) < 0)
        fprintf(stderr,
                "warning: %s; delete the directory .skein-copies of each storage pool yourself\n",
                err.msg);
}

/* Only an agent would restore the autostart flags of the VMs that Skein has stopped. */
static void release_vms(void)
{
    _cleanup_(freep) char *hostd = installed_path("sbin/skein-hostd"), *out = NULL;
    struct err err;
    if (hostd == NULL)
        return;
    if (run_program((const char *const[]){hostd, "--release-vms", NULL}, NULL, &out, &err) < 0)
        fprintf(stderr, "warning: %s; check the VMs' disks and autostart flags yourself\n",
                err.msg);
    fputs(or_empty(out), stdout);
}

int host_undo(enum host_consent consent, struct err *err)
{
    _cleanup_(undo_done) struct undo undo = {0};
    unsigned kept;
    int rc;
    if (geteuid() != 0)
        return err_set(err, ERR_DENIED,
                       "undoing the setup requires root; run: sudo skein setup --undo");
    if (!undo_exists(HOST_UNDO)) {
        fputs("nothing to undo\n", stdout);
        return 0;
    }
    if ((rc = undo_open(HOST_UNDO, &undo, err)) < 0)
        return rc;
    JSON_EACH_MEMBER (path, note, json_object_get(undo.doc, "files")) {
        if (undo_keeps_edits(path, note))
            printf("%s: keep your edits, and revert only the TLS settings\n", path);
        else if (json_object_get(note, "copy") != NULL || file_exists(path))
            printf("%s: %s\n", path, json_object_get(note, "mode") != NULL ? "restore" : "remove");
    }
    open_ports_show(json_object_get(undo.doc, "ports"), "close");
    puts("kept copies of disks that have moved away: delete");
    if (consent == HOST_DRY_RUN)
        return 0;
    if ((rc = host_agree(consent, "Revert these changes and stop the agent?", err)) < 0)
        return rc;
    _cleanup_(freep) char *aside = xasprintf(STATE "/undone-%lld", (long long)time(NULL));
    bool new = json_object_get(json_object_get(json_object_get(undo.doc, "files"), HOST_AGENT_CONF),
                               "mode") == NULL;
    if ((rc = services_stop(&undo, err)) < 0)
        return rc;
    release_vms();
    delete_kept_copies();
    unlink(START_GATE_HOOK); /* without an agent, the hook would refuse every protected VM */
    rmdir("/etc/libvirt/hooks/qemu.d"); /* fails if it has other hooks */
    open_ports_revert(&undo);
    if ((rc = undo_files(&undo, aside, &kept, err)) < 0 ||
        (rc = services_restore(&undo, err)) < 0 || (new && (rc = keep_state(aside, err)) < 0) ||
        (rc = undo_forget(&undo, err)) < 0)
        return rc;
    if (file_exists(aside))
        printf("moved the agent's state%s to %s\n",
               kept > 0 ? " and copies of the edited files" : "", aside);
    return 0;
}

/* ---- facts ---- */

static json_t *addresses(void)
{
    _cleanup_json_ json_t *interfaces = interfaces_by_address();
    json_t *found = json_array();
    JSON_EACH_MEMBER (address, interface, interfaces) {
        const char *name = json_string_value(interface);
        if (strcmp(name, "lo") != 0 && !starts_with(name, "virbr")) /* the same on all hosts */
            json_array_append_new(found, json_string(address));
    }
    return found;
}

/* {"cluster": UUID, "host": NAME, "until": ms}; null: it is of no cluster. */
static json_t *membership(void)
{
    struct cluster cluster;
    struct err err;
    char dn[512];
    msec end = 0;
    if (cluster_load(HOST_PKI "/skein/cluster.json", &cluster, &err) < 0 ||
        pki_certificate_end(HOST_PKI "/skein/host.pem", &end, &err) < 0 ||
        pki_certificate_dn(HOST_PKI "/skein/host.pem", dn, sizeof dn, &err) < 0)
        return json_null();
    const char *name = strstr(dn, "CN=");
    return json_pack("{s:s, s:s, s:s, s:I}", "cluster", cluster.uuid, "name", cluster.name, "host",
                     name != NULL ? name + 3 : "", "until", (json_int_t)end);
}

/* Authorities that are not ours, and the name by which this libvirt calls others. */
static void add_others(json_t *facts)
{
    _cleanup_(freep) char *apart = identity_own_authorities();
    _cleanup_(freep) char *file = NULL, *own = NULL, *others = NULL;
    struct err err;
    char dn[512];
    if (file_read(apart != NULL ? apart : HOST_PKI "/CA/cacert.pem", PEM_MAX, &file, NULL, &err) <
        0)
        return;
    if (file_read(HOST_PKI "/skein/machines.pem", PEM_MAX, &own, NULL, &err) < 0)
        others = TAKE_PTR(file);
    else
        beside_others(file, own, &others, &err);
    if (others == NULL || others[0] == '\0' ||
        (apart == NULL && !file_exists(HOST_PKI "/libvirt/servercert.pem")))
        return;
    json_object_set_new(facts, "authorities", json_string(others));
    if (pki_certificate_dn(HOST_PKI "/libvirt/clientcert.pem", dn, sizeof dn, &err) == 0)
        json_object_set_new(facts, "client", json_string(dn));
}

/* Who votes, as the agent that runs here says. */
static json_t *voters(void)
{
    const char *const argv[] = {"/proc/self/exe", "status", HOST_SOCKET, "-o", "json", NULL};
    _cleanup_(freep) char *out = run_read_output(argv);
    json_t *names = json_array();
    _cleanup_json_ json_t *status = json_loads(out != NULL ? out : "", 0, NULL);
    JSON_EACH (voter, json_object_get(status, "voters")) {
        json_array_append(names, json_object_get(voter, "host"));
    }
    return names;
}

/* The workstation decides from these whether the host needs new certificates. */
static void add_certificates(json_t *facts)
{
    _cleanup_(freep) char *chain = NULL;
    struct err err;
    msec end;
    if (file_read(HOST_PKI "/skein/host.pem", PEM_MAX, &chain, NULL, &err) == 0)
        json_object_set_new(facts, "certificate", json_string(chain));
    if (pki_certificate_end(HOST_PKI "/skein/issuer.pem", &end, &err) == 0)
        json_object_set_new(facts, "issues_until", json_integer(end));
    const char *cluster = text_at(facts, "member.name");
    if (cluster != NULL && !witness_is_configured())
        json_object_set_new(facts, "lacks_certificates",
                            json_boolean(!layout_has_hypervisor_files(HOST_PKI, cluster)));
}

json_t *host_facts(void)
{
    char name[256] = "";
    const char *reached = getenv("SKEIN_REACHED"); /* as sshd has it: who, and where to */
    char to[64] = "";
    gethostname(name, sizeof name - 1);
    if (reached != NULL)
        sscanf(reached, "%*s %*s %63s", to);
    json_t *facts =
        json_pack("{s:s, s:s, s:s, s:s, s:o, s:o, s:b, s:b}", "schema", "skein.facts/1", "version",
                  skein_version, "name", name, "reached", to, "addresses", addresses(), "member",
                  membership(), "libvirt", (int)file_exists("/etc/libvirt"), "agent",
                  (int)services_has_unit("skein-agent.service"));
    json_object_set_new(facts, "voters", voters());
    json_object_set_new(facts, "witness", json_boolean(witness_is_configured()));
    json_object_set_new(facts, "issues", json_boolean(file_exists(HOST_PKI "/skein/issuer.key")));
    add_certificates(facts);
    add_others(facts);
    return facts;
}
