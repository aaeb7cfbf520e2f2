/* key-update.c - preloaded into QEMU, it brings GnuTLS's key update forward from record 2^24.
 *
 * Both ends of a connection need it, because they must agree on the records' numbers. Each update
 * appears in the VM's log. libvirtd, which passes LD_PRELOAD on to QEMU, is not affected. */
#include <dlfcn.h>
#include <endian.h>
#include <errno.h>
#include <gnutls/gnutls.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "planner/core/model/rekey.h"

/* Only a connection that carries memory or a disk gets this far, as with a large VM. */
#define RECORDS_UNTIL_UPDATE 1024

enum direction { SENDING, RECEIVING };

static uint64_t next_record(gnutls_session_t session)
{
    uint64_t number = 0;
    gnutls_record_get_state(session, SENDING, NULL, NULL, NULL, (unsigned char *)&number);
    return be64toh(number);
}

int gnutls_handshake(gnutls_session_t session)
{
    __typeof__(gnutls_handshake) *real = dlsym(RTLD_NEXT, __func__);
    int rc = real(session);
    if (rc != GNUTLS_E_SUCCESS || strstr(program_invocation_short_name, "qemu-system") == NULL)
        return rc;
    const uint64_t number = htobe64(REKEY_RECORDS - RECORDS_UNTIL_UPDATE);
    gnutls_record_set_state(session, SENDING, (const unsigned char *)&number);
    gnutls_record_set_state(session, RECEIVING, (const unsigned char *)&number);
    return rc;
}

ssize_t gnutls_record_send(gnutls_session_t session, const void *data, size_t data_size)
{
    uint64_t before = next_record(session);
    ssize_t sent = gnutls_record_send2(session, data, data_size, 0, 0);
    if (next_record(session) < before) /* a new key starts at 0 */
        fputs("the TLS key was updated\n", stderr);
    return sent;
}
