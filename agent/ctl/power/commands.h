/* commands.h - skein bmc and skein power. */
#ifndef SKEIN_AGENT_CTL_POWER_COMMANDS_H
#define SKEIN_AGENT_CTL_POWER_COMMANDS_H

int cmd_bmc(int argc, char **argv);
int cmd_bmc_add(int argc, char **argv);
int cmd_power(int argc, char **argv);
int cmd_power_enable(int argc, char **argv);
int cmd_power_pause(int argc, char **argv);
int cmd_power_resume(int argc, char **argv);
int cmd_power_wake_on_lan(int argc, char **argv);

#endif
