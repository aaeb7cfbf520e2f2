#include "agent/io/integrations/webhook.h"

#include <strings.h>

#include "agent/io/base/module.h"

bool webhook_url_ok(const char *url)
{
    return strncasecmp(url, "https://", 8) == 0 || strncasecmp(url, "http://", 7) == 0;
}

int webhook_ask(const struct proxy *proxy, const char *url, const char *body, long timeout_ms,
                struct buf *answer, struct err *err)
{
    typeof(&webhook_curl) ask;
    int rc = module_symbol(CURL_MODULE, "webhook_curl", (void **)&ask, err);
    return rc < 0 ? rc : ask(proxy, url, body, timeout_ms, answer, err);
}

int webhook_mail(const struct mail *mail, long timeout_ms, struct err *err)
{
    typeof(&webhook_curl_mail) send;
    int rc = module_symbol(CURL_MODULE, "webhook_curl_mail", (void **)&send, err);
    return rc < 0 ? rc : send(mail, timeout_ms, err);
}
