/* state/roots.c - the roots, revocations and roster by which the voters judge what people signed:
 * agreed on, so that all of them judge alike, whatever stands in each one's files. Agents that act
 * judge by their own, which follow these only where their own admins signed (trust.h). */
#include "agent/core/state/state_priv.h"
#include "proto/canon.h"

static char *copy_as_text(const ProtobufCBinaryData *bytes)
{
    char *text = xcalloc(bytes->len + 1, 1);
    if (bytes->len > 0)
        memcpy(text, bytes->data, bytes->len);
    return text;
}

int state_verify_and_replace_root_cas(struct state *st, const Skein__Roots *roots, msec at,
                                      struct err *err)
{
    const struct trust *trust = st->conf->trust;
    if (trust->follow == NULL)
        return err_set(err, ERR_UNSUPPORTED, "this agent does not replicate root CAs");
    if (!roots->has_machines || !roots->has_people || !roots->has_crl || !roots->has_roster)
        return err_set(err, ERR_INVALID, "root CA update: a field is missing");
    _cleanup_(freep) char *machines = copy_as_text(&roots->machines),
                          *people = copy_as_text(&roots->people);
    _cleanup_(freep) char *crl = copy_as_text(&roots->crl), *roster = copy_as_text(&roots->roster);
    struct trust_roots texts = {
        .machines = machines, .people = people, .crl = crl, .roster = roster};
    struct trust *next;
    int rc = trust->follow(trust->arg, &texts, st->agreed, at, &next, err);
    if (rc < 0)
        return rc;
    state_drop_roots(st);
    st->agreed = next;
    return 0;
}

void state_drop_roots(struct state *st)
{
    if (st->agreed != NULL)
        st->conf->trust->drop(st->agreed);
    st->agreed = NULL;
}

/* Rules that ask for less may be content with what people have said already. */
static void open_waiting(struct state *st)
{
    struct err closed;
    for (size_t i = 0; i < st->n_plans; i++)
        if (plan_state_waits(st->plans[i]->state) &&
            state_judge(st, st->plans[i], st->last.at, &closed) == 0)
            state_set(st, st->plans[i], SKEIN__PLAN_STATE__PLAN_APPROVED,
                      "the gate rules have changed, and ask for no more than was said");
}

/* Records which users have changed since the roster `before`, and who has signed the new roster. */
static void add_to_history(struct state *st, const json_t *before)
{
    _cleanup_json_ json_t *after = json_loads(state_roots(st)->roster, 0, NULL);
    _cleanup_(buf_done) struct buf text = {0};
    const json_t *old = json_at(before, "body.people"), *new = json_at(after, "body.people");
    JSON_EACH (user, new) {
        const json_t *was = json_find_object_by_string(old, "name", text_of(user, "name"));
        if (!json_equal(was, user))
            buf_addf(&text, "user %s %s; ", text_of(user, "name"),
                     was != NULL ? "changed" : "added");
    }
    JSON_EACH (user, old)
        if (json_find_object_by_string(new, "name", text_of(user, "name")) == NULL)
            buf_addf(&text, "user %s removed; ", text_of(user, "name"));
    buf_adds(&text, st->last.about);
    struct trust_signer signer = {0};
    if (st->agreed->signer != NULL && !json_equal(before, after))
        st->agreed->signer(st->agreed, &signer);
    timeline_add_trust_change(st, signer.person, text.data);
}

int state_apply_roots(struct state *st, const Skein__Roots *roots, struct err *err)
{
    bool is_first = st->agreed == NULL;
    uint64_t held = is_first ? 0 : state_roots(st)->digest;
    if (roots->has_replaces && roots->replaces != held)
        return err_set(err, ERR_CONFLICT,
                       "another roster or revocation list was published at the same time; repeat "
                       "the change");
    _cleanup_json_ json_t *before = is_first ? NULL : json_loads(state_roots(st)->roster, 0, NULL);
    int rc = state_verify_and_replace_root_cas(st, roots, st->last.at, err);
    if (rc < 0)
        return rc;
    if (is_first && roots->state_lost)
        state_set_state_loss_time(st, st->last.at);
    if (roots->has_replaces)
        state_end_invalid_signatures(st);
    if (roots->judge)
        open_waiting(st);
    st->last.kind = STATE_ROOTS;
    const struct trust_roots *now = st->agreed->roots(st->agreed);
    snprintf(st->last.about, sizeof st->last.about, "roster version %llu, revocations %llu",
             (unsigned long long)now->roster_version, (unsigned long long)now->revocations);
    if (!is_first)
        add_to_history(st, before);
    return 0;
}

const struct trust_roots *state_roots(const struct state *st)
{
    return st->agreed != NULL ? st->agreed->roots(st->agreed) : NULL;
}

int state_check_roots(const struct state *st, struct trust_roots *roots, const json_t *ancestors,
                      msec wall, struct err *err)
{
    const struct trust *own = st->conf->trust;
    struct trust *next;
    if (st->agreed != NULL && own->check_successor != NULL &&
        own->check_successor(own, st->agreed, roots, ancestors, err) < 0)
        return -(int)err->code;
    if (own->follow(own->arg, roots, st->agreed, wall, &next, err) < 0)
        return -(int)err->code;
    const struct trust_roots *checked = next->roots(next);
    roots->roster_version = checked->roster_version;
    roots->revocations = checked->revocations;
    own->drop(next);
    return 0;
}

int state_trust(const struct state *st, const struct trust **ret, struct err *err)
{
    *ret = st->agreed != NULL ? st->agreed : st->conf->trust;
    if (st->agreed == NULL && st->conf->trust->follow != NULL)
        return err_set(err, ERR_UNAVAILABLE, "the voters have not agreed on a roster yet");
    return 0;
}

/* ---- images ---- */

static ProtobufCBinaryData bytes_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

Skein__Roots *state_roots_message(const struct trust_roots *roots)
{
    Skein__Roots m = SKEIN__ROOTS__INIT;
    CODEC_SET(&m, machines, bytes_of(roots->machines));
    CODEC_SET(&m, people, bytes_of(roots->people));
    CODEC_SET(&m, crl, bytes_of(roots->crl));
    CODEC_SET(&m, roster, bytes_of(roots->roster));
    return (Skein__Roots *)codec_copy(&m.base);
}
