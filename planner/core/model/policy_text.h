/* policy_text.h - what the agent can tell from a policy's source without running Lua. Pure.
 *
 * These functions search for words, so a comment can cause a false "yes". That only costs time. */
#ifndef SKEIN_PLANNER_CORE_MODEL_POLICY_TEXT_H
#define SKEIN_PLANNER_CORE_MODEL_POLICY_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* Returns true if the source contains "api = 2". The worker refuses any other way to declare it. */
bool policy_text_has_api_2(const char *source, size_t len);

/* Returns true if the policy may read the day of coarse history. */
bool policy_text_reads_day(const char *name, const char *source, size_t len);

#endif
