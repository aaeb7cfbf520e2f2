/* params.h - gives the values of --param the types that a policy declares.
 * cli_param() reads 1.10 as a number, because the policy is not known yet. */
#ifndef SKEIN_AGENT_CTL_COMMON_PARAMS_H
#define SKEIN_AGENT_CTL_COMMON_PARAMS_H

#include <jansson.h>

/* Returns the value for key, which is NAME or POLICY.NAME, as a new reference. A string parameter
 * gets its text as typed, and a boolean accepts yes, no, true and false in any letter case.
 * typed is the NULL-terminated list of KEY=VALUE options, and manifest is from WORKER_CHECK. */
json_t *params_typed_value(const char *key, json_t *value, const char *const *typed,
                           const json_t *manifest);

/* The same for all of params, which may be NULL, and for the policy in source. The values are
 * unchanged if the policy does not load. */
json_t *params_for_policy(json_t *params, const char *const *typed, const char *source, size_t len);

#endif
