#include "agent/core/model/fleet_copies.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/orders/storage.h"
#include "agent/core/storage/difference.h"
#include "agent/core/storage/verbatim.h"
#include "planner/core/model/fields_value.h"
#include "planner/core/model/kept_copies.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

#define DEFAULT_PERIOD_MS ((msec)86400000)
/* A guest rewrites the same blocks again and again, so a short absence overstates its rate. */
#define PERIOD_MIN_MS ((msec)3600000)

struct kept {
    const char *uuid, *host;
    const Skein__KeptCopy *copy;
};

struct past_move {
    const char *uuid;
    const struct plan_move *move;
    const Skein__ActionReport *report;
};

/* Both lists are sorted by UUID, and the moves then with the newest first. */
struct facts {
    struct kept *kept;
    size_t n_kept, cap_kept;
    struct past_move *moves;
    size_t n_moves, cap_moves;
};

struct change_rate {
    int64_t permille; /* of the disks' data, in each period */
    msec period;
};

static int compare_kept(const void *a, const void *b)
{
    const struct kept *x = a, *y = b;
    int order = strcmp(x->uuid, y->uuid);
    return order != 0 ? order : strcmp(x->host, y->host);
}

static int compare_moves(const void *a, const void *b)
{
    const struct past_move *x = a, *y = b;
    uint64_t first = x->report->ended_at_ms, second = y->report->ended_at_ms;
    int order = strcmp(x->uuid, y->uuid);
    return order != 0 ? order : (first < second) - (first > second);
}

static void list_kept(const struct view *view, struct facts *f)
{
    FOR_EACH_VIEW_HOST (host, view)
        for (size_t i = 0; host->capability != NULL && i < host->capability->n_kept_copies; i++) {
            const Skein__KeptCopy *copy = host->capability->kept_copies[i];
            if (copy->uuid != NULL && copy->name != NULL)
                ARRAY_APPEND(f->kept, f->n_kept, f->cap_kept,
                             (struct kept){copy->uuid, host->name, copy});
        }
    ARRAY_SORT(f->kept, f->n_kept, compare_kept);
}

static void list_moves(const struct state *state, struct facts *f)
{
    FOR_EACH_PLAN (p, state)
        for (size_t i = 0; i < p->body->n_moves; i++) {
            const struct plan_move *move = &p->body->moves[i];
            const Skein__ActionReport *report = p->items[i].report;
            if (report == NULL || report->state != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
                continue;
            bool copies = move->type == PLAN_MIGRATE && move->how.storage != MIGRATE_STORAGE_NONE;
            if (copies || move->type == PLAN_PREPARE_COPY)
                ARRAY_APPEND(f->moves, f->n_moves, f->cap_moves,
                             (struct past_move){move->uuid, move, report});
        }
    ARRAY_SORT(f->moves, f->n_moves, compare_moves);
}

static const char *get_host_of_copy(const struct plan_move *move)
{
    return move->type == PLAN_PREPARE_COPY ? move->to : move->from;
}

/* Finds the newest move that used a kept copy, and the earlier one that had left that copy. */
static struct change_rate learn_rate(const struct facts *f, const struct model_vm *vm)
{
    const struct past_move *back = NULL;
    for (size_t at = LOWER_BOUND(i, f->n_moves, strcmp(f->moves[i].uuid, vm->uuid) < 0);
         at < f->n_moves && strcmp(f->moves[at].uuid, vm->uuid) == 0; at++) {
        const struct past_move *m = &f->moves[at];
        if (back == NULL && m->report->saved_mib > 0) {
            back = m;
        } else if (back != NULL && strcmp(get_host_of_copy(m->move), back->move->to) == 0) {
            int64_t saved = MIN(sat_signed(back->report->saved_mib), vm->local_disk_mib);
            msec away = sat_sub(sat_signed(back->report->started_at_ms),
                                sat_signed(m->report->ended_at_ms));
            return (struct change_rate){1000 - sat_mul(saved, 1000) / vm->local_disk_mib,
                                        MAX(away, PERIOD_MIN_MS)};
        }
    }
    return (struct change_rate){KEPT_COPIES_DAILY_CHANGE_PERMILLE, DEFAULT_PERIOD_MS};
}

/* The age counts in whole periods, so that the snapshot does not change with every minute. */
static int64_t estimate_unchanged_mib(const struct model_file *file, const Skein__KeptCopy *copy,
                                      struct change_rate rate, msec wall)
{
    msec age = MAX(sat_sub(wall, sat_signed(copy->since_ms)), (msec)0);
    int64_t changed = MIN(sat_mul(rate.permille, age / rate.period + 1), (int64_t)1000);
    return MIN(sat_signed(copy->size_mib), file->mib) * (1000 - changed) / 1000;
}

static void add_copies(struct fleet_model *fleet, const struct facts *f, const struct model_vm *vm,
                       struct model_file *file, msec wall)
{
    for (size_t at = LOWER_BOUND(i, f->n_kept, strcmp(f->kept[i].uuid, vm->uuid) < 0);
         at < f->n_kept && strcmp(f->kept[at].uuid, vm->uuid) == 0; at++) {
        const struct kept *k = &f->kept[at];
        if (!disk_is_copy(file->path, k->copy->name) || strcmp(k->host, vm->home_name) == 0)
            continue;
        file->kept_copies =
            fleet_grow(fleet, file->kept_copies, file->n_kept_copies, sizeof *file->kept_copies);
        file->kept_copies[file->n_kept_copies++] = (struct model_kept_copy){
            k->host, estimate_unchanged_mib(file, k->copy, learn_rate(f, vm), wall)};
    }
}

static void describe_vm(struct fleet_model *fleet, const struct facts *f,
                        const Skein__VmDetail *detail, const struct step *s, struct model_vm *vm)
{
    const struct migration_choice *how = verbatim_choose_full_copy(detail);
    const char *obstacle = NULL;
    if (!storage_move_keeps_copies(s, detail))
        return;
    if (!migration_is_verbatim_copy(how)) {
        if (detail->overlay_obstacle == NULL) /* its hypervisor knows no other way */
            return;
        obstacle = difference_find_obstacle(detail, how);
    }
    for (struct model_file *file = vm->files; file < vm->files + vm->n_files; file++) {
        if (file->read_only == TRI_YES)
            continue;
        if (obstacle != NULL && field_text_is_valid(obstacle))
            file->full_copy_reason = obstacle;
        if (obstacle != NULL || starts_with(file->path, "/dev/"))
            continue;
        file->by_difference = TRI_YES;
        add_copies(fleet, f, vm, file, s->now.wall);
    }
}

void fleet_add_kept_copies(struct fleet_model *fleet, const struct view *view,
                           const struct state *state, const struct step *s)
{
    struct facts f = {0};
    list_kept(view, &f);
    if (f.n_kept > 0)
        list_moves(state, &f);
    FOR_EACH_FLEET_VM (vm, fleet) {
        if (vm->n_files == 0 || vm->local_disk_mib <= 0)
            continue;
        const Skein__VmDetail *detail;
        if (reports_recall_vm(view_find(view, vm->home_name), vm->uuid, &detail) == TRI_YES)
            describe_vm(fleet, &f, detail, s, vm);
    }
    free(f.kept);
    free(f.moves);
}
