#include "agent/io/integrations/errand.h"

#include <limits.h>
#include <netdb.h>
#include <strings.h>
#include <unistd.h>

#include "agent/core/notices/forms.h"
#include "agent/io/integrations/exporter.h"
#include "agent/io/integrations/webhook.h"
#include "proto/base/clock.h"
#include "proto/base/file_read.h"

#define PASSWORD_MAX 1024
#define DNS_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-."

struct errand {
    struct receiver receiver;
    json_t *message;
    char *cluster, *host, *console;
    char *proxy, *no_proxy;
    char *smtp, *ca_file, *from, *user, *password_file;
    char *password; /* NULL: it is in the file */
    int timeout_ms;
    struct err err;
};

struct errand *errand_new(const struct notifier_settings *s, size_t index, const char *cluster,
                          const char *host, const json_t *message, int timeout_ms)
{
    struct errand *e = xcalloc(1, sizeof *e);
    REQUIRE(receiver_parse(s->to[index], &e->receiver, &e->err) == 0);
    /* A proxy can read an http URL, which is a secret. A cluster admin must not be able to redirect
     * the URLs in a host's agent.conf. */
    bool is_private = s->file != NULL && index < s->file->n_to &&
                      strncasecmp(e->receiver.address, "http://", 7) == 0;
    const struct notifier_settings *route = is_private ? s->file : s;
    e->message = json_deep_copy(message);
    e->cluster = xstrdup(cluster);
    e->host = xstrdup(host);
    e->console = xstrdup(s->console);
    e->proxy = xstrdup(route->proxy);
    e->no_proxy = xstrdup(route->no_proxy);
    e->smtp = xstrdup(s->smtp);
    e->ca_file = xstrdup(s->smtp_ca_file);
    e->from = xstrdup(s->from);
    e->user = xstrdup(s->smtp_user);
    e->password_file = xstrdup(s->smtp_password_file);
    e->password = s->smtp_password != NULL ? xstrdup(s->smtp_password) : NULL;
    e->timeout_ms = timeout_ms;
    return e;
}

void errand_free(void *errand)
{
    struct errand *e = errand;
    char *texts[] = {e->cluster, e->host, e->console, e->proxy,         e->no_proxy, e->smtp,
                     e->ca_file, e->from, e->user,    e->password_file, e->password};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        free(texts[i]);
    receiver_done(&e->receiver);
    json_decref(e->message);
    free(e);
}

const struct err *errand_result(const struct errand *errand)
{
    return &errand->err;
}

static char *render(const struct errand *e, const char *from)
{
    const struct form_context context = {e->cluster, e->console, from, clock_wall()};
    return form_render(&e->receiver, &context, e->message);
}

/* ---- mail ---- */

static bool is_qualified(const char *name)
{
    return name != NULL && strchr(name, '.') != NULL && strncmp(name, "localhost", 9) != 0 &&
           name[strspn(name, DNS_CHARACTERS)] == '\0';
}

/* Mail relays can require a name with a domain (RFC 5321, section 2.3.5). If the host's name in the
 * cluster has none, this returns the name that "hostname --fqdn" prints. Can block on DNS. */
static char *qualified_name(const char *host)
{
    const struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char name[HOST_NAME_MAX + 1] = "";
    if (is_qualified(host) || gethostname(name, sizeof name - 1) < 0)
        return xstrdup(host);
    if (is_qualified(name))
        return xstrdup(name);
    if (getaddrinfo(name, NULL, &hints, &found) != 0)
        return xstrdup(host);
    char *result = xstrdup(is_qualified(found->ai_canonname) ? found->ai_canonname : host);
    freeaddrinfo(found);
    return result;
}

static int read_password(struct errand *e)
{
    if (e->user[0] == '\0' || e->password != NULL)
        return 0;
    if (e->password_file[0] == '\0')
        return err_set(&e->err, ERR_INVALID,
                       "notices.smtp_user is set, but notices.smtp_password is not");
    int rc = file_read_text(e->password_file, PASSWORD_MAX, &e->password, NULL, &e->err);
    if (rc == 0)
        e->password[strcspn(e->password, "\r\n")] = '\0';
    return rc;
}

static void send_mail(struct errand *e)
{
    if (read_password(e) < 0)
        return;
    _cleanup_(freep) char *name = qualified_name(e->host);
    _cleanup_(freep) char *from =
        e->from[0] != '\0' ? xstrdup(e->from) : xasprintf("skein@%s", name);
    _cleanup_(freep) char *text = render(e, from);
    const struct mail mail = {.server = e->smtp,
                              .user = e->user,
                              .password = e->password,
                              .from = from,
                              .to = e->receiver.address,
                              .text = text,
                              .own_name = name,
                              .ca_file = e->ca_file};
    webhook_mail(&mail, e->timeout_ms, &e->err);
}

/* ---- any receiver ---- */

void errand_run(void *errand)
{
    struct errand *e = errand;
    if (e->receiver.form == FORM_MAIL) {
        send_mail(e);
        return;
    }
    _cleanup_(freep) char *text = render(e, e->from);
    _cleanup_(buf_done) struct buf answer = {0};
    if (webhook_url_ok(e->receiver.address))
        webhook_ask(&(struct proxy){e->proxy, e->no_proxy}, e->receiver.address, text,
                    e->timeout_ms, &answer, &e->err);
    else
        exporter_deliver(e->receiver.address, text, e->timeout_ms, &e->err);
}
