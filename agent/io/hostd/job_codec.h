/* job_codec.h - converts hypervisor jobs and their results to the messages of proto/hostd.proto,
 * and back. An encoder returns a new message. A decoder may move parts out of its message. */
#ifndef SKEIN_AGENT_IO_HOSTD_JOB_CODEC_H
#define SKEIN_AGENT_IO_HOSTD_JOB_CODEC_H

#include "agent/io/hostd/binding.h"
#include "agent/io/hostd/wire.h"

extern const struct binding hostd_migration_choice_binding[], hostd_site_map_binding[];

/* Chooses the job's operation. Returns NULL if skein-hostd has no operation for the job. */
Skein__Hostd__Request *hostd_encode_job(const struct hv_job *job);
/* Sets only the kind and the members that the request lists. End *ret with hv_job_done(), even
 * after a failure. */
int hostd_decode_job(Skein__Hostd__Request *request, enum hv_kind kind, struct hv_job *ret,
                     struct err *err);

Skein__Hostd__JobResult *hostd_encode_result(const struct hv_result *result);
/* *ret must be zeroed, apart from `job` and `kind`, which are kept. */
void hostd_decode_result(Skein__Hostd__JobResult *message, struct hv_result *ret);

Skein__Hostd__Findings *hostd_encode_findings(const struct hv_findings *findings);
int hostd_decode_findings(Skein__Hostd__Findings *message, struct hv_findings *ret,
                          struct err *err);

Skein__Hostd__Error *hostd_encode_error(const struct err *err);
/* Returns the negated code, or 0 if the message is NULL. ret may be NULL. */
int hostd_decode_error(Skein__Hostd__Error *message, struct err *ret);

#endif
