#include "agent/core/orders/library.h"

#include "agent/core/base/messages.h"
#include "planner/core/model/shipped.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

struct library {
    Skein__PolicyRecord **items; /* sorted by name */
    size_t n, cap;
    unsigned generation;
    Skein__Vote *pause; /* owned; NULL: the policies are not paused */
};

/* ---- commands ---- */

/* A letter, then letters, digits, "_" and "-". */
static bool name_ok(const char *name)
{
    return consists_of(name, LETTERS DIGITS "_-", LIBRARY_NAME_SIZE - 1) &&
           strspn(name, LETTERS) > 0;
}

void library_digest(const char *source, size_t len, char ret[HASH_HEX_SIZE])
{
    hash_domain_hex(HASH_DOMAIN_POLICY, source, len, ret);
}

static int check_source(const char *policy, size_t len, struct err *err)
{
    if (len == 0)
        return err_set(err, ERR_INVALID, "policy %s: the source code is empty", policy);
    if (len > LIBRARY_SOURCE_MAX)
        return err_set(err, ERR_LIMIT, "policy %s: the source has %zu bytes, but the limit is %u",
                       policy, len, LIBRARY_SOURCE_MAX);
    return 0;
}

int library_attach_source(struct library_command *c, const void *source, size_t len,
                          struct err *err)
{
    char digest[HASH_HEX_SIZE];
    if (check_source(c->policy, len, err) < 0)
        return -(int)err->code;
    library_digest(source, len, digest);
    if (strcmp(digest, c->digest) != 0)
        return err_set(err, ERR_INVALID,
                       "command: \"digest\" does not match the policy's source code");
    free(c->source);
    c->source = xmemdup(source, len);
    c->source_len = len;
    return 0;
}

static int read_source(const json_t *command, struct library_command *c, struct err *err)
{
    const json_t *source = json_object_get(command, "source");
    if (source == NULL || json_is_null(source))
        return c->verb == LIBRARY_SHADOW
                   ? err_set(err, ERR_INVALID, "command: \"source\" is missing")
                   : 0;
    if (!json_is_string(source) || c->verb == LIBRARY_REVERT)
        return err_set(err, ERR_INVALID,
                       "command: \"source\" must be a string, and is not allowed in a revert");
    return library_attach_source(c, json_string_value(source), json_string_length(source), err);
}

static int check_switch_role(const struct library_command *c, struct err *err)
{
    bool is_shadow = strcmp(c->to, "shadow") == 0;
    bool has_version = c->digest[0] != '\0';
    if (has_version && is_shadow && (c->roles & BY_OPERATOR) == 0)
        return command_set_role_error(c->person, "store a shadow version", BY_OPERATOR, err);
    if (has_version && !is_shadow && (c->roles & BY_ADMIN) == 0)
        return command_set_role_error(c->person, "activate a policy version", BY_ADMIN, err);
    if (is_shadow || strcmp(c->to, "off") == 0)
        return 0;
    /* The policy's plans may then run. */
    if ((c->roles & BY_APPROVER) == 0)
        return command_set_role_error(c->person, "switch a policy on", BY_APPROVER, err);
    return 0;
}

static int read_switch(const json_t *command, struct library_command *c, struct err *err)
{
    if (command_text(command, "policy", true, c->policy, sizeof c->policy, err) < 0 ||
        command_text(command, "digest", false, c->digest, sizeof c->digest, err) < 0 ||
        command_text(command, "to", true, c->to, sizeof c->to, err) < 0)
        return -(int)err->code;
    if (strchr(c->to, ' ') != NULL || !list_has_word("on manual off shadow", ' ', c->to))
        return err_set(err, ERR_INVALID, "command: \"to\" must be on, manual, off or shadow");
    return check_switch_role(c, err);
}

static int read_version(const json_t *command, struct library_command *c, struct err *err)
{
    uint8_t hash[HASH_SIZE];
    if (command_flag(command, "shadow", &c->drop_shadow, err) < 0 ||
        command_text(command, "policy", true, c->policy, sizeof c->policy, err) < 0 ||
        command_text(command, "digest", true, c->digest, sizeof c->digest, err) < 0)
        return -(int)err->code;
    if (!name_ok(c->policy))
        return err_set(err, ERR_INVALID, "command: \"policy\" is not a valid policy name");
    if (!hash_from_hex(c->digest, hash))
        return err_set(err, ERR_INVALID, "command: \"digest\" is not a valid digest");
    return read_source(command, c, err);
}

int library_read(const struct trust_command *t, struct library_command *ret, struct err *err)
{
    struct library_command c = {.roles = t->roles, .expires_at = t->expires_at};
    memcpy(c.person, t->person, sizeof c.person);
    memcpy(c.key, t->key, sizeof c.key);
    int verb = command_validate(t, FAMILY_LIBRARY, c.reason, err);
    if (verb < 0)
        return verb;
    c.verb = (enum library_verb)verb;
    int rc = 0;
    if (c.verb == LIBRARY_SWITCH)
        rc = read_switch(t->command, &c, err);
    else if (c.verb != LIBRARY_PAUSE && c.verb != LIBRARY_RESUME)
        rc = read_version(t->command, &c, err);
    if (rc < 0)
        return rc;
    *ret = c;
    return 0;
}

void library_command_done(struct library_command *c)
{
    free(TAKE_PTR(c->source));
}

/* ---- what is held ---- */

/* Returns v, which may be NULL. Only set_version() may free the version afterwards. */
static Skein__PolicyVersion *share_source(Skein__PolicyVersion *v)
{
    if (v != NULL)
        v->source.data = shipped_source_share(v->source.data, v->source.len);
    return v;
}

static void set_version(Skein__PolicyVersion **place_of, Skein__PolicyVersion *v)
{
    if (*place_of != NULL) {
        shipped_source_free(TAKE_PTR((*place_of)->source.data));
        skein__policy_version__free_unpacked(*place_of, NULL);
    }
    *place_of = v;
}

/* Replaces the stored vote *place_of with a copy of the given vote, which may be NULL. */
static void set_vote(Skein__Vote **place_of, const Skein__Vote *v)
{
    skein__vote__free_unpacked(*place_of, NULL);
    *place_of = v != NULL ? (Skein__Vote *)codec_copy(&v->base) : NULL;
}

struct library *library_new(void)
{
    return xcalloc(1, sizeof(struct library));
}

void library_free(struct library *l)
{
    if (l == NULL)
        return;
    for (size_t i = 0; i < l->n; i++) {
        set_version(&l->items[i]->active, NULL);
        set_version(&l->items[i]->previous, NULL);
        set_version(&l->items[i]->shadow, NULL);
        set_version(&l->items[i]->retired, NULL);
        skein__policy_record__free_unpacked(l->items[i], NULL);
    }
    set_vote(&l->pause, NULL);
    free(l->items);
    free(l);
}

size_t library_records(const struct library *l, Skein__PolicyRecord *const **ret)
{
    *ret = l->items;
    return l->n;
}

unsigned library_generation(const struct library *l)
{
    return l->generation;
}

static Skein__PolicyRecord *find(const struct library *l, const char *name)
{
    return FIND_POINTER_BY_TEXT(l->items, l->n, name, name);
}

const Skein__PolicyRecord *library_find(const struct library *l, const char *name)
{
    return find(l, name);
}

const Skein__Vote *library_get_policy_pause_command(const struct library *l)
{
    return l->pause;
}

bool library_is_on(const struct library *library, const char *name)
{
    const Skein__PolicyRecord *r = library_find(library, name);
    return r != NULL && r->active != NULL && r->switched_to == NULL;
}

bool library_policy_is_switched_to(const Skein__PolicyRecord *r, const char *to)
{
    return r != NULL && r->switched_to != NULL && strcmp(r->switched_to, to) == 0;
}

int library_check_policy_may_run_plan(const struct library *l, const char *policy,
                                      const char *class, struct err *err)
{
    const Skein__PolicyRecord *r = find(l, policy);
    if (r != NULL && r->switched_to != NULL)
        return err_set(err, ERR_CANCELLED, "policy %s was switched to %s by %s", policy,
                       r->switched_to, r->switched->person);
    if (l->pause != NULL && policy[0] != '\0' && strcmp(class, "drain") != 0)
        return err_set(err, ERR_CANCELLED, "the policies were paused by %s", l->pause->person);
    return 0;
}

static size_t version_size(const Skein__PolicyVersion *v)
{
    return v != NULL ? v->source.len : 0;
}

size_t library_bytes(const struct library *l)
{
    size_t bytes = 0;
    for (size_t i = 0; i < l->n; i++)
        bytes += version_size(l->items[i]->active) + version_size(l->items[i]->previous) +
                 version_size(l->items[i]->shadow);
    return bytes;
}

static int check_room(const struct library *l, bool is_new, size_t more, struct err *err)
{
    size_t bytes = library_bytes(l) + more;
    if (is_new && l->n >= LIBRARY_POLICIES_MAX)
        return err_set(err, ERR_LIMIT, "the cluster already stores %d policies, which is the limit",
                       LIBRARY_POLICIES_MAX);
    if (bytes > LIBRARY_BYTES_MAX)
        return err_set(err, ERR_LIMIT,
                       "the stored policies would take %zu KiB, but the limit is %u KiB",
                       bytes >> 10, LIBRARY_BYTES_MAX >> 10);
    return 0;
}

/* Drops retired versions to stay within the size limit. Refusing the command is not an option,
 * because older voters keep no retired versions and would accept it. */
static void drop_retired_beyond_limit(struct library *l)
{
    size_t bytes = library_bytes(l);
    for (size_t i = 0; i < l->n; i++) {
        if (bytes + version_size(l->items[i]->retired) > LIBRARY_BYTES_MAX)
            set_version(&l->items[i]->retired, NULL);
        bytes += version_size(l->items[i]->retired);
    }
}

static Skein__PolicyRecord *need(struct library *l, const char *name)
{
    Skein__PolicyRecord *r = find(l, name);
    if (r != NULL)
        return r;
    size_t at = LOWER_BOUND(i, l->n, strcmp(l->items[i]->name, name) < 0);
    r = codec_new_message(&skein__policy_record__descriptor);
    r->name = xstrdup(name);
    return *ARRAY_INSERT(l->items, l->n, l->cap, at, r);
}

static Skein__PolicyVersion *version_new(const char *digest, const void *source, size_t len,
                                         msec at)
{
    Skein__PolicyVersion v = SKEIN__POLICY_VERSION__INIT;
    v.digest = (char *)digest;
    CODEC_SET(&v, source, (ProtobufCBinaryData){.len = len, .data = (uint8_t *)(uintptr_t)source});
    CODEC_SET(&v, since_ms, (uint64_t)at);
    return share_source((Skein__PolicyVersion *)codec_copy(&v.base));
}

/* Takes a new place by this command. */
static void sign_version(Skein__PolicyVersion *v, const Skein__Vote *vote)
{
    v->since_ms = vote->at_ms;
    set_vote(&v->vote, vote);
}

static bool is_version(const Skein__PolicyVersion *v, const char *digest)
{
    return v != NULL && strcmp(v->digest, digest) == 0;
}

int library_put(struct library *l, const Skein__PolicyPut *put, msec at, struct err *err)
{
    char digest[HASH_HEX_SIZE];
    if (put->name == NULL || !name_ok(put->name) || !put->has_source)
        return err_set(err, ERR_INVALID, "policy: a field is missing");
    if (find(l, put->name) != NULL)
        return err_set(err, ERR_EXISTS, "policy %s already exists", put->name);
    if (check_source(put->name, put->source.len, err) < 0 ||
        check_room(l, true, put->source.len, err) < 0)
        return -(int)err->code;
    library_digest((const char *)put->source.data, put->source.len, digest);
    need(l, put->name)->active = version_new(digest, put->source.data, put->source.len, at);
    drop_retired_beyond_limit(l);
    l->generation++;
    return 0;
}

int library_record_hooks(struct library *l, const Skein__PolicyHooks *record, struct err *err)
{
    if (record->name == NULL || record->digest == NULL || record->n_hooks == 0)
        return err_set(err, ERR_INVALID, "policy hooks: a field is missing");
    Skein__PolicyRecord *r = find(l, record->name);
    Skein__PolicyVersion *v = NULL;
    if (r != NULL)
        v = is_version(r->active, record->digest) ? r->active : r->previous;
    if (!is_version(v, record->digest))
        return err_set(err, ERR_STALE, "policy %s: version %.12s is no longer stored", record->name,
                       record->digest);
    texts_free(TAKE_PTR(v->hooks), v->n_hooks);
    v->n_hooks = 0;
    for (size_t i = 0; i < record->n_hooks; i++)
        ARRAY_PUSH(v->hooks, v->n_hooks, xstrdup(record->hooks[i]));
    CODEC_SET(v, guards, record->guards);
    l->generation++;
    return 0;
}

int library_record_memory(struct library *l, const Skein__PolicyMemory *record, struct err *err)
{
    if (record->name == NULL || record->digest == NULL)
        return err_set(err, ERR_INVALID, "policy memory: a field is missing");
    if (strlen(or_empty(record->memory)) > POLICY_MEMORY_MAX)
        return err_set(err, ERR_LIMIT, "policy %s: its memory is too large", record->name);
    Skein__PolicyRecord *r = find(l, record->name);
    if (!library_is_on(l, record->name) || !is_version(r->active, record->digest))
        return err_set(err, ERR_STALE, "policy %s: version %.12s is no longer active", record->name,
                       record->digest);
    replace_copy(&r->active->memory, record->memory);
    return 0;
}

/* A version that does not run misses events, so its memory would be wrong when it runs again. */
static void forget_memory(Skein__PolicyVersion *v)
{
    if (v != NULL)
        free(TAKE_PTR(v->memory));
}

struct policy_traits library_get_traits(const Skein__PolicyVersion *v)
{
    if (v->n_hooks == 0)
        return policy_traits_from_source((const char *)v->source.data, v->source.len);
    return policy_traits_from_hooks(v->hooks, v->n_hooks, v->guards);
}

static int apply_shadow(struct library *l, const struct library_command *c, const Skein__Vote *vote,
                        struct err *err)
{
    const Skein__PolicyRecord *r = find(l, c->policy);
    if (r != NULL && is_version(r->active, c->digest))
        return err_set(err, ERR_EXISTS, "policy %s: this version is active already", c->policy);
    if (r != NULL && is_version(r->shadow, c->digest))
        return err_set(err, ERR_EXISTS, "policy %s: this version already runs in shadow mode",
                       c->policy);
    if (check_room(l, r == NULL, c->source_len, err) < 0)
        return -(int)err->code;
    Skein__PolicyVersion *v = version_new(c->digest, c->source, c->source_len, (msec)vote->at_ms);
    sign_version(v, vote);
    set_version(&need(l, c->policy)->shadow, v);
    return 0;
}

/* The version of this digest that is held, out of its place; NULL: none. */
static Skein__PolicyVersion *take_held(Skein__PolicyRecord *r, const char *digest)
{
    Skein__PolicyVersion **places[] = {&r->shadow, &r->previous};
    for (size_t i = 0; i < ARRAY_SIZE(places); i++)
        if (is_version(*places[i], digest))
            return TAKE_PTR(*places[i]);
    return NULL;
}

static int apply_promote(struct library *l, const struct library_command *c,
                         const Skein__Vote *vote, struct err *err)
{
    Skein__PolicyRecord *r = find(l, c->policy);
    if (r != NULL && is_version(r->active, c->digest))
        return err_set(err, ERR_EXISTS, "policy %s: this version is active already", c->policy);
    Skein__PolicyVersion *v = r != NULL ? take_held(r, c->digest) : NULL;
    if (v == NULL && c->source == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "policy %s: version %.12s is not stored; try: skein policy shadow FILE",
                       c->policy, c->digest);
    if (v == NULL) {
        if (check_room(l, r == NULL, c->source_len, err) < 0)
            return -(int)err->code;
        v = version_new(c->digest, c->source, c->source_len, (msec)vote->at_ms);
        r = need(l, c->policy);
    }
    sign_version(v, vote);
    forget_memory(r->active);
    if (r->active != NULL)
        set_version(&r->previous, TAKE_PTR(r->active));
    r->active = v;
    set_version(&r->retired, NULL);
    return 0;
}

static int apply_revert(struct library *l, const struct library_command *c, const Skein__Vote *vote,
                        struct err *err)
{
    Skein__PolicyRecord *r = find(l, c->policy);
    if (r == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no policy %s; try: skein policy list",
                       c->policy);
    const char *stage = c->drop_shadow ? "in shadow" : "active";
    if (!is_version(c->drop_shadow ? r->shadow : r->active, c->digest))
        return err_set(err, ERR_STALE, "policy %s: version %.12s is not %s", c->policy, c->digest,
                       stage);
    if (c->drop_shadow) {
        set_version(&r->shadow, NULL);
        return 0;
    }
    forget_memory(r->active);
    if (r->previous == NULL)
        set_version(&r->retired, TAKE_PTR(r->active));
    set_version(&r->active, TAKE_PTR(r->previous));
    if (r->active != NULL)
        sign_version(r->active, vote);
    return 0;
}

static bool switches_to_shadow(const struct library_command *c)
{
    return strcmp(c->to, "shadow") == 0;
}

/* Returns true if the switch names a version that is not in its place yet. */
static bool changes_version(const Skein__PolicyRecord *r, const struct library_command *c)
{
    if (c->digest[0] == '\0')
        return false;
    if (r == NULL)
        return true;
    if (switches_to_shadow(c) && is_version(r->shadow, c->digest))
        return false;
    return !is_version(r->active, c->digest);
}

int library_check_switch(const struct library *l, const struct library_command *c, struct err *err)
{
    const Skein__PolicyRecord *r = find(l, c->policy);
    if (r == NULL && c->digest[0] == '\0')
        return err_set(err, ERR_NOT_FOUND, "there is no policy %s; try: skein policy list",
                       c->policy);
    if (!changes_version(r, c))
        return 0;
    if (!name_ok(c->policy))
        return err_set(err, ERR_INVALID, "command: \"policy\" is not a valid policy name");
    bool is_held =
        r != NULL && (is_version(r->shadow, c->digest) || is_version(r->previous, c->digest));
    if (is_held && !switches_to_shadow(c))
        return 0;
    if (c->source == NULL)
        return err_set(
            err, ERR_NOT_FOUND,
            "policy %s: version %.12s is not stored; send its \"source\" with the command",
            c->policy, c->digest);
    return check_room(l, r == NULL, c->source_len, err);
}

/* Puts the version that a switch names into its place. library_check_switch() has accepted it. */
static void place_version(struct library *l, const struct library_command *c,
                          const Skein__Vote *vote)
{
    struct err err;
    if (switches_to_shadow(c)) {
        REQUIRE(apply_shadow(l, c, vote, &err) == 0);
        return;
    }
    const Skein__PolicyRecord *r = find(l, c->policy);
    bool ran_in_shadow =
        r != NULL && (r->active == NULL || library_policy_is_switched_to(r, "shadow"));
    REQUIRE(apply_promote(l, c, vote, &err) == 0);
    /* The new version succeeds the one that ran last, whose parameters must not return. */
    if (ran_in_shadow)
        set_version(&find(l, c->policy)->shadow, NULL);
}

static int apply_switch(struct library *l, const struct library_command *c, const Skein__Vote *vote,
                        struct err *err)
{
    bool on = strcmp(c->to, "on") == 0 || strcmp(c->to, "manual") == 0;
    if (library_check_switch(l, c, err) < 0)
        return -(int)err->code;
    if (changes_version(find(l, c->policy), c))
        place_version(l, c, vote);
    Skein__PolicyRecord *r = find(l, c->policy);
    if (!on)
        forget_memory(r->active);
    free(r->switched_to);
    r->switched_to = on ? NULL : xstrdup(c->to);
    set_vote(&r->switched, on ? NULL : vote);
    return 0;
}

void library_set_last_order(struct library *l, const char *policy,
                            const ProtobufCBinaryData *command)
{
    Skein__PolicyRecord *r = find(l, policy);
    if (r == NULL)
        return;
    free(r->last_order.data);
    r->last_order = (ProtobufCBinaryData){0};
    r->has_last_order = command != NULL;
    if (command != NULL)
        r->last_order = (ProtobufCBinaryData){command->len, xmemdup(command->data, command->len)};
}

static int apply_pause(struct library *l, const struct library_command *c _unused_,
                       const Skein__Vote *vote, struct err *err)
{
    if (l->pause != NULL)
        return err_set(err, ERR_EXISTS, "the policies are already paused by %s", l->pause->person);
    set_vote(&l->pause, vote);
    return 0;
}

/* Resumes the policies. Only the user who paused them, or an admin, may do so. */
static int apply_resume(struct library *l, const struct library_command *c,
                        const Skein__Vote *vote _unused_, struct err *err)
{
    if (l->pause == NULL)
        return err_set(err, ERR_CONFLICT, "the policies are not paused");
    /* Admin only: `skein policy resume` after another user's pause */
    if ((c->roles & TRUST_ADMIN) == 0 && strcmp(c->person, l->pause->person) != 0)
        return err_set(err, ERR_DENIED,
                       "the policies were paused by %s; only that user or an admin can resume them",
                       l->pause->person);
    set_vote(&l->pause, NULL);
    return 0;
}

int library_apply(struct library *l, const struct library_command *c,
                  const ProtobufCBinaryData *envelope, msec at, struct err *err)
{
    static int (*const apply[])(struct library *, const struct library_command *,
                                const Skein__Vote *, struct err *) = {
        [LIBRARY_SHADOW] = apply_shadow, [LIBRARY_PROMOTE] = apply_promote,
        [LIBRARY_REVERT] = apply_revert, [LIBRARY_SWITCH] = apply_switch,
        [LIBRARY_PAUSE] = apply_pause,   [LIBRARY_RESUME] = apply_resume,
    };

    REQUIRE((size_t)c->verb < ARRAY_SIZE(apply));
    const Skein__Vote vote = command_vote(command_get_verb_table(FAMILY_LIBRARY)[c->verb].type,
                                          COMMAND_BY(c), envelope, at);
    int rc = apply[c->verb](l, c, &vote, err);
    drop_retired_beyond_limit(l);
    l->generation += rc == 0;
    return rc;
}

/* ---- the image ---- */

void library_image(const struct library *l, Skein__StateImage *image)
{
    set_vote(&image->policies_paused, l->pause);
    image->policies = messages_copy(l->items, l->n, &image->n_policies);
}

static bool vote_is_whole(const Skein__Vote *v)
{
    return v == NULL || (v->person != NULL && v->reason != NULL);
}

static bool version_is_whole(const Skein__PolicyVersion *v)
{
    char digest[HASH_HEX_SIZE];
    if (v == NULL)
        return true;
    if (v->digest == NULL || !v->has_source || !v->has_since_ms || !vote_is_whole(v->vote))
        return false;
    library_digest((const char *)v->source.data, v->source.len, digest);
    return strcmp(digest, v->digest) == 0;
}

int library_restore(struct library *l, const Skein__StateImage *image, struct err *err)
{
    REQUIRE(l->n == 0);
    if (!vote_is_whole(image->policies_paused))
        return err_set(err, ERR_INVALID, "the stored pause of the policies is invalid");
    set_vote(&l->pause, image->policies_paused);
    for (size_t i = 0; i < image->n_policies; i++) {
        const Skein__PolicyRecord *r = image->policies[i];
        if (r->name == NULL || !name_ok(r->name) || !version_is_whole(r->active) ||
            !version_is_whole(r->previous) || !version_is_whole(r->shadow) ||
            !version_is_whole(r->retired) || !vote_is_whole(r->switched) ||
            (r->switched == NULL) != (r->switched_to == NULL) ||
            (l->n > 0 && strcmp(l->items[l->n - 1]->name, r->name) >= 0))
            return err_set(err, ERR_INVALID, "policies[%zu]", i);
        Skein__PolicyRecord *copy = *ARRAY_APPEND(l->items, l->n, l->cap, CODEC_COPY(r));
        share_source(copy->active);
        share_source(copy->previous);
        share_source(copy->shadow);
        share_source(copy->retired);
    }
    /* An entry adds at most one, so this exceeds the generation of the library that is replaced. */
    l->generation = (unsigned)image->index + 1;
    return 0;
}
