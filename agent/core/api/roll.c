/* api/roll.c - the roll as JSON, and what only the planner can say against a new one. */
#include <stdio.h>

#include "agent/core/api/api_priv.h"
#include "agent/core/api/progress.h"
#include "agent/core/leader/leader_progress.h"
#include "agent/core/state/hosts.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

static json_t *host_json(const struct api_context *c, const Skein__RollHost *h)
{
    bool ended = h->failed || h->stage >= ROLL_STAGE(DONE);
    return json_pack(
        "{s:s, s:s, s:b, s:o, s:I, s:I, s:o}", "host", h->host, "stage", roll_stage_name(h->stage),
        "failed", h->failed, "since", canon_time(h->since_ms), "moves", (json_int_t)h->moves, "vms",
        (json_int_t)api_host_vms(c, h->host), "message",
        api_text(ended ? h->reason : leader_roll_news(c->duty, c->step, c->state, h->host)));
}

json_t *api_roll(const struct api_context *c)
{
    const Skein__Roll *r = state_roll(c->state);
    if (r == NULL)
        return json_null();
    const struct roll_terms *t = state_roll_terms(c->state);
    _cleanup_json_ json_t *command =
        json_loadb((const char *)r->vote->command.data, r->vote->command.len, 0, NULL);
    const char *waits = leader_roll_news(c->duty, c->step, c->state, NULL);
    json_t *hosts = json_array(), *windows = json_object_get(command, "windows");
    json_int_t moves = 0;
    for (size_t i = 0; i < r->n_hosts; i++) {
        json_array_append_new(hosts, host_json(c, r->hosts[i]));
        moves += r->hosts[i]->moves;
    }
    json_t *roll = json_pack(
        "{s:s, s:s, s:b, s:o, s:s, s:s, s:s, s:o, s:o, s:o, s:i, s:i, s:o, s:I, s:o}", "id", r->id,
        "state", roll_state_name(r->state), "over", roll_is_over(r), "message",
        api_text(r->state == ROLL_STATE(RUNS) ? waits : r->reason), "program", t->program, "person",
        r->vote->person, "reason", r->vote->reason, "since", canon_time(r->vote->at_ms),
        "changed_at", canon_time(r->changed_ms), "expires_at", canon_time(r->vote->expires_at_ms),
        "parallel", (int)t->parallel, "n_plus", (int)t->n_plus, "windows",
        windows != NULL ? json_incref(windows) : json_array(), "moves", moves, "hosts", hosts);
    return api_put_signer(roll, r->vote);
}

json_t *api_show_roll(const struct api_context *c)
{
    json_t *roll = api_roll(c);
    if (json_is_object(roll))
        json_object_set_new(roll, "progress", api_get_progress(c, "roll", NULL));
    return json_pack("{s:o}", "roll", roll);
}

/* Refuses a retry that would stop again at once. The leader checks this before it proposes the
 * command, because voters of every version must apply a logged command in the same way. */
static int check_retry(const struct api_context *c, const struct roll_command *roll,
                       struct err *err)
{
    const char *host = leader_find_roll_host_to_skip(c->state);
    if (host == NULL || strcmp(state_roll(c->state)->id, roll->id) != 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "the update of %s cannot be retried, because the rolling update no longer "
                   "holds the host drained; check that its script has ended, and run skein roll "
                   "resume --skip or skein roll cancel",
                   host);
}

int api_check_roll(const struct api_context *c, const struct roll_command *roll, struct err *err)
{
    char name[HV_NAME_MAX];
    if (roll->verb == ROLL_RESUME && !roll->skip && check_retry(c, roll, err) < 0)
        return -(int)err->code;
    for (const char *at = roll->terms.hosts; *at != '\0'; at = strchr(at, ' ') + 1) {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(at, " "), at);
        if (view_find(c->view, name) == NULL &&
            (state_power(c->state, name) == NULL || state_host_is_removed(c->state, name)))
            return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list",
                           name);
        if (admin_drains(state_admin(c->state), name))
            return err_set(err, ERR_CONFLICT,
                           "%s is %s; omit the host from the rolling update, or run: %s", name,
                           admin_state_name(admin_host_state(state_admin(c->state), name)),
                           SHELL("skein restore %s", name));
    }
    return 0;
}
