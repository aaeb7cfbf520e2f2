#include "agent/core/execution/manual_moves.h"

#include <stdio.h>

#include "agent/core/model/snapshot.h" /* SNAPSHOT_HUMAN_MS */
#include "proto/codec.h"

struct manual_moves {
    Skein__JournalRecord **records; /* as journaled: uuid, vm, reserved_until_ms; owned */
    size_t n, cap;
};

struct manual_moves *manual_moves_new(void)
{
    return xcalloc(1, sizeof(struct manual_moves));
}

void manual_moves_free(struct manual_moves *h)
{
    if (h == NULL)
        return;
    codec_free_message_list(h->records, h->n);
    free(h);
}

void manual_moves_load(struct manual_moves *h, const Skein__JournalRecord *record)
{
    if (record->by_hand && record->uuid != NULL)
        ARRAY_APPEND(h->records, h->n, h->cap, CODEC_COPY(record));
}

static void journal(struct step *s, const char *uuid, const Skein__JournalRecord *record)
{
    char key[UUID_SIZE + 16];
    snprintf(key, sizeof key, "by-hand:%s", uuid);
    effect_journal(s, key, record);
}

/* It runs because it came from another host, and is not on its way any more. */
static bool came(const Skein__VmDetail *vm)
{
    return vm->uuid != NULL && vm->migrated && vm->has_state &&
           vm->state == SKEIN__VM_STATE__VM_RUNNING;
}

static bool was_running(const struct view_host *before, const char *uuid)
{
    for (size_t i = 0; i < before->n_vms; i++)
        if (before->vms[i]->uuid != NULL && strcmp(before->vms[i]->uuid, uuid) == 0)
            return before->vms[i]->state == SKEIN__VM_STATE__VM_RUNNING;
    return false;
}

static void note(struct manual_moves *h, struct step *s, const Skein__VmDetail *vm)
{
    Skein__JournalRecord r = SKEIN__JOURNAL_RECORD__INIT;
    r.has_by_hand = r.by_hand = 1;
    r.uuid = vm->uuid;
    r.vm = vm->name;
    r.has_started_at_ms = r.has_reserved_until_ms = 1;
    r.started_at_ms = (uint64_t)s->now.wall;
    r.reserved_until_ms = (uint64_t)(moment_world(&s->now) + SNAPSHOT_HUMAN_MS);
    ARRAY_APPEND(h->records, h->n, h->cap, CODEC_COPY(&r));
    journal(s, vm->uuid, &r);
    effect_audit(s, "vm.came_by_hand", "{s:s*, s:s, s:s}", "vm", vm->name, "uuid", vm->uuid,
                 "until", TIME_TEXT((msec)r.reserved_until_ms));
}

static Skein__VmDetail *find(const Skein__HostDetail *seen, const char *uuid)
{
    for (size_t i = 0; i < seen->n_vms; i++)
        if (came(seen->vms[i]) && strcmp(seen->vms[i]->uuid, uuid) == 0)
            return seen->vms[i];
    return NULL;
}

/* Who left, and whose time is over, is forgotten; the others are held. */
static void hold(struct manual_moves *h, struct step *s, const Skein__HostDetail *seen)
{
    size_t kept = 0;
    for (size_t i = 0; i < h->n; i++) {
        Skein__JournalRecord *r = h->records[i];
        Skein__VmDetail *vm = find(seen, r->uuid);
        if (vm == NULL || (msec)r->reserved_until_ms <= moment_world(&s->now)) {
            journal(s, r->uuid, NULL);
            skein__journal_record__free_unpacked(r, NULL);
            continue;
        }
        if (!vm->has_own_hold_until_ms)
            vm->own_hold_until_ms = vm->has_hold_until_ms ? vm->hold_until_ms : 0;
        vm->has_own_hold_until_ms = 1;
        vm->hold_until_ms =
            MAX(vm->has_hold_until_ms ? vm->hold_until_ms : 0, r->reserved_until_ms);
        vm->has_hold_until_ms = 1;
        vm->has_manual_move_ms = r->has_started_at_ms;
        vm->manual_move_ms = r->started_at_ms;
        h->records[kept++] = r;
    }
    h->n = kept;
}

void manual_moves_look(struct manual_moves *h, struct step *s, const struct view_host *before,
                       const struct reserve *reserve, Skein__HostDetail *seen)
{
    for (size_t i = 0; i < seen->n_vms && before != NULL; i++) {
        const Skein__VmDetail *vm = seen->vms[i];
        if (came(vm) && !was_running(before, vm->uuid) &&
            !reserve_expected(reserve, vm->uuid, s->now.mono))
            note(h, s, vm);
    }
    hold(h, s, seen);
}
