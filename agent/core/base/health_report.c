#include "agent/core/base/health_report.h"

#include "proto/base/tidy.h"
#include "proto/codec.h"

void health_report(Skein__HostChecks *checks, enum check check, const char *about, const char *fmt,
                   ...)
{
    struct err text;
    va_list ap;
    va_start(ap, fmt);
    err_setv(&text, ERR_UNKNOWN, fmt, ap);
    va_end(ap);
    Skein__HostFinding *f = codec_new_message(&skein__host_finding__descriptor);
    f->code = xstrdup(health_check(check)->code);
    f->about = text_label(about, CODEC_NAME_MAX);
    f->message = text_label(text.msg, CODEC_TEXT_MAX);
    checks->findings =
        xrealloc(checks->findings, checks->n_findings + 1, sizeof(Skein__HostFinding *));
    checks->findings[checks->n_findings++] = f;
}
