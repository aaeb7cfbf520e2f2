/* cmd_config_file.h - the subcommands of skein config that work with a configuration file. */
#ifndef SKEIN_AGENT_CTL_CONFIG_CMD_CONFIG_FILE_H
#define SKEIN_AGENT_CTL_CONFIG_CMD_CONFIG_FILE_H

#include "agent/ctl/common/cli.h"

int cmd_config_export(int argc, char **argv);
int cmd_config_diff(int argc, char **argv);
int cmd_config_apply(int argc, char **argv);

/* Prints what the restore of a backup would change, and returns the same as skein config diff -o
 * json. A failure only gives a warning and NULL, because it must not prevent a restore. */
json_t *config_show_restore_difference(const struct cli *cli, const json_t *file, FILE *to);

#endif
