/* store.c - the one way in which a new plan enters the replicated state. */
#include <stdio.h>

#include "agent/core/arbiter/proposal.h"
#include "agent/core/ha/signed.h"
#include "agent/core/needs/needs.h"
#include "agent/core/needs/room.h"
#include "agent/core/orders/tags.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

#define ORIGIN_REASON_MAX 200

static Skein__PlanOrigin *origin_new(const struct state *state, const Skein__HostAdmin *order,
                                     bool restore)
{
    const struct admin *admin = state_admin(state);
    const Skein__Roll *roll = state_roll(state);
    Skein__PlanOrigin *o = codec_new_message(&skein__plan_origin__descriptor);
    o->host = xstrdup(order->host);
    if (admin_is_taken(admin, order->host, ADMIN_SHUTDOWN)) {
        o->cause = xstrdup("shutdown");
        return o;
    }
    o->person = xstrdup(order->vote->person);
    o->reason = text_label(order->vote->reason, ORIGIN_REASON_MAX);
    if (roll != NULL && admin_is_taken(admin, order->host, roll->id)) {
        o->cause = xstrdup("roll");
        o->roll = xstrdup(roll->id);
        o->program = xstrdup(state_roll_terms(state)->program);
    } else {
        o->cause = xstrdup(restore ? "restore" : "drain");
    }
    return o;
}

/* Records the commands behind the plan. Release them with codec_free_message_list(). */
static void add_origins(const struct state *state, const struct plan_body *body,
                        Skein__PlanPut *put)
{
    const struct admin *admin = state_admin(state);
    bool restore = work_kind_of(body) == WORK_RESTORE;
    put->origins = xcalloc(ADMIN_COMMAND_HOSTS, sizeof *put->origins);
    for (size_t i = 0; i < body->n_moves && put->n_origins < ADMIN_COMMAND_HOSTS; i++) {
        const char *host = restore ? body->moves[i].to : body->moves[i].from;
        if (admin_orderer(admin, body, &body->moves[i]) != NULL &&
            (restore || admin_drains(admin, host)) &&
            FIND_POINTER_BY_TEXT(put->origins, put->n_origins, host, host) == NULL)
            put->origins[put->n_origins++] = origin_new(state, admin_host(admin, host), restore);
    }
}

/* A restarted VM has the tags of its stored definition, by which the destination judges it too. A
 * leader that was elected after the failure has no other knowledge of the VM. */
static bool vm_has_tags(const struct gate_rule *rule, const struct state *state,
                        const struct view *view, const struct plan_move *move)
{
    const struct view_host *host;
    const Skein__VmDetail *vm = view_vm(view, move->uuid, &host);
    const Skein__VmRecord *record = ha_vm(state_ha(state), move->uuid);
    _cleanup_(decoded_freep) ProtobufCMessage *stored = NULL;
    struct err ignored;
    bool is_restart =
        move->definition_digest != NULL && record != NULL && record->definition != NULL;
    if (is_restart && rule->n_tags > 0 &&
        host_signed_peek(record->definition, &skein__vm_definition__descriptor, &stored,
                         &ignored) == 0)
        vm = ((const Skein__VmDefinition *)stored)->vm;
    return tags_vm_matches(state_settings(state), rule, vm);
}

/* Is it about this move's VM, and about one of its hosts, by their tags? */
static bool is_tagged(const struct gate_rule *rule, const struct state *state,
                      const struct view *view, const struct plan_move *move)
{
    const struct settings *settings = state_settings(state);
    const struct view_host *from = view_find(view, move->from), *to = view_find(view, move->to);
    return vm_has_tags(rule, state, view, move) &&
           (tags_host_matches(settings, rule, move->from, from != NULL ? from->capability : NULL) ||
            tags_host_matches(settings, rule, move->to, to != NULL ? to->capability : NULL));
}

/* The names of the gate rules that the tags of a plan's VMs and hosts, or the claims of other
 * plans, bring in. Free each name and the list. The voters take the planner's word for it; source
 * and destination look at the tags for themselves. */
static char **tag_gates(const struct arbiter *a, const struct plan_body *body, size_t *ret_n)
{
    const struct gate_rules *rules = state_gates(a->state);
    char **names = xcalloc(rules != NULL ? rules->n : 0, sizeof *names);
    *ret_n = 0;
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *r = &rules->rules[i];
        bool tagged = false;
        for (size_t k = 0; r->n_tags + r->n_host_tags > 0 && !tagged && k < body->n_moves; k++)
            tagged = is_tagged(r, a->state, a->view, &body->moves[k]);
        bool matches = tagged || r->n_tags + r->n_host_tags == 0;
        if (matches && proposal_reaches_size_with_claims(a, body, r))
            names[(*ret_n)++] = xasprintf(GATE_BY_SIZE "%s", r->name);
        else if (tagged)
            names[(*ret_n)++] = xstrdup(r->name);
    }
    return names;
}

json_t *needs_list_approval_rules(const struct state *state, const struct view *view,
                                  const struct plan_body *body, size_t move)
{
    const struct gate_rules *rules = state_gates(state);
    const struct plan_body alone = {
        .class = body->class, .moves = &body->moves[move], .n_moves = 1};
    _cleanup_json_ json_t *names = json_array();
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        struct gate_rule rule = rules->rules[i];
        const struct gate_facts as_if_tagged = {.rules = &rule.name, .n_rules = 1};
        if (rule.min_actions > 1) {
            if (!gate_rule_concerns(&rule, body, &as_if_tagged))
                continue;
            return NULL;
        }
        if (gate_rule_concerns(&rule, &alone, &as_if_tagged) &&
            is_tagged(&rule, state, view, alone.moves))
            json_array_append_new(names, json_string(rule.name));
    }
    return TAKE_PTR(names);
}

int needs_store_plan(struct needs *needs, struct step *s, const struct view *view,
                     const struct state *state, const struct question *q,
                     const struct evaluated *answer, const struct plan_body *body,
                     const struct leader_origin *origin, struct err *err)
{
    const struct arbiter a = planning_get_arbiter(needs->planning, s, view, state);
    Skein__PlanPut put = SKEIN__PLAN_PUT__INIT;
    if (term_is_busy(needs->term, origin->key))
        return 0;
    if (room_find_for_plan(needs->term, s, &a, body, err) < 0)
        return -(int)err->code;
    put.id = (char *)body->id;
    put.digest = (char *)body->digest;
    put.has_body = put.has_state = put.has_expires_at_ms = 1;
    put.body = (ProtobufCBinaryData){.len = answer->body_len, .data = (uint8_t *)answer->body};
    put.state = SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL;
    put.expires_at_ms =
        (uint64_t)(s->now.wall +
                   (body->patience > 0 ? body->patience : needs->term->conf->plan_lifetime));
    put.author = (char *)(uintptr_t)origin->author;
    put.request = (char *)(uintptr_t)origin->request;
    put.gates = tag_gates(&a, body, &put.n_gates);
    put.has_four_eyes = put.four_eyes = 1;
    put.has_one_person = put.one_person = 1;
    if (answer->health != NULL && strlen(answer->health) <= CODEC_TEXT_MAX)
        put.health = answer->health;
    planning_keep_snapshot(needs->planning, s, q);
    add_origins(state, body, &put);
    struct proposal *p = term_propose(needs->term, s, origin->key, LEADER_ENTRY(PLAN, plan, &put));
    for (size_t i = 0; i < put.n_gates; i++)
        free(put.gates[i]);
    free(put.gates);
    codec_free_message_list(put.origins, put.n_origins);
    if (origin->request != NULL)
        snprintf(p->request, sizeof p->request, "%s", origin->request);
    p->stores_plan = true;
    p->kind = arbiter_get_kind(&a, body);
    return 0;
}
