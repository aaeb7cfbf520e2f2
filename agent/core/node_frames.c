/* node_frames.c - routes the messages of other agents to the modules, and tracks the leader. */
#include "agent/core/node_priv.h"

#include <stdio.h>

#include "agent/core/permits/confirm.h"
#include "agent/core/permits/roll_check.h"
#include "proto/codec.h"

#define TERM_FORGET_MS 20000 /* voters speak of the term that they are in every few seconds */

void node_set_leader(struct node *node, struct step *s, uint64_t term, const char *leader)
{
    if (term < node->term || (term == node->term && strcmp(leader, node->leader) == 0))
        return;
    if (strcmp(leader, node->leader) != 0)
        node->leader_changed_mono = s->now.mono;
    node->term = term;
    snprintf(node->leader, sizeof node->leader, "%s", leader);
    effect_trace(s, "term %llu: %s plans", (unsigned long long)term,
                 leader[0] != '\0' ? leader : "nobody");
    leader_role(node->duty, s, node->view, term, leader);
    reporter_leader(node->reporter, leader);
    exec_role(node->exec, leader, term);
    reserve_role(node->reserve, term);
    fence_role(node->fence, node_fence_context(node, s));
    if (node->holder != NULL)
        holder_role(node->holder, term);
    node->detail_at = node->look_at = s->now.mono;
    node->changed = true;
}

static void hear_clock(struct node *node, const struct step *s, const Skein__HostSummary *summary,
                       msec age)
{
    if (summary->has_told_at_ms && strcmp(summary->host, node->leader) == 0 &&
        strcmp(node->leader, s->conf->host) != 0)
        skew_heard(&node->skew, node->leader, (msec)MIN(summary->told_at_ms, (uint64_t)INT64_MAX),
                   age, s->now.wall);
}

/* Terms only grow, unless all voters have lost their stores and begin anew: then they speak of an
 * older one, and nobody of the one that is known here. A planner that was cut off gains nothing by
 * that: a permit is worth what the voters' majority says of it. */
static void hear_term(struct node *node, struct step *s, const Skein__HostSummary *summary,
                      msec age)
{
    if (step_votes(node->conf, s->conf->host) || !step_votes(node->conf, summary->host) ||
        summary->planner == NULL)
        return;
    if (summary->term >= node->term)
        node->term_heard = MAX(node->term_heard, s->now.mono - age);
    else if (age < TERM_FORGET_MS / 2 && s->now.mono - node->term_heard >= TERM_FORGET_MS &&
             summary->term == node->other_term && strcmp(summary->planner, node->other) == 0) {
        effect_notice(s,
                      "the voters restarted with empty state (term %llu after term %llu): earlier "
                      "operator commands, such as cordons and freezes, are lost",
                      (unsigned long long)node->other_term, (unsigned long long)node->term);
        node->term = 0;
        node_set_leader(node, s, node->other_term, node->other);
    }
}

/* A voter's own word, over its own link, says who plans. */
static void summary_received(struct node *node, struct step *s, const char *from,
                             const Skein__HostSummary *summary)
{
    if (!text_is(summary->host, from))
        return;
    view_summary(node->view, summary, s->now, 0);
    voter_discovery_heard(node->electorate, from, summary->voters);
    hear_clock(node, s, summary, 0);
    if (step_votes(node->conf, s->conf->host) || !step_votes(node->conf, from) ||
        summary->planner == NULL)
        return;
    node->other_term = summary->term;
    snprintf(node->other, sizeof node->other, "%s", summary->planner);
    hear_term(node, s, summary, 0);
    node_set_leader(node, s, summary->term, summary->planner);
}

/* To an agent that does not vote, over a link that stands. */
void node_announce_leader(struct node *node, struct step *s, const char *to)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    if (node->leader[0] == '\0' || !step_votes(node->conf, s->conf->host) ||
        step_votes(node->conf, to))
        return;
    frame.kind_case = SKEIN__FRAME__KIND_SUMMARY;
    frame.summary = node_own_summary(node, s);
    effect_gossip(s, to, &frame);
    skein__host_summary__free_unpacked(frame.summary, NULL);
}

/* The announcement of a new leader is sent once and can be lost. The leader therefore repeats the
 * announcement to each connected host whose summary names no leader or an earlier term. */
static void repeat_announcement(struct node *node, struct step *s,
                                const Skein__HostSummary *summary)
{
    if (strcmp(node->leader, s->conf->host) != 0 ||
        (summary->planner != NULL && summary->term >= node->term))
        return;
    const struct view_host *host = view_find(node->view, summary->host);
    if (view_has_connection(host))
        node_announce_leader(node, s, summary->host);
}

/* What others relay is hearsay: whom it names as planner is called, and says so itself. */
void node_news_arrived(void *arg, struct step *s, const Skein__HostSummary *summary, msec age)
{
    struct node *node = arg;
    view_summary(node->view, summary, s->now, age);
    /* Learn the voter set from any host, because the voters may all have lost their state. */
    voter_discovery_heard(node->electorate, s->conf->begins ? summary->host : NULL,
                          summary->voters);
    hear_clock(node, s, summary, age);
    hear_term(node, s, summary, age);
    repeat_announcement(node, s, summary);
    bool names = !step_votes(node->conf, s->conf->host) && step_votes(node->conf, summary->host) &&
                 summary->planner != NULL && step_votes(node->conf, summary->planner);
    if (names && summary->term >= node->term && strcmp(summary->planner, node->leader) != 0)
        snprintf(node->named, sizeof node->named, "%s", summary->planner);
}

/* What people ordered, told by the planner to an agent that does not vote. The same again costs no
 * signature's check. */
static void bulletin_received(struct node *node, struct step *s, const char *from,
                              const Skein__Bulletin *bulletin)
{
    size_t len;
    uint8_t hash[HASH_SIZE];
    if (step_votes(node->conf, s->conf->host) || strcmp(from, node->leader) != 0)
        return;
    reporter_on_leader_update(node->reporter, bulletin);
    Skein__Bulletin copy = *bulletin; /* the index alone is no news */
    copy.has_index = copy.has_inventory_revision = 0;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&copy.base, &len);
    hash_domain("skein.bulletin/1", bytes, len, hash);
    if (memcmp(hash, node->bulletin, sizeof hash) == 0)
        return;
    memcpy(node->bulletin, hash, sizeof hash);
    state_learn(node->state, bulletin, s->now.wall);
    node->changed = true;
    effect_trace(s, "received the operator commands up to log index %llu",
                 (unsigned long long)bulletin->index);
}

static void confirm_asked(struct node *node, struct step *s, const char *from,
                          const Skein__Request *request)
{
    struct confirm_answer answer;
    Skein__Reply reply = SKEIN__REPLY__INIT;
    if (!step_votes(node->conf, s->conf->host) || request->confirm->permit == NULL) {
        struct err err;
        err_set(&err, ERR_DENIED, "%s is not a voter", s->conf->host);
        effect_reply(s, from, request->id, NULL, &err);
        return;
    }
    confirm_answer(node->state, node->term, s, request->confirm->carries ? NULL : from,
                   request->confirm->permit, &answer);
    reply.kind_case = SKEIN__REPLY__KIND_CONFIRMED;
    reply.confirmed = &answer.confirmed;
    effect_reply(s, from, request->id, &reply, &answer.not_yet);
}

static void look_asked(struct node *node, struct step *s, const char *from,
                       const Skein__Request *request)
{
    const Skein__LookVm *look = request->look;
    Skein__JournalState journal = SKEIN__JOURNAL_STATE__JOURNAL_NONE;
    if (look->plan != NULL && look->action != NULL)
        journal = exec_journal(node->exec, look->plan, look->action);
    reserve_look(node->reserve, s, from, request->id, look, journal);
}

/* Fills in a plan's body that the request has omitted. If this host does not have the plan, asks
 * the sender for it and returns false. */
static bool complete_body(struct node *node, struct step *s, const char *from, uint64_t id,
                          const Skein__Permit *permit, ProtobufCBinaryData *body)
{
    if (permit == NULL || permit->digest == NULL)
        return true; /* the handler refuses the permit */
    if (body->len > 0) {
        _cleanup_(plan_body_freep) struct plan_body *parsed = NULL;
        if (body->len >= PLAN_LARGE_BYTES) /* the handler of a query would not keep it */
            plan_cache_parse(&node->plans, body, s->now.mono, &parsed, &(struct err){0});
        return true;
    }
    const ProtobufCBinaryData *known = plan_cache_find(&node->plans, permit->digest, s->now.mono);
    if (known != NULL) {
        *body = *known;
        return true;
    }
    struct err err;
    err_set_cause(&err, ERR_UNAVAILABLE, PLAN_BODY_NEEDED, "%s does not have plan %.12s",
                  s->conf->host, permit->digest);
    effect_reply(s, from, id, NULL, &err);
    return false;
}

static void start_asked(struct node *node, struct step *s, const char *from,
                        const Skein__Request *request)
{
    bool is_query = request->kind_case == SKEIN__REQUEST__KIND_QUERY;
    Skein__StartAction start = is_query ? *request->query : *request->start;
    if (complete_body(node, s, from, request->id, start.permit, &start.body))
        exec_start(node->exec, s, from, request->id, &start, is_query);
}

static void reserve_asked(struct node *node, struct step *s, const char *from,
                          const Skein__Request *request)
{
    struct err err;
    if (!exec_is_closed(node->exec)) {
        Skein__Reserve reserve = *request->reserve;
        if (complete_body(node, s, from, request->id, reserve.permit, &reserve.body))
            reserve_request(node->reserve, s, from, request->id, &reserve);
        exec_arrivals(node->exec, reserve_count(node->reserve));
        return;
    }
    err_set(&err, ERR_UNAVAILABLE, "%s is going into standby", s->conf->host);
    effect_reply(s, from, request->id, NULL, &err);
}

static void request_received(struct node *node, struct step *s, const char *from,
                             const Skein__Request *request)
{
    struct api_context context = node_api_context(node, s);
    switch (request->kind_case) {
    case SKEIN__REQUEST__KIND_START:
    case SKEIN__REQUEST__KIND_QUERY:
        start_asked(node, s, from, request);
        break;
    case SKEIN__REQUEST__KIND_CONFIRM:
        confirm_asked(node, s, from, request);
        break;
    case SKEIN__REQUEST__KIND_RESERVE:
        reserve_asked(node, s, from, request);
        break;
    case SKEIN__REQUEST__KIND_RELEASE:
        reserve_release(node->reserve, s, from, request->id, request->release);
        break;
    case SKEIN__REQUEST__KIND_LOOK:
        look_asked(node, s, from, request);
        break;
    case SKEIN__REQUEST__KIND_API:
        api_relayed(node->api, &context, from, request->id, request->api);
        break;
    case SKEIN__REQUEST__KIND_VOTERS:
        voter_discovery_asked(s, from, request->id, request->voters->known);
        node_announce_leader(node, s, from);
        break;
    case SKEIN__REQUEST__KIND_REPORT:
        driver_report(leader_get_driver(node->duty), s, node->view, node->state, from, request->id,
                      request->report);
        break;
    case SKEIN__REQUEST__KIND_INVENTORY:
        leader_inventory_sync(node->duty, s, node->view, node->state, from, request->id,
                              request->inventory);
        break;
    case SKEIN__REQUEST__KIND_MANAGER:
    case SKEIN__REQUEST__KIND_CARRY:
        node_manager_asked(node, s, from, request);
        break;
    case SKEIN__REQUEST__KIND__NOT_SET:
    case _SKEIN__REQUEST__KIND__CASE_IS_INT_SIZE: {
        struct err err; /* of a newer version */
        err_set(&err, ERR_UNSUPPORTED,
                "%s does not recognise this request; its agent may be an older version",
                s->conf->host);
        effect_reply(s, from, request->id, NULL, &err);
        break;
    }
    }
}

static void reply_received(struct node *node, struct step *s, const char *from,
                           const Skein__Reply *reply)
{
    struct api_context context = node_api_context(node, s);
    switch (token_owner(reply->id)) {
    case OWNER_EXEC:
        exec_reply(node->exec, s, from, reply);
        break;
    case OWNER_RESERVE:
        reserve_reply(node->reserve, s, from, reply);
        break;
    case OWNER_LEADER:
        leader_reply(node->duty, s, node->view, node->state, from, reply);
        break;
    case OWNER_API:
        api_reply(node->api, &context, from, reply);
        break;
    case OWNER_NODE:
        voter_discovery_reply(node->electorate, s, from, reply);
        break;
    case OWNER_MANAGER:
        node_manager_reply(node, s, from, reply);
        break;
    case OWNER_INVENTORY:
        reporter_reply(node->reporter, s, from, reply);
        start_gate_tick(node->gate, s);
        exec_tick(node->exec, s); /* a restart may wait for this reply */
        break;
    case OWNER_VOTER_WAKE:
    case OWNER_FENCE:
    case OWNER_GATE:
    case OWNER_VIEW:
    default:
        break;
    }
}

/* Its host may have started anew, or missed a word: it hears again what is sought. */
static void detail_received(struct node *node, struct step *s, const char *from,
                            const Skein__HostDetail *detail)
{
    if (detail->summary == NULL || !text_is(detail->summary->host, from))
        return;
    view_detail(node->view, detail, s->now, false);
    node_note_sought(node, s, detail);
    if (node->sought != NULL)
        sought_send(s, from, node->sought);
}

static void detail_part_received(struct node *node, struct step *s, const char *from,
                                 const Skein__DetailPart *part)
{
    Skein__HostDetail *detail = detail_parts_receive(&node->detail_parts, from, part);
    if (detail != NULL)
        detail_received(node, s, from, detail);
    skein__host_detail__free_unpacked(detail, NULL);
}

void node_frame_received(struct node *node, struct step *s, const char *from,
                         const Skein__Frame *frame)
{
    fence_heard(node->fence, s, from);
    if (frame->kind_case != SKEIN__FRAME__KIND_GOSSIP)
        membership_used(node->membership, s, from);
    switch (frame->kind_case) {
    case SKEIN__FRAME__KIND_GOSSIP:
        membership_frame(node->membership, s, from, &frame->gossip);
        break;
    case SKEIN__FRAME__KIND_SUMMARY:
        summary_received(node, s, from, frame->summary);
        break;
    case SKEIN__FRAME__KIND_DETAIL:
        if (frame->detail->part != NULL)
            detail_part_received(node, s, from, frame->detail->part);
        else
            detail_received(node, s, from, frame->detail);
        break;
    case SKEIN__FRAME__KIND_SOUGHT:
        if (strcmp(from, node->leader) == 0)
            node_take_sought(node, s, frame->sought);
        break;
    case SKEIN__FRAME__KIND_UNWANTED_COPIES:
        if (strcmp(from, node->leader) == 0)
            node_take_unwanted_copies(node, frame->unwanted_copies);
        break;
    case SKEIN__FRAME__KIND_BMC_TURNS:
        if (strcmp(from, node->leader) == 0)
            node_take_bmc_turns(node, s, frame->bmc_turns);
        break;
    case SKEIN__FRAME__KIND_CAPABILITY:
        if (text_is(frame->capability->host, from))
            view_capability(node->view, frame->capability, s->now);
        else if (frame->capability->host == NULL)
            view_protocol_version(node->view, from, frame->capability->speaks);
        break;
    case SKEIN__FRAME__KIND_REQUEST:
        request_received(node, s, from, frame->request);
        break;
    case SKEIN__FRAME__KIND_REPLY:
        reply_received(node, s, from, frame->reply);
        break;
    case SKEIN__FRAME__KIND_PROGRESS:
        driver_progress(leader_get_driver(node->duty), s, node->state, from, frame->progress);
        break;
    case SKEIN__FRAME__KIND_BULLETIN:
        bulletin_received(node, s, from, frame->bulletin);
        break;
    case SKEIN__FRAME__KIND_ROLL_ASK:
        if (strcmp(from, node->leader) == 0)
            roll_asked(s, node->view, node->state,
                       exec_count_in_progress(node->exec, s) + reserve_count(node->reserve), from,
                       frame->roll_ask);
        break;
    case SKEIN__FRAME__KIND_FENCE:
        fence_frame(node->fence, node_fence_context(node, s), from, &frame->fence);
        break;
    case SKEIN__FRAME__KIND_ROLL_SAID:
        leader_roll_said(node->duty, s, node->state, from, frame->roll_said);
        break;
    case SKEIN__FRAME__KIND_AUDIT:    /* the shell's */
    case SKEIN__FRAME__KIND_EVENT:    /* the shell's */
    case SKEIN__FRAME__KIND_SETTINGS: /* the shell's */
    case SKEIN__FRAME__KIND_ARCHIVE:  /* the shell's */
    case SKEIN__FRAME__KIND_ROOTS:    /* the shell's */
    case SKEIN__FRAME__KIND_SNAPSHOT: /* the shell's: it is stored, not understood */
    case SKEIN__FRAME__KIND_RAFT:     /* the shell's */
    case SKEIN__FRAME__KIND__NOT_SET: /* of a newer version */
    case _SKEIN__FRAME__KIND__CASE_IS_INT_SIZE:
        break;
    }
}
