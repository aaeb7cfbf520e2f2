#include "agent/io/integrations/publish.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <syslog.h>
#include <unistd.h>

#include "agent/io/base/background.h"
#include "agent/io/integrations/webhook.h"
#include "proto/base/file_read.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define FILE_PREFIX "file:"
#define WEBHOOK_MS 10000
#define AT_ONCE 32 /* further ones are not sent */

static atomic_int under_way;
static atomic_ullong failing; /* a bit for each anchor whose last delivery has failed */

int publish_check(const char *what, const char *anchor, struct err *err)
{
    bool file = strncmp(anchor, FILE_PREFIX "/", sizeof FILE_PREFIX) == 0;
    if (file || strcmp(anchor, "syslog") == 0 || webhook_url_ok(anchor))
        return 0;
    return err_set(
        err, ERR_INVALID,
        "%s: invalid audit anchor \"%s\": expected \"file:/PATH\", \"syslog\" or \"https://...\"",
        what, anchor);
}

static void note_result(size_t index, int rc, const struct err *err)
{
    if (rc < 0) {
        log_warn("cannot publish a checkpoint to an audit anchor: %s", err->msg);
        atomic_fetch_or(&failing, 1ULL << index % 64);
    } else {
        atomic_fetch_and(&failing, ~(1ULL << index % 64));
    }
}

void publish_report(Skein__HostChecks *checks)
{
    if (atomic_load(&failing) != 0)
        health_report(checks, CHECK_ANCHOR_FAILS, "audit.anchors",
                      "cannot publish checkpoints to an audit anchor");
}

/* ---- in a thread of its own: a URL may be slow, and a network's disk may hang ---- */

struct message {
    char *anchor, *checkpoint;
    size_t index; /* of the anchor */
};

static int to_file(const char *path, const char *checkpoint, struct err *err)
{
    _cleanup_(freep) char *line = xasprintf("%s\n", checkpoint);
    size_t len = strlen(line);
    int fd = file_open(path, O_WRONLY | O_APPEND | O_CREAT);
    ssize_t n = fd >= 0 ? write(fd, line, len) : -1;
    int error = n < 0 ? errno : n != (ssize_t)len ? ENOSPC : 0;
    if (error == 0 && fdatasync(fd) < 0 && errno != EINVAL) /* a pipe has nothing to sync */
        error = errno;
    if (fd >= 0)
        close(fd);
    return error == 0 ? 0
                      : err_set(err, ERR_IO, "%s: %s%s", path, strerror(error),
                                error == EACCES ? " (skein-hostd opens the file, so root must own "
                                                  "the file and its directory)"
                                                : "");
}

static void send_message(void *arg)
{
    const struct message *m = arg;
    _cleanup_(buf_done) struct buf answer = {0};
    struct err err;
    int rc = webhook_url_ok(m->anchor)
                 ? webhook_ask(NULL, m->anchor, m->checkpoint, WEBHOOK_MS, &answer, &err)
                 : to_file(m->anchor + sizeof FILE_PREFIX - 1, m->checkpoint, &err);
    note_result(m->index, rc, &err);
}

static void message_free(void *arg)
{
    struct message *m = arg;
    free(m->anchor);
    free(m->checkpoint);
    free(m);
    atomic_fetch_sub(&under_way, 1);
}

static int start(const char *anchor, size_t index, const char *checkpoint, struct err *err)
{
    const struct background_conf conf = {.run = send_message, .drop = message_free};
    struct background *sender;
    if (atomic_load(&under_way) >= AT_ONCE)
        return err_set(err, ERR_LIMIT, "%s: %d checkpoints are already waiting to be published",
                       anchor, AT_ONCE);
    struct message *m = xcalloc(1, sizeof *m);
    *m = (struct message){xstrdup(anchor), xstrdup(checkpoint), index};
    atomic_fetch_add(&under_way, 1);
    int rc = background_start(&conf, m, &sender, err);
    if (rc >= 0)
        background_end(sender);
    return rc;
}

/* ---- syslog ---- */

static void to_syslog(const char *checkpoint)
{
    _cleanup_json_ json_t *doc = json_loads(checkpoint, 0, NULL);
    syslog(LOG_AUTHPRIV | LOG_NOTICE, "skein audit checkpoint host=%s size=%lld root=%s at=%s",
           text_of(doc, "body.host"), (long long)json_integer_value(json_at(doc, "body.size")),
           text_of(doc, "body.root"), text_of(doc, "body.at"));
}

void publish(const char *const *anchors, size_t n, const char *checkpoint)
{
    struct err err;
    for (size_t i = 0; i < n; i++)
        if (strcmp(anchors[i], "syslog") == 0)
            to_syslog(checkpoint);
        else if (start(anchors[i], i, checkpoint, &err) < 0)
            note_result(i, -1, &err);
}
