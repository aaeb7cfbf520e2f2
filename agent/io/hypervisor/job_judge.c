#include "agent/io/hypervisor/job_judge.h"

#include <pthread.h>

#include "proto/base/texts.h"
#include "proto/base/util.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char *on_demand;

void job_judge_set_on_demand(const char *setting)
{
    pthread_mutex_lock(&lock);
    replace_copy(&on_demand, setting);
    pthread_mutex_unlock(&lock);
}

int job_judge_pair(const struct judge_pair *pair, judge_found found, void *arg, struct err *err)
{
    pthread_mutex_lock(&lock);
    _cleanup_(freep) char *setting = xstrdup(or_empty(on_demand));
    pthread_mutex_unlock(&lock);
    struct judge_pair with_setting = *pair;
    with_setting.on_demand = setting;
    return judge_pair(&with_setting, found, arg, err);
}
