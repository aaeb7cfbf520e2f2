#include "agent/ctl/common/duration.h"

#include "proto/base/quantity.h"

int duration_parse(const char *what, const char *text, int64_t max, int64_t *ret, struct err *err)
{
    struct err why;
    if (quantity_parse_whole(text, UNIT_SECONDS, 1, max, ret, &why) < 0)
        return err_set(err, ERR_INVALID, "%s %s", what, why.msg);
    return 0;
}
