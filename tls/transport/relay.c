#include "tls/transport/relay.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "proto/base/fd.h"
#include "proto/base/process.h"
#include "tls/pki/handles.h"

#define TIMEOUT_SECONDS 10 /* of the handshake, of libvirt's connect(), and between two checks */
#define BUFFER_BYTES ((size_t)256 << 10) /* the largest message of a libvirt stream */
#define ACCEPTED '\1' /* libvirtd sends this byte after it has checked the client's certificate */
/* Waits for the end of its input. systemd sends SIGTERM to all processes of a service that ends. */
#define HOLDER_SCRIPT "trap '' TERM; read -r line; exec sleep 2"

struct relay {
    int remote, listener, local;
    pid_t holder; /* 0: not started */
    int holder_input;
    gnutls_certificate_credentials_t credentials;
    gnutls_session_t session;
    size_t unsent; /* bytes of the client's current message */
};

static void relay_free(struct relay *r)
{
    if (r->session != NULL)
        gnutls_deinit(r->session);
    if (r->credentials != NULL)
        gnutls_certificate_free_credentials(r->credentials);
    closep(&r->remote);
    closep(&r->listener);
    closep(&r->local);
    closep(&r->holder_input);
    if (r->holder != 0)
        process_wait(r->holder);
    free(r);
}

DEFINE_CLEANUP(struct relay, relay_free)

static void set_timeouts(int fd)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_SECONDS};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

/* ---- the TLS connection ---- */

/* Returns a code of GnuTLS. As in libvirt, the revocation list is optional. */
static int load_credentials(struct relay *r, const char *pki)
{
    _cleanup_(freep) char *authorities = xasprintf("%s/CA/cacert.pem", pki);
    _cleanup_(freep) char *revocations = xasprintf("%s/CA/cacrl.pem", pki);
    _cleanup_(freep) char *certificate = xasprintf("%s/libvirt/clientcert.pem", pki);
    _cleanup_(freep) char *key = xasprintf("%s/libvirt/private/clientkey.pem", pki);
    const gnutls_x509_crt_fmt_t pem = GNUTLS_X509_FMT_PEM;
    int rc = gnutls_certificate_allocate_credentials(&r->credentials);
    if (rc >= 0)
        rc = gnutls_certificate_set_x509_trust_file(r->credentials, authorities, pem);
    if (rc >= 0 && access(revocations, F_OK) == 0)
        rc = gnutls_certificate_set_x509_crl_file(r->credentials, revocations, pem);
    if (rc >= 0)
        rc = gnutls_certificate_set_x509_key_file(r->credentials, certificate, key, pem);
    return rc;
}

static int shake_hands(struct relay *r, const char *host, struct err *err)
{
    int rc = gnutls_init(&r->session, GNUTLS_CLIENT | GNUTLS_NO_SIGNAL | GNUTLS_NO_TICKETS);
    if (rc >= 0)
        rc = gnutls_set_default_priority(r->session);
    if (rc >= 0)
        rc = gnutls_credentials_set(r->session, GNUTLS_CRD_CERTIFICATE, r->credentials);
    if (rc < 0)
        return tls_error(err, rc, "cannot prepare a TLS session");
    gnutls_session_set_verify_cert(r->session, host, 0);
    gnutls_transport_set_int(r->session, r->remote);
    gnutls_handshake_set_timeout(r->session, TIMEOUT_SECONDS * 1000);
    do
        rc = gnutls_handshake(r->session);
    while (rc < 0 && !gnutls_error_is_fatal(rc));
    if (rc < 0)
        return tls_error(err, rc, "cannot verify that the server is %s", host);

    char answer = 0;
    ssize_t n;
    gnutls_record_set_timeout(r->session, TIMEOUT_SECONDS * 1000);
    do
        n = gnutls_record_recv(r->session, &answer, 1);
    while (n < 0 && n != GNUTLS_E_TIMEDOUT && !gnutls_error_is_fatal((int)n));
    gnutls_record_set_timeout(r->session, 0);
    if (answer != ACCEPTED)
        return err_set(err, ERR_TLS, "libvirt on %s has not accepted this host's certificate",
                       host);
    return 0;
}

/* The connection ends when the holder exits. It is then reset, because an orderly end would follow
 * directly behind the data that a broken link has delayed. */
static int start_holder(struct relay *r, struct err *err)
{
    int input[2];
    if (pipe2(input, O_CLOEXEC) < 0)
        return err_set(err, ERR_IO, "cannot create a pipe: %m");
    r->holder_input = input[1];
    const int files[] = {input[0], PROCESS_NULL, PROCESS_NULL, r->remote};
    const struct process_conf conf = {
        .argv = (const char *const[]){"/bin/sh", "-c", HOLDER_SCRIPT, NULL},
        .files = files,
        .n_files = ARRAY_SIZE(files),
        .close_others = true,
        .group = PROCESS_NEW_SESSION};
    int error = process_spawn(&conf, &r->holder);
    close(input[0]);
    if (error != 0)
        return err_set(err, ERR_IO, "cannot run /bin/sh: %s", strerror(error));
    setsockopt(r->remote, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
               sizeof(struct linger));
    return 0;
}

/* ---- the Unix socket ---- */

/* The socket is abstract, so that no file remains. libvirt pads such a name to the full length. */
static int listen_locally(struct relay *r, char **ret_socket, struct err *err)
{
    static atomic_uint count;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char *name = address.sun_path + 1;
    snprintf(name, sizeof address.sun_path - 1, "skein-relay-%d-%u", getpid(), count++);
    r->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (r->listener < 0 || bind(r->listener, (struct sockaddr *)&address, sizeof address) < 0 ||
        listen(r->listener, SOMAXCONN) < 0)
        return err_set(err, ERR_IO, "cannot create a Unix socket: %m");
    set_timeouts(r->listener);
    *ret_socket = xasprintf("@%s", name);
    return 0;
}

/* Any local user can connect to an abstract socket, and would be root on the other host. */
static bool accept_own_process(struct relay *r)
{
    while ((r->local = accept4(r->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
        struct ucred peer;
        socklen_t size = sizeof peer;
        if (getsockopt(r->local, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
            peer.pid == getpid())
            return true;
        close(r->local);
    }
    return false;
}

/* ---- the thread ---- */

static bool has_client_closed(const struct relay *r)
{
    struct pollfd local = {.fd = r->local, .events = POLLRDHUP};
    return poll(&local, 1, 0) > 0;
}

/* Each of these returns false if the relay must end. libvirt reads while it writes, at both ends,
 * so a blocking write cannot deadlock. The client's keepalive detects a server that hangs. */

/* A TLS record must end with its message. libvirtd polls only the socket, so it would overlook a
 * second message of that record until the next keepalive arrives. */
static bool forward_to_server(struct relay *r, char *buffer)
{
    if (r->unsent == 0) {
        uint32_t prefix; /* the length of the message, including these bytes */
        if (recv(r->local, &prefix, sizeof prefix, MSG_PEEK | MSG_WAITALL) != sizeof prefix)
            return false;
        r->unsent = ntohl(prefix);
    }
    ssize_t length = read(r->local, buffer, MIN(r->unsent, BUFFER_BYTES));
    r->unsent -= (size_t)MAX(length, (ssize_t)0);
    for (ssize_t done = 0; done < length;) {
        ssize_t n = gnutls_record_send(r->session, buffer + done, (size_t)(length - done));
        if (n >= 0)
            done += n;
        else if (gnutls_error_is_fatal((int)n) || has_client_closed(r))
            return false;
    }
    return length > 0;
}

static bool forward_to_client(const struct relay *r, char *buffer)
{
    ssize_t length = gnutls_record_recv(r->session, buffer, BUFFER_BYTES);
    if (length <= 0)
        return length < 0 && !gnutls_error_is_fatal((int)length);
    for (ssize_t done = 0; done < length;) {
        ssize_t n = send(r->local, buffer + done, (size_t)(length - done), MSG_NOSIGNAL);
        if (n < 0 && errno != EINTR)
            return false;
        done += MAX(n, 0);
    }
    return true;
}

static void *run(void *arg)
{
    _cleanup_(relay_freep) struct relay *r = arg;
    _cleanup_(freep) char *buffer = xmalloc(BUFFER_BYTES);
    bool is_open = accept_own_process(r);
    closep(&r->listener);
    r->listener = -1;
    while (is_open) {
        struct pollfd ends[] = {{.fd = r->local, .events = POLLIN},
                                {.fd = r->remote, .events = POLLIN}};
        if (poll(ends, ARRAY_SIZE(ends), -1) < 0)
            is_open = errno == EINTR;
        else if (ends[1].revents != 0)
            is_open = forward_to_client(r, buffer);
        else
            is_open = forward_to_server(r, buffer);
    }
    return NULL;
}

int relay_start(int fd, const char *host, const char *pki, char **ret_socket, struct err *err)
{
    _cleanup_(relay_freep) struct relay *r = xmalloc(sizeof *r);
    _cleanup_(freep) char *name = NULL;
    *r = (struct relay){.remote = fd, .listener = -1, .local = -1, .holder_input = -1};
    fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) & ~O_NONBLOCK);
    set_timeouts(fd);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    int rc = load_credentials(r, pki);
    if (rc < 0)
        return tls_error(err, rc, "cannot load libvirt's client certificate from %s", pki);
    if (shake_hands(r, host, err) < 0 || listen_locally(r, &name, err) < 0 ||
        start_holder(r, err) < 0)
        return -(int)err->code;
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, r) != 0)
        return err_set(err, ERR_LIMIT, "cannot start a thread");
    pthread_detach(thread);
    r = NULL;
    *ret_socket = TAKE_PTR(name);
    return 0;
}
