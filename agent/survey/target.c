#include "agent/survey/target.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/util.h"
#include "proto/codec.h"

/* ---- a URI's parts ---- */

static int hex(char c)
{
    const char *digits = "0123456789abcdef", *at = strchr(digits, tolower((unsigned char)c));
    return c != '\0' && at != NULL ? (int)(at - digits) : -1;
}

/* The value of NAME= among a URI's parameters, decoded; NULL: there is none. */
static char *parameter(const char *uri, const char *name)
{
    size_t n = strlen(name);
    const char *at = strchr(uri, '?');
    while (at != NULL && (strncmp(at + 1, name, n) != 0 || at[n + 1] != '='))
        at = strchr(at + 1, '&');
    if (at == NULL)
        return NULL;
    struct buf value = {0};
    for (at += n + 2; *at != '\0' && *at != '&' && *at != '#'; at++) {
        char c = *at;
        if (c == '%' && hex(at[1]) >= 0 && hex(at[2]) >= 0) {
            c = (char)(hex(at[1]) * 16 + hex(at[2]));
            at += 2;
        }
        buf_add(&value, &c, 1);
    }
    return buf_take(&value);
}

/* "anna@hv1:2222" of "qemu+ssh://anna@hv1:2222/system"; "" where it is this machine. */
static char *authority(const char *uri)
{
    const char *at = strstr(uri, "://") + 3;
    return xasprintf("%.*s", (int)strcspn(at, "/?#"), at);
}

static char *host_of(const char *authority_text)
{
    const char *at = strrchr(authority_text, '@');
    at = at != NULL ? at + 1 : authority_text;
    if (*at == '[')
        return xasprintf("%.*s", (int)strcspn(at + 1, "]"), at + 1);
    return xasprintf("%.*s", (int)strcspn(at, ":"), at);
}

/* ---- the shell ---- */

static void add(struct target *t, char *word)
{
    size_t n = 0;
    while (t->ssh[n] != NULL)
        n++;
    t->ssh[n] = word; /* target_ssh adds no more than TARGET_SSH_MAX */
}

/* By the same program, key and port as libvirt's own connection. */
static void add_ssh(struct target *t, const char *where)
{
    _cleanup_(freep) char *key = parameter(t->uri, "keyfile");
    _cleanup_(freep) char *unverified = parameter(t->uri, "no_verify");
    char *program = parameter(t->uri, "command");
    add(t, program != NULL ? program : xstrdup("ssh"));
    add(t, xstrdup("-T"));
    add(t, xstrdup("-oBatchMode=yes"));
    if (key != NULL) {
        add(t, xstrdup("-i"));
        add(t, xstrdup(key));
    }
    if (unverified != NULL && strcmp(unverified, "1") == 0)
        add(t, xstrdup("-oStrictHostKeyChecking=no"));
    add(t, xasprintf("ssh://%s", where));
    add(t, xstrdup("sh"));
}

/* ---- as it was typed ---- */

/* An IPv6 address without brackets has no port. */
static char *uri_of_word(const char *word)
{
    const char *at = strrchr(word, '@');
    const char *host = at != NULL ? at + 1 : word, *colon = strchr(host, ':');
    bool bare = *host != '[' && colon != NULL && strchr(colon + 1, ':') != NULL;
    return bare ? xasprintf("qemu+ssh://%.*s[%s]/system", (int)(host - word), word, host)
                : xasprintf("qemu+ssh://%s/system", word);
}

static int check_word(const char *word, struct err *err)
{
    size_t n = strlen(word);
    bool good = n > 0 && n <= CODEC_NAME_MAX && word[0] != '-' && word[0] != ':' && word[0] != '@';
    for (size_t i = 0; i < n && good; i++)
        good = isalnum((unsigned char)word[i]) || strchr("._-:@[]%", word[i]) != NULL;
    if (good)
        return 0;
    return err_set(err, ERR_INVALID,
                   "\"%.80s\" is not a valid host; write hv1, anna@hv1:2222, or a libvirt URI such "
                   "as qemu+ssh://hv1/system",
                   word);
}

int target_read(const char *word, struct target *ret, struct err *err)
{
    bool whole = strstr(word, "://") != NULL;
    if (!whole && check_word(word, err) < 0)
        return -(int)err->code;
    if (whole && (!isalpha((unsigned char)word[0]) || !codec_text_ok(word, CODEC_TEXT_MAX)))
        return err_set(err, ERR_INVALID, "\"%.80s\" is not a libvirt URI", word);
    struct target t = {.uri = whole ? xstrdup(word) : uri_of_word(word)};
    _cleanup_(freep) char *where = authority(t.uri);
    _cleanup_(freep) char *host = host_of(where);
    bool by_ssh = strstr(t.uri, "+ssh://") != NULL && host[0] != '\0' && host[0] != '-';
    if (by_ssh) {
        _cleanup_(freep) char *said = parameter(t.uri, "no_tty"), *uri = TAKE_PTR(t.uri);
        t.uri = said != NULL ? xstrdup(uri)
                             : xasprintf("%s%sno_tty=1", uri, strchr(uri, '?') != NULL ? "&" : "?");
        add_ssh(&t, where);
    }
    t.name = host[0] != '\0' && codec_text_ok(host, CODEC_NAME_MAX) ? xstrdup(host) : NULL;
    *ret = t;
    return 0;
}

void target_done(struct target *t)
{
    free(t->name);
    free(t->uri);
    for (size_t i = 0; t->ssh[i] != NULL; i++)
        free(t->ssh[i]);
    *t = (struct target){0};
}
