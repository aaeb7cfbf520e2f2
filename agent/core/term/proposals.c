/* proposals.c - the log entries that the leader has proposed, until they are committed or refused.
 */
#include <stdio.h>

#include "agent/core/term/term.h"
#include "proto/base/tidy.h"

#define BACKLOG_PROPOSALS 8 /* more than the permits and reports of a few concurrent actions */

bool term_is_busy(const struct term *term, const char *key)
{
    return FIND_BY_TEXT(term->proposals, term->n_proposals, key, key) != NULL;
}

bool term_has_proposal_backlog(const struct term *term)
{
    return term->n_proposals > BACKLOG_PROPOSALS;
}

bool term_has_room_for_routine_entry(const struct term *term)
{
    return term->n_proposals < shared_limit_max(SHARED_PROPOSALS, false);
}

struct proposal *term_propose(struct term *term, struct step *s, const char *key,
                              Skein__Entry *entry)
{
    struct proposal *p = ARRAY_APPEND(term->proposals, term->n_proposals, term->cap_proposals,
                                      (struct proposal){.until = s->now.mono + LEADER_PROPOSAL_MS});
    snprintf(p->key, sizeof p->key, "%s", key);
    p->token = effect_propose(s, OWNER_LEADER, entry);
    return p;
}

void term_forget_old_proposals(struct term *term, const struct step *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < term->n_proposals; i++)
        if (term->proposals[i].until > s->now.mono)
            term->proposals[kept++] = term->proposals[i];
    term->n_proposals = kept;
}

char *term_clean_text(const char *text)
{
    char *copy = xstrdup(text);
    text_cut(copy, LEADER_TEXT_MAX);
    for (char *c = copy; *c != '\0'; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f)
            *c = ' ';
    return copy;
}

void term_action_key(char key[LEADER_KEY_SIZE], const char *plan, const char *action)
{
    snprintf(key, LEADER_KEY_SIZE, "%s/%s", plan, action);
}

void term_change_plan(struct term *term, struct step *s, const struct plan *p, Skein__PlanState to,
                      const char *reason)
{
    if (term_is_busy(term, p->body->id))
        return;
    Skein__PlanChange change = SKEIN__PLAN_CHANGE__INIT;
    change.plan = p->body->id;
    CODEC_SET(&change, state, to);
    _cleanup_(freep) char *text = term_clean_text(reason);
    change.reason = text;
    term_propose(term, s, p->body->id, LEADER_ENTRY(CHANGE, change, &change));
}
