/* fit_answer.h - applies the planner's rules to the facts that a job of skein-hostd has found. */
#ifndef SKEIN_AGENT_IO_HOSTD_FIT_ANSWER_H
#define SKEIN_AGENT_IO_HOSTD_FIT_ANSWER_H

#include "agent/io/hostd/wire.h"

/* Like hostd_receive_reply(), but first answers the job's questions. */
Skein__Hostd__Reply *hostd_await_reply(int fd, int *ret_file);

#endif
