#include "agent/ctl/orders/restore_follow.h"

#include "agent/ctl/plan/plan_series.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define PLANNED_MS 12000 /* timeout for a return plan; covers the leader's delay after a drain */

/* Says why VMs stay away. */
static void print_exception(const json_t *progress)
{
    if (progress == NULL || progress_has_code(progress, "done"))
        return;
    _cleanup_(freep) char *line = progress_describe(progress);
    fprintf(stderr, "note: %s\n", line);
}

json_t *restore_wait_for_move_back_plans(const struct cli *cli, const struct drain_hosts *hosts)
{
    json_t *plans = json_array();
    msec deadline = wait_deadline(PLANNED_MS);
    for (size_t i = 0; i < hosts->n; i++) {
        _cleanup_(progress_watch_done) struct progress_watch watch = {.cli = cli,
                                                                      .kind = "restore",
                                                                      .hosts = &hosts->names[i],
                                                                      .n_hosts = 1,
                                                                      .is_enough =
                                                                          progress_is_planned};
        struct err ignored; /* the restore is signed, so an error only ends the wait */
        progress_watch_wait(&watch, (struct wait_loop){.limit = wait_time_left(deadline)},
                            &ignored);
        const char *plan = text_at(watch.progress, "plan");
        if (plan == NULL)
            print_exception(watch.progress);
        else if (consists_of(plan, DIGITS "abcdef", HASH_HEX_SIZE - 1))
            json_array_append_new(plans, json_string(plan));
    }
    return plans;
}

int restore_follow(struct self_approval *approval, const struct drain_hosts *hosts,
                   const struct wait_args *wait, json_t *answer, struct err *err)
{
    const struct cli *cli = approval->cli;
    _cleanup_(progress_watch_done) struct progress_watch watch = {.cli = cli,
                                                                  .kind = "restore",
                                                                  .hosts = hosts->names,
                                                                  .n_hosts = hosts->n,
                                                                  .to = cli_text_stream(cli),
                                                                  .gives_up = true};
    _cleanup_(plan_series_done) struct plan_series series = {
        .approval = approval, .side = "to", .needs_success = true};
    _cleanup_(freep) char *continuation =
        xasprintf("the restore continues; try: %s", SHELL("skein why host/%s", hosts->names[0]));
    const struct wait_loop loop = {.limit = wait_limit_ms(wait), .continuation = continuation};
    int rc = plan_series_wait(&series, &watch, loop, err);
    if (rc == 0 && progress_has_code(watch.progress, "done")) {
        _cleanup_(freep) char *result = progress_describe(watch.progress);
        fprintf(watch.to, "%s\n", result);
    } else if (rc == 0) {
        print_exception(watch.progress);
    }
    json_object_set(answer, "progress", watch.progress);
    return rc;
}
