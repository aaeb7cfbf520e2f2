#include "agent/core/gossip/voter_discovery.h"

#include <string.h>

#include "proto/base/texts.h"
#include "proto/codec.h"

#define ASK_EVERY_MS 1000
#define BEGIN_EVERY_MS 200   /* nobody plans until they have begun */
#define ALONE_MS 3000        /* a single first voter hears first whether the cluster is there */
#define SAY_MAX (512u << 10) /* bytes of groups in an answer: half of what a frame may hold */
#define VAIN_MAX 30          /* questions; a group that nobody can show by then was made up */
#define VOID_MS 3000 /* so late nothing is under way any more that could make a promise true */

/* What a voter of the known group said last. */
struct said {
    uint64_t token;
    bool answered, begins, promised; /* promised: it vouches for a first group already */
    uint64_t store;
};

struct voter_discovery {
    uint64_t newest;                    /* number that somebody knows */
    char teller[GROUP_HOST_MAX + 1];    /* who, over its own link; "": nobody */
    uint64_t teller_token;              /* what it was asked */
    unsigned round;                     /* of questions */
    unsigned vain;                      /* questions since something was learnt */
    struct voter_group known;           /* as EVENT_VOTERS said last; number 0: not yet */
    struct said said[GROUP_VOTERS_MAX]; /* in the order of its voters */
    bool voted, left; /* this host did, and since it does not nobody has said who plans */
    bool complained;  /* of one that cannot begin with this host */
    msec since, void_since, ask_at;
};

struct voter_discovery *voter_discovery_new(void)
{
    return xcalloc(1, sizeof(struct voter_discovery));
}

void voter_discovery_free(struct voter_discovery *e)
{
    free(e);
}

void voter_discovery_heard(struct voter_discovery *e, const char *host, uint64_t number)
{
    if (host != NULL && number > e->known.number && number >= e->newest)
        snprintf(e->teller, sizeof e->teller, "%s", host);
    e->newest = MAX(e->newest, number);
}

/* ---- who came, who went ---- */

static bool has_voter(const struct voter_group *g, const struct group_voter *v)
{
    const struct group_voter *other = group_find(g, v->host);
    return other != NULL && (other->store == v->store || other->store == 0 || v->store == 0);
}

static void audit(struct step *s, const char *event, const struct voter_group *of,
                  const struct voter_group *other, const struct voter_group *now)
{
    for (size_t i = 0; i < of->n; i++)
        if (!has_voter(other, &of->voters[i]))
            effect_audit(s, event, "{s:s, s:I, s:s}", "voter", of->voters[i].host, "group",
                         (json_int_t)now->number, "reason", now->reason);
}

void voter_discovery_changed(struct voter_discovery *e, struct step *s)
{
    const struct voter_group *now = &s->conf->group;
    if (e->known.number != 0 && now->number > e->known.number) {
        audit(s, "voter.removed", &e->known, now, now);
        audit(s, "voter.added", now, &e->known, now);
    }
    e->left = e->voted && !step_votes(s->conf, s->conf->host);
    e->voted = step_votes(s->conf, s->conf->host);
    e->known = *now;
    e->vain = 0;
    e->newest = MAX(e->newest, now->number);
    e->ask_at = s->now.mono;
    memset(e->said, 0, sizeof e->said);
}

/* ---- the first voters ---- */

/* The first group that this host vouches for, if any. */
static bool promised(const struct node_conf *conf, struct voter_group *ret)
{
    voter_history_newest(conf->lineage, ret);
    return conf->begins && ret->voters[0].store != 0;
}

/* One of them has another store by now than this host vouched for. If any had heard all vouchers it
 * would have begun, and said so. */
static void take_back(struct voter_discovery *e, struct step *s)
{
    e->void_since = e->void_since != 0 ? e->void_since : s->now.mono;
    if (s->now.mono - e->void_since < VOID_MS)
        return;
    e->void_since = 0;
    effect_voters(s, NULL);
}

/* All begin, and none has promised to with other stores: what they are to begin with. */
static void propose_first(struct voter_discovery *e, struct step *s)
{
    const struct node_conf *conf = s->conf;
    struct voter_group first = conf->group, before;
    bool is_promised = promised(conf, &before), free = !is_promised, changed = false;
    if (!conf->begins || e->newest > 1) /* the cluster is there, and tells how it began */
        return;
    for (size_t i = 0; i < conf->group.n; i++) {
        const struct said *said = &e->said[i];
        bool self = strcmp(conf->group.voters[i].host, conf->host) == 0;
        if (!self && (!said->answered || !said->begins)) {
            e->void_since = said->answered ? 0 : e->void_since;
            return;
        }
        first.voters[i].store = self ? conf->store : said->store;
        free = free && (self || !said->promised);
        changed = changed || before.voters[i].store != first.voters[i].store;
    }
    if (is_promised && changed)
        take_back(e, s);
    bool alone = first.n == 1 && conf->n_seeds > 0 && s->now.mono < e->since + ALONE_MS;
    if (!free || alone || strcmp(first.voters[0].host, conf->host) != 0)
        return;
    Skein__VoterGroups *lineage = voter_history_new(&first);
    effect_voters(s, lineage);
    voter_history_free(lineage);
}

/* ---- asking ---- */

bool voter_discovery_waits(const struct voter_discovery *e, const struct node_conf *conf)
{
    return conf->group.number != 0 && (conf->begins || e->left || e->newest > conf->group.number ||
                                       (conf->seated && !conf->vouched));
}

static uint64_t ask(struct step *s, const char *host)
{
    Skein__VotersAsk ask = SKEIN__VOTERS_ASK__INIT;
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_VOTERS;
    request.voters = &ask;
    CODEC_SET(&ask, known, s->conf->group.number);
    return effect_request(s, OWNER_NODE, host, &request);
}

/* A number that somebody says is nothing yet: asked for ever, it would keep all hosts busy. One
 * that begins goes on asking: where others vote it must not found a cluster of its own. */
static void stop_believing(struct voter_discovery *e, const struct node_conf *conf)
{
    if (conf->begins || e->newest <= conf->group.number || ++e->vain <= VAIN_MAX)
        return;
    e->vain = 0;
    e->newest = conf->group.number;
    e->teller[0] = '\0';
}

/* Who told of it knows it, and is asked first: else all hosts would ask the voters at once. */
void voter_discovery_tick(struct voter_discovery *e, struct step *s, bool planner_known)
{
    const struct voter_group *g = &s->conf->group;
    e->left = e->left && !planner_known;
    if (!voter_discovery_waits(e, s->conf) || s->now.mono < e->ask_at)
        return;
    e->since = e->since != 0 ? e->since : s->now.mono;
    stop_believing(e, s->conf);
    e->ask_at = s->now.mono + (s->conf->begins ? BEGIN_EVERY_MS : ASK_EVERY_MS);
    bool told = e->newest > g->number && e->teller[0] != '\0';
    if (told)
        e->teller_token = ask(s, e->teller);
    if (told && !s->conf->begins && !e->left && e->round++ % 2 == 0)
        return;
    for (size_t i = 0; i < g->n; i++)
        if (strcmp(g->voters[i].host, s->conf->host) != 0)
            e->said[i] = (struct said){.token = ask(s, g->voters[i].host)};
    if (g->n == 1)
        propose_first(e, s);
}

void voter_discovery_asked(struct step *s, const char *from, uint64_t id, uint64_t known)
{
    Skein__VotersSaid said = SKEIN__VOTERS_SAID__INIT;
    Skein__Reply reply = SKEIN__REPLY__INIT;
    struct err err = {0};
    if (s->conf->group.number == 0) {
        err_set(&err, ERR_UNSUPPORTED, "the voter set is fixed by the configuration");
        effect_reply(s, from, id, NULL, &err);
        return;
    }
    /* Who knows a group goes on from there, and asks again. One that has its configuration alone
     * begins where that is of: at either end. */
    bool knows = known > 1, all = voter_history_fits(s->conf->lineage, SAY_MAX);
    said.groups = voter_history_part(s->conf->lineage, knows ? known : 0, SAY_MAX,
                                     !all && !knows && (step_random(s) & 1) != 0);
    CODEC_SET(&said, begins, s->conf->begins);
    CODEC_SET(&said, store, s->conf->store);
    reply.kind_case = SKEIN__REPLY__KIND_VOTERS;
    reply.voters = &said;
    effect_reply(s, from, id, &reply, NULL);
    voter_history_free(said.groups);
}

/* ---- what they say ---- */

static void take(struct said *said, const Skein__VotersSaid *m)
{
    said->answered = true;
    said->begins = m->begins;
    said->store = m->store;
    said->promised = m->begins && m->groups->groups[0]->voters[0]->store != 0;
}

/* One of those that it is to begin with takes its voters for fixed. */
static void complain(struct voter_discovery *e, struct step *s, const char *from,
                     const Skein__Reply *reply)
{
    if (!s->conf->begins || e->complained || reply->code == NULL)
        return;
    e->complained = true;
    effect_notice(s,
                  "%s did not report its initial voter set (%s); check that raft.replace_after_s "
                  "is the same on all hosts",
                  from, reply->message != NULL ? reply->message : reply->code);
}

void voter_discovery_reply(struct voter_discovery *e, struct step *s, const char *from,
                           const Skein__Reply *reply)
{
    const struct node_conf *conf = s->conf;
    const Skein__VotersSaid *m = reply->voters;
    struct err err;
    size_t i = FIND_INDEX_BY_TEXT(conf->group.voters, conf->group.n, host, from);
    bool votes = i < conf->group.n && e->said[i].token == reply->id;
    if (!votes && (e->teller_token != reply->id || strcmp(from, e->teller) != 0))
        return;
    if (reply->kind_case != SKEIN__REPLY__KIND_VOTERS || m->groups == NULL) {
        complain(e, s, from, reply);
        return;
    }
    if (voter_history_check(m->groups, &err) < 0) {
        effect_trace(s, "%s sent an invalid voter history: %s", from, err.msg);
        return;
    }
    if (votes)
        take(&e->said[i], m);
    if (voter_discovery_waits(e, conf))
        effect_voters(s, m->groups);
    if (votes && conf->begins)
        propose_first(e, s);
}
