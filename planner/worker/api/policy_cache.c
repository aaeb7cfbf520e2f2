#include "planner/worker/api/policy_cache.h"

#include "proto/base/texts.h"

#define ENTRIES_MAX 32 /* a policy needs one for each instance that an evaluation loads */

/* Owns all its members, and lasts as long as the process. */
struct entry {
    struct sandbox *sandbox;
    struct policy policy; /* as it was after the load */
    char *text;
    size_t len;
};

static struct {
    bool is_enabled;
    struct entry *entries[ENTRIES_MAX];
    size_t n;
} cache;

void policy_cache_enable(void)
{
    cache.is_enabled = true;
}

static bool has_same_input(const struct entry *e, const char *text, size_t len, const char *file,
                           const json_t *settings)
{
    if (e->len != len || !text_is(e->policy.file, file) || memcmp(e->text, text, len) != 0)
        return false;
    return settings == NULL ? e->policy.settings == NULL : json_equal(e->policy.settings, settings);
}

static void copy_policy(struct policy *to, const struct policy *from)
{
    *to = *from;
    to->log = json_deep_copy(from->log);
    to->carried = json_deep_copy(from->carried);
}

static void add_entry(const struct policy *p, const char *text, size_t len)
{
    if (!cache.is_enabled || cache.n == ENTRIES_MAX || !sandbox_save(p->sb))
        return;
    struct entry *e = cache.entries[cache.n++] = xcalloc(1, sizeof *e);
    e->sandbox = p->sb;
    e->text = memcpy(xcalloc(len + 1, 1), text, len);
    e->len = len;
    copy_policy(&e->policy, p);
    e->policy.file = xstrdup(p->file);
    e->policy.settings = json_deep_copy(p->settings);
    bundle_split(e->text, len, &e->policy.files);
}

int policy_open(struct policy *p, const struct sandbox_conf *conf, const char *text, size_t len,
                const char *file, json_t *settings, struct sandbox **ret_sandbox, struct err *err)
{
    for (size_t i = 0; i < cache.n; i++) {
        const struct entry *e = cache.entries[i];
        if (!has_same_input(e, text, len, file, settings))
            continue;
        if (!sandbox_restore(e->sandbox, conf))
            continue;
        copy_policy(p, &e->policy);
        p->settings = settings;
        sandbox_set_owner(e->sandbox, p);
        *ret_sandbox = e->sandbox;
        return 0;
    }
    if (sandbox_new(conf, ret_sandbox, err) < 0 ||
        policy_load(p, *ret_sandbox, text, len, file, settings, err) < 0)
        return -(int)err->code;
    add_entry(p, text, len);
    return 0;
}
