#include "agent/core/permits/verify.h"

#include <stdio.h>

#include "agent/core/ha/restart.h"
#include "agent/core/plan/cache.h"

/* By its own metadata, or because somebody moved it here by hand: what no planner may forget. */
static int check_hold(const struct step *s, const struct admin *orders,
                      const struct plan_body *body, const struct plan_move *move,
                      const Skein__VmDetail *vm, struct err *err)
{
    if (vm == NULL || !vm->has_hold_until_ms || plan_move_overrides_holds(body, move))
        return 0;
    /* A manual migration does not keep a VM on a hot host. */
    struct reported_holds holds = admin_get_vm_hold_expiry_times(orders, vm, s->now.wall);
    uint64_t ends = holds.metadata_ms;
    if (strcmp(body->class, "thermal") != 0)
        ends = MAX(ends, holds.moved_ms);
    if ((msec)MIN(ends, (uint64_t)INT64_MAX) <= moment_world(&s->now))
        return 0;
    return err_set(err, ERR_DENIED, "plan %s: VM %s is held until %s", body->id,
                   vm->name != NULL ? vm->name : vm->uuid,
                   TIME_TEXT((msec)MIN(ends, (uint64_t)TIME_MAX)));
}

int verify_action(const struct step *s, const ProtobufCBinaryData *body,
                  const ProtobufCBinaryData *approvals, size_t n_approvals,
                  const Skein__Permit *permit, const struct verify_facts *known,
                  struct gate_verdict *ret_verdict, struct plan_body **ret_body,
                  const struct plan_move **ret_move, struct err *err)
{
    _cleanup_(plan_body_freep) struct plan_body *parsed = NULL;
    const struct plan_move *move = NULL;
    int rc = verify_signed_action(s, body, approvals, n_approvals, permit, known, ret_verdict,
                                  &parsed, &move, err);
    if (rc < 0)
        return rc;
    const Skein__VmDetail *vm = known->vm;
    if ((rc = check_hold(s, known->orders, parsed, move, vm, err)) < 0 ||
        (rc = storage_check_settings_allow_migration(s, known->orders, parsed, move, vm, err)) < 0)
        return rc;
    *ret_move = move;
    *ret_body = TAKE_PTR(parsed);
    return 0;
}

bool verify_can_omit_body(const struct view *view, const char *host,
                          const ProtobufCBinaryData *body)
{
    const struct view_host *h = view_find(view, host);
    return body->len >= PLAN_LARGE_BYTES && h != NULL && h->capability != NULL;
}

int verify_orders(const struct step *s, const struct state *state, const struct plan_body *body,
                  const struct plan_move *move, const Skein__Permit *permit, struct err *err)
{
    uint64_t term;
    int rc = admin_check_move(state_admin(state), body, move, 0, s->now.wall, err);
    if (rc == 0 && strcmp(move->from, s->conf->host) == 0 && !s->conf->shuts_down &&
        strcmp(body->policy, ADMIN_DRAIN_POLICY) == 0 &&
        admin_is_taken(state_admin(state), move->from, ADMIN_SHUTDOWN))
        return err_set(err, ERR_CANCELLED, "%s is not shutting down", move->from);
    if (rc == 0 || (s->conf->seated && state_permit(state, permit->id, &term) != NULL))
        return rc;
    /* This host has not seen the log up to the permit, so the order may have been lifted before it.
     * The action does not start, and the host is asked again for as long as the permit lasts. */
    return err_set(err, ERR_UNAVAILABLE,
                   "%s (according to the state known to %s; the leader will retry)", err->msg,
                   s->conf->host);
}

msec verify_start_by(const struct step *s, const Skein__Permit *permit)
{
    msec left = (msec)permit->expires_at_ms - s->now.wall;
    msec life = (msec)(permit->expires_at_ms - permit->issued_at_ms);
    return s->now.mono + MIN(left, life);
}

msec verify_get_start_deadline(const struct step *s, const struct plan_body *body,
                               const struct plan_move *move, const Skein__Permit *permit)
{
    if (ha_permit_uses_wall_clock(body, move))
        return verify_start_by(s, permit);
    return s->now.mono + (msec)(permit->expires_at_ms - permit->issued_at_ms);
}

void verify_refused(struct verify_refusals *r, struct step *s, const char *event, const char *from,
                    const Skein__Permit *permit, const struct err *err)
{
    const char *id = permit != NULL && permit->id != NULL ? permit->id : "";
    char key[sizeof r->seen[0]];
    snprintf(key, sizeof key, "%.40s %.20s %.32s", id, err_name(err->code), from);
    for (size_t i = 0; i < VERIFY_REFUSALS; i++)
        if (strcmp(r->seen[i], key) == 0)
            return;
    memcpy(r->seen[r->next++ % VERIFY_REFUSALS], key, sizeof key);
    const char *plan = permit != NULL && permit->plan != NULL ? permit->plan : "";
    const char *action = permit != NULL && permit->action != NULL ? permit->action : "";
    effect_audit(s, event, "{s:s, s:s, s:s, s:s, s:s, s:s}", "plan", plan, "action", action,
                 "permit", id, "from", from, "code", err_name(err->code), "reason", err->msg);
}

void verify_ask(struct step *s, enum owner owner, const char *host, Skein__Request *request,
                uint64_t *token)
{
    if (*token == 0) {
        *token = effect_request(s, owner, host, request);
        return;
    }
    request->has_id = 1;
    request->id = *token;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_REQUEST;
    frame.request = request;
    effect_send(s, host, &frame);
}
