#include "agent/core/term/probes.h"

#include <stdio.h>

#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/codec.h"

#define REPEAT_MS 1000 /* a question or its answer may be lost */
#define OVERDUE_MS (2 * REPEAT_MS)

struct probe {
    char host[HV_NAME_MAX];
    uint64_t token;  /* of the last question */
    msec asked_at;   /* mono */
    msec alive_at;   /* mono: when the last answered question was asked; 0: never */
    msec open_since; /* mono: the first of the unanswered questions since then; 0: there is none */
};

void probes_done(struct probes *probes)
{
    free(probes->items);
    *probes = (struct probes){0};
}

struct probe_round probes_continue_round(struct probes *probes, struct step *s, msec *since)
{
    if (*since == 0 || s->now.mono - *since > PROBE_TIMEOUT_MS)
        *since = s->now.mono;
    return (struct probe_round){probes, s, *since};
}

/* Every agent answers this request from memory, whatever its version or its hypervisor's state. */
static void ask(struct probe *probe, struct step *s)
{
    Skein__VotersAsk question = SKEIN__VOTERS_ASK__INIT;
    Skein__Request request = SKEIN__REQUEST__INIT;
    CODEC_SET(&question, known, s->conf->group.number);
    request.kind_case = SKEIN__REQUEST__KIND_VOTERS;
    request.voters = &question;
    probe->token = effect_request(s, OWNER_LEADER, probe->host, &request);
    /* A question that the leader has stopped repeating says nothing about the present. */
    if (probe->open_since == 0 || s->now.mono - probe->asked_at > PROBE_TIMEOUT_MS)
        probe->open_since = s->now.mono;
    probe->asked_at = s->now.mono;
}

bool probes_confirm(const struct probe_round *round, const char *host)
{
    struct probes *probes = round->probes;
    if (text_is(host, round->s->conf->host))
        return true;
    struct probe *probe = FIND_BY_TEXT(probes->items, probes->n, host, host);
    if (probe == NULL) {
        struct probe first = {0};
        snprintf(first.host, sizeof first.host, "%s", host);
        ARRAY_APPEND(probes->items, probes->n, probes->cap, first);
        probe = &probes->items[probes->n - 1];
    }
    if (probe->alive_at != 0 && probe->alive_at >= round->since)
        return true;
    if (probe->asked_at < round->since || round->s->now.mono - probe->asked_at >= REPEAT_MS)
        ask(probe, round->s);
    return false;
}

bool probes_is_overdue(const struct probe_round *round, const char *host)
{
    const struct probe *probe = FIND_BY_TEXT(round->probes->items, round->probes->n, host, host);
    if (probe == NULL || probe->open_since == 0)
        return false;
    return round->s->now.mono - probe->open_since >= OVERDUE_MS;
}

bool probes_take_reply(struct probes *probes, const char *from, const Skein__Reply *reply)
{
    struct probe *probe = FIND_BY_TEXT(probes->items, probes->n, host, from);
    if (probe == NULL || probe->token != reply->id)
        return false;
    probe->alive_at = probe->asked_at;
    probe->open_since = 0;
    return true;
}
