/* client.h - the agent's calls to skein-hostd. Each call blocks, and any thread may make one.
 *
 * The two processes end together: if the connection is lost, the agent exits at once, and
 * skein-hostd does the same. A crash of either process therefore has the same consequences as a
 * crash of a single process, from which the journal recovers. No call ever has an unknown result.
 */
#ifndef SKEIN_AGENT_IO_HOSTD_CLIENT_H
#define SKEIN_AGENT_IO_HOSTD_CLIENT_H

#include "agent/core/base/roll_task.h"
#include "agent/io/certificates/issuer.h"
#include "agent/io/hostd/wire.h"
#include "agent/io/http/doctor.h"
#include "tls/authority/renew.h"
#include "tls/pki/revoked.h"

#define HOSTD_VARIABLE "SKEIN_USE_HOSTD" /* in the agent's environment */

/* Waits for skein-hostd to start. Call it before any thread starts. From then on, file_open() asks
 * skein-hostd for the files that the agent may not open. */
int hostd_connect(struct err *err);
bool hostd_is_used(void);
const char *hostd_migration_ports(void);

/* Takes manager, which stays in this process. */
int hostd_open_hypervisor(const struct config *config, struct manager_driver *manager,
                          struct hypervisor **ret, struct err *err);

/* Each of these stands for the function that is named beside it. */
int hostd_keep_roots(const struct trust_roots *roots, struct err *err);          /* trust_adopt */
int hostd_revoke(struct revoked *ret, unsigned *ret_ended, struct err *err);     /* revoker_apply */
int hostd_renew(const struct renewal *renewal, struct err *err);                 /* renewer_renew */
int hostd_sign(const struct issuer_order *order, json_t **ret, struct err *err); /* issuer_sign */
void hostd_doctor(const struct doctor_conf *conf, struct hv_findings *ret);      /* doctor_host */
bool hostd_hung_mount(size_t index, char *ret, size_t size);                     /* mounts_hung */
json_t *hostd_gate_files(void);        /* start_gate_take_files */
Skein__HostChecks *hostd_checks(void); /* unapplied_edits_report */
Skein__RollAnswer hostd_roll(const void *ask, size_t len, const struct roll_task *task,
                             const struct hv_findings *findings,
                             struct err *ret_words); /* roll_program_look */

struct hostd_certificates hostd_certificates(void);
int hostd_mark_member(struct err *err);
/* skein-hostd verifies the settings, and keeps its own copy. */
void hostd_settings(const Skein__Settings *settings);
int hostd_note_consent(const Skein__Vote *vote, struct err *err); /* guard_note_consent */

#endif
