/* status_guards.c - health findings for rules and VM metadata that have no effect. */

#include "agent/core/api/api_priv.h"
#include "agent/core/findings/idle_guards.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/snapshot.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define METADATA_FINDINGS_MAX 20

/* Only the leader receives the VMs of all hosts. A host in standby runs none. */
static bool knows_all_vms(const struct api_context *c)
{
    FOR_EACH_VIEW_HOST (h, c->view)
        if (!view_has_list(h) && reports_judge(h, c->state, c->step) != CONDITION_ASLEEP)
            return false;
    return true;
}

static void check_metadata(const struct api_context *c, json_t *health)
{
    size_t n = 0;
    FOR_EACH_VIEW_HOST (h, c->view) {
        for (size_t k = 0; k < h->n_vms && n < METADATA_FINDINGS_MAX; k++) {
            const Skein__VmDetail *vm = h->vms[k];
            struct err line;
            if (vm->metadata_warning == NULL || vm->name == NULL || vm->uuid == NULL)
                continue;
            err_set(&line, ERR_INVALID, "VM %s on %s: %s", vm->name, h->name, vm->metadata_warning);
            api_add_finding(health, CHECK_VM_METADATA, vm->uuid, api_text(line.msg));
            n++;
        }
    }
}

static void unlisted_vms_done(struct unlisted_vms *unlisted)
{
    for (size_t i = 0; i < unlisted->n; i++)
        skein__vm_detail__free_unpacked(unlisted->vms[i], NULL);
    free(unlisted->vms);
}

/* After a restart, only the inventory knows the shut-off VMs of a host in standby. */
static void add_unlisted_vms(const struct api_context *c, struct unlisted_vms *unlisted)
{
    FOR_EACH_VIEW_HOST (h, c->view) {
        Skein__VmRecord *const *vms = NULL;
        size_t n = view_has_list(h) ? 0 : ha_vms_of(state_ha(c->state), h->name, &vms);
        for (size_t i = 0; i < n; i++)
            if (text_is(vms[i]->host, h->name))
                ARRAY_PUSH(unlisted->vms, unlisted->n, remembered_detail(vms[i]));
    }
}

static void check_rule(const struct api_context *c, const Skein__Rule *r,
                       const struct unlisted_vms *unlisted, bool complete, json_t *health)
{
    _cleanup_json_ json_t *rule = rulebook_get_effective_rule(r, c->step->now.wall);
    const json_t *state = leader_get_rule_state(c->duty, r->name);
    struct err err;
    if (rule == NULL)
        return;
    if (idle_placement_rule(rule, c->view, unlisted, state_settings(c->state), complete, &err) < 0)
        api_add_finding(health, CHECK_PLACEMENT_RULE_UNMATCHED, r->name, api_text(err.msg));
    if (json_path_is_true(state, "violated") &&
        strcmp(text_or(rule, "enforcement", "must"), "must") == 0)
        api_add_finding(health, CHECK_RULE_VIOLATED, r->name,
                        json_sprintf("must rule %s (%s) is violated: %s", r->name,
                                     text_of(rule, "type"), text_of(state, "message")));
    if (text_at(state, "no_spare") != NULL)
        api_add_finding(health, CHECK_RULE_BLOCKS_DRAINS, r->name,
                        json_sprintf("must rule %s: %s", r->name, text_of(state, "no_spare")));
}

void api_check_guards(const struct api_context *c, json_t *health)
{
    /* This host's own copy of the roster is the first to have newly published rules. */
    const struct gate_rules *gates = trust_gates(c->step->conf->trust);
    bool complete = api_leads(c) && knows_all_vms(c);
    Skein__Rule *const *rules = NULL;
    size_t n_rules = api_leads(c) ? rulebook_rules(state_rulebook(c->state), &rules) : 0;
    _cleanup_(unlisted_vms_done) struct unlisted_vms unlisted = {0};
    if (complete && (n_rules > 0 || (gates != NULL && gates->n > 0)))
        add_unlisted_vms(c, &unlisted);
    struct err err;
    for (size_t i = 0; gates != NULL && i < gates->n; i++)
        if (idle_gate_rule(&gates->rules[i], c->view, &unlisted, state_settings(c->state), complete,
                           &err) < 0)
            api_add_finding(health, CHECK_APPROVAL_RULE_UNMATCHED, gates->rules[i].name,
                            api_text(err.msg));
    if (!api_leads(c))
        return;
    api_check_rosters(c, health);
    for (size_t k = 0; k < n_rules; k++)
        check_rule(c, rules[k], &unlisted, complete, health);
    check_metadata(c, health);
}
