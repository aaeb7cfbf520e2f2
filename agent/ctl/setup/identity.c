#include "agent/ctl/setup/identity.h"

#include <glob.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/setup/host.h"
#include "agent/ctl/setup/services.h"
#include "agent/setup/virconf.h"
#include "proto/canon.h"
#include "tls/pki/beside.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/layout.h"

#define FILE_MAX (4u << 20)
#define REPLACED_KEYS "/var/lib/skein/replaced-keys"

/* Names below /etc/pki that an order may bring, ended by NULL. */
static const char *const identity_files[] = {"skein/cluster.json",
                                             "skein/machines.pem",
                                             "skein/people.pem",
                                             "skein/crl.pem",
                                             "skein/roster.json",
                                             "skein/host.pem",
                                             "skein/host.key",
                                             "libvirt/servercert.pem",
                                             "libvirt/private/serverkey.pem",
                                             "qemu/server-cert.pem",
                                             "qemu/server-key.pem",
                                             "skein/issuer.pem",
                                             "skein/issuer.key",
                                             NULL};

/* What comes to be below /etc/pki beside these, some of it by the agent later. */
static const char *const touched[] = {"CA/cacert.pem",
                                      "CA/cacrl.pem",
                                      "libvirt/private/clientkey.pem",
                                      "libvirt/clientcert.pem",
                                      "qemu/skein",
                                      "qemu",
                                      "qemu/ca-cert.pem",
                                      "qemu/ca-crl.pem",
                                      "qemu/dh-params.pem",
                                      "qemu/client-key.pem",
                                      "qemu/client-cert.pem",
                                      "libvirt-migrate",
                                      "libvirt-migrate/ca-cert.pem",
                                      "libvirt-migrate/ca-crl.pem",
                                      "libvirt-migrate/dh-params.pem",
                                      "libvirt-migrate/server-key.pem",
                                      "libvirt-migrate/server-cert.pem",
                                      "libvirt-migrate/client-key.pem",
                                      "libvirt-migrate/client-cert.pem",
                                      NULL};

int identity_read(const char *folder, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *files = json_object();
    for (size_t i = 0; identity_files[i] != NULL; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", folder, identity_files[i]), *text = NULL;
        if (file_read(path, FILE_MAX, &text, NULL, err) == 0)
            json_object_set_new(files, identity_files[i], json_string(text));
        if (text != NULL)
            explicit_bzero(text, strlen(text));
    }
    if (json_object_get(files, "skein/host.key") == NULL ||
        json_object_get(files, "skein/cluster.json") == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "%s contains no host certificates; create them with skein cert issue --host",
                       folder);
    *err = (struct err){0};
    *ret = TAKE_PTR(files);
    return 0;
}

static const char *file_text(const json_t *files, const char *name)
{
    return json_string_value(json_object_get(files, name));
}

/* A string of a file in /etc/libvirt, unless it is the usual one; NULL: none. To be freed. */
static char *setting(const char *file, const char *name, const char *usual)
{
    _cleanup_(freep) char *path = xasprintf("/etc/libvirt/%s", file), *text = NULL;
    _cleanup_(virconf_done) struct virconf conf = {0};
    struct err err;
    if (file_read(path, FILE_MAX, &text, NULL, &err) == 0)
        virconf_parse(text, &conf, &err);
    const struct virconf_entry *set = virconf_find(&conf, name);
    return set != NULL && strcmp(set->text, usual) != 0 ? xstrdup(set->text) : NULL;
}

char *identity_own_authorities(void)
{
    return setting(libvirt_daemons(services_kind())->tls_conf, "ca_file",
                   HOST_PKI "/CA/cacert.pem");
}

char *identity_own_revocations(void)
{
    return setting(libvirt_daemons(services_kind())->tls_conf, "crl_file", IDENTITY_CRL);
}

bool identity_qemu_apart(const char *cluster)
{
    _cleanup_(freep) char *own =
        setting("qemu.conf", "default_tls_x509_cert_dir", HOST_PKI "/qemu");
    return own != NULL || strcmp(layout_qemu(HOST_PKI, cluster), "qemu") != 0;
}

/* As whom QEMU runs: what qemu.conf says, Debian's or Red Hat's. */
static gid_t qemu_group(void)
{
    _cleanup_(freep) char *set = setting("qemu.conf", "group", "");
    const char *const names[] = {set != NULL ? set : "", "libvirt-qemu", "qemu"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        const struct group *g = getgrnam(names[i]);
        if (g != NULL)
            return g->gr_gid;
    }
    return FILE_ANY_GROUP;
}

static int put_use(const struct layout *l, const json_t *files, enum identity_use use,
                   const char *certificate, const char *key_name, struct err *err)
{
    _cleanup_(key_freep) gnutls_x509_privkey_t key = NULL;
    const char *crt = file_text(files, certificate), *pem = file_text(files, key_name);
    if (crt == NULL || pem == NULL)
        return 0;
    gnutls_datum_t in = datum_text(pem);
    int rc = gnutls_x509_privkey_init(&key);
    if (rc < 0 || (rc = gnutls_x509_privkey_import2(key, &in, GNUTLS_X509_FMT_PEM, NULL, 0)) < 0)
        return tls_error(err, rc, "%s", key_name);
    return layout_put(l, use, crt, key, err);
}

/* Of a host that issues certificates to others. */
static int put_issuer(const json_t *files, struct err *err)
{
    const char *crt = file_text(files, "skein/issuer.pem"),
               *key = file_text(files, "skein/issuer.key");
    if (crt == NULL || key == NULL)
        return 0;
    int rc = file_write_key(HOST_PKI "/skein/issuer.key", key, FILE_KEY_MODE, FILE_ANY_GROUP, err);
    return rc < 0 ? rc
                  : file_write(HOST_PKI "/skein/issuer.pem", crt, strlen(crt), FILE_PUBLIC_MODE,
                               FILE_ANY_GROUP, err);
}

static int put_files(const json_t *files, struct err *err)
{
    struct cluster cluster;
    const char *text = file_text(files, "skein/cluster.json");
    int rc = cluster_parse(text, strlen(text), "cluster.json", &cluster, err);
    if (rc < 0)
        return rc;
    const struct layout l = {
        .out = HOST_PKI,
        .qemu_group = qemu_group(),
        .cluster = &cluster,
        .machines = file_text(files, "skein/machines.pem"),
        .people = file_text(files, "skein/people.pem"),
        .crl = file_text(files, "skein/crl.pem"),
        .roster = file_text(files, "skein/roster.json"),
    };
    if (l.machines == NULL || l.people == NULL || l.crl == NULL || l.roster == NULL)
        return err_set(err, ERR_INVALID,
                       "the setup data is incomplete: a root CA, the revocation list or the roster "
                       "is missing");
    if ((rc = layout_put_rest(&l, err)) < 0 ||
        (identity_qemu_apart(cluster.name) &&
         (rc = layout_link_migration(HOST_PKI, false, err)) < 0) ||
        (rc = put_issuer(files, err)) < 0 ||
        (rc = put_use(&l, files, USE_QEMU, "qemu/server-cert.pem", "qemu/server-key.pem", err)) <
            0 ||
        (rc = put_use(&l, files, USE_LIBVIRT, "libvirt/servercert.pem",
                      "libvirt/private/serverkey.pem", err)) < 0)
        return rc;
    return put_use(&l, files, USE_AGENT, "skein/host.pem", "skein/host.key", err);
}

/* ---- authorities of other hosts' libvirt ---- */

/* Appends those of the authorities that the text of a file lacks. */
static void add_missing(const char *authorities, const char *file, struct buf *to)
{
    static const char end[] = "-----END CERTIFICATE-----";
    for (const char *at = authorities; (at = strstr(at, "-----BEGIN CERTIFICATE-----")) != NULL;) {
        const char *last = strstr(at, end);
        if (last == NULL)
            return;
        last += sizeof end - 1;
        _cleanup_(freep) char *one = strndup(at, (size_t)(last - at));
        if (strstr(file, one) == NULL && (to->len == 0 || strstr(to->data, one) == NULL))
            buf_addf(to, "%s\n", one);
        at = last;
    }
}

static int missing_of(const char *authorities, char **ret_file, struct buf *to, struct err *err)
{
    int rc = file_read(HOST_PKI "/CA/cacert.pem", FILE_MAX, ret_file, NULL, err);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    *err = (struct err){0};
    if (*ret_file == NULL)
        *ret_file = xstrdup("");
    add_missing(authorities, *ret_file, to);
    return 0;
}

bool identity_believes(const char *authorities)
{
    _cleanup_(freep) char *file = NULL;
    _cleanup_(buf_done) struct buf missing = {0};
    struct err err;
    return missing_of(authorities, &file, &missing, &err) == 0 && missing.len == 0;
}

static int believe(const char *authorities, struct err *err)
{
    _cleanup_(freep) char *file = NULL;
    _cleanup_(buf_done) struct buf missing = {0};
    int rc = missing_of(authorities, &file, &missing, err);
    if (rc < 0 || missing.len == 0)
        return rc;
    _cleanup_(freep) char *all =
        xasprintf("%s%s%s", file, file[0] != '\0' && file[strlen(file) - 1] != '\n' ? "\n" : "",
                  missing.data);
    return file_write(HOST_PKI "/CA/cacert.pem", all, strlen(all), FILE_PUBLIC_MODE, FILE_ANY_GROUP,
                      err);
}

/* ---- a libvirt with its files in places of its own ---- */

static int link_usual(const char *name, const char *usual, struct err *err)
{
    _cleanup_(freep) char *own = setting(libvirt_daemons(services_kind())->tls_conf, name, usual);
    _cleanup_(freep) char *real = own != NULL ? realpath(own, NULL) : NULL;
    _cleanup_(freep) char *there = realpath(usual, NULL);
    if (real == NULL || (there != NULL && strcmp(real, there) == 0))
        return 0;
    unlink(usual);
    return symlink(own, usual) < 0 ? err_set(err, ERR_IO, "%s: %m", usual) : 0;
}

/* The agent has libvirt read its files again, for revocations. Then libvirt takes those in the
 * usual places, whatever its configuration says (virNetTLSContextReloadForServer): they are to be
 * the same. */
static int mirror_own(struct err *err)
{
    _cleanup_(freep) char *path = identity_own_authorities(), *authorities = NULL;
    int rc;
    if (path == NULL)
        return 0;
    if ((rc = file_make_directory(HOST_PKI, 0755, err)) < 0 ||
        (rc = file_make_directory(HOST_PKI "/CA", 0755, err)) < 0 ||
        (rc = file_make_directory(HOST_PKI "/libvirt", 0755, err)) < 0 ||
        (rc = file_make_directory(HOST_PKI "/libvirt/private", 0700, err)) < 0 ||
        (rc = link_usual("cert_file", HOST_PKI "/libvirt/servercert.pem", err)) < 0 ||
        (rc = link_usual("key_file", HOST_PKI "/libvirt/private/serverkey.pem", err)) < 0 ||
        (rc = file_read(path, FILE_MAX, &authorities, NULL, err)) < 0)
        return rc;
    return believe(authorities, err);
}

int identity_link_revocations(struct undo *undo, struct err *err)
{
    static const char others[] = IDENTITY_CRL BESIDE_OTHERS_SUFFIX;
    _cleanup_(freep) char *own = identity_own_revocations();
    int rc;
    if (own == NULL)
        return 0;
    if ((rc = undo_file(undo, IDENTITY_CRL, err)) < 0 || (rc = undo_file(undo, others, err)) < 0)
        return rc;
    unlink(others);
    if (symlink(own, others) < 0)
        return err_set(err, ERR_IO, "%s: %m", others);
    /* This link serves until the agent replaces it with both lists. */
    return link_usual("crl_file", IDENTITY_CRL, err);
}

/* Keys that file_write_key has kept leave /etc/pki, which an undo must be able to restore. */
static int move_replaced_keys(struct err *err)
{
    glob_t found = {0};
    int rc = 0;
    glob(HOST_PKI "/{skein,qemu,libvirt-migrate,libvirt/private}/*.replaced-[0-9]*", GLOB_BRACE,
         NULL, &found);
    for (size_t i = 0; rc == 0 && i < found.gl_pathc; i++) {
        const char *from = found.gl_pathv[i];
        _cleanup_(freep) char *to = xasprintf(REPLACED_KEYS "/%s", strrchr(from, '/') + 1);
        _cleanup_(args_wipep) char *key = NULL;
        if ((rc = file_read(from, FILE_MAX, &key, NULL, err)) == 0 &&
            (rc = file_make_directory(REPLACED_KEYS, 0700, err)) == 0 &&
            (rc = file_write_key(to, key, FILE_KEY_MODE, FILE_ANY_GROUP, err)) == 0)
            unlink(from);
    }
    globfree(&found);
    return rc;
}

static int take_notes(struct undo *undo, const char *const *names, struct err *err)
{
    for (; *names != NULL; names++) {
        _cleanup_(freep) char *path = xasprintf(HOST_PKI "/%s", *names);
        if (undo_file(undo, path, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

bool identity_needs_link(const struct undo *undo)
{
    struct stat st;
    return lstat(HOST_PKI "/libvirt-migrate", &st) == 0 && S_ISDIR(st.st_mode) &&
           undo_has_created(undo, HOST_PKI "/libvirt-migrate");
}

int identity_link(struct undo *undo, struct err *err)
{
    if (!identity_needs_link(undo))
        return 0;
    int rc = undo_file(undo, HOST_PKI "/qemu/skein", err);
    return rc < 0 ? rc : layout_link_migration(HOST_PKI, true, err);
}

int identity_install(const json_t *files, const char *authorities, struct undo *undo,
                     struct err *err)
{
    _cleanup_(freep) char *own = identity_own_authorities(); /* it is about to be replaced */
    if (files == NULL && own == NULL && identity_believes(authorities))
        return 0;
    int rc = take_notes(undo, identity_files, err);
    if (rc == 0)
        rc = take_notes(undo, touched, err);
    if (rc == 0)
        rc = mirror_own(err);
    if (rc == 0 && files != NULL)
        rc = put_files(files, err);
    if (rc == 0 && files != NULL)
        rc = move_replaced_keys(err);
    return rc < 0 ? rc : believe(authorities, err);
}
