#include "agent/io/host/unapplied_edits.h"

#include <glob.h>
#include <stdio.h>

#include "agent/core/base/health_report.h"
#include "proto/base/hash.h"
#include "proto/base/log.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

#define DIRECTORY "unapplied-edits"
#define COMMENT_BEGIN "<!-- "
#define COMMENT_END " -->\n"
#define SUMMARY_MAX 400 /* maximum bytes of a summary, which must fit in a finding */
#define REPORTED_MAX 16

/* Returns true if the XML line may hold a secret, which must not appear in a health finding. */
static bool may_hold_secret(const char *line)
{
    return strstr(line, "passwd") != NULL || strstr(line, "<cookie") != NULL;
}

/* Appends the lines that occur in `text` but not in `other`, with passwords hidden. */
static void add_own_lines(struct buf *b, const char *label, const char *text, const char *other)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    char *rest = copy;
    for (const char *line; b->len < SUMMARY_MAX && (line = strsep(&rest, "\n")) != NULL;) {
        if (strstr(other, line) != NULL)
            continue;
        buf_addf(b, "%s %s", label,
                 may_hold_secret(line) ? "(a line with a password)" : line + strspn(line, " "));
        label = "";
    }
}

static char *summarize(const struct unapplied_edit *edit)
{
    _cleanup_(buf_done) struct buf b = {0};
    buf_addf(&b,
             "the definition of VM %s was edited during a migration, and the edit was not "
             "applied, because %s",
             edit->vm, edit->why);
    add_own_lines(&b, "; added:", edit->edited, edit->before);
    add_own_lines(&b, "; removed:", edit->before, edit->edited);
    char *summary = text_label(b.data, SUMMARY_MAX);
    for (char *dashes = summary; (dashes = strstr(dashes, "--")) != NULL;)
        dashes[1] = ' '; /* an XML comment cannot contain two dashes */
    return summary;
}

int unapplied_edits_store(const char *state_dir, const struct unapplied_edit *edit, struct err *err)
{
    char hex[HASH_HEX_SIZE];
    hash_domain_hex("skein.edit/1", edit->edited, strlen(edit->edited), hex);
    _cleanup_(freep) char *directory = xasprintf("%s/" DIRECTORY, state_dir);
    _cleanup_(freep) char *path = xasprintf("%s/%.8s-%.8s.xml", directory, edit->uuid, hex);
    _cleanup_(freep) char *summary = summarize(edit);
    _cleanup_(freep) char *text =
        xasprintf(COMMENT_BEGIN "%s" COMMENT_END "%s", summary, edit->edited);
    if (file_make_directory(directory, 0700, err) < 0 ||
        file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, err) < 0)
        return -(int)err->code;
    log_warn("%s: %s", path, summary);
    return 0;
}

static void report_file(const char *path, Skein__HostChecks *checks)
{
    char line[SUMMARY_MAX + sizeof COMMENT_BEGIN + sizeof COMMENT_END] = "";
    const char *summary = "an edit of a VM's definition was not applied";
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return;
    char *end = fgets(line, sizeof line, file) != NULL ? strstr(line, COMMENT_END) : NULL;
    fclose(file);
    if (end != NULL && strncmp(line, COMMENT_BEGIN, strlen(COMMENT_BEGIN)) == 0) {
        *end = '\0';
        summary = line + strlen(COMMENT_BEGIN);
    }
    health_report(checks, CHECK_EDIT_NOT_APPLIED, path, "%s", summary);
}

void unapplied_edits_add_findings(const char *state_dir, Skein__HostChecks *checks)
{
    glob_t found = {0};
    _cleanup_(freep) char *pattern = xasprintf("%s/" DIRECTORY "/*.xml", state_dir);
    if (glob(pattern, 0, NULL, &found) == 0)
        for (size_t i = 0; i < MIN(found.gl_pathc, (size_t)REPORTED_MAX); i++)
            report_file(found.gl_pathv[i], checks);
    globfree(&found);
}
