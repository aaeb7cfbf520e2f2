/* trust.c - ownership of a verified command. */
#include <stdarg.h>

#include "agent/core/base/trust.h"
#include "proto/fence.pb-c.h"

void trust_command_done(struct trust_command *command)
{
    json_decref(TAKE_PTR(command->command));
}
