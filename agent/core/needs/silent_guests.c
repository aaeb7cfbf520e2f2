#include "agent/core/needs/silent_guests.h"

#include "agent/core/model/connectivity.h"
#include "agent/core/model/silent_moves.h"
#include "agent/core/orders/storage.h"

#define RETRY_MS 60000 /* each attempt reads the whole fleet */
/* A return closes the host to the guest's networks, so a short outage must not cause one. */
#define GRACE_MS 30000

/* Returns one of the source's guests that needs a return plan, or NULL. The search begins at
 * `first`, so that a guest which cannot return does not block the others. */
static const Skein__SilentGuest *choose_guest(const struct needs_pass *pass,
                                              const struct view_host *source, size_t first)
{
    const Skein__HostCapability *cap = source->capability;
    for (size_t i = 0; i < cap->n_silent_guests; i++) {
        const Skein__SilentGuest *guest = cap->silent_guests[(first + i) % cap->n_silent_guests];
        if (is_within(pass->s->now.wall, (msec)guest->since_ms, GRACE_MS))
            continue;
        if (connectivity_silent_vm(pass->view, guest, pass->s->now.wall) != NULL &&
            silent_moves_needs_return(pass->state, guest->uuid))
            return guest;
    }
    return NULL;
}

static msec plan_return(struct needs_pass *pass, const struct need *need)
{
    const struct view_host *source = need->subject;
    if (!needs_can_plan_request(pass))
        return NEED_KEEPS_TURN;
    const Skein__SilentGuest *guest = choose_guest(pass, source, (uint32_t)step_random(pass->s));
    if (guest == NULL)
        return RETRY_MS;
    const Skein__VmDetail *vm = connectivity_silent_vm(pass->view, guest, pass->s->now.wall);
    bool may_copy =
        storage_get_local_disk_rule(state_settings(pass->state), vm) != STORAGE_LOCAL_STAY;
    json_t *reason = json_sprintf("VM %s has not answered since its migration from %s to %s",
                                  vm->name, source->name, guest->host);
    json_t *restored = NULL;
    if (admin_drains(state_admin(pass->state), source->name))
        restored = json_pack("[s]", source->name);
    needs_plan_request(pass, need, "planner",
                       json_pack("{s:s, s:s, s:[{s:s, s:s}], s:b, s:o*, s:o*}", "kind", "moves",
                                 "class", work_get(WORK_SAFETY)->class, "moves", "vm", guest->uuid,
                                 "to", source->name, "copy_storage", may_copy, "reason", reason,
                                 "restored", restored));
    return RETRY_MS;
}

void needs_state_silent_guests(struct needs_pass *pass)
{
    static const struct producer producer = {"silent guest", plan_return};
    FOR_EACH_VIEW_HOST (source, pass->view) {
        if (source->capability == NULL || choose_guest(pass, source, 0) == NULL)
            continue;
        if (silent_moves_host_takes_guests_back(pass->state, source))
            need_queue_state(&pass->needs->queue, &producer, WORK_SAFETY, source->name, source);
    }
}
