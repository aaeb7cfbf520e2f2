/* restart_check.c - the plan checker's second opinion on the hosts that were chosen for restarts.
 * A rejected start must not block the others, so a rejected set is halved until the cause is found.
 */
#include "agent/core/restart/restart_plan.h"

#include "planner/check/check.h"
#include "proto/canon.h"

#define CHECKS_MAX 32 /* in one round; a correct plan needs one */

struct review {
    const char *snapshot, *digest;
    size_t len;
    json_t *accepted; /* actions */
    unsigned checks;
};

static json_t *action_of(const struct restart_vm *vm)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s}", "id", vm->record->uuid, "type", "start", "vm",
                     vm->record->name, "uuid", vm->record->uuid, "to", vm->host);
}

static int check_actions(struct review *r, json_t *actions, struct err *err)
{
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    if (r->checks++ >= CHECKS_MAX)
        return err_set(err, ERR_LIMIT, "the plan checker has rejected too many other restarts");
    _cleanup_json_ json_t *body =
        json_pack("{s:s, s:s, s:[{s:O}]}", "class", "recovery", "snapshot_digest", r->digest,
                  "steps", "actions", actions);
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT);
    if (text == NULL)
        return err_set(err, ERR_INTERNAL, "cannot serialise the restart plan");
    if (plan_check(r->snapshot, r->len, text, strlen(text), NULL, &report, err) < 0)
        return err_wrap(err, "the plan checker failed");
    if (!report->ok)
        return err_set(err, ERR_POLICY, "the plan checker rejected the restart: %s",
                       report->n_findings > 0 ? report->findings[0].message : "no reason is known");
    return 0;
}

static void review_vms(struct review *r, struct restart_vm **vms, size_t n)
{
    _cleanup_json_ json_t *actions = json_copy(r->accepted);
    struct err err;
    for (size_t i = 0; i < n; i++)
        json_array_append_new(actions, action_of(vms[i]));
    if (check_actions(r, actions, &err) == 0) {
        json_decref(r->accepted);
        r->accepted = TAKE_PTR(actions);
    } else if (n > 1 && r->checks < CHECKS_MAX) {
        review_vms(r, vms, n / 2);
        review_vms(r, vms + n / 2, n - n / 2);
    } else {
        for (size_t i = 0; i < n; i++) {
            free(TAKE_PTR(vms[i]->host));
            vms[i]->chosen = false;
            vms[i]->why = err;
        }
    }
}

void restart_plan_check(const char *snapshot, size_t len, const char *digest,
                        struct restart_vm *vms, size_t n)
{
    struct review r = {.snapshot = snapshot, .digest = digest, .len = len};
    _cleanup_(freep) struct restart_vm **chosen = xcalloc(n + 1, sizeof(struct restart_vm *));
    size_t n_chosen = 0;
    for (size_t i = 0; i < n; i++)
        if (vms[i].chosen)
            chosen[n_chosen++] = &vms[i];
    r.accepted = json_array();
    if (n_chosen > 0)
        review_vms(&r, chosen, n_chosen);
    json_decref(r.accepted);
}
