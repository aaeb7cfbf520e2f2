/* hv.c - ownership of hypervisor jobs and their results. */
#include <stdarg.h>

#include "agent/core/base/hv.h"
#include "proto/codec.h"
#include "proto/fence.pb-c.h"

struct hv_job hv_job_take(struct hv_job *job)
{
    struct hv_job taken = *job;
    job->vm = NULL;
    job->definition = NULL;
    job->files = NULL;
    job->boot_guarded = NULL;
    job->questions = NULL;
    job->call = NULL;
    job->fence = NULL;
    job->facts = NULL;
    job->proof = NULL;
    job->sought = NULL;
    job->unwanted = NULL;
    job->bmc_turns = NULL;
    job->sensors = NULL;
    job->action = NULL;
    job->command = NULL;
    job->address_seal = NULL;
    return taken;
}

void hv_job_attach_signed_command(struct hv_job *job, const ProtobufCBinaryData *envelope, msec at)
{
    Skein__Vote vote = SKEIN__VOTE__INIT;
    CODEC_SET(&vote, envelope, *envelope);
    CODEC_SET(&vote, at_ms, (uint64_t)at);
    job->command = CODEC_COPY(&vote);
}

void hv_job_done(struct hv_job *job)
{
    skein__vm_detail__free_unpacked(TAKE_PTR(job->vm), NULL);
    free(TAKE_PTR(job->definition));
    free(TAKE_PTR(job->files));
    free(TAKE_PTR(job->boot_guarded));
    free(TAKE_PTR(job->questions));
    free(TAKE_PTR(job->call));
    free(TAKE_PTR(job->fence));
    free(TAKE_PTR(job->address_seal));
    skein__manager_facts__free_unpacked(TAKE_PTR(job->facts), NULL);
    skein__copy_proof__free_unpacked(TAKE_PTR(job->proof), NULL);
    skein__sought__free_unpacked(TAKE_PTR(job->sought), NULL);
    skein__unwanted_copies__free_unpacked(TAKE_PTR(job->unwanted), NULL);
    skein__bmc_turns__free_unpacked(TAKE_PTR(job->bmc_turns), NULL);
    skein__sensor_settings__free_unpacked(TAKE_PTR(job->sensors), NULL);
    skein__start_action__free_unpacked(TAKE_PTR(job->action), NULL);
    skein__vote__free_unpacked(TAKE_PTR(job->command), NULL);
}

void hv_result_done(struct hv_result *result)
{
    skein__host_detail__free_unpacked(TAKE_PTR(result->detail), NULL);
    skein__vm_detail__free_unpacked(TAKE_PTR(result->vm), NULL);
    free(TAKE_PTR(result->findings));
    free(TAKE_PTR(result->address_seal));
    skein__fence_report__free_unpacked(TAKE_PTR(result->fence.devices), NULL);
    baseline_done(&result->baseline);
    skein__vm_definition__free_unpacked(TAKE_PTR(result->definition), NULL);
    skein__manager_facts__free_unpacked(TAKE_PTR(result->facts), NULL);
    skein__copy_proof__free_unpacked(TAKE_PTR(result->proof), NULL);
}
