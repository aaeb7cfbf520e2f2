/* check_values.h - checks the values of a parsed agent.conf, alone and in combination. */
#ifndef SKEIN_AGENT_IO_CONFIG_CHECK_VALUES_H
#define SKEIN_AGENT_IO_CONFIG_CHECK_VALUES_H

#include "agent/io/config/config.h"

int config_check_values(const struct config *c, struct err *err);

int config_check_issuers(const struct config *c, struct err *err);
/* Logs the values that are valid, but probably not what the operator meant. */
void config_log_warnings(const struct config *c);

int config_check_member(const struct config *c, const char *key, const char *name, struct err *err);

#endif
