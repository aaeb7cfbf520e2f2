#include "agent/io/config/libvirt_check.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "tls/pki/beside.h"
#include "tls/pki/file.h"
#include "tls/pki/pki.h"

#define DN_MAX 512
#define AUTHORITIES_MAX (1 << 20)

struct check {
    const struct libvirt_host *host;
    const struct libvirt_daemons *daemons;
    struct virconf serves, runs, qemu; /* of who serves other hosts, of who runs VMs, and QEMU's */
    struct hv_findings *f;
};

/* "0" and 0 are not the same to libvirt, which refuses the first: that is seen when it starts. */
static bool is_number(const struct virconf *conf, const char *name, long number)
{
    const struct virconf_entry *e = virconf_find(conf, name);
    return e != NULL && e->type == VIRCONF_NUMBER && strtol(e->text, NULL, 10) == number;
}

static bool has_item(const struct virconf_entry *e, const char *item)
{
    return e != NULL && texts_contain_n(e->items, e->n_items, item);
}

static void read_conf(const struct check *c, const char *file, const char *restart,
                      struct virconf *ret)
{
    struct err err = {0};
    _cleanup_(freep) char *remedy = xasprintf("correct that line, then %s", restart);
    if (libvirt_conf_read(c->host->directory, file, ret, &err) < 0)
        finding_add(c->f, "LIBVIRT_SYNTAX", remedy,
                    "libvirt rejects the whole configuration file: %s", err.msg);
}

/* Does it believe authorities that are not ours? Their clients are unknown here: a list would shut
 * them out. */
static bool serves_others(const struct libvirt_host *host, const struct virconf *conf)
{
    const struct virconf_entry *apart = virconf_find(conf, "ca_file");
    _cleanup_(freep) char *all =
        apart != NULL ? xstrdup(apart->text) : xasprintf("%s/CA/cacert.pem", host->pki);
    _cleanup_(freep) char *list = NULL;
    _cleanup_(freep) char *own = xasprintf("%s/skein/machines.pem", host->pki), *roots = NULL;
    _cleanup_(freep) char *others = NULL;
    return file_read(all, AUTHORITIES_MAX, &list, NULL, NULL) == 0 &&
           file_read(own, AUTHORITIES_MAX, &roots, NULL, NULL) == 0 &&
           beside_others(list, roots, &others, NULL) == 0 && others[0] != '\0';
}

/* Whom it lets in. */
static void check_list(const struct check *c)
{
    const struct libvirt_daemons *d = c->daemons;
    const struct virconf_entry *list = virconf_find(&c->serves, "tls_allowed_dn_list");
    char dn[DN_MAX] = "O=CLUSTER,OU=libvirt,CN=HOST";
    _cleanup_(freep) char *own = xasprintf("%s/libvirt/clientcert.pem", c->host->pki);
    bool known = pki_certificate_dn(own, dn, sizeof dn, NULL) == 0;
    _cleanup_(freep) char *item = libvirt_list_item(dn);
    const bool others = list == NULL && serves_others(c->host, &c->serves);
    _cleanup_(freep) char *remedy =
        xasprintf("%s tls_allowed_dn_list%s \"%s\"%s in %s/%s, then %s",
                  list == NULL ? "set" : "add to", list == NULL ? " = [" : "", item,
                  others         ? ", and the names of libvirt's other clients ]"
                  : list == NULL ? " ]"
                                 : "",
                  c->host->directory, d->tls_conf, d->restart);
    if (list == NULL)
        finding_add(c->f, "LIBVIRT_OPEN", remedy,
                    "%s/%s, which %s reads, sets no tls_allowed_dn_list: any certificate from a "
                    "trusted CA can control this host",
                    c->host->directory, d->tls_conf, d->tls);
    else if (known && !libvirt_list_admits(list->items, list->n_items, dn))
        finding_add(c->f, "LIBVIRT_SHUT", remedy,
                    "tls_allowed_dn_list in %s/%s rejects the hosts of this cluster: no entry "
                    "matches the text %s",
                    c->host->directory, d->tls_conf, dn);
}

static void check_service(const struct check *c)
{
    const struct libvirt_daemons *d = c->daemons;
    const struct virconf_entry *auth = virconf_find(&c->serves, "auth_tls");
    _cleanup_(freep) char *sasl = xasprintf("set auth_tls = \"none\" in %s/%s, then %s",
                                            c->host->directory, d->tls_conf, d->restart);
    _cleanup_(freep) char *verify = xasprintf("set tls_no_verify_certificate = 0 in %s/%s, then %s",
                                              c->host->directory, d->tls_conf, d->restart);
    if (!c->host->tls_listens)
        finding_add(c->f, "LIBVIRT_NO_TLS", d->listen,
                    "libvirt on this host does not listen for TLS connections (port 16514), so no "
                    "VM can migrate to it");
    if (c->host->kind == LIBVIRT_ALONE ? is_number(&c->serves, "listen_tcp", 1)
                                       : c->host->tcp_listens)
        finding_add(c->f, "LIBVIRT_PLAIN", d->no_tcp,
                    "%s listens without TLS, so commands are sent unencrypted", d->tls);
    if (is_number(&c->serves, "tls_no_verify_certificate", 1))
        finding_add(c->f, "LIBVIRT_UNVERIFIED", verify,
                    "%s/%s disables the verification of client certificates, so anyone can connect",
                    c->host->directory, d->tls_conf);
    if (has_item(auth, "sasl"))
        finding_add(c->f, "LIBVIRT_SHUT", sasl,
                    "%s/%s requires a SASL password from other hosts in addition to their "
                    "certificate (auth_tls)",
                    c->host->directory, d->tls_conf);
}

/* The agent replaces the root CA only in the default file. */
static void check_authorities(const struct check *c)
{
    const struct virconf_entry *own = virconf_find(&c->serves, "ca_file");
    _cleanup_(freep) char *usual = xasprintf("%s/CA/cacert.pem", c->host->pki);
    if (own == NULL || strcmp(own->text, usual) == 0)
        return;
    _cleanup_(freep) char *remedy = xasprintf(
        "run skein setup for this host again, or add your CAs to %s, remove ca_file, then %s",
        usual, c->daemons->restart);
    finding_add(c->f, "LIBVIRT_UNVERIFIED", remedy,
                "%s/%s sets ca_file, so libvirt would still trust a retired root CA after its next "
                "start, and not the new one",
                c->host->directory, c->daemons->tls_conf);
}

/* libvirt reads crl_file when it starts, but the default file when the agent reloads it. */
static void check_revocations(const struct check *c)
{
    const struct virconf_entry *own = virconf_find(&c->serves, "crl_file");
    _cleanup_(freep) char *usual = xasprintf("%s/CA/cacrl.pem", c->host->pki);
    if (own == NULL || strcmp(own->text, usual) == 0)
        return;
    _cleanup_(freep) char *link = xasprintf("%s" BESIDE_OTHERS_SUFFIX, usual);
    _cleanup_(freep) char *remedy =
        xasprintf("run skein setup for this host again, or run %s, remove crl_file, then %s",
                  SHELL("ln -s %s %s", own->text, link), c->daemons->restart);
    finding_add(c->f, "LIBVIRT_UNVERIFIED", remedy,
                "%s/%s sets crl_file, so libvirt enforces either that file's revocations or the "
                "cluster's, but not both",
                c->host->directory, c->daemons->tls_conf);
}

static void check_qemu(const struct check *c)
{
    const char *directory = c->host->directory, *restart = c->daemons->restart_qemu;
    const struct virconf_entry *lock = virconf_find(&c->qemu, "lock_manager");
    _cleanup_(freep) char *manager = xasprintf(
        "set lock_manager = \"lockd\" (or \"sanlock\") in %s/qemu.conf on all hosts, then "
        "%s",
        directory, restart);
    _cleanup_(freep) char *verify =
        xasprintf("set migrate_tls_x509_verify = 1 in %s/qemu.conf, then %s", directory, restart);
    _cleanup_(freep) char *driver =
        xasprintf("remove security_driver from %s/qemu.conf, then %s", directory, restart);
    if (lock == NULL || lock->text[0] == '\0' || strcmp(lock->text, "nop") == 0)
        finding_add(c->f, "NO_LOCK_MANAGER", manager,
                    "%s/qemu.conf sets no lock_manager: only QEMU's image locks "
                    "prevent a VM from running twice",
                    directory);
    /* Unset it is the default's, and that is on. */
    if (is_number(&c->qemu, "migrate_tls_x509_verify", 0) ||
        (virconf_find(&c->qemu, "migrate_tls_x509_verify") == NULL &&
         is_number(&c->qemu, "default_tls_x509_verify", 0)))
        finding_add(
            c->f, "MIGRATION_UNVERIFIED", verify,
            "%s/qemu.conf accepts incoming migrations without verifying the source's certificate",
            directory);
    if (has_item(virconf_find(&c->qemu, "security_driver"), "none"))
        finding_advise(c->f, "NO_SECURITY_DRIVER", driver,
                       "%s/qemu.conf disables the confinement of VMs (security_driver)", directory);
}

/* libvirt 11.2 and later act on logind's signal, before systemd stops skein-shutdown.service. */
static void check_auto_shutdown(const struct check *c)
{
    static const char *const keys[] = {"auto_shutdown_try_save", "auto_shutdown_try_shutdown",
                                       "auto_shutdown_poweroff"};
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const struct virconf_entry *entry = virconf_find(&c->qemu, keys[i]);
        if (entry == NULL || has_item(entry, "none"))
            continue;
        finding_advise(c->f, "AUTO_SHUTDOWN", NULL,
                       "%s/qemu.conf sets %s, so a shutdown of this host stops its VMs before "
                       "Skein can migrate them",
                       c->host->directory, keys[i]);
        return;
    }
}

/* By its mode; what is not there, or has an ACL, is not judged. */
static bool is_shut(const char *path, const struct passwd *user, gid_t group)
{
    struct stat st;
    gid_t groups[64];
    int n = ARRAY_SIZE(groups);
    if (stat(path, &st) < 0 || getxattr(path, "system.posix_acl_access", NULL, 0) > 0 ||
        getgrouplist(user->pw_name, group, groups, &n) < 0)
        return false;
    mode_t wanted = S_ISDIR(st.st_mode) ? S_IXOTH : S_IROTH;
    unsigned shift = st.st_uid == user->pw_uid ? 6 : 0;
    for (int i = 0; shift == 0 && i < n; i++)
        shift = groups[i] == st.st_gid ? 3 : 0;
    return (st.st_mode & (wanted << shift)) == 0;
}

/* QEMU opens its keys as a user of its own. Users are known of this machine's libvirt only. */
static void check_qemu_reads(const struct check *c)
{
    const struct virconf_entry *name = virconf_find(&c->qemu, "user");
    const struct virconf_entry *of = virconf_find(&c->qemu, "group");
    const struct passwd *user = getpwnam(name != NULL ? name->text : "libvirt-qemu");
    char folder[256];
    if (user == NULL && name == NULL)
        user = getpwnam("qemu");
    if (user == NULL || user->pw_uid == 0 ||
        strcmp(c->host->directory, LIBVIRT_CONF_DIRECTORY) != 0)
        return;
    const struct group *group = getgrnam(of != NULL ? of->text : user->pw_name);
    libvirt_migration_pki(c->host->directory, c->host->pki, folder, sizeof folder);
    _cleanup_(freep) char *server = xasprintf("%s/server-key.pem", folder);
    _cleanup_(freep) char *client = xasprintf("%s/client-key.pem", folder);
    const char *const paths[] = {c->host->pki, folder, server, client};
    for (size_t i = 0; group != NULL && i < ARRAY_SIZE(paths); i++) {
        if (!is_shut(paths[i], user, group->gr_gid))
            continue;
        _cleanup_(freep) char *remedy =
            xstrdup(SHELL("chmod a+x %s; chgrp -R %s %s; chmod -R g+rX %s", c->host->pki,
                          group->gr_name, folder, folder));
        finding_add(c->f, "NO_CERTIFICATE", remedy,
                    "%s is not accessible to QEMU's user %s: QEMU cannot read its TLS keys, so "
                    "every migration fails",
                    paths[i], user->pw_name);
        return;
    }
}

static bool file_mentions(const char *path, const char *word)
{
    _cleanup_(freep) char *text = NULL;
    return file_read(path, 1 << 20, &text, NULL, &(struct err){0}) == 0 &&
           strstr(text, word) != NULL;
}

/* libvirt's AppArmor profile does not let QEMU read libvirt-migrate, unless a local rule does. */
static void check_apparmor(const struct check *c)
{
    char directory[256];
    struct stat st;
    _cleanup_(freep) char *legacy = xasprintf("%s/libvirt-migrate", c->host->pki);
    libvirt_migration_pki(c->host->directory, c->host->pki, directory, sizeof directory);
    if (strcmp(directory, legacy) != 0 || lstat(legacy, &st) < 0 || !S_ISDIR(st.st_mode) ||
        !file_mentions("/sys/module/apparmor/parameters/enabled", "Y") ||
        file_mentions("/etc/apparmor.d/abstractions/libvirt-qemu", "libvirt-migrate") ||
        file_mentions("/etc/apparmor.d/local/abstractions/libvirt-qemu", "libvirt-migrate"))
        return;
    _cleanup_(freep) char *remedy = xasprintf(
        "run skein setup again, or: %s",
        SHELL("mv -T %s %s/qemu/skein && ln -s qemu/skein %s", legacy, c->host->pki, legacy));
    finding_advise(
        c->f, "NO_CERTIFICATE", remedy,
        "libvirt's AppArmor profile does not let QEMU read %s, so migrations over TLS fail",
        legacy);
}

/* Without it a move whose other host died waits for TCP, a quarter of an hour. */
static void check_keepalive(const struct check *c, const struct virconf *conf, const char *file,
                            const char *restart)
{
    const struct virconf_entry *e = virconf_find(conf, "keepalive_interval");
    _cleanup_(freep) char *remedy =
        xasprintf("set keepalive_interval = 5 and keepalive_count = 5 in %s/%s, then %s",
                  c->host->directory, file, restart);
    if (e != NULL && strtol(e->text, NULL, 10) <= 0)
        finding_add(c->f, "NO_KEEPALIVE", remedy,
                    "%s/%s disables keepalive, so libvirt takes minutes to detect a dead peer",
                    c->host->directory, file);
}

char *libvirt_server_certificate(const struct libvirt_host *host)
{
    char path[512];
    return libvirt_setting(host->directory, libvirt_daemons(host->kind)->tls_conf, "cert_file",
                           path, sizeof path)
               ? xstrdup(path)
               : xasprintf("%s/libvirt/servercert.pem", host->pki);
}

void libvirt_check_access(const struct libvirt_host *host, struct hv_findings *f)
{
    struct check c = {.host = host, .daemons = libvirt_daemons(host->kind), .f = f};
    read_conf(&c, c.daemons->tls_conf, c.daemons->restart, &c.serves);
    check_list(&c);
    check_service(&c);
    virconf_done(&c.serves);
}

void libvirt_check(const struct libvirt_host *host, struct hv_findings *f)
{
    struct check c = {.host = host, .daemons = libvirt_daemons(host->kind), .f = f};
    const struct libvirt_daemons *d = c.daemons;
    bool two = strcmp(d->tls_conf, d->qemu_conf) != 0;
    read_conf(&c, d->tls_conf, d->restart, &c.serves);
    read_conf(&c, "qemu.conf", d->restart_qemu, &c.qemu);
    check_list(&c);
    check_service(&c);
    check_authorities(&c);
    check_revocations(&c);
    check_qemu(&c);
    check_auto_shutdown(&c);
    check_qemu_reads(&c);
    check_apparmor(&c);
    check_keepalive(&c, &c.serves, d->tls_conf, d->restart);
    check_keepalive(&c, &c.qemu, "qemu.conf", d->restart_qemu);
    if (two) {
        read_conf(&c, d->qemu_conf, d->restart_qemu, &c.runs);
        check_keepalive(&c, &c.runs, d->qemu_conf, d->restart_qemu);
    }
    virconf_done(&c.serves);
    virconf_done(&c.runs);
    virconf_done(&c.qemu);
}
