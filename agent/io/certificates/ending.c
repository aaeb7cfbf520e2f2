#include "agent/io/certificates/ending.h"

#include "agent/io/config/libvirt_conf.h"
#include "proto/base/util.h"
#include "tls/pki/pki.h"

#define NEAR_MS (30 * (msec)86400000)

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
        struct err err;
        msec from, to;
        if (!all[i].used || pki_certificate_life(path, &from, &to, &err) < 0 ||
            to - wall > MIN(NEAR_MS, (to - from) / 4) || (first != NULL && to >= *ret_end))
            continue;
        first = all[i].whose;
        *ret_end = to;
    }
    return first;
}
