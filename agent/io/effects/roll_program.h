/* roll_program.h - a roll's programs on this host. They are files of HOOKS/roll that only root may
 * write: NAME does the work; NAME.needed (0: there is work, 77: none) and NAME.well (0: the host is
 * well) are asked where they exist.
 *
 * They outlive the agent, and run outside its sandbox: each in a unit of its own under systemd,
 * else in a session of its own. All that is known of a run is in files, so that it begins once
 * whenever the agent is killed: RUN.STEP.begun (the boot's id; made by the run itself, which ends
 * at once if it is there), RUN.STEP.log, RUN.STEP.status. Calls block for moments, and run in a
 * thread.
 */
#ifndef SKEIN_AGENT_IO_EFFECTS_ROLL_PROGRAM_H
#define SKEIN_AGENT_IO_EFFECTS_ROLL_PROGRAM_H

#include "agent/core/base/hv.h"
#include "agent/core/base/roll_task.h"
#include "agent/io/config/config.h"

#define ROLL_PROGRAM_BOOT_ID "/proc/sys/kernel/random/boot_id"

struct roll_program_conf {
    char hooks[HV_PATH_MAX], state_dir[HV_PATH_MAX], host[HV_NAME_MAX];
    const char *boot_id; /* the file; static */
    const char *root;    /* static; see own_work.h. NULL: the machine is not examined */
    bool systemd;        /* it runs the agent */
};

struct roll_program_conf roll_program_conf_from_agent_config(const struct config *config);

/* How far the task is; what is due is begun. findings: the doctor's, of which those that were there
 * before the program began do not count. ret_words: for people, one line. */
Skein__RollAnswer roll_program_look(const struct roll_program_conf *conf,
                                    const struct roll_task *task,
                                    const struct hv_findings *findings, struct err *ret_words);

#endif
