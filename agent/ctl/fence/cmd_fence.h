/* cmd_fence.h - the subcommands of skein fence. */
#ifndef SKEIN_AGENT_CTL_FENCE_CMD_FENCE_H
#define SKEIN_AGENT_CTL_FENCE_CMD_FENCE_H

int cmd_fence(int argc, char **argv);
int cmd_fence_add(int argc, char **argv);
int cmd_fence_remove(int argc, char **argv);

#endif
