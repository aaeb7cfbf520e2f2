/* renewer_run.c - performs one renewal, which needs root. renewer.c decides when. */
#include "agent/io/certificates/ending.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/certificates/revoker.h"
#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

int renewer_renew_and_reload(const struct renewal *renewal,
                             int (*ask)(const struct renewal *, struct err *),
                             int (*reload)(struct err *), struct err *err)
{
    _cleanup_(freep) char *libvirt = xasprintf("%s/libvirt/servercert.pem", renewal->out);
    int rc = ask(renewal, err);
    if (rc < 0 || !file_exists(libvirt))
        return rc;
    rc = reload(err);
    return rc < 0 ? err_wrap(err, "libvirtd did not reload its new certificate") : 0;
}

int renewer_reload_libvirt(struct err *err)
{
    const struct revoked nobody = {.n = 0};
    unsigned ended = 0;
    return revoker_reload_libvirt(&nobody, &ended, err);
}

int renewer_renew_certs(const struct config *config, const char *from, struct err *err)
{
    _cleanup_(freep) char *out = cert_get_pki_directory(config);
    const struct renewal renewal = {.out = out, .from = from, .now = clock_wall()};
    return renewer_renew_and_reload(&renewal, renew, renewer_reload_libvirt, err);
}
