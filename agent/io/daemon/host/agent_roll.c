/* agent_roll.c - this host's turn in a roll: the doctor is asked, then the programs are looked
 * after in a thread, then the planner is answered. One question at a time; it asks again. */
#include <stdio.h>

#include "agent/io/base/background.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/effects/roll_program.h"
#include "agent/io/http/doctor.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/codec.h"

#define JOB (UINT64_C(1) << 62) /* neither the core's tokens nor the doctor's have it */

struct roll_look {
    struct roll_program_conf conf;
    struct roll_task task;
    char asker[HV_NAME_MAX];
    struct hv_findings findings;
    Skein__RollAnswer answer;
    struct err words;
    size_t ask_len;
    uint8_t ask[]; /* the leader's packed RollAsk, which includes the admin's signature */
};

static void look(void *work)
{
    struct roll_look *l = work;
    if (hostd_is_connected())
        l->answer =
            hostd_run_rolling_update_task(l->ask, l->ask_len, &l->task, &l->findings, &l->words);
    else
        l->answer = roll_program_look(&l->conf, &l->task, &l->findings, &l->words);
}

static void answer(void *arg, void *work)
{
    struct agent *a = arg;
    const struct roll_look *l = work;
    Skein__RollSaid said = SKEIN__ROLL_SAID__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    struct err err;
    size_t len;
    CODEC_SET(&said, since_ms, l->task.since_ms);
    CODEC_SET(&said, answer, l->answer);
    said.message = (char *)(uintptr_t)l->words.msg;
    frame.kind_case = SKEIN__FRAME__KIND_ROLL_SAID;
    frame.roll_said = &said;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&frame.base, &len);
    if (strcmp(l->asker, a->config->host) == 0)
        agent_step(a, &(struct event){.kind = EVENT_FRAME, .host = l->asker, .frame = &frame});
    else if (mesh_send_soon(a->mesh, l->asker, bytes, len, &err) < 0)
        log_debug("nothing sent to %s: %s", l->asker, err.msg);
}

bool agent_roll_examined(struct agent *a, const struct hv_result *result)
{
    const struct background_conf conf = {
        .run = look, .drop = free, .done = answer, .arg = a, .loop = &a->loop};
    struct err err;
    if (result->job != JOB)
        return false;
    struct roll_look *l = TAKE_PTR(a->roll.examined);
    if (l == NULL)
        return true;
    const struct doctor_conf doctor = agent_doctor_conf(a);
    doctor_host(&doctor, clock_wall(), &l->findings);
    for (size_t i = 0; result->findings != NULL && i < result->findings->n; i++)
        if (l->findings.n < HV_FINDINGS_MAX)
            l->findings.items[l->findings.n++] = result->findings->items[i];
    if (result->err.code != ERR_OK) { /* neither is it known to be empty, nor well */
        err_set(&l->words, ERR_HYPERVISOR, "the host's hypervisor is not responding: %s",
                result->err.msg);
        answer(a, l);
        free(l);
    } else if (background_start(&conf, l, &a->roll.thread, &err) < 0) {
        log_err(&err, "roll");
    }
    return true;
}

void agent_roll_asked(struct agent *a, const char *asker, const struct roll_task *task,
                      const void *ask, size_t len)
{
    if (a->roll.examined != NULL || a->roll.thread != NULL)
        return;
    struct roll_look *l = a->roll.examined = xcalloc(1, sizeof *l + len);
    l->ask_len = len;
    memcpy(l->ask, ask, len);
    l->task = *task;
    l->conf = roll_program_conf_from_agent_config(a->config);
    snprintf(l->asker, sizeof l->asker, "%s", asker);
    jobs_submit(a->jobs, &(struct hv_job){.id = JOB, .kind = HV_EXAMINE});
}

void agent_roll_stop(struct agent *a)
{
    background_end(TAKE_PTR(a->roll.thread));
    free(TAKE_PTR(a->roll.examined));
}
