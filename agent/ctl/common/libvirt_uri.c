#include "agent/ctl/common/libvirt_uri.h"

#include "proto/base/texts.h"
#include "proto/base/util.h"

#define HOST "{host}"

int libvirt_uri_choose_template(const char **template, struct err *err)
{
    const char *from_environment = getenv("SKEIN_URI_TEMPLATE");
    if (*template == NULL)
        *template = is_nonempty(from_environment) ? from_environment : LIBVIRT_URI_DEFAULT;
    if (strstr(*template, HOST) == NULL)
        return err_set(err, ERR_INVALID,
                       "the URI template must contain " HOST ", as in " LIBVIRT_URI_DEFAULT);
    return 0;
}

char *libvirt_uri_format(const char *template, const char *host)
{
    const char *at = strstr(template, HOST);
    return xasprintf("%.*s%s%s", (int)(at - template), template, host, at + strlen(HOST));
}
