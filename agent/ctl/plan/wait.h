/* wait.h - the option --wait[=SECONDS]: until the plan has ended, and whether as was wanted. */
#ifndef SKEIN_AGENT_CTL_PLAN_WAIT_H
#define SKEIN_AGENT_CTL_PLAN_WAIT_H

#include "agent/ctl/common/cli.h"

struct wait_args {
    bool given;
    const char *seconds;
    const char *wanted; /* the end that is as good as SUCCEEDED; NULL: none */
};

#define WAIT_OPTION(a)                                                                             \
    OPTION_MAYBE("--wait[=SECONDS]", (a).given, (a).seconds,                                       \
                 "wait until the plan ends, at most SECONDS; the exit status is 0\n"               \
                 "only if the plan succeeded")
#define WAIT_END_OPTION(a)                                                                         \
    OPTION_MAYBE("--wait[=SECONDS]", (a).given, (a).seconds,                                       \
                 "wait until the plan ends, at most SECONDS")

int wait_check(const struct cli *cli, const struct wait_args *args); /* 0, or 2: said */
msec wait_limit_ms(const struct wait_args *args);                    /* 0: no limit */
/* Returns an error unless the ended plan has succeeded. */
int plan_check_success(const json_t *doc, struct err *err);
/* Follows the plan (progress on stdout, on stderr with -o json, whose last document is then
 * printed) and returns the exit status. */
int wait_for_plan(const struct cli *cli, const char *id, const struct wait_args *args);

/* The answer to a request names the plan that was made: prints its id, or with -o json the answer
 * where nobody waits, says that it waits for an approval where approval, and waits for it where
 * asked to. Returns the exit status. */
int wait_answered(const struct cli *cli, const json_t *answer, bool approval,
                  const struct wait_args *args);

#endif
