#include "agent/core/state/replay_list.h"

#include "agent/core/state/state_priv.h"
#include "proto/base/texts.h"
#include "proto/json_write.h"

/* This long after a command has expired, no leader's clock accepts the command any more. */
#define CLOCK_SLACK_MS ((msec)5 * 60000)

static bool has_expired(const Skein__UsedCommand *used, msec now)
{
    return sat_add((msec)used->expires_at_ms, CLOCK_SLACK_MS) <= now;
}

void replay_list_expire(struct state *st)
{
    size_t kept = 0;
    for (size_t i = 0; i < st->n_used; i++) {
        if (has_expired(st->used[i], st->last.at))
            skein__used_command__free_unpacked(st->used[i], NULL);
        else
            st->used[kept++] = st->used[i];
    }
    st->n_used = kept;
}

bool replay_list_contains(const struct state *st, const struct trust_command *c)
{
    return FIND_POINTER_BY_TEXT(st->used, st->n_used, digest, c->digest) != NULL;
}

/* Counts the signer's commands in one reserve, or in the quota if reserve is NULL. */
static size_t count_commands(const struct state *st, const char *person, const char *reserve)
{
    size_t n = 0;
    for (size_t i = 0; i < st->n_used; i++)
        n += text_is(st->used[i]->person, person) && texts_equal(st->used[i]->reserve, reserve);
    return n;
}

static bool is_within_quota(const struct state *st, const struct trust_command *c)
{
    if (st->n_used < REPLAY_SIGNER_MAX)
        return true;
    return st->n_used < ROUTINE_COMMANDS_MAX &&
           count_commands(st, c->person, NULL) < REPLAY_SIGNER_MAX;
}

int replay_list_check_space(const struct state *st, const struct trust_command *c, struct err *err)
{
    if (!st->has_large_tables && st->n_used >= STATE_USED_MAX)
        return err_set(err, ERR_LIMIT,
                       "too many signed commands are still valid; try again after some have "
                       "expired, or upgrade all voters");
    if (is_within_quota(st, c))
        return 0;
    bool is_urgent = shared_limit_is_urgent_command(command_type(c), st->last.with_reserves);
    if (is_urgent && st->n_used < shared_limit_max(SHARED_COMMANDS, true) &&
        count_commands(st, c->person, command_type(c)) < REPLAY_RESERVE_MAX)
        return 0;
    return err_set(err, ERR_LIMIT,
                   "too many signed commands of %s are still valid; try again after some have "
                   "expired, and give the commands of scripts a shorter --lifetime",
                   st->n_used < ROUTINE_COMMANDS_MAX ? c->person : "all users");
}

void replay_list_add(struct state *st, const struct trust_command *c)
{
    Skein__UsedCommand used = SKEIN__USED_COMMAND__INIT;
    bool lasts = json_is_true(json_object_get(c->command, "until_revoked"));
    used.digest = (char *)c->digest;
    CODEC_SET(&used, expires_at_ms,
              (uint64_t)(lasts ? sat_add(c->issued_at, ORDER_SUBMIT_MS) : c->expires_at));
    if (st->has_large_tables) {
        used.person = (char *)c->person;
        used.reserve = is_within_quota(st, c) ? NULL : (char *)command_type(c);
    }
    ARRAY_APPEND(st->used, st->n_used, st->cap_used, CODEC_COPY(&used));
}

struct replay_usage replay_list_usage(const struct state *st, msec wall)
{
    _cleanup_(json_decrefp) json_t *by_signer = json_object();
    struct replay_usage usage = {.busiest_signer = ""};
    for (size_t i = 0; i < st->n_used; i++) {
        const Skein__UsedCommand *used = st->used[i];
        if (has_expired(used, wall) || used->reserve != NULL)
            continue;
        usage.all++;
        if (used->person == NULL)
            continue;
        json_count_up(by_signer, used->person);
        size_t n = (size_t)json_integer_value(json_object_get(by_signer, used->person));
        if (n > usage.of_busiest) {
            usage.of_busiest = n;
            usage.busiest_signer = used->person;
        }
    }
    return usage;
}
