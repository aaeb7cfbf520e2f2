/* libvirt/admin.c - libvirtd's administration socket: its TLS files, its clients. */
#include <libvirt/libvirt-admin.h>
#include <libvirt/virterror.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/certificates/revoker.h"
#include "agent/io/libvirt/libvirt.h"

#define HANDSHAKE_MS 500 /* far longer than a TLS handshake takes, even between sites */
#define HANDSHAKE_WAITS 6

/* The daemon that serves TLS: the one for everything, or the modular ones' proxy. Under systemd,
 * virtproxyd listens on libvirtd's admin socket. */
static const char *const uris[] = {"libvirtd:///system", "virtproxyd:///system"};

LIBVIRT_DEFINE_LIST(virAdmClient)

/* "O=dc1,OU=libvirt,CN=hv4": the name, if it is that of a libvirt of ours. */
static bool host_of(const char *dn, char *ret, size_t size)
{
    const char *name = strstr(dn, "CN=");
    if (name == NULL || (name != dn && name[-1] != ',') || strstr(dn, "OU=libvirt") == NULL)
        return false;
    snprintf(ret, size, "%.*s", (int)strcspn(name + 3, ","), name + 3);
    return true;
}

/* Over TLS, and of a host newly revoked? */
static bool is_revoked(virAdmClientPtr client, const struct revoked *revoked, char *ret_host,
                       size_t size)
{
    virTypedParameterPtr params = NULL;
    int n = 0;
    const char *dn = NULL;
    bool yes = false;
    if (virAdmClientGetTransport(client) != VIR_CLIENT_TRANS_TLS ||
        virAdmClientGetInfo(client, &params, &n, 0) < 0)
        return false;
    if (virTypedParamsGetString(params, n, VIR_CLIENT_INFO_X509_DISTINGUISHED_NAME, &dn) == 1)
        yes = host_of(dn, ret_host, size) && revoked_names(revoked, USE_LIBVIRT, ret_host);
    virTypedParamsFree(params, n);
    return yes;
}

static int end_sessions(virAdmServerPtr server, const struct revoked *revoked, struct err *err)
{
    char host[HV_NAME_MAX];
    LIBVIRT_LIST(virAdmClient, clients, virAdmServerListClients, server, 0);
    if (clients.n < 0)
        return libvirt_error(err, "listing libvirtd's clients");
    for (int i = 0; i < clients.n; i++)
        if (is_revoked(clients.items[i], revoked, host, sizeof host) &&
            virAdmClientClose(clients.items[i], 0) == 0)
            printf(REVOKER_ENDED "%s\n", host);
    return 0;
}

/* IDs rise with each connection. Returns 0 if there is no TLS client. */
static unsigned long long newest_tls_client(virAdmServerPtr server)
{
    unsigned long long newest = 0;
    LIBVIRT_EACH (virAdmClient, client, virAdmServerListClients, server, 0)
        if (virAdmClientGetTransport(client) == VIR_CLIENT_TRANS_TLS)
            newest = MAX(newest, virAdmClientGetID(client));
    return newest;
}

/* A reload frees the credentials that unfinished TLS handshakes still use, which can crash libvirtd
 * (virNetTLSContextReloadForServer). virAdmClientGetInfo() must not be used to find these clients,
 * because libvirtd would then cache an identity that lacks the certificate's name. */
static void await_handshakes(virAdmServerPtr server)
{
    unsigned long long seen = 0;
    for (int i = 0; i < HANDSHAKE_WAITS; i++) {
        unsigned long long newest = newest_tls_client(server);
        if (newest <= seen)
            return;
        seen = newest;
        usleep(HANDSHAKE_MS * 1000);
    }
}

static int reload(virAdmConnectPtr conn, const struct revoked *revoked, struct err *err)
{
    const char *name = "libvirtd";
    virAdmServerPtr server = virAdmConnectLookupServer(conn, name, 0);
    if (server == NULL && virGetLastErrorCode() == VIR_ERR_NO_SERVER) {
        name = "virtproxyd";
        server = virAdmConnectLookupServer(conn, name, 0);
    }
    if (server == NULL)
        return libvirt_error(err, "server %s", name);
    await_handshakes(server);
    /* First the list, then those who came before it. */
    int rc = virAdmServerUpdateTlsFiles(server, 0) < 0
                 ? libvirt_error(err, "%s did not reload its TLS files", name)
                 : end_sessions(server, revoked, err);
    virAdmServerFree(server);
    return rc;
}

static void keep_quiet(void *arg _unused_, virErrorPtr error)
{
    (void)error; /* each failing call reports its own */
}

int libvirt_admin_reload(const struct revoked *revoked, struct err *err)
{
    virSetErrorFunc(NULL, keep_quiet);
    if (virAdmInitialize() < 0)
        return libvirt_error(err, "libvirt's administration");
    for (size_t i = 0; i < ARRAY_SIZE(uris); i++) {
        virAdmConnectPtr conn = virAdmConnectOpen(uris[i], 0);
        if (conn == NULL) {
            if (i == 0)
                libvirt_error(err, "%s", uris[i]);
            continue;
        }
        int rc = reload(conn, revoked, err);
        virAdmConnectClose(conn);
        return rc;
    }
    return -(int)err->code;
}
