#include "agent/ctl/common/cert_args.h"

#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"
#include "tls/pki/file.h"
#include "tls/pki/identity.h"

#define PASSPHRASE_FILE_MAX 4096

void args_wipep(char **p)
{
    if (*p == NULL)
        return;
    explicit_bzero(*p, strlen(*p));
    free(*p);
}

/* A command opens the user's key for signing and for every request, but a user types the passphrase
 * only once, and a pipe can be read only once. */
static struct remembered {
    char *source, *passphrase;
    struct remembered *next;
} * remembered;

static pthread_mutex_t remembered_lock = PTHREAD_MUTEX_INITIALIZER;

static char *recall(const char *source)
{
    pthread_mutex_lock(&remembered_lock);
    const struct remembered *r = remembered;
    while (r != NULL && strcmp(r->source, source) != 0)
        r = r->next;
    pthread_mutex_unlock(&remembered_lock);
    return r != NULL ? xstrdup(r->passphrase) : NULL;
}

static void remember(const char *source, const char *passphrase)
{
    struct remembered *r = xmalloc(sizeof *r);
    pthread_mutex_lock(&remembered_lock);
    *r = (struct remembered){xstrdup(source), xstrdup(passphrase), remembered};
    remembered = r;
    pthread_mutex_unlock(&remembered_lock);
}

bool args_is_regular_file(const char *path)
{
    struct stat st;
    return strncmp(path, "/dev/fd/", 8) != 0 && strcmp(path, "/dev/stdin") != 0 &&
           stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

int args_passphrase(const char *path, char **ret, struct err *err)
{
    _cleanup_(args_wipep) char *text = recall(path);
    if (text != NULL) {
        *ret = TAKE_PTR(text);
        return 0;
    }
    int rc = file_read_text(path, PASSPHRASE_FILE_MAX, &text, NULL, err);
    if (rc < 0)
        return rc;
    text[strcspn(text, "\r\n")] = '\0';
    if (text[0] == '\0')
        return err_set(err, ERR_INVALID,
                       "cannot read a passphrase from %s: the first line is empty", path);
    if (!args_is_regular_file(path))
        remember(path, text);
    *ret = TAKE_PTR(text);
    return 0;
}

int args_check_passphrase(const char *path, struct err *err)
{
    _cleanup_(args_wipep) char *passphrase = NULL;
    int rc = path != NULL ? args_passphrase(path, &passphrase, err) : 0;
    return rc < 0 ? err_wrap(err, "--passphrase-file") : 0;
}

char *args_ask_passphrase(void *user, const char *path)
{
    char *passphrase = NULL;
    if (user != NULL)
        return args_passphrase(user, &passphrase, NULL) == 0 ? passphrase : NULL;
    if (!isatty(STDIN_FILENO))
        return NULL;
    _cleanup_(freep) char *prompt = xasprintf("Passphrase for %s: ", path);
    if ((passphrase = recall(prompt)) != NULL)
        return passphrase;
    char *typed = getpass(prompt);
    if (typed == NULL)
        return NULL;
    passphrase = xstrdup(typed);
    remember(prompt, passphrase);
    explicit_bzero(typed, strlen(typed));
    return passphrase;
}

/* The URL of the object's certificate: type stands before what is asked ("?pin-source=..."). */
static char *certificate_url(const char *key)
{
    static const char type[] = ";type=private";
    const char *there = strstr(key, type), *query = strchr(key, '?');
    size_t n = there != NULL   ? (size_t)(there - key)
               : query != NULL ? (size_t)(query - key)
                               : strlen(key);
    const char *rest = there != NULL ? there + strlen(type) : key + n;
    return xasprintf("%.*s;type=cert%s", (int)n, key, rest);
}

char *args_certificate(const char *key)
{
    if (identity_is_url(key))
        return certificate_url(key);
    size_t n = strlen(key);
    bool plain = n > 4 && strcmp(key + n - 4, ".key") == 0;
    return xasprintf("%.*s.pem", (int)(plain ? n - 4 : n), key);
}

int args_number(const char *what, const char *text, int max, int *ret, struct err *err)
{
    int64_t v;
    if (!quantity_parse_count(text, 1, max, &v))
        return err_set(err, ERR_INVALID, "%s \"%.40s\": must be a number from 1 to %d", what, text,
                       max);
    *ret = (int)v;
    return 0;
}

int args_quantity(const char *what, const char *text, enum quantity_unit unit, int max, int *ret,
                  struct err *err)
{
    int64_t value;
    struct err why;
    if (text == NULL)
        return 0;
    if (quantity_parse_whole(text, unit, 1, max, &value, &why) < 0)
        return err_set(err, ERR_INVALID, "%s %s", what, why.msg);
    *ret = (int)value;
    return 0;
}

msec args_now(void)
{
    return clock_wall();
}

int args_classes(const json_t *classes, const char *where, struct err *err)
{
    static const char *const known[] = {PLAN_CLASSES, NULL};
    JSON_EACH (class, classes) {
        const char *word = json_string_value(class), *near;
        if (word == NULL || texts_contain(known, word))
            continue; /* what is no text is told by whoever reads the rest */
        if ((near = nearest_word(word, known)) != NULL)
            return err_set(err, ERR_INVALID,
                           "%s: unknown plan class \"%.40s\"; did you mean \"%s\"?", where, word,
                           near);
        _cleanup_(buf_done) struct buf all = {0};
        for (size_t k = 0; known[k] != NULL; k++)
            buf_addf(&all, "%s%s", k > 0 ? ", " : "", known[k]);
        return err_set(err, ERR_INVALID, "%s: unknown plan class \"%.40s\"; the classes are %s",
                       where, word, all.data);
    }
    return 0;
}
