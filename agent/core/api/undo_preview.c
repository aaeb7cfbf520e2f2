#include "agent/core/api/undo_preview.h"

#include "agent/core/findings/quorum.h"
#include "agent/core/model/fleet.h"
#include "agent/core/planning/voter_seats.h"
#include "agent/core/progress/progress.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

static int check_standby(const struct api_context *c, struct err *err)
{
    struct progress_names sleepers = {0};
    FOR_EACH_VIEW_HOST (host, c->view)
        if (fleet_host_state(host, c->state, c->step) == HOST_STANDBY)
            progress_add_name(&sleepers, host->name);
    if (sleepers.n == 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "these hosts are in standby, and stay off without the voters: %.200s; first run "
                   "skein power disable && skein host wake --all",
                   sleepers.text);
}

static int check_quorum(const struct api_context *c, const struct seat_change *change,
                        struct err *err)
{
    const struct node_conf *conf = c->step->conf;
    struct progress_names staying = {0};
    FOR_EACH_VIEW_HOST (host, c->view)
        if (quorum_reaches(c->view, conf, host->name, c->step->now) &&
            !texts_contain_n(change->leaving, change->n_leaving, host->name))
            progress_add_name(&staying, host->name);
    if (staying.n == 0 || quorum_is_lost(c->view, conf, "", c->step->now))
        return 0;

    _cleanup_(departures_done) struct departures d = departures_open(c->step, c->view, c->state);
    if (quorum_judge(voter_seats_count(&d, change)) == QUORUM_KEPT)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "these hosts would be left without a quorum, so that no protected VM could "
                   "start there: %.200s; name all hosts in one skein setup --undo, or use skein "
                   "host remove",
                   staying.text);
}

int api_preview_undo(struct api *api _unused_, struct api_context *c, const struct caller *caller,
                     const struct api_request *r, struct err *err)
{
    _cleanup_json_ json_t *request = NULL;
    if (canon_parse((const char *)r->body, r->body_len, "request", &request, err) < 0)
        return -(int)err->code;
    const json_t *others = json_at(request, "with");
    if (!json_is_array(others))
        return err_set(err, ERR_INVALID, "\"with\" must be a list of host names");
    _cleanup_(freep) const char **leaving = xcalloc(json_array_size(others) + 1, sizeof *leaving);
    struct seat_change change = {.leaving = leaving};
    leaving[change.n_leaving++] = c->step->conf->host;
    JSON_EACH (host, others)
        leaving[change.n_leaving++] = or_empty(json_string_value(host));

    struct err obstacle;
    bool is_needed = check_standby(c, &obstacle) < 0 || check_quorum(c, &change, &obstacle) < 0;
    api_answer(c, caller, 200,
               json_pack("{s:o?}", "obstacle", is_needed ? api_text(obstacle.msg) : NULL));
    return 0;
}
