#include "proto/base/failure_domain.h"

#include "proto/base/tidy.h"
#include "proto/base/util.h"

char *failure_domain_normalize(const char *text)
{
    struct buf path = {0};
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *rest = copy, *level; (level = strsep(&rest, "/")) != NULL;) {
        if (text_trim(level)[0] == '\0')
            continue;
        if (path.len > 0)
            buf_adds(&path, "/");
        buf_adds(&path, level);
    }
    return buf_take(&path);
}

bool failure_domain_is_within(const char *domain, const char *parent)
{
    if (domain == NULL)
        return false;
    _cleanup_(freep) char *path = failure_domain_normalize(domain),
                          *prefix = failure_domain_normalize(parent);
    size_t n = strlen(prefix);
    return n > 0 && strncmp(path, prefix, n) == 0 && (path[n] == '\0' || path[n] == '/');
}
