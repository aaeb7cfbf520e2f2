#include "tls/authority/renew.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "tls/authority/ask.h"
#include "tls/authority/join.h"
#include "tls/pki/anchor.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/layout.h"
#include "tls/pki/pki.h"
#include "tls/pki/roots.h"

#define PEM_MAX 65536
#define CRL_MAX (4 << 20)
#define ROSTER_FILE_MAX (1 << 20)

/* A use's files, below out: libvirt's and QEMU's may stand beside somebody else's. */
struct files {
    char certificate[64], key[64];
};

static struct files files_of(const char *out, const char *cluster, enum identity_use use)
{
    struct files f = {"skein/host.pem", "skein/host.key"};
    if (use == USE_LIBVIRT) {
        const char *end = layout_libvirt(out, cluster);
        snprintf(f.certificate, sizeof f.certificate, "libvirt/%scert.pem", end);
        snprintf(f.key, sizeof f.key, "libvirt/private/%skey.pem", end);
    } else if (use == USE_QEMU) {
        const char *folder = layout_qemu(out, cluster);
        snprintf(f.certificate, sizeof f.certificate, "%s/server-cert.pem", folder);
        snprintf(f.key, sizeof f.key, "%s/server-key.pem", folder);
    }
    return f;
}

/* What this host holds now. */
struct held {
    struct cluster cluster;
    char *certificates[JOIN_USES], *keys_pem[JOIN_USES]; /* owned; NULL: not held */
    gnutls_x509_privkey_t keys[JOIN_USES];               /* owned; of what is asked for */
    char *machines, *people, *crl, *roster;              /* owned */
};

static void held_done(struct held *h)
{
    for (size_t i = 0; i < JOIN_USES; i++) {
        free(h->certificates[i]);
        secret_freep(&h->keys_pem[i]);
        key_freep(&h->keys[i]);
    }
    free(h->machines);
    free(h->people);
    free(h->crl);
    free(h->roster);
}

static int make_key(const struct renewal *r, struct held *h, enum identity_use use, struct err *err)
{
    gnutls_datum_t in = datum_text(h->keys_pem[use]);
    int rc = gnutls_x509_privkey_init(&h->keys[use]);
    if (rc == 0)
        rc = gnutls_x509_privkey_import2(h->keys[use], &in, GNUTLS_X509_FMT_PEM, NULL, 0);
    if (rc < 0)
        return tls_error(err, rc, "%s: cannot read the %s key", r->out, use_name(use));
    if (!r->new_keys)
        return 0;
    _cleanup_(key_freep) gnutls_x509_privkey_t present = TAKE_PTR(h->keys[use]);
    rc = pki_key_generate(use, &h->keys[use], err);
    return rc < 0 ? rc
                  : join_sign_new_key_with_current_key(&h->certificates[use], present, h->keys[use],
                                                       err);
}

/* libvirt's and QEMU's go together; the agent's is always there. */
static int read_use(const struct renewal *r, struct held *h, enum identity_use use, struct err *err)
{
    const struct files files = files_of(r->out, h->cluster.name, use);
    _cleanup_(freep) char *path = xasprintf("%s/%s", r->out, files.certificate);
    int rc;
    if (use != USE_AGENT && !file_exists(path))
        return 0;
    if ((rc = file_read_in_dir(r->out, files.certificate, PEM_MAX, &h->certificates[use], err)) <
            0 ||
        (rc = file_read_in_dir(r->out, files.key, PEM_MAX, &h->keys_pem[use], err)) < 0)
        return rc;
    return make_key(r, h, use, err);
}

static int read_held(const struct renewal *r, struct held *h, struct err *err)
{
    _cleanup_(freep) char *cluster = xasprintf("%s/skein/cluster.json", r->out);
    int rc;
    if ((rc = cluster_load(cluster, &h->cluster, err)) < 0 ||
        (rc = file_read_in_dir(r->out, "skein/machines.pem", PEM_MAX, &h->machines, err)) < 0 ||
        (rc = file_read_in_dir(r->out, "skein/people.pem", PEM_MAX, &h->people, err)) < 0 ||
        (rc = file_read_in_dir(r->out, "skein/crl.pem", CRL_MAX, &h->crl, err)) < 0 ||
        (rc = file_read_in_dir(r->out, "skein/roster.json", ROSTER_FILE_MAX, &h->roster, err)) < 0)
        return rc;
    for (enum identity_use use = 0; use < JOIN_USES; use++)
        if ((rc = read_use(r, h, use, err)) < 0)
            return rc;
    return 0;
}

/* Who may read QEMU's key stays so. */
static gid_t qemu_group(const struct renewal *r, const struct held *h)
{
    const struct files files = files_of(r->out, h->cluster.name, USE_QEMU);
    _cleanup_(freep) char *path = xasprintf("%s/%s", r->out, files.key);
    struct stat st;
    return stat(path, &st) == 0 && (st.st_mode & S_IRGRP) != 0 ? st.st_gid : FILE_ANY_GROUP;
}

/* Roots, revocations and roster stay as this host has them: they come by their own way. */
static int put(const struct renewal *r, const struct held *h, const struct join_answer *answer,
               struct err *err)
{
    struct layout layout = {
        .out = r->out,
        .qemu_group = qemu_group(r, h),
        .cluster = &h->cluster,
        .machines = h->machines,
        .issuer = answer->issuer,
    };
    int rc = 0;
    for (enum identity_use use = 0; rc == 0 && use < JOIN_USES; use++)
        if (h->keys[use] != NULL)
            rc = layout_put(&layout, use, answer->certificates[use], h->keys[use], err);
    return rc;
}

/* In whose name it is held. */
static int own_name(const struct held *h, char ret[NAME_SIZE], struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct subject subject;
    int rc;
    if ((rc = chain_read(h->certificates[USE_AGENT], &chain, err)) < 0 ||
        (rc = subject_read(chain.crts[0], h->cluster.name, &subject, err)) < 0)
        return rc;
    memcpy(ret, subject.name, sizeof subject.name);
    return 0;
}

int renew(const struct renewal *r, struct err *err)
{
    _cleanup_(held_done) struct held h = {.machines = NULL};
    _cleanup_(join_answer_done) struct join_answer answer = {.doc = NULL};
    _cleanup_(freep) char *request = NULL, *text = NULL;
    char root[HASH_HEX_SIZE], host[NAME_SIZE];
    size_t len;
    int rc;
    if ((rc = read_held(r, &h, err)) < 0 || (rc = roots_oldest(h.machines, root, err)) < 0 ||
        (rc = own_name(&h, host, err)) < 0 ||
        (rc = join_request_write(host, NULL, h.keys, h.certificates, &request, err)) < 0)
        return rc;
    struct ask question = {.address = r->from,
                           .cluster = h.cluster.name,
                           .machines = h.machines,
                           .crl = h.crl,
                           .certificate = h.certificates[USE_AGENT],
                           .key = h.keys_pem[USE_AGENT],
                           .now = r->now};
    if ((rc = ask(&question, "/v1/renew", request, JOIN_ANSWER_MAX, &text, &len, err)) < 0 ||
        (rc = join_answer_read(text, len, &answer, err)) < 0 ||
        (rc = join_answer_check(&answer, root, h.cluster.name, host, h.keys, r->now, err)) < 0)
        return rc;
    return put(r, &h, &answer, err);
}

static bool stands_below(const struct anchor *anchor, const char *out, const char *cluster,
                         enum identity_use use, msec now)
{
    const struct files files = files_of(out, cluster, use);
    _cleanup_(freep) char *path = xasprintf("%s/%s", out, files.certificate), *pem = NULL;
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct subject subject;
    struct err err;
    if (use != USE_AGENT && !file_exists(path))
        return true;
    return file_read(path, PEM_MAX, &pem, NULL, &err) == 0 && chain_read(pem, &chain, &err) == 0 &&
           anchor_verify(anchor, chain.crts, chain.n, cluster, use, now, &subject, &err) == 0;
}

bool renew_is_newest(const char *out, const char *cluster, const char *machines, msec now)
{
    _cleanup_(anchor_freep) struct anchor *anchor = NULL;
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    struct err err;
    if (roots_read(machines, &roots, &err) < 0)
        return false;
    _cleanup_(freep) char *newest = pki_crt_pem(roots.crts[0]);
    bool all = anchor_new(newest, NULL, &anchor, &err) == 0;
    for (enum identity_use use = 0; all && use < JOIN_USES; use++)
        all = stands_below(anchor, out, cluster, use, now);
    return all;
}
