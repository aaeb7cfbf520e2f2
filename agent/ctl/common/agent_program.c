#include "agent/ctl/common/agent_program.h"

#include <stdio.h>
#include <unistd.h>

#include "proto/base/installed.h"
#include "proto/base/util.h"

/* Installed with this program, built with it, or of the package. */
char *agent_program(void)
{
    char *program = installed_path("sbin/skein-agent");
    if (program == NULL)
        program = installed_path("bin/skein-agent");
    if (program == NULL)
        program = xstrdup("/usr/sbin/skein-agent");
    if (access(program, X_OK) == 0)
        return program;
    fprintf(
        stderr,
        "error: cannot find skein-agent next to this program or in /usr/sbin; install it first\n");
    free(program);
    return NULL;
}
