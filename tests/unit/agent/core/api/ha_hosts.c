/* Which hosts count as reachable for high availability. */
#include "agent/core/api/ha.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/ha/ha_priv.h"
#include "tests/unit/agent/core/api/api_fixture.h"

static void add_summary(struct world *w, const char *host)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    summary.host = (char *)host;
    summary.has_incarnation = summary.has_sequence = 1;
    summary.incarnation = summary.sequence = 1;
    detail.summary = &summary;
    view_detail(w->view, &detail, w->step.now, false);
}

static int confirm(struct world *w, const char *host, struct err *err)
{
    _cleanup_(freep) struct ha_command *command = xcalloc(1, sizeof *command);
    command->verb = HA_CONFIRM;
    snprintf(command->host, sizeof command->host, "%s", host);
    return api_check_ha(&w->c, command, err);
}

static void a_host_that_the_mesh_never_admitted_is_unreachable(void **state _unused_)
{
    struct world *w = world_new("hv1");
    struct err err = {0};
    ha_add_host((struct ha *)state_ha(w->state), "hv3");
    add_summary(w, "hv3");
    assert_true(remembered_is_away(view_find(w->view, "hv3")));
    assert_ok(confirm(w, "hv3", &err), &err);

    view_member(w->view, "hv3", &(struct view_member){.suspected = true});
    assert_false(remembered_is_away(view_find(w->view, "hv3")));
    assert_err(confirm(w, "hv3", &err), &err, ERR_CONFLICT, "is reachable");

    view_member(w->view, "hv3", &(struct view_member){.gone = true});
    assert_ok(confirm(w, "hv3", &err), &err);
    world_free(w);
}

static void the_local_host_and_a_linked_host_are_reachable(void **state _unused_)
{
    struct world *w = world_new("hv1");
    assert_false(remembered_is_away(view_find(w->view, "hv1")));
    assert_false(remembered_is_away(view_find(w->view, "hv2")));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_that_the_mesh_never_admitted_is_unreachable),
        cmocka_unit_test(the_local_host_and_a_linked_host_are_reachable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
