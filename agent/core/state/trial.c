#include "agent/core/state/trial.h"

#include "agent/core/state/old_rules.h"
#include "agent/core/state/state_priv.h"
#include "proto/json_read.h"

/* The leader's admission finds all that can be known about these commands before their signature:
 * a request is judged when it is planned, and an order depends on the signature's lifetime. */
#define UNTRIED_TYPES                                                                              \
    "config-set ha-enable migrate spread wake standby drill order site-drain drain-schedule "      \
    "cluster-backup cluster-restore"

static bool needs_plan(const struct trial_needs *needs, const struct plan *plan)
{
    for (size_t i = 0; i < needs->n_plans; i++)
        if (text_is(needs->plans[i], plan->body->id))
            return true;
    return false;
}

int trial_new(const struct state *st, const struct trial_needs *needs, struct state **ret,
              struct err *err)
{
    _cleanup_(state_freep) struct state *trial = state_new(st->conf);
    _cleanup_(freep) struct plan **plans = xcalloc(needs->n_plans + 1, sizeof(struct plan *));
    struct state needed = *st;
    needed.plans = plans;
    needed.n_plans = 0;
    for (size_t i = 0; i < st->n_plans; i++)
        if (needs_plan(needs, st->plans[i]))
            plans[needed.n_plans++] = st->plans[i];
    needed.agreed = NULL;
    needed.timeline = trial->timeline;
    if (!needs->settings || needs->only_keys != NULL)
        needed.settings = trial->settings;
    if (!needs->inventory)
        needed.ha = trial->ha;
    if (!needs->roll)
        needed.roll = NULL;
    Skein__StateImage *image = state_image(&needed);
    int rc = state_restore(trial, image, err);
    skein__state_image__free_unpacked(image, NULL);
    if (rc < 0)
        return rc;
    if (needs->only_keys != NULL) {
        settings_free(trial->settings);
        trial->settings = settings_copy_for_keys(st->settings, needs->only_keys);
    }
    trial->is_trial = true;
    trial->agreed = st->agreed;
    *ret = TAKE_PTR(trial);
    return 0;
}

void trial_free(struct state *trial)
{
    if (trial != NULL)
        trial->agreed = NULL;
    state_free(trial);
}

static bool is_tried(const json_t *command, enum command_family *ret_family)
{
    const char *type = text_of(command, "type");
    if (command_find_definition_by_type(type, ret_family) == NULL || *ret_family == FAMILY_SHELL)
        return false;
    return !list_has_word(UNTRIED_TYPES, ' ', type);
}

bool trial_needs_inventory(const json_t *command)
{
    enum command_family family;
    return is_tried(command, &family) && (family == FAMILY_HA || family == FAMILY_CLUSTER);
}

int trial_check_command(const struct state *st, const struct trust_command *c, const json_t *source,
                        msec wall, struct err *err)
{
    _cleanup_(trial_freep) struct state *trial = NULL;
    enum command_family family;
    char plan[PLAN_ID_SIZE];
    if (!is_tried(c->command, &family))
        return 0;
    /* The source of a new version may come only with the signed command. */
    bool switches_version =
        text_is(command_type(c), "policy-switch") && text_at(c->command, "digest") != NULL;
    if (switches_version && source == NULL)
        return 0;

    set_text(plan, sizeof plan, text_at(c->command, "plan"));
    const struct trial_needs needs = {.plans = &plan,
                                      .n_plans = 1,
                                      .inventory = trial_needs_inventory(c->command),
                                      .roll = family == FAMILY_ROLL};
    if (trial_new(st, &needs, &trial, err) < 0)
        return -(int)err->code;

    /* Every leader since 0.7.0 gives its entries these marks. */
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.with_ha_rules = entry.with_disks = entry.with_claims = entry.with_reserves = 1;
    trial->last = (struct state_change){.index = ++trial->index, .at = wall};
    old_rules_select(trial, &entry);
    Skein__EnvelopePut put = SKEIN__ENVELOPE_PUT__INIT;
    CODEC_SET(&put, envelope, (ProtobufCBinaryData){.data = (uint8_t *)"{}", .len = 2});
    put.has_source = source != NULL;
    put.source = (ProtobufCBinaryData){.data = (uint8_t *)json_string_value(source),
                                       .len = json_string_length(source)};
    return state_apply_command(trial, c, &put, err);
}
