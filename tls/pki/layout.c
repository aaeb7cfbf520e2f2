#include "tls/pki/layout.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/util.h"
#include "tls/pki/anchor.h"
#include "tls/pki/beside.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/pki.h"
#include "tls/pki/roots.h"

#define AUTHORITIES_MAX (1 << 20)

static int make_directory(const struct layout *l, const char *name, mode_t mode, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", l->out, name);
    return file_make_directory(path, mode, err);
}

/* A certificate that is there, and of nobody of this cluster. */
static bool is_others(const char *out, const char *name, const char *cluster)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", out, name);
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    struct subject subject;
    struct err err;
    return file_exists(path) && crt_load(path, &crt, &err) == 0 &&
           subject_read(crt, cluster, &subject, &err) < 0;
}

const char *layout_qemu(const char *out, const char *cluster)
{
    _cleanup_(freep) char *own = xasprintf("%s/libvirt-migrate", out);
    return file_exists(own) || is_others(out, "qemu/server-cert.pem", cluster) ? "libvirt-migrate"
                                                                               : "qemu";
}

int layout_link_migration(const char *out, bool move_existing, struct err *err)
{
    _cleanup_(freep) char *name = xasprintf("%s/libvirt-migrate", out);
    _cleanup_(freep) char *parent = xasprintf("%s/qemu", out),
                          *target = xasprintf("%s/qemu/skein", out);
    struct stat st;
    bool exists = lstat(name, &st) == 0;
    if (exists && !(move_existing && S_ISDIR(st.st_mode)))
        return 0;
    if (file_make_directory(exists ? parent : target, 0755, err) < 0)
        return -(int)err->code;
    if ((exists && rename(name, target) < 0) || symlink("qemu/skein", name) < 0)
        return err_set(err, ERR_IO, "cannot link %s to %s: %s", name, target, strerror(errno));
    return 0;
}

const char *layout_libvirt(const char *out, const char *cluster)
{
    return is_others(out, "libvirt/servercert.pem", cluster) ? "client" : "server";
}

static bool has_file(const char *out, const char *directory, const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s/%s", out, directory, name);
    return file_exists(path);
}

/* The key of another CA's certificate may be anywhere. */
static bool has_libvirt_end(const char *out, const char *cluster, const char *end)
{
    _cleanup_(freep) char *certificate = xasprintf("libvirt/%scert.pem", end);
    _cleanup_(freep) char *key = xasprintf("%skey.pem", end);
    if (is_others(out, certificate, cluster))
        return true;
    return has_file(out, ".", certificate) && has_file(out, "libvirt/private", key);
}

bool layout_has_hypervisor_files(const char *out, const char *cluster)
{
    static const char *const of_qemu[] = {"ca-cert.pem", "server-cert.pem", "server-key.pem",
                                          "client-cert.pem", "client-key.pem"};
    const char *directory = layout_qemu(out, cluster);
    for (size_t i = 0; i < ARRAY_SIZE(of_qemu); i++)
        if (!has_file(out, directory, of_qemu[i]))
            return false;
    return has_file(out, "CA", "cacert.pem") && has_libvirt_end(out, cluster, "server") &&
           has_libvirt_end(out, cluster, "client");
}

static int put_authorities(const struct layout *l, const char *name, const char *authorities,
                           struct err *err)
{
    _cleanup_(freep) char *before = NULL, *all = NULL;
    int rc = file_read_in_dir(l->out, name, AUTHORITIES_MAX, &before, err);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    rc = beside_authorities(before, authorities, &all, err);
    return rc < 0 ? rc : file_write_world_readable_in_dir(l->out, name, all, err);
}

static int put_libvirt_end(const struct layout *l, const char *end, const char *chain,
                           gnutls_x509_privkey_t key, struct err *err)
{
    _cleanup_(freep) char *certificate = xasprintf("libvirt/%scert.pem", end);
    _cleanup_(freep) char *private = xasprintf("libvirt/private/%skey.pem", end);
    if (is_others(l->out, certificate, l->cluster->name))
        return 0;
    int rc = pki_key_save(l->out, private, key, NULL, FILE_KEY_MODE, FILE_ANY_GROUP, err);
    return rc < 0 ? rc : file_write_world_readable_in_dir(l->out, certificate, chain, err);
}

static int put_libvirt(const struct layout *l, const char *authorities, const char *chain,
                       gnutls_x509_privkey_t key, struct err *err)
{
    int rc;
    if ((rc = make_directory(l, "CA", 0755, err)) < 0 ||
        (rc = make_directory(l, "libvirt", 0755, err)) < 0 ||
        (rc = make_directory(l, "libvirt/private", 0700, err)) < 0 ||
        (rc = put_authorities(l, "CA/cacert.pem", authorities, err)) < 0 ||
        (rc = put_libvirt_end(l, "server", chain, key, err)) < 0)
        return rc;
    return put_libvirt_end(l, "client", chain, key, err);
}

static int put_qemu_end(const struct layout *l, const char *folder, const char *end,
                        const char *chain, gnutls_x509_privkey_t key, struct err *err)
{
    _cleanup_(freep) char *certificate = xasprintf("%s/%s-cert.pem", folder, end);
    _cleanup_(freep) char *private = xasprintf("%s/%s-key.pem", folder, end);
    mode_t mode = l->qemu_group != FILE_ANY_GROUP ? 0640 : FILE_KEY_MODE;
    int rc = pki_key_save(l->out, private, key, NULL, mode, l->qemu_group, err);
    return rc < 0 ? rc : file_write_world_readable_in_dir(l->out, certificate, chain, err);
}

/* Writes dh-params.pem unless it exists. Without that file, QEMU 7.2 and 10.0 spend about 0.25 s of
 * CPU time generating Diffie-Hellman parameters for every incoming migration. */
static int put_dh_parameters(const struct layout *l, const char *directory, struct err *err)
{
    static const char ffdhe2048[] = /* RFC 7919, appendix A.1 */
        "-----BEGIN DH PARAMETERS-----\n"
        "MIIBCAKCAQEA//////////+t+FRYortKmq/cViAnPTzx2LnFg84tNpWp4TZBFGQz\n"
        "+8yTnc4kmz75fS/jY2MMddj2gbICrsRhetPfHtXV/WVhJDP1H18GbtCFY2VVPe0a\n"
        "87VXE15/V8k1mE8McODmi3fipona8+/och3xWKE2rec1MKzKT0g6eXq8CrGCsyT7\n"
        "YdEIqUuyyOP7uWrat2DX9GgdT0Kj3jlN9K5W7edjcrsZCwenyO4KbXCeAvzhzffi\n"
        "7MA0BM0oNC9hkXL+nOmFg/+OTxIy7vKBg8P+OxtMb61zO7X8vC7CIAXFjvGDfRaD\n"
        "ssbzSibBsu/6iGtCOGEoXJf//////////wIBAg==\n"
        "-----END DH PARAMETERS-----\n";
    _cleanup_(freep) char *path = xasprintf("%s/%s/dh-params.pem", l->out, directory);
    return file_exists(path) ? 0 : file_write_world_readable(path, ffdhe2048, err);
}

static int put_qemu(const struct layout *l, const char *authorities, const char *chain,
                    gnutls_x509_privkey_t key, struct err *err)
{
    bool shared = l->qemu_group != FILE_ANY_GROUP;
    const char *folder = layout_qemu(l->out, l->cluster->name);
    _cleanup_(freep) char *home = xasprintf("%s/%s", l->out, folder);
    _cleanup_(freep) char *list = xasprintf("%s/ca-cert.pem", folder);
    int rc;
    if ((strcmp(folder, "qemu") != 0 && (rc = layout_link_migration(l->out, false, err)) < 0) ||
        (rc = make_directory(l, folder, 0755, err)) < 0 ||
        (rc = put_authorities(l, list, authorities, err)) < 0 ||
        (rc = put_dh_parameters(l, folder, err)) < 0 ||
        (rc = put_qemu_end(l, folder, "server", chain, key, err)) < 0 ||
        (rc = put_qemu_end(l, folder, "client", chain, key, err)) < 0)
        return rc;
    if (chmod(home, shared ? 0750 : 0700) < 0 ||
        (shared && chown(home, (uid_t)-1, l->qemu_group) < 0))
        return err_set(err, ERR_IO, "%s: %s", home, strerror(errno));
    return 0;
}

static int put_agent(const struct layout *l, const char *chain, gnutls_x509_privkey_t key,
                     struct err *err)
{
    int rc;
    if ((rc = make_directory(l, "skein", 0700, err)) < 0 ||
        (rc = pki_key_save(l->out, "skein/host.key", key, NULL, FILE_KEY_MODE, FILE_ANY_GROUP,
                           err)) < 0)
        return rc;
    return file_write_world_readable_in_dir(l->out, "skein/host.pem", chain, err);
}

int layout_put(const struct layout *l, enum identity_use use, const char *certificate,
               gnutls_x509_privkey_t key, struct err *err)
{
    const char *issuer = l->issuer != NULL ? l->issuer : "";
    _cleanup_(freep) char *chain = xasprintf("%s%s", certificate, issuer);
    _cleanup_(freep) char *roots = NULL;
    int rc;
    if ((rc = file_make_directory(l->out, 0755, err)) < 0 ||
        (rc = roots_pem(l->machines, &roots, err)) < 0)
        return rc;
    _cleanup_(freep) char *authorities = xasprintf("%s%s", roots, issuer);
    REQUIRE(use == USE_AGENT || use == USE_LIBVIRT || use == USE_QEMU);
    if (use == USE_AGENT)
        return put_agent(l, chain, key, err);
    return use == USE_LIBVIRT ? put_libvirt(l, authorities, chain, key, err)
                              : put_qemu(l, authorities, chain, key, err);
}

int layout_put_rest(const struct layout *l, struct err *err)
{
    _cleanup_(freep) char *cluster = xasprintf("%s/skein/cluster.json", l->out);
    int rc;
    if ((rc = file_make_directory(l->out, 0755, err)) < 0 || /* QEMU's user reads below it */
        (rc = make_directory(l, "skein", 0700, err)) < 0 ||
        (rc = file_write_world_readable_in_dir(l->out, "skein/machines.pem", l->machines, err)) <
            0 ||
        (rc = file_write_world_readable_in_dir(l->out, "skein/people.pem", l->people, err)) < 0 ||
        (rc = file_write_world_readable_in_dir(l->out, "skein/crl.pem", l->crl, err)) < 0 ||
        (rc = file_write_world_readable_in_dir(l->out, "skein/roster.json", l->roster, err)) < 0)
        return rc;
    return cluster_save(cluster, l->cluster, err);
}
