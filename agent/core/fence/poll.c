/* poll.c - a fencer asks every voter about one case, again and again, and counts the answers. */
#include "agent/core/fence/fence_priv.h"

#define HURRIED_MS 40 /* less than a tick */

void fence_poll_init(struct fence_poll *p, const Skein__FenceCase *about)
{
    *p = (struct fence_poll){.about = CODEC_COPY(about)};
}

void fence_poll_done(struct fence_poll *p)
{
    for (size_t i = 0; i < p->n; i++)
        skein__fence_answer__free_unpacked(p->votes[i].answer, NULL);
    free(p->votes);
    skein__fence_case__free_unpacked(p->about, NULL);
}

static bool has_vote(const struct fence_poll *p, const struct step *s, const char *host)
{
    return step_votes(s->conf, host) && strcmp(host, p->about->host) != 0;
}

void fence_poll_tick(struct fence_poll *p, struct step *s)
{
    Skein__FenceAsk ask = SKEIN__FENCE_ASK__INIT;
    if (s->now.mono < p->ask_at)
        return;
    p->asked_at = s->now.mono;
    p->ask_at = s->now.mono + FENCE_ASK_EVERY_MS;
    ask.about = p->about;
    CODEC_SET(&ask, asked_at, (uint64_t)s->now.mono);
    for (size_t i = 0; i < s->conf->n_voters; i++)
        if (has_vote(p, s, s->conf->voters[i]))
            FENCE_SEND(s, s->conf->voters[i], ASK, ask, &ask);
}

void fence_poll_hurry(struct fence_poll *p)
{
    p->ask_at = MIN(p->ask_at, p->asked_at + HURRIED_MS);
}

void fence_poll_answer(struct fence_poll *p, const struct step *s, const char *from,
                       const Skein__FenceAnswer *answer)
{
    if (!has_vote(p, s, from) || answer->asked_at > (uint64_t)s->now.mono)
        return;
    size_t i = FIND_INDEX_BY_TEXT(p->votes, p->n, voter, from);
    if (i == p->n) {
        ARRAY_APPEND(p->votes, p->n, p->cap, (struct fence_vote){0});
        snprintf(p->votes[i].voter, sizeof p->votes[i].voter, "%s", from);
    } else if (answer->asked_at < p->votes[i].answer->asked_at) {
        return;
    }
    skein__fence_answer__free_unpacked(p->votes[i].answer, NULL);
    p->votes[i].answer = CODEC_COPY(answer);
}

static bool counts(const struct fence_poll *p, const struct step *s, const struct fence_vote *vote)
{
    return has_vote(p, s, vote->voter) &&
           s->now.mono - (msec)vote->answer->asked_at <= FENCE_FRESH_MS;
}

bool fence_poll_majority(const struct fence_poll *p, const struct step *s, fence_test *test,
                         const void *arg)
{
    size_t n = 0;
    for (size_t i = 0; i < p->n; i++)
        n += counts(p, s, &p->votes[i]) && test(p->votes[i].answer, arg);
    return n > s->conf->n_voters / 2;
}

const struct fence_vote *fence_poll_find(const struct fence_poll *p, const struct step *s,
                                         fence_test *test, const void *arg)
{
    for (size_t i = 0; i < p->n; i++)
        if (counts(p, s, &p->votes[i]) && test(p->votes[i].answer, arg))
            return &p->votes[i];
    return NULL;
}

bool fence_is_open(const Skein__FenceAnswer *answer, const void *arg _unused_)
{
    return answer->open;
}

bool fence_is_verified(const Skein__FenceAnswer *answer, const void *arg)
{
    return texts_contain_n(answer->verified, answer->n_verified, arg);
}
