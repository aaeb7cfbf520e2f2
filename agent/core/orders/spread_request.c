#include "agent/core/orders/spread_request.h"

#include "agent/core/orders/gate.h"
#include "proto/canon.h"
#include "proto/json_read.h"

bool spread_request_is(const Skein__Vote *vote)
{
    return text_is(vote->verdict, gate_verb_name(GATE_SPREAD));
}

bool spread_request_caused(const struct plan *p)
{
    for (size_t i = 0; i < p->n_votes; i++)
        if (spread_request_is(p->votes[i]))
            return true;
    return false;
}

static json_t *load_command(const Skein__Vote *vote)
{
    if (!vote->has_command)
        return NULL;
    return json_loadb((const char *)vote->command.data, vote->command.len, 0, NULL);
}

bool spread_request_starts_vms(const Skein__Vote *vote)
{
    _cleanup_json_ json_t *command = spread_request_is(vote) ? load_command(vote) : NULL;
    return json_path_is_true(command, "start");
}

json_t *spread_request_to_planning_request(const Skein__Vote *vote)
{
    _cleanup_json_ json_t *command = load_command(vote);
    json_t *moves = json_array();
    JSON_EACH (move, json_at(command, "moves"))
        json_array_append_new(
            moves, json_pack("{s:s, s:s}", "vm", text_of(move, "uuid"), "to", text_of(move, "to")));
    return json_pack("{s:s, s:s, s:o, s:b}", "kind", "spread", "class", "user", "moves", moves,
                     "copy_storage", json_path_is_true(command, "copy_storage"));
}
