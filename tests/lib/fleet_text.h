/* fleet_text.h - builds a fleet from the text of a snapshot. */
#ifndef SKEIN_TESTS_LIB_FLEET_TEXT_H
#define SKEIN_TESTS_LIB_FLEET_TEXT_H

#include "tests/lib/test.h"

#include "planner/core/model/fleet_json.h"
#include "proto/canon.h"

static inline struct fleet_model *fleet_from_text(const char *text)
{
    _cleanup_json_ json_t *snapshot = NULL;
    struct fleet_model *fleet = fleet_model_new();
    struct err err = {0};
    assert_ok(canon_parse(text, strlen(text), "snapshot", &snapshot, &err), &err);
    assert_ok(fleet_read_json(fleet, snapshot, &err), &err);
    return fleet;
}

#endif
