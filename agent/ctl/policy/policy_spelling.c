#include "agent/ctl/policy/policy_spelling.h"

#include <unistd.h>

#include "planner/core/model/bundle.h"
#include "planner/worker/words.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"
#include "tls/signed/roster.h"

#define ANYBODY "approver"

/* Its signatures are not looked at: nothing is done on its word. */
static int read_roster(const char *path, struct roster **ret, struct err *err)
{
    _cleanup_(freep) char *within = xasprintf("%s/roster.json", path), *text = NULL;
    size_t len;
    int rc = file_read_text(file_exists(within) ? within : path, ROSTER_MAX, &text, &len, err);
    if (rc == 0 && (rc = roster_peek(text, len, ret, err)) < 0)
        return err_wrap(err, "%s", path);
    return rc;
}

/* What wait{ approvers = ... } may name; ended by NULL. To be freed; the names are the roster's. */
static const char **names_of(const struct roster *r)
{
    size_t n = 0, rules = r->gates != NULL ? r->gates->n : 0;
    const char **names = xcalloc(rules + r->n_people + 2, sizeof *names);
    names[n++] = ANYBODY;
    for (size_t i = 0; i < rules; i++)
        names[n++] = r->gates->rules[i].name;
    for (size_t i = 0; i < r->n_people; i++)
        if ((r->people[i].roles & (ROLE_APPROVER | ROLE_ADMIN)) != 0)
            names[n++] = r->people[i].name;
    return names;
}

static int check_approver(const char *place, const char *who, const char *path, struct err *err)
{
    _cleanup_(roster_freep) struct roster *roster = NULL;
    int rc = read_roster(path, &roster, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) const char **names = names_of(roster);
    const char *near = nearest_word(who, names);
    if (texts_contain(names, who))
        return 0;
    if (roster_by_name(roster, who) != NULL)
        return err_set(err, ERR_POLICY, "%s: %s is in the roster, but may not approve", place, who);
    if (near != NULL)
        return err_set(err, ERR_POLICY, "%s: there is no approver '%s' in %s; did you mean '%s'?",
                       place, who, path, near);
    return err_set(
        err, ERR_POLICY,
        "%s: there is no approval rule or user '%s' in %s; try: skein roster set --gates", place,
        who, path);
}

static int check_file(const char *name, const struct bundle_file *file, const char *roster,
                      json_t *warnings, struct err *err)
{
    _cleanup_(freep) char *source = xasprintf("%.*s", (int)file->len, file->text);
    int rc = words_check(name, source, warnings, err);
    _cleanup_json_ json_t *asked = words_approvers(source);
    if (roster == NULL && access(POLICY_HOST_ROSTER, R_OK) == 0)
        roster = POLICY_HOST_ROSTER;
    JSON_EACH (one, asked) {
        const char *who = text_of(one, "name");
        _cleanup_(freep) char *place =
            xasprintf("%s:%d", name, (int)json_integer_at_path(one, "line"));
        if (rc != 0 || strcmp(who, ANYBODY) == 0)
            continue;
        if (roster != NULL)
            rc = check_approver(place, who, roster, err);
        else
            json_array_append_new(
                warnings, json_sprintf("%s: cannot check the approver '%s' without a roster; "
                                       "try: skein policy check --roster FILE",
                                       place, who));
    }
    return rc;
}

int policy_spelling(const char *name, const char *source, const char *roster, json_t *warnings,
                    struct err *err)
{
    struct bundle files;
    bundle_split(source, strlen(source), &files);
    int rc = check_file(name, &files.policy, roster, warnings, err);
    for (size_t i = 0; rc == 0 && i < files.n_modules; i++) {
        char path[BUNDLE_PATH_SIZE];
        bundle_module_path(files.modules[i].name, path);
        rc = check_file(path, &files.modules[i], roster, warnings, err);
    }
    return rc;
}
