/* The return of drained VMs that need more than one plan. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

#include "agent/core/leader/leader_priv.h"
#include "proto/json_read.h"

#define DRAINED_VMS (PLAN_RETURN_MOVES_MAX + 20)

static json_t *considered; /* a set of UUIDs */

static char *refuse_all(struct world *w _unused_, const struct evaluation *e, size_t *ret_len,
                        const char **ret_nothing)
{
    if (json_path_equals(e->request, "class", "restore")) {
        const json_t *moves = json_object_get(e->request, "moves");
        assert_int_equal(json_array_size(moves), PLAN_RETURN_MOVES_MAX);
        JSON_EACH (move, moves)
            json_object_set_new(considered, text_of(move, "vm"), json_true());
    }
    *ret_len = 0;
    *ret_nothing = "all VMs are held";
    return NULL;
}

static void blocked_vms_do_not_hide_the_others(void **state _unused_)
{
    WITH_WORLD(41);
    const struct plan drain = {.body = &(struct plan_body){.class = "drain"}};
    considered = json_object();
    w.worker = refuse_all;
    order(&w, "drain", "hv3");
    for (int i = 0; i < DRAINED_VMS; i++) {
        _cleanup_(freep) char *uuid = xasprintf("00000000-0000-4000-9000-%012d", i);
        const struct plan_move move = {.vm = "web", .uuid = uuid, .from = "hv3", .to = "hv2"};
        admin_moved((struct admin *)state_admin(leaders_state(&w)), &drain, &move);
    }
    order(&w, "restore", "hv3");
    world_run(&w, (msec)5 * LEADER_HOME_MS);
    assert_int_equal(json_object_size(considered), DRAINED_VMS);
    json_decref(TAKE_PTR(considered));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocked_vms_do_not_hide_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
