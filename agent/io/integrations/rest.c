#include "agent/io/integrations/rest.h"

#include <strings.h>

#include "agent/io/base/module.h"

int rest_call(const struct rest_request *request, struct rest_answer *ret, struct err *err)
{
    typeof(&rest_curl) call;
    *ret = (struct rest_answer){0};
    for (const char *const *h = request->headers; h != NULL && *h != NULL; h++)
        if (strpbrk(*h, "\r\n") != NULL)
            return err_set(err, ERR_INVALID, "HTTP header %.*s contains a line break",
                           (int)strcspn(*h, ":\r\n"), *h);
    int rc = module_symbol(CURL_MODULE, "rest_curl", (void **)&call, err);
    return rc < 0 ? rc : call(request, ret, err);
}

void rest_answer_done(struct rest_answer *answer)
{
    buf_done(&answer->headers);
    buf_done(&answer->body);
}

char *rest_header(const struct rest_answer *answer, const char *name)
{
    size_t n = strlen(name);
    for (const char *line = answer->headers.data; line != NULL; line = strchr(line, '\n')) {
        line += line[0] == '\n';
        if (strncasecmp(line, name, n) != 0 || line[n] != ':')
            continue;
        const char *value = line + n + 1 + strspn(line + n + 1, " \t");
        size_t len = strcspn(value, "\r\n");
        while (len > 0 && (value[len - 1] == ' ' || value[len - 1] == '\t'))
            len--;
        return xasprintf("%.*s", (int)len, value);
    }
    return NULL;
}

json_t *rest_json(const struct rest_answer *answer)
{
    return answer->body.len > 0 ? json_loadb(answer->body.data, answer->body.len, 0, NULL) : NULL;
}
