/* leader/blocked.c - detects a thermal or safety policy that is triggered but cannot move any VM.
 * The delays are real time, also in a simulation. A new leader starts them again. */
#include "agent/core/leader/leader_priv.h"
#include "proto/json_read.h"

#define BLOCKED_MS ((msec)15 * 60000)          /* longer than a host needs to cool after a plan */
#define BLOCKED_COOLDOWN_MS ((msec)35 * 60000) /* longer than the shipped policies' cooldowns */

/* The planner writes "; no moves: " only for a triggered policy (planner/worker/evaluate/body.c).
 * A policy that enforces rules is always triggered, and is not blocked while every must rule holds
 * (planner/core/enforce.c). */
static bool is_blocked(const json_t *body)
{
    const char *class = text_of(body, "class");
    const char *why = strstr(text_of(body, "reason"), "; no moves: ");
    return (strcmp(class, "thermal") == 0 || strcmp(class, "safety") == 0) && why != NULL &&
           json_array_size(json_object_get(body, "refused")) > 0 &&
           strstr(why, "rule holds") == NULL && strstr(why, "there are no rules") == NULL;
}

static msec delay_of(const json_t *body)
{
    if (json_find_object_by_string(json_at(body, "refused"), "code", "COOLDOWN") != NULL)
        return BLOCKED_COOLDOWN_MS;
    return BLOCKED_MS;
}

void leader_track_blocked(struct evaluator *e, const struct step *s, const struct evaluated *empty)
{
    struct err err;
    _cleanup_json_ json_t *body = NULL;
    if (empty == NULL || empty->body == NULL ||
        canon_parse(empty->body, empty->body_len, "plan", &body, &err) < 0 || !is_blocked(body)) {
        e->blocked = false;
        e->blocked_since = 0;
        return;
    }
    if (e->blocked_since == 0)
        e->blocked_since = MAX(s->now.mono, (msec)1);
    e->blocked = e->blocked || s->now.mono - e->blocked_since >= delay_of(body);
}
