#include "agent/io/certificates/ending.h"

#include "agent/io/config/libvirt_conf.h"
#include "proto/base/util.h"
#include "tls/authority/renew.h"
#include "tls/pki/anchor.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/pki.h"

#define NEAR_MS (30 * (msec)86400000)
#define PEM_MAX (64u << 10)

static bool is_near(msec from, msec to, msec wall)
{
    return to - wall <= MIN(NEAR_MS, (to - from) / 4);
}

/* The intermediate CA follows the host's certificate in the same file. */
static bool intermediate_is_near(const struct config *config, msec wall, msec *ret_end)
{
    _cleanup_(freep) char *pem = NULL;
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct err err;
    if (file_read_in_dir(config->tls_directory, "host.pem", PEM_MAX, &pem, &err) < 0 ||
        chain_read(pem, &chain, &err) < 0 || chain.n < 2)
        return false;
    *ret_end = (msec)gnutls_x509_crt_get_expiration_time(chain.crts[1]) * 1000;
    return is_near((msec)gnutls_x509_crt_get_activation_time(chain.crts[1]) * 1000, *ret_end, wall);
}

msec ending_of_crl(const struct config *config, msec wall)
{
    _cleanup_(freep) char *root = xasprintf("%s/machines.pem", config->tls_directory);
    _cleanup_(freep) char *crl = xasprintf("%s/crl.pem", config->tls_directory);
    _cleanup_(anchor_freep) struct anchor *anchor = NULL;
    struct err err;
    if (anchor_load(root, crl, &anchor, &err) < 0)
        return 0;
    msec end = anchor_crl_next_update(anchor);
    return end != QUANTITY_UNKNOWN && end - wall <= NEAR_MS ? end : 0;
}

const char *ending_find(const struct config *config, msec wall, msec *ret_end)
{
    bool libvirt = config_drives_libvirt(config);
    char qemu[256] = "";
    if (libvirt)
        libvirt_migration_pki(LIBVIRT_CONF_DIRECTORY, LIBVIRT_PKI_DIRECTORY, qemu, sizeof qemu);

    const struct {
        bool used;
        const char *whose, *directory, *file;
    } all[] = {
        {true, "the agent's", config->tls_directory, "/host.pem"},
        {true, "the host root CA's", config->tls_directory, "/machines.pem"},
        {true, "the user root CA's", config->tls_directory, "/people.pem"},
        {config->issuer_listen[0] != '\0', "the issuer's", config->issuer_cert, ""},
        {libvirt, "libvirt's", LIBVIRT_PKI_DIRECTORY, "/libvirt/servercert.pem"},
        {libvirt, "libvirt's", LIBVIRT_PKI_DIRECTORY, "/libvirt/clientcert.pem"},
        {libvirt, "QEMU's", qemu, "/server-cert.pem"},
        {libvirt, "QEMU's", qemu, "/client-cert.pem"},
    };

    const char *first = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        _cleanup_(freep) char *path = xasprintf("%s%s", all[i].directory, all[i].file);
        msec from, to;
        if (!all[i].used || pki_certificate_life(path, &from, &to, NULL) < 0 ||
            !is_near(from, to, wall) || (first != NULL && to >= *ret_end))
            continue;
        first = all[i].whose;
        *ret_end = to;
    }
    msec end;
    if (!intermediate_is_near(config, wall, &end) || (first != NULL && end >= *ret_end))
        return first;
    *ret_end = end;
    return "the intermediate CA's";
}

char *cert_get_pki_directory(const struct config *config)
{
    const char *directory = config->tls_directory, *slash = strrchr(directory, '/');
    return xasprintf("%.*s", slash != NULL ? (int)(slash - directory) : 0, directory);
}

bool cert_has_outdated_root_ca(const struct config *config, const char *machines, msec wall)
{
    _cleanup_(freep) char *out = cert_get_pki_directory(config);
    return !renew_is_newest(out, config->cluster, machines, wall);
}
