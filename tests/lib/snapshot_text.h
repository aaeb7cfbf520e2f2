/* snapshot_text.h - compare the leader's snapshot text with the canonical text of snapshot_make().
 */
#ifndef SKEIN_TESTS_LIB_SNAPSHOT_TEXT_H
#define SKEIN_TESTS_LIB_SNAPSHOT_TEXT_H

#include "tests/lib/test.h"

#include "agent/core/model/snapshot.h"
#include "proto/canon.h"

/* The text must also contain `part`. */
static inline void assert_snapshot_text(const struct view *view, const struct state *state,
                                        const struct step *s, const char *part)
{
    static const char *const sets[] = {"hosts", "vms", "rules", NULL};
    _cleanup_json_ json_t *whole = snapshot_make(view, state, s, 7);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_build(view, state, s, 7);
    _cleanup_(freep) char *expected = NULL, *text = NULL;
    struct err err = {0};
    size_t len = 0;
    assert_ok(canon_dump_sets(whole, sets, &expected, &len, &err), &err);
    assert_ok(snapshot_text(fleet, view, s->now, &text, &len, &err), &err);
    assert_string_equal(text, expected);
    assert_true(text != NULL && strstr(text, part) != NULL);
}

#endif
