#include "proto/base/cause.h"

#include <ctype.h>
#include <strings.h>

#include "proto/base/util.h"

#define PHRASES_MAX 14

/* The first row with a matching phrase wins. The phrases are those of libvirt 9, QEMU 7.2 and
 * strerror(3). Prefer phrases of several words: libvirt does not always quote a VM's name. */
static const struct {
    const char *cause;
    const char *phrases[PHRASES_MAX];
} rows[] = {
    {CAUSE_POSTCOPY_REFUSED, {"postcopy is not", "not support postcopy", "userfaultfd not"}},
    {CAUSE_POSTCOPY_LOSS, {"post-copy failed", "post-copy phase", "postcopy-paused"}},
    {CAUSE_RESUME_FAILURE,
     {"failed to resume", "unable to resume", "finish migration", "guest cpus are not running"}},
    {CAUSE_NO_SPACE, {"no space left", "not enough space", "disk full", "quota exceeded"}},
    {CAUSE_NAME_TAKEN, {"already exists with uuid"}},
    {CAUSE_BLOCK_JOB, {"block job"}},
    {CAUSE_SECRET, {"secret not found", "no secret", "secret with", "failed to get secret"}},
    {CAUSE_CPU,
     {"cpu is incompatible", "guest cpu doesn't match", "unsupported feature", "cpu model",
      "missing features", "host doesn't support requested feature"}},
    {CAUSE_CONNECTION_REFUSED, {"connection refused"}},
    {CAUSE_CONNECTION,
     {"unable to connect", "connection reset", "no route to host", "cannot recv data",
      "end of file while reading", "keepalive timeout", "keepalive messages", "broken pipe",
      "network is unreachable", "tls channel", "connection timed out", "client socket is closed",
      "in the pull function", "in the push function"}},
    {CAUSE_PERMISSION,
     {"permission denied", "access denied", "authentication failed", "not permitted",
      "the certificate", "peer's certificate", "ca certificate", "certificate does not",
      "tls handshake", "tls confirmation", "tls session", "tls context", "tls x509",
      "tls connection"}},
    {CAUSE_DISK_LOCK,
     {"acquire lock", "failed to lock", "lockspace resource", "another process using the image",
      "already in use"}},
    {CAUSE_TIMED_OUT, {"timed out", "timeout expired"}},
    {CAUSE_NO_CAPACITY, {"cannot allocate memory", "huge pages"}},
    {CAUSE_UNSUPPORTED,
     {"unsupported configuration", "does not support", "machine type", "no network with",
      "host device", "host devices", "cannot migrate domain with"}},
};

static bool continues_name(char c)
{
    return isalnum((unsigned char)c) || (unsigned char)c >= 0x80 ||
           (c != '\0' && strchr("-_+/", c) != NULL);
}

/* The closing quote of a quotation that opens at `at`, or NULL. An apostrophe opens none. */
static const char *closing_quote(const char *text, const char *at)
{
    if ((*at != '\'' && *at != '"') || (at > text && isalnum((unsigned char)at[-1])))
        return NULL;
    const char *end = strchr(at + 1, *at);
    while (end != NULL && isalnum((unsigned char)end[1]))
        end = strchr(end + 1, *at);
    return end;
}

bool cause_text_has(const char *text, const char *phrase)
{
    size_t n = strlen(phrase);
    for (const char *at = text; *at != '\0'; at++) {
        const char *end = closing_quote(text, at);
        if (end != NULL)
            at = end;
        else if (strncasecmp(at, phrase, n) == 0 && (at == text || !continues_name(at[-1])) &&
                 !continues_name(at[n]))
            return true;
    }
    return false;
}

const char *cause_of_hypervisor_text(const char *text)
{
    for (size_t i = 0; text != NULL && i < ARRAY_SIZE(rows); i++)
        for (size_t k = 0; k < PHRASES_MAX && rows[i].phrases[k] != NULL; k++)
            if (cause_text_has(text, rows[i].phrases[k]))
                return rows[i].cause;
    return "";
}
