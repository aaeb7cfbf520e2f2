#include "agent/core/notices/forms.h"

#include <strings.h>

#include "agent/core/notices/morning.h"
#include "agent/core/notices/wanted.h"
#include "proto/base/quoted_printable.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/finding.h"
#include "proto/json_read.h"

/* A message stays within the least that a receiver takes, ntfy's 4,096 bytes. Slack takes 50 blocks
 * of 3,000 characters, Teams 28 KB, Mattermost 16,383 characters. */
#define SENTENCE_MAX 400
#define REMEDY_MAX 1200 /* that of a dead host has a step for each kind of VM */
#define TEXT_MAX 3600
#define LINES_MAX 15

/* One notice in words. */
struct line {
    char *text; /* with others' words in it */
    char *link; /* or NULL */
};

struct words {
    char *headline, *rest; /* our own; rest: of what is not shown, or NULL */
    struct line lines[LINES_MAX];
    size_t n;
    int priority; /* ntfy's: 1 to 5 */
};

/* Mattermost makes links of <URL|TEXT> and calls <!channel> even in code, backticks end code,
 * Teams fills {{DATE()}} in, and all of them make links of what looks like one. */
static char *make_inert(const char *text, size_t max)
{
    static const struct {
        const char *from, *to;
    } swaps[] = {{" -> ", " to "}, {"<", "‹"},       {">", "›"},    {"`", "'"},        {"{", "("},
                 {"}", ")"},       {"://", "[:]//"}, {"@", "(at)"}, {"www.", "www[.]"}};

    struct buf inert = {0};
    for (const char *c = text; *c != '\0';) {
        size_t i = 0;
        while (i < ARRAY_SIZE(swaps) && strncasecmp(c, swaps[i].from, strlen(swaps[i].from)) != 0)
            i++;
        if (i == ARRAY_SIZE(swaps)) {
            buf_add(&inert, c++, 1);
            continue;
        }
        buf_adds(&inert, swaps[i].to);
        c += strlen(swaps[i].from);
    }
    _cleanup_(freep) char *whole = buf_take(&inert);
    bool cut = text_cut(whole, max);
    text_tidy(whole);
    return xasprintf("%s%s", whole, cut ? "…" : "");
}

/* Returns where the first command in the text may start, or NULL. */
static const char *find_command(const char *text)
{
    static const char *const programs[] = {"skein ", "virsh ", "systemctl "};
    const char *first = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(programs); i++) {
        const char *at = strstr(text, programs[i]);
        if (at != NULL && (first == NULL || at < first))
            first = at;
    }
    return first;
}

/* Users paste commands into shells, where a replaced character or a cut can give them another
 * meaning. A command's end is unknown, so the text must be unchanged from its first command on. */
static void add_message(struct buf *b, const char *text)
{
    _cleanup_(freep) char *inert = make_inert(text, SENTENCE_MAX);
    const char *command = find_command(text);
    if (command == NULL || ends_with(inert, command)) {
        buf_adds(b, inert);
        return;
    }
    _cleanup_(freep) char *before = xasprintf("%.*s", (int)(command - text), text);
    _cleanup_(freep) char *shown = make_inert(before, SENTENCE_MAX);
    buf_addf(b, "%s… (for the whole text, run: skein alarm list)", shown);
}

/* Any part of a remedy can be a command, so it is shown unchanged or not at all. */
static void add_remedy(struct buf *b, const char *remedy)
{
    _cleanup_(freep) char *inert = make_inert(remedy, REMEDY_MAX);
    buf_adds(b, strcmp(inert, remedy) == 0 ? remedy : "to see the remedy, run: skein alarm list");
}

static bool is_over(const json_t *notice)
{
    return strcmp(text_of(notice, "state"), "over") == 0;
}

static char *link_of(const struct form_context *c, const json_t *notice)
{
    size_t len = strlen(c->console);
    while (len > 0 && c->console[len - 1] == '/')
        len--;
    return len == 0 ? NULL : xasprintf("%.*s/%s", (int)len, c->console, text_of(notice, "page"));
}

static struct line line_of(const struct form_context *c, const json_t *notice, bool is_in_incident)
{
    struct buf b = {0};
    buf_addf(&b, "%s[%s] ", is_in_incident ? "As a result: " : "",
             is_over(notice) ? "over" : text_of(notice, "severity"));
    add_message(&b, text_of(notice, "message"));
    /* The remedy of a cause also ends its warnings. */
    bool follows_cause = is_in_incident && finding_get_severity(notice) != FINDING_ERROR;
    bool needs_action = !is_over(notice) && !follows_cause;
    if (needs_action) {
        buf_adds(&b, "\nWhat to do: ");
        add_remedy(&b, text_of(notice, "remedy"));
    }
    return (struct line){buf_take(&b), needs_action ? link_of(c, notice) : NULL};
}

static void line_done(struct line *l)
{
    free(l->text);
    free(l->link);
}

static void words_make_summary(const struct form_context *c, const json_t *notice, struct words *w)
{
    _cleanup_(freep) char *subject = morning_make_subject(json_at(notice, "summary"));
    _cleanup_json_ json_t *paragraphs = morning_make_paragraphs(json_at(notice, "summary"));
    w->headline = xasprintf("Skein %s: %s", c->cluster, subject);
    w->priority = 2;
    JSON_EACH (paragraph, paragraphs) {
        struct buf text = {0};
        JSON_EACH (line, paragraph) {
            buf_adds(&text, text.len > 0 ? "\n" : "");
            add_message(&text, json_string_value(line));
        }
        w->lines[w->n++].text = buf_take(&text);
    }
    w->lines[w->n - 1].link = link_of(c, notice);
}

/* Returns true if the notice at this index continues the incident of an earlier notice. */
static bool continues_incident(const json_t *notices, size_t index)
{
    const json_t *cause = json_at(json_array_get(notices, index), "cause");
    return index > 0 && cause != NULL &&
           json_find_object_by_two_members(notices, cause, "code", "about") != NULL;
}

/* An incident's worst consequence directly follows the cause, and can be worse than the cause. */
static const json_t *choose_headline(const json_t *notices)
{
    const json_t *first = json_array_get(notices, 0), *second = json_array_get(notices, 1);
    if (continues_incident(notices, 1) &&
        finding_get_severity(second) < finding_get_severity(first))
        return second;
    return first;
}

static void words_make(const struct form_context *c, const json_t *notices, struct words *w)
{
    const json_t *first = choose_headline(notices);
    size_t n = json_array_size(notices), n_incidents = 0, bytes = 0;
    if (wanted_is_summary(first)) {
        words_make_summary(c, first, w);
        return;
    }
    for (size_t i = 0; i < n; i++)
        n_incidents += !continues_incident(notices, i);
    struct buf headline = {0};
    buf_addf(&headline, "Skein %s: %s%s", c->cluster, is_over(first) ? "over: " : "",
             text_of(first, "headline"));
    if (n_incidents > 1)
        buf_addf(&headline, ", and %zu more", n_incidents - 1);
    w->headline = buf_take(&headline);
    w->priority = is_over(first) ? 2 : strcmp(text_of(first, "severity"), "error") == 0 ? 5 : 3;
    for (; w->n < MIN(n, (size_t)LINES_MAX); w->n++) {
        struct line l =
            line_of(c, json_array_get(notices, w->n), continues_incident(notices, w->n));
        bytes += strlen(l.text) + (l.link != NULL ? strlen(l.link) : 0) + 3;
        if (bytes > TEXT_MAX) {
            line_done(&l);
            break;
        }
        w->lines[w->n] = l;
    }
    if (w->n < n)
        w->rest = xasprintf(
            "%zu more notifications are not shown; run skein alarm list to see all open findings",
            n - w->n);
}

static void words_done(struct words *w)
{
    for (size_t i = 0; i < w->n; i++)
        line_done(&w->lines[i]);
    free(w->headline);
    free(w->rest);
}

static char *plain(const struct words *w)
{
    struct buf b = {0};
    for (size_t i = 0; i < w->n; i++) {
        buf_addf(&b, "%s%s\n", i > 0 ? "\n" : "", w->lines[i].text);
        if (w->lines[i].link != NULL)
            buf_addf(&b, "%s\n", w->lines[i].link);
    }
    if (w->rest != NULL)
        buf_addf(&b, "\n%s\n", w->rest);
    return buf_take(&b);
}

/* ---- chats ---- */

static json_t *slack_text(const char *block, const char *text)
{
    return json_pack("{s:s, s:{s:s, s:s, s:b}}", "type", block, "text", "type", "plain_text",
                     "text", text, "emoji", 0);
}

static json_t *slack(const struct words *w)
{
    json_t *blocks = json_pack("[o]", slack_text("header", w->headline));
    for (size_t i = 0; i < w->n; i++) {
        json_array_append_new(blocks, slack_text("section", w->lines[i].text));
        if (w->lines[i].link != NULL)
            json_array_append_new(blocks, json_pack("{s:s, s:[{s:s, s:o}]}", "type", "context",
                                                    "elements", "type", "mrkdwn", "text",
                                                    json_sprintf("<%s|Open>", w->lines[i].link)));
    }
    if (w->rest != NULL)
        json_array_append_new(blocks, slack_text("section", w->rest));
    return json_pack("{s:s, s:o, s:b}", "text", w->headline, "blocks", blocks, "unfurl_links", 0);
}

/* A TextRun is no Markdown, unlike a TextBlock. */
static json_t *teams_text(const char *text, size_t len, bool bold)
{
    return json_pack("{s:s, s:[{s:s, s:s%, s:s}]}", "type", "RichTextBlock", "inlines", "type",
                     "TextRun", "text", text, len, "weight", bold ? "Bolder" : "Default");
}

static json_t *teams(const struct words *w)
{
    json_t *body = json_pack("[o]", teams_text(w->headline, strlen(w->headline), true));
    for (size_t i = 0; i < w->n; i++) {
        for (const char *text = w->lines[i].text; *text != '\0'; text += strspn(text, "\n")) {
            size_t len = strcspn(text, "\n");
            json_array_append_new(body, teams_text(text, len, false));
            text += len;
        }
        if (w->lines[i].link != NULL)
            json_array_append_new(body, json_pack("{s:s, s:[{s:s, s:s, s:s}]}", "type", "ActionSet",
                                                  "actions", "type", "Action.OpenUrl", "title",
                                                  "Open", "url", w->lines[i].link));
    }
    if (w->rest != NULL)
        json_array_append_new(body, teams_text(w->rest, strlen(w->rest), false));
    return json_pack("{s:s, s:[{s:s, s:n, s:{s:s, s:s, s:o}}]}", "type", "message", "attachments",
                     "contentType", "application/vnd.microsoft.card.adaptive", "contentUrl",
                     "content", "type", "AdaptiveCard", "version", "1.2", "body", body);
}

static json_t *mattermost(const struct words *w)
{
    _cleanup_(buf_done) struct buf b = {0};
    buf_addf(&b, "#### %s\n", w->headline);
    for (size_t i = 0; i < w->n; i++) {
        buf_addf(&b, "```text\n%s\n```\n", w->lines[i].text);
        if (w->lines[i].link != NULL)
            buf_addf(&b, "[Open](%s)\n", w->lines[i].link);
    }
    buf_adds(&b, w->rest != NULL ? w->rest : "");
    return json_pack("{s:s}", "text", b.data);
}

static json_t *ntfy(const struct receiver *r, const struct words *w)
{
    _cleanup_(freep) char *text = plain(w);
    return json_pack("{s:s, s:s, s:s, s:i, s:s*}", "topic", r->topic, "title", w->headline,
                     "message", text, "priority", w->priority, "click", w->lines[0].link);
}

/* ---- for programs: all of it, as it is ---- */

static json_t *document(const struct form_context *c, const json_t *message, const struct words *w)
{
    json_t *doc = json_deep_copy(message);
    JSON_EACH (notice, json_object_get(doc, "notices")) {
        _cleanup_(freep) char *link = link_of(c, notice);
        json_object_del(notice, "page");
        if (link != NULL)
            json_object_set_new(notice, "link", json_string(link));
    }
    json_object_update_new(doc, json_pack("{s:s, s:s, s:s, s:o}", "schema", "skein.notice/1",
                                          "cluster", c->cluster, "headline", w->headline, "at",
                                          canon_time((uint64_t)c->wall)));
    return doc;
}

/* ---- mail: RFC 5322, its body quoted-printable (RFC 2045) ---- */

static void add_date(struct buf *b, msec wall)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    char t[TIME_TEXT_SIZE]; /* 2026-11-22T01:30:00Z */
    time_format(wall / 1000 * 1000, t);
    size_t month = (size_t)((t[5] - '0') * 10 + t[6] - '1');
    buf_addf(b, "Date: %.2s %.3s %.4s %.8s +0000\r\n", t + 8, months + 3 * month, t, t + 11);
}

static char *mail(const struct receiver *r, const struct form_context *c, const json_t *message,
                  const struct words *w)
{
    _cleanup_(freep) char *text = plain(w);
    struct buf b = {0};
    add_date(&b, c->wall);
    buf_addf(&b,
             "From: Skein <%s>\r\nTo: <%s>\r\nSubject: %s\r\nMessage-ID: <%s%s>\r\n"
             "Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
             "Content-Type: text/plain; charset=utf-8\r\n"
             "Content-Transfer-Encoding: quoted-printable\r\n\r\n",
             c->from, r->address, w->headline, text_of(message, "id"), strchr(c->from, '@'));
    _cleanup_(freep) char *body = quoted_printable_encode(text, "\r\n");
    buf_adds(&b, body);
    return buf_take(&b);
}

char *form_render(const struct receiver *r, const struct form_context *c, const json_t *message)
{
    _cleanup_(words_done) struct words w = {0};
    _cleanup_json_ json_t *doc = NULL;
    words_make(c, json_object_get(message, "notices"), &w);
    switch (r->form) {
    case FORM_MAIL:
        return mail(r, c, message, &w);
    case FORM_JSON:
        doc = document(c, message, &w);
        break;
    case FORM_SLACK:
        doc = slack(&w);
        break;
    case FORM_TEAMS:
        doc = teams(&w);
        break;
    case FORM_MATTERMOST:
        doc = mattermost(&w);
        break;
    case FORM_NTFY:
        doc = ntfy(r, &w);
        break;
    }
    char *text = json_dumps(doc, JSON_COMPACT);
    return text != NULL ? text : xstrdup("{}"); /* the configuration's words are no UTF-8 */
}
