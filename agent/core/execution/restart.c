/* execution/restart.c - what a host verifies before it restarts a VM for a recovery plan.
 *
 * No user has approved the plan. Instead, the host verifies the admin's consent and the signature
 * of the VM's last host on the definition. A majority of the voters confirms with the permit that
 * this definition is current and that no other host holds the VM; each voter has verified the
 * proofs that removed the earlier holders. The start begins only after this host has become the
 * holder. */
#include "agent/core/ha/restart.h"

#include "agent/core/execution/action.h"
#include "agent/core/ha/protection.h"
#include "agent/core/inventory/reporter.h"
#include "proto/codec.h"

int restart_verify(const struct exec *e, const struct step *s, const struct plan_body *body,
                   const struct plan_move *move, const Skein__StartAction *start,
                   Skein__VmDefinition **ret, struct err *err)
{
    char digest[HASH_HEX_SIZE];
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    if (!plan_class_is_ha(body->class))
        return 0;
    if (e->reporter == NULL || reporter_consent(e->reporter) == NULL)
        return err_set(err, ERR_UNAVAILABLE, "%s has no valid consent to high availability",
                       s->conf->host);
    if (move->type != PLAN_START)
        return 0;
    if (host_signed_open(s->conf->trust, start->definition, &skein__vm_definition__descriptor,
                         s->now.wall, &m, err) < 0)
        return err_set(err, ERR_DENIED, "cannot verify the definition of VM %s: %s", move->vm,
                       err->msg);
    const Skein__VmDefinition *d = (const Skein__VmDefinition *)m;
    ha_definition_digest(start->definition, digest);
    if (strcmp(digest, move->definition_digest) != 0 || d->xml.len == 0 || d->vm == NULL ||
        d->vm->uuid == NULL || strcmp(d->vm->uuid, move->uuid) != 0)
        return err_set(err, ERR_DENIED,
                       "the signed definition is not the one that plan %s names for VM %s",
                       body->id, move->vm);
    *ret = (Skein__VmDefinition *)TAKE_PTR(m);
    return 0;
}

void restart_take(struct action *a, const Skein__VmDefinition *d, const Skein__StartAction *start)
{
    a->definition = xasprintf("%.*s", (int)d->xml.len, d->xml.data);
    a->move.privileged = true; /* allowed, because a host has signed the definition */
    a->move.autostart = d->vm->autostart;
    a->move.console_password = d->console_password;
    a->move.how.accepted = ha_accepts_fresh_nvram(d->vm) ? inventory_bit(ITEM_NVRAM) : 0;
    a->restart.fingerprint = start->fingerprint;
    a->restart.definition = CODEC_COPY(start->definition);
}

bool restart_claim(const struct exec *e, struct action *a, struct step *s)
{
    struct err err;
    if (a->restart.claim == 0)
        a->restart.claim = reporter_claim(e->reporter, s, a->record->uuid, HA_CLAIM(RESTART),
                                          a->restart.fingerprint);
    int granted = reporter_claim_result(e->reporter, a->restart.claim, &err);
    a->restart.claiming = granted == 0;
    if (granted < 0)
        action_undone(a, s, &err);
    return granted > 0;
}

/* A failed start normally undefines the VM. However, a restarted VM may have run and been recorded
 * on this host, and undefining that VM would delete it from the inventory. */
void restart_keep_vm_defined_if_started(const struct exec *e, struct action *a,
                                        const struct step *s, const struct hv_result *result)
{
    if (!a->move.restarts || !action_has_started(a) || e->reporter == NULL)
        return;
    const Skein__VmRecord *record = reporter_record(e->reporter, a->record->uuid);
    bool has_started = result->job == a->migrate && result->err.code == ERR_OK;
    bool may_be_recorded =
        result->job == a->look_job && (record == NULL || strcmp(record->host, s->conf->host) == 0);
    if (has_started || may_be_recorded)
        a->record->persistent = 1;
}

void restart_end_claim(const struct exec *e, struct action *a)
{
    if (a->restart.claim != 0)
        reporter_claim_end(e->reporter, a->restart.claim);
    a->restart.claim = 0;
    a->restart.claiming = false;
}
