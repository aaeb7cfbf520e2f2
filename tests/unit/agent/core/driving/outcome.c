/* Enumerates every type, stage and combination of evidence that the table of outcomes can see. */
#include "tests/lib/test.h"

#include "agent/core/driving/outcome.h"

#define A(name) SKEIN__ACTION_STATE__ACTION_##name
#define ROWS_MAX 64

/* One path through the decisions. Evidence that the table has not asked for cannot matter, so a
 * path stands for all of its values. */
struct path {
    enum evidence asked[EVIDENCE_COUNT];
    size_t n_asked;
    bool is_set[EVIDENCE_COUNT];
    enum tri values[EVIDENCE_COUNT];
};

typedef void check_fn(enum outcome_type type, enum outcome_stage stage, const struct path *path,
                      const struct outcome *row);

static enum tri answer(const void *context, enum evidence evidence)
{
    struct path *path = *(struct path *const *)context;
    if (!path->is_set[evidence]) {
        path->is_set[evidence] = true;
        path->values[evidence] = evidence < EVIDENCE_FIRST_RECORDED ? TRI_UNKNOWN : TRI_NO;
        path->asked[path->n_asked++] = evidence;
    }
    return path->values[evidence];
}

/* Counts the last answer up from unknown to yes. Returns false after the last path. */
static bool advance(struct path *path)
{
    for (; path->n_asked > 0; path->n_asked--) {
        enum evidence last = path->asked[path->n_asked - 1];
        if (path->values[last] != TRI_YES) {
            path->values[last] = path->values[last] == TRI_UNKNOWN ? TRI_NO : TRI_YES;
            return true;
        }
        path->is_set[last] = false;
    }
    return false;
}

static void enumerate(check_fn *check)
{
    for (unsigned type = OUTCOME_MIGRATION; type <= OUTCOME_PREPARATION; type <<= 1) {
        for (unsigned stage = OUTCOME_PERMITTED; stage <= OUTCOME_LATE; stage <<= 1) {
            struct path path = {0}, *context = &path;
            do
                check(type, stage, &path, outcome_decide(type, stage, answer, &context));
            while (advance(&path));
        }
    }
}

static bool is(const struct path *path, enum evidence evidence, enum tri value)
{
    return path->is_set[evidence] && path->values[evidence] == value;
}

static bool is_reached[ROWS_MAX];

static void check_end_or_wait(enum outcome_type type _unused_, enum outcome_stage stage,
                              const struct path *path _unused_, const struct outcome *row)
{
    const struct outcome *table;
    outcome_get_table(&table);
    is_reached[row - table] = true;
    if (row->awaits != NULL) {
        assert_true(row->awaits[0] != '\0');
        assert_in_range(row->limit_ms, 1, 10 * 60000);
        assert_false(plan_action_ended(row->state));
        assert_int_not_equal(stage, OUTCOME_LATE);
        return;
    }
    assert_true(plan_action_ended(row->state));
    /* The voters must accept the report. */
    if (stage != OUTCOME_LATE)
        assert_true(plan_report_allowed(A(UNKNOWN), row->state));
    else if (row->state != A(NEEDS_OPERATOR))
        assert_true(plan_report_allowed(A(NEEDS_OPERATOR), row->state));
}

static void each_case_ends_the_action_or_names_its_evidence_and_limit(void **state _unused_)
{
    const struct outcome *table;
    size_t n = outcome_get_table(&table);
    assert_in_range(n, 1, ROWS_MAX);
    enumerate(check_end_or_wait);
    for (size_t i = 0; i < n; i++)
        if (!is_reached[i])
            fail_msg("no evidence leads to row %zu", i);
}

static bool shows_success(enum outcome_type type, const struct path *path)
{
    switch (type) {
    case OUTCOME_MIGRATION:
        return is(path, EVIDENCE_HAS_ARRIVED, TRI_YES) ||
               is(path, EVIDENCE_DESTINATION_SHOWS_ARRIVAL, TRI_YES) ||
               is(path, EVIDENCE_RUNS_ON_DESTINATION, TRI_YES);
    case OUTCOME_DISK_MOVE:
        return is(path, EVIDENCE_COPY_IS_RECORDED, TRI_YES) ||
               is(path, EVIDENCE_COPY_IS_IN_USE, TRI_YES);
    case OUTCOME_STOP:
        return is(path, EVIDENCE_SOURCE_SHOWS_RUNNING, TRI_NO) ||
               is(path, EVIDENCE_SHUT_OFF_ON_SOURCE, TRI_YES);
    case OUTCOME_START:
    case OUTCOME_RESTART:
        return is(path, EVIDENCE_SOURCE_SHOWS_RUNNING, TRI_YES) ||
               is(path, EVIDENCE_RUNS_ON_SOURCE, TRI_YES);
    case OUTCOME_STANDBY:
    case OUTCOME_WAKE:
        return is(path, EVIDENCE_POWER_STATE_REACHED, TRI_YES);
    case OUTCOME_PREPARATION: /* only its source knows */
        break;
    }
    return false;
}

static void check_success(enum outcome_type type, enum outcome_stage stage _unused_,
                          const struct path *path, const struct outcome *row)
{
    if (row->state != A(SUCCEEDED))
        return;
    assert_true(shows_success(type, path));
    assert_false(is(path, EVIDENCE_IMAGE_IS_LOST, TRI_YES));
}

static void a_success_needs_evidence_of_the_result(void **state _unused_)
{
    enumerate(check_success);
}

/* The hosts are silent, the permit has expired, and nothing else is recorded. */
static enum tri answer_for_silence(const void *context _unused_, enum evidence evidence)
{
    if (evidence < EVIDENCE_FIRST_RECORDED)
        return TRI_UNKNOWN;
    return evidence == EVIDENCE_PERMIT_HAS_EXPIRED ? TRI_YES : TRI_NO;
}

static void silence_decides_nothing(void **state _unused_)
{
    for (unsigned type = OUTCOME_MIGRATION; type <= OUTCOME_WAKE; type <<= 1) {
        for (unsigned stage = OUTCOME_PERMITTED; stage < OUTCOME_LATE; stage <<= 1)
            assert_non_null(outcome_decide(type, stage, answer_for_silence, NULL)->awaits);
        assert_int_equal(outcome_decide(type, OUTCOME_LATE, answer_for_silence, NULL)->state,
                         A(NEEDS_OPERATOR));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_case_ends_the_action_or_names_its_evidence_and_limit),
        cmocka_unit_test(a_success_needs_evidence_of_the_result),
        cmocka_unit_test(silence_decides_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
