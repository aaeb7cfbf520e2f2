#include "proto/base/file_read.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/util.h"

#define FIRST_READ 4096 /* bytes; enough for most files in /proc, whose size is unknown */

struct source {
    int fd;
    const char *name;
    size_t max;
    bool is_text;
};

static int (*privileged_opener)(const char *path, int flags);

void file_set_open_fallback(int (*opener)(const char *path, int flags))
{
    privileged_opener = opener;
}

int file_open(const char *path, int flags)
{
    int fd = open(path, flags | O_CLOEXEC, 0600);
    if (fd >= 0 || privileged_opener == NULL || (errno != EACCES && errno != EROFS))
        return fd;
    return privileged_opener(path, flags);
}

int file_io_error(struct err *err, const char *path)
{
    return err_set(err, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s: %s", path, strerror(errno));
}

static int too_large(const struct source *s, struct err *err)
{
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB"};
    size_t limit = s->max, unit = 0;
    for (; limit > 0 && limit % 1024 == 0 && unit + 1 < ARRAY_SIZE(units); unit++)
        limit /= 1024;
    return err_set(err, ERR_LIMIT, "%s: larger than %zu %s", s->name, limit, units[unit]);
}

static bool is_utf16(const char *text, size_t len)
{
    return len >= 2 && (memcmp(text, "\xFF\xFE", 2) == 0 || memcmp(text, "\xFE\xFF", 2) == 0 ||
                        text[0] == '\0' || text[1] == '\0');
}

/* The buffer never exceeds the limit by more than two bytes, so that an endless pipe is refused
 * even if the address space is limited. */
static int read_all(const struct source *s, char **ret, size_t *ret_len, struct err *err)
{
    struct stat st;
    size_t len = 0, capacity = FIRST_READ;
    size_t size = fstat(s->fd, &st) == 0 && S_ISREG(st.st_mode) ? (size_t)st.st_size : 0;
    if (size > s->max)
        return too_large(s, err);
    _cleanup_(freep) char *data = xmalloc(capacity + 1);
    for (ssize_t n; (n = read(s->fd, data + len, capacity - len)) != 0;) {
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return file_io_error(err, s->name);
        len += (size_t)n;
        if (len > s->max)
            return too_large(s, err);
        if (s->is_text && is_utf16(data, len))
            return err_set(err, ERR_INVALID,
                           "%s: the file is UTF-16 or binary; save it as UTF-8 text", s->name);
        if (len == capacity) {
            capacity = (size >= len ? size : MIN(2 * len, s->max)) + 1;
            data = xrealloc(data, capacity + 1, 1);
        }
    }
    size_t mark = s->is_text ? file_bom_length(data, len) : 0;
    len -= mark;
    if (mark > 0)
        memmove(data, data + mark, len);
    data[len] = '\0';
    if (ret_len != NULL)
        *ret_len = len;
    *ret = xrealloc(TAKE_PTR(data), len + 1, 1);
    return 0;
}

static int read_path(struct source s, char **ret, size_t *ret_len, struct err *err)
{
    s.fd = file_open(s.name, O_RDONLY);
    if (s.fd < 0)
        return file_io_error(err, s.name);
    int rc = read_all(&s, ret, ret_len, err);
    close(s.fd);
    return rc;
}

int file_read(const char *path, size_t max, char **ret, size_t *ret_len, struct err *err)
{
    return read_path((struct source){.name = path, .max = max}, ret, ret_len, err);
}

int file_read_text(const char *path, size_t max, char **ret, size_t *ret_len, struct err *err)
{
    if (strcmp(path, "-") != 0)
        return read_path((struct source){.name = path, .max = max, .is_text = true}, ret, ret_len,
                         err);
    const struct source s = {STDIN_FILENO, "standard input", max, true};
    _cleanup_(freep) char *text = NULL;
    size_t len = 0;
    int rc = read_all(&s, &text, &len, err);
    if (rc < 0)
        return rc;
    if (len == 0)
        return err_set(err, ERR_INVALID,
                       "standard input is empty; only one argument of a command can be \"-\"");
    if (ret_len != NULL)
        *ret_len = len;
    *ret = TAKE_PTR(text);
    return 0;
}

size_t file_bom_length(const char *text, size_t len)
{
    return len >= 3 && memcmp(text, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
}
