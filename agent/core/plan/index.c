/* plan/index.c - finds the actions of a plan by ID and by subject in logarithmic time. */
#include "agent/core/plan/plan.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

/* Voters keep hundreds of small plans, which are searched as quickly without an index. */
#define INDEXED_MOVES_MIN 8

static int compare_subjects(const struct plan_move *a, const struct plan_move *b)
{
    int order = strcmp(or_empty(a->uuid), or_empty(b->uuid)); /* a power action has no UUID */
    if (order == 0 && plan_move_is_power(a))
        return strcmp(a->to, b->to);
    return order;
}

static int order_by_id(const void *a, const void *b)
{
    const struct plan_move *const *x = a, *const *y = b;
    return strcmp((*x)->id, (*y)->id);
}

static int order_by_subject_and_position(const void *a, const void *b)
{
    const struct plan_move *const *x = a, *const *y = b;
    int order = compare_subjects(*x, *y);
    return order != 0 ? order : (*x > *y) - (*x < *y);
}

static const struct plan_move **sort_moves(const struct plan_body *b,
                                           int (*order)(const void *, const void *))
{
    const struct plan_move **sorted = xcalloc(b->n_moves, sizeof(struct plan_move *));
    for (size_t i = 0; i < b->n_moves; i++)
        sorted[i] = &b->moves[i];
    qsort(sorted, b->n_moves, sizeof(struct plan_move *), order);
    return sorted;
}

void plan_body_build_indexes(struct plan_body *b)
{
    if (b->n_moves < INDEXED_MOVES_MIN)
        return;
    b->by_id = sort_moves(b, order_by_id);
    b->by_subject = sort_moves(b, order_by_subject_and_position);
}

const struct plan_move *plan_body_move(const struct plan_body *b, const char *action)
{
    if (b->by_id == NULL)
        return FIND_BY_TEXT(b->moves, b->n_moves, id, action);
    size_t at = LOWER_BOUND(i, b->n_moves, strcmp(b->by_id[i]->id, action) < 0);
    return at < b->n_moves && strcmp(b->by_id[at]->id, action) == 0 ? b->by_id[at] : NULL;
}

const struct plan_move *plan_body_next_of_subject(const struct plan_body *b,
                                                  const struct plan_move *like,
                                                  const struct plan_move *previous)
{
    if (b->by_subject == NULL) {
        const struct plan_move *m = previous != NULL ? previous + 1 : b->moves;
        for (; m < b->moves + b->n_moves; m++)
            if (plan_move_same_subject(m, like))
                return m;
        return NULL;
    }
    size_t at = LOWER_BOUND(i, b->n_moves, compare_subjects(b->by_subject[i], like) < 0);
    for (; at < b->n_moves && plan_move_same_subject(b->by_subject[at], like); at++)
        if (previous == NULL || b->by_subject[at] > previous)
            return b->by_subject[at];
    return NULL;
}
