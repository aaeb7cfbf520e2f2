#include "agent/core/managers/member.h"

#include "agent/core/managers/part.h"
#include "proto/codec.h"

#define ASK_SOON 1000    /* ms between questions while something is under way */
#define SOON_FOR 30000   /* ... which a VM that waits is taken to be for so long */
#define SILENT_FOR 20000 /* without an answer, beyond the time between questions: that is told */

struct member {
    size_t next;      /* which of the holders is asked */
    uint64_t request; /* 0: none is open */
    msec asked_mono, ask_mono, began_mono;
    msec heard_mono;  /* an answer, whatever it said */
    msec waits_since; /* a VM here waits for the manager; 0: none does */
    const char *holder;
    Skein__ManagerFacts *facts; /* owned; NULL: none yet */
    char *problem;              /* owned; NULL: none */
    bool stale;
    bool closed; /* by people's order, as the holder was told last */
};

struct member *member_new(const struct node_conf *conf)
{
    struct member *m = xcalloc(1, sizeof *m);
    m->holder = "";
    for (size_t i = 0; i < conf->manager.n_holders; i++)
        if (strcmp(conf->manager.holders[i], conf->host) == 0)
            m->next = i;
    return m;
}

void member_free(struct member *m)
{
    if (m == NULL)
        return;
    skein__manager_facts__free_unpacked(m->facts, NULL);
    free(m->problem);
    free(m);
}

static const char *asked_host(const struct member *m, const struct step *s)
{
    return s->conf->manager.holders[m->next % s->conf->manager.n_holders];
}

/* "draining, ordered by anna: new disks"; "" where it is open. */
static void closed_why(const struct admin *orders, const char *host, struct err *ret)
{
    const Skein__HostAdmin *order = admin_host(orders, host);
    *ret = (struct err){0};
    if (order == NULL || order->state == SKEIN__HOST_STATE__HOST_UP)
        return;
    const char *person = order->vote != NULL ? order->vote->person : NULL;
    const char *reason = order->vote != NULL ? order->vote->reason : NULL;
    bool why = is_nonempty(reason);
    err_set(ret, ERR_UNKNOWN, "%s%s%.64s%s%.120s", admin_state_name(order->state),
            person != NULL ? ", ordered by " : "", or_empty(person), why ? ": " : "",
            why ? reason : "");
}

void member_tick(struct member *m, struct step *s, const struct member_host *host)
{
    const struct admin *orders = host->orders;
    struct err why = {0};
    if (m->began_mono == 0)
        m->began_mono = m->heard_mono = MAX(s->now.mono, (msec)1);
    if (orders != NULL)
        closed_why(orders, s->conf->host, &why);
    if (host->sleeps)
        err_set(&why, ERR_UNKNOWN, "standby");
    bool closed = orders != NULL ? why.msg[0] != '\0' : m->closed;
    bool soon = host->busy || (m->waits_since != 0 && s->now.mono - m->waits_since < SOON_FOR);
    if (m->request == 0 && closed != m->closed)
        m->ask_mono = s->now.mono;
    else if (m->request == 0 && soon)
        m->ask_mono = MIN(m->ask_mono, m->asked_mono + ASK_SOON);
    if (s->now.mono < m->ask_mono)
        return;
    m->next += m->request != 0; /* that one is silent */
    Skein__ManagerAsk ask = SKEIN__MANAGER_ASK__INIT;
    ask.manager = (char *)s->conf->manager.name;
    ask.close = orders != NULL ? why.msg : NULL;
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_MANAGER;
    request.manager = &ask;
    m->request = effect_request(s, OWNER_MANAGER, asked_host(m, s), &request);
    m->closed = closed;
    m->asked_mono = s->now.mono;
    m->ask_mono = s->now.mono + s->conf->request_timeout;
}

msec member_deadline(const struct member *m)
{
    return m->ask_mono;
}

/* True: it is another one. */
static bool take_problem(struct member *m, struct step *s, const char *problem)
{
    if (strcmp(or_empty(m->problem), or_empty(problem)) == 0)
        return false;
    if (problem == NULL)
        effect_notice(s, "%s is responding again", s->conf->manager.name);
    else if (m->problem == NULL)
        effect_notice(s, "%s", problem);
    replace_copy(&m->problem, problem);
    return true;
}

static bool take_facts(struct member *m, struct step *s, const Skein__ManagerFacts *facts)
{
    if (facts == NULL || (m->facts != NULL && codec_equal(&m->facts->base, &facts->base)))
        return false;
    skein__manager_facts__free_unpacked(m->facts, NULL);
    m->facts = CODEC_COPY(facts);
    struct hv_job job = {.kind = HV_TELL, .facts = CODEC_COPY(facts)};
    effect_job(s, OWNER_MANAGER, &job);
    return true;
}

bool member_reply(struct member *m, struct step *s, const char *from, const Skein__Reply *reply)
{
    if (m->request == 0 || reply->id != m->request || strcmp(from, asked_host(m, s)) != 0)
        return false;
    const Skein__ManagerSaid *said =
        reply->kind_case == SKEIN__REPLY__KIND_MANAGER ? reply->manager : NULL;
    bool stale = said == NULL || said->stale || said->facts == NULL;
    bool soon = stale && m->problem == NULL; /* it is starting, or another holder may know more */
    m->request = 0;
    m->ask_mono = m->asked_mono + (soon ? ASK_SOON : MAX(s->conf->manager.every / 2, ASK_SOON));
    m->heard_mono = s->now.mono;
    if (said != NULL)
        m->holder = asked_host(m, s);
    m->next += stale;
    bool news = m->stale != stale;
    m->stale = stale;
    news |= take_problem(m, s, said != NULL ? said->message : reply->message);
    /* What a holder had before it lost the manager may be older than what this host has. */
    return take_facts(m, s, said != NULL && (!stale || m->facts == NULL) ? said->facts : NULL) ||
           news;
}

static char *nobody_answers(const struct node_manager *conf)
{
    struct buf text = {0};
    buf_addf(&text, "no host with the credentials for %s is responding:", conf->name);
    for (size_t i = 0; i < conf->n_holders; i++)
        buf_addf(&text, " %s", conf->holders[i]);
    return buf_take(&text);
}

static bool holders_are_silent(const struct member *m, const struct node_manager *conf, msec mono)
{
    return m->began_mono != 0 && mono - m->heard_mono > conf->every / 2 + SILENT_FOR;
}

char *member_problem(const struct member *m, const struct node_manager *conf, msec mono)
{
    if (holders_are_silent(m, conf, mono))
        return nobody_answers(conf);
    return copy_or_null(m->problem);
}

void member_lay_over(struct member *m, const struct step *s, Skein__HostDetail *detail)
{
    const struct node_manager *conf = &s->conf->manager;
    _cleanup_(freep) char *problem = member_problem(m, conf, s->now.mono);
    bool stale = holders_are_silent(m, conf, s->now.mono) || m->stale;
    const struct part part = {m->facts, problem, stale};
    if (!part_lay_over(s->conf, &part, detail))
        m->waits_since = 0;
    else if (m->waits_since == 0)
        m->waits_since = MAX(s->now.mono, (msec)1);
}

const char *member_holder(const struct member *m)
{
    return m->holder;
}
