#include "agent/core/leader/roots.h"

#include "agent/core/execution/voter_wake.h"
#include "agent/core/planning/sleeping_voter.h"
#include "proto/base/shell.h"
#include "proto/codec.h"

bool leader_get_newer_roots(const struct step *s, const struct state *state,
                            struct trust_roots *ret)
{
    const struct trust *trust = s->conf->trust;
    const struct trust_roots *own = trust->roots(trust), *agreed = state_roots(state);
    if (agreed == NULL) {
        *ret = *own;
        return true;
    }
    *ret = own->roster_version > agreed->roster_version ? *own : *agreed;
    ret->crl = own->revocations > agreed->revocations ? own->crl : agreed->crl;
    return ret->crl != agreed->crl || ret->roster != agreed->roster;
}

/* Returns true if this host holds newer documents that the voters are going to accept. */
static bool has_pending_roots(const struct step *s, const struct state *state)
{
    struct trust_roots newer;
    struct err ignored;
    return leader_get_newer_roots(s, state, &newer) &&
           state_check_roots(state, &newer, NULL, s->now.wall, &ignored) == 0;
}

/* An approval rule for wake-ups also forbids the one that would restore the quorum. */
static int check_voter_can_wake(const struct step *s, const struct view *view,
                                const struct state *state, const struct trust_roots *roots,
                                struct err *err)
{
    const struct trust *own = s->conf->trust;
    const char *sleeper = sleeping_voter_find(s, view, state);
    if (sleeper == NULL || voter_wake_check_allowed(s, state, sleeper, &(struct err){0}) < 0)
        return 0;
    const struct trust *agreed;
    struct trust *next;
    if (state_trust(state, &agreed, err) < 0 ||
        own->follow(own->arg, roots, agreed, s->now.wall, &next, err) < 0)
        return -(int)err->code;
    struct node_conf conf = *s->conf;
    struct step then = *s;
    struct err why;
    conf.trust = next;
    then.conf = &conf;
    int rc = voter_wake_check_allowed(&then, state, sleeper, &why);
    own->drop(next);
    if (rc == 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "voter %s is in standby, and could not restore the quorum, because %s; run %s, "
                   "and publish again",
                   sleeper, why.msg, SHELL("skein host wake --wait %s", sleeper));
}

int leader_check_publication(const struct step *s, const struct view *view,
                             const struct state *state, struct trust_roots *roots,
                             const json_t *ancestors, struct err *err)
{
    const struct trust *own = s->conf->trust;
    if (own->follow == NULL)
        return err_set(err, ERR_UNSUPPORTED, "this agent does not replicate root CAs");
    if (state_roots(state) == NULL)
        return err_set(err, ERR_UNAVAILABLE, "the voters have not agreed on a roster yet");
    if (state_check_roots(state, roots, ancestors, s->now.wall, err) < 0)
        return -(int)err->code;
    if (own->check_successor != NULL && has_pending_roots(s, state) &&
        own->check_successor(own, own, roots, ancestors, err) < 0)
        return -(int)err->code;
    return check_voter_can_wake(s, view, state, roots, err);
}

Skein__Roots *leader_make_roots_entry(const struct state *state, const struct trust_roots *roots)
{
    Skein__Roots *entry = state_roots_message(roots);
    const struct trust_roots *agreed = state_roots(state);
    CODEC_SET(entry, judge, 1);
    if (agreed != NULL)
        CODEC_SET(entry, replaces, agreed->digest);
    return entry;
}
