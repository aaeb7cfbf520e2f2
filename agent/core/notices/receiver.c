/* receiver.c - receivers as the configuration names them. */
#include "agent/core/notices/forms.h"
#include "proto/base/texts.h"

static const char *const kinds[] = {
    [FORM_JSON] = "json",   [FORM_SLACK] = "slack",
    [FORM_TEAMS] = "teams", [FORM_MATTERMOST] = "mattermost",
    [FORM_NTFY] = "ntfy",   [FORM_MAIL] = "mail",
};

static bool is_url(const char *text)
{
    return (starts_with_nocase(text, "https://") || starts_with_nocase(text, "http://")) &&
           strpbrk(text, " \t\r\n") == NULL;
}

bool receiver_is_mail_address(const char *text)
{
    const char *at = strchr(text, '@');
    for (const char *c = text; *c != '\0'; c++)
        if (*c <= ' ' || *c >= 0x7f || strchr("<>(),;:\\\"", *c) != NULL)
            return false;
    return at != NULL && at != text && at[1] != '\0' && strchr(at + 1, '@') == NULL;
}

/* ntfy takes JSON at its root, with the topic inside; a query (?auth=) stays. */
static int split_topic(const char *url, struct receiver *r, struct err *err)
{
    const char *host = strstr(url, "://") + 3, *query = host + strcspn(host, "?"), *end = query;
    while (end > host && end[-1] == '/')
        end--;
    const char *slash = memrchr(host, '/', (size_t)(end - host));
    if (slash == NULL)
        return err_set(err, ERR_INVALID,
                       "the ntfy topic is missing: expected ntfy:https://HOST/TOPIC");
    r->topic = xasprintf("%.*s", (int)(end - slash - 1), slash + 1);
    r->address = xasprintf("%.*s%s", (int)(slash + 1 - url), url, query);
    return 0;
}

int receiver_parse(const char *text, struct receiver *ret, struct err *err)
{
    struct receiver r = {.form = FORM_JSON};
    size_t word = strcspn(text, ":");
    const char *rest = text;
    for (size_t i = 0; i < ARRAY_SIZE(kinds) && text[word] == ':'; i++)
        if ((word == strlen(kinds[i]) && starts_with_nocase(text, kinds[i])) ||
            (i == FORM_MAIL && starts_with_nocase(text, "mailto:"))) {
            r.form = (enum form)i;
            rest = text + word + 1 + strspn(text + word + 1, " ");
        }
    r.kind = kinds[r.form];
    if (r.form == FORM_MAIL && !receiver_is_mail_address(rest))
        return err_set(err, ERR_INVALID,
                       "expected exactly one email address, as in mail:ops@example.org");
    if (r.form != FORM_MAIL && !is_url(rest) &&
        (r.form != FORM_JSON || strncmp(rest, "command:/", 9) != 0))
        return err_set(
            err, ERR_INVALID, "%s",
            starts_with_nocase(text, "command:")
                ? "a command: receiver needs an absolute path, and is allowed only in agent.conf"
                : "expected slack:URL, teams:URL, mattermost:URL, ntfy:URL, mail:ADDRESS or a "
                  "plain URL");
    if (r.form != FORM_NTFY)
        r.address = xstrdup(rest);
    else if (split_topic(rest, &r, err) < 0)
        return -(int)err->code;
    *ret = r;
    return 0;
}

void receiver_done(struct receiver *r)
{
    free(TAKE_PTR(r->address));
    free(TAKE_PTR(r->topic));
}
