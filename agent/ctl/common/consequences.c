#include "agent/ctl/common/consequences.h"

#include <stdio.h>

#include "proto/base/util.h"

void consequences_print(const struct cli *cli, enum restriction restriction)
{
    if (cli->format == CLI_JSON)
        return;
    _cleanup_(freep) char *text = restriction_describe(restriction);
    fflush(stdout);
    fputs(text, stderr);
}
