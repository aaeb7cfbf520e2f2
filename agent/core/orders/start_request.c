#include "agent/core/orders/start_request.h"

#include "agent/core/orders/command.h"

#include <stdio.h>

#define PREFIX "{\"start\":"

static void write_parameters(const char *definition, char ret[START_PARAMETERS_SIZE])
{
    char digest[HASH_HEX_SIZE] = "";
    if (definition != NULL) {
        hash_sha256_hex(definition, strlen(definition), digest);
    }
    snprintf(ret, START_PARAMETERS_SIZE, PREFIX "\"%s\"}", digest);
}

bool start_request_in(const json_t *command)
{
    return json_object_get(command, "start") != NULL ||
           json_object_get(command, "source") != NULL ||
           json_object_get(command, "placement") != NULL;
}

int start_request_read(const json_t *command, char ret[START_PARAMETERS_SIZE], struct err *err)
{
    const json_t *source = json_object_get(command, "source");
    const json_t *placement = json_object_get(command, "placement");
    if (!json_is_true(json_object_get(command, "start")) ||
        json_object_get(command, "parameters") != NULL)
        return err_set(err, ERR_INVALID,
                       "command: a start requires \"start\": true, and has no \"parameters\"");
    if ((source != NULL || placement != NULL) &&
        (json_string_length(source) == 0 ||
         !json_equal(json_object_get(placement, "uuid"), json_object_get(command, "uuid"))))
        return err_set(err, ERR_INVALID,
                       "command: a new VM requires its XML in \"source\", and a \"placement\" with "
                       "the VM's UUID");
    write_parameters(json_string_value(source), ret);
    return 0;
}

int start_request_read_duration(const json_t *command, msec *ret, struct err *err)
{
    int64_t seconds = 0;
    if (command_number(command, "run_for_seconds", START_RUN_FOR_MAX_S, &seconds, err) < 0)
        return -(int)err->code;
    if (seconds > 0 && !start_request_in(command))
        return err_set(err, ERR_INVALID, "command: \"run_for_seconds\" requires \"start\"");
    *ret = seconds * 1000;
    return 0;
}

bool start_request_is(const char *parameters)
{
    return parameters != NULL && strncmp(parameters, PREFIX, strlen(PREFIX)) == 0;
}

bool start_request_of(const struct plan_body *body, char ret[START_PARAMETERS_SIZE])
{
    size_t wakes = 0;
    while (wakes < body->n_moves && body->moves[wakes].type == PLAN_WAKE)
        wakes++;
    if (body->n_moves == wakes || body->n_moves > wakes + 2)
        return false;
    const struct plan_move *first = &body->moves[wakes], *start = &body->moves[body->n_moves - 1];
    bool relocates = first->type == PLAN_MIGRATE && first->how.mode == MIGRATE_OFFLINE &&
                     first->how.storage == MIGRATE_STORAGE_NONE && first->how.accepted == 0 &&
                     first->step < start->step && strcmp(first->uuid, start->uuid) == 0 &&
                     strcmp(first->to, start->to) == 0 && start->definition == NULL;
    if (start->type != PLAN_START || start->autostart || (first != start && !relocates))
        return false;
    write_parameters(start->definition, ret);
    return true;
}

bool start_request_may_await_power_action(const struct plan_body *body,
                                          const struct plan_move *other)
{
    return strcmp(body->class, "user") == 0 && body->moves[0].type == PLAN_WAKE &&
           plan_move_is_power(other);
}

bool start_request_concerns(const char *parameters, const struct plan_body *body)
{
    return start_request_is(parameters) || (body->n_moves > 0 && body->moves[0].type == PLAN_START);
}

bool start_request_matches(const char *parameters, const char *uuid, const char *to,
                           const struct plan_body *body)
{
    char planned[START_PARAMETERS_SIZE];
    if (parameters == NULL || !start_request_of(body, planned))
        return false;
    const struct plan_move *start = &body->moves[body->n_moves - 1];
    return strcmp(parameters, planned) == 0 && strcmp(uuid, start->uuid) == 0 &&
           strcmp(to, start->to) == 0;
}
