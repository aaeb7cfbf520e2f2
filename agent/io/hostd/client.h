/* client.h - the agent's calls to skein-hostd. Each call blocks, and any thread may make one.
 *
 * If the connection is lost, both the agent and skein-hostd exit immediately. A crash of either
 * process is therefore equivalent to a crash of a single-process agent, and the journal recovers
 * from it in the same way. The agent never continues after a call whose result is unknown. */
#ifndef SKEIN_AGENT_IO_HOSTD_CLIENT_H
#define SKEIN_AGENT_IO_HOSTD_CLIENT_H

#include "agent/core/base/roll_task.h"
#include "agent/io/certificates/issuer.h"
#include "agent/io/hostd/wire.h"
#include "agent/io/http/doctor.h"
#include "tls/authority/renew.h"
#include "tls/pki/revoked.h"

#define HOSTD_VARIABLE "SKEIN_USE_HOSTD" /* if set, the agent uses skein-hostd */

/* Connects to skein-hostd, waiting for it to start. Call this before creating any thread. From then
 * on, file_open() asks skein-hostd to open the files that the agent cannot open itself. */
int hostd_connect(struct err *err);
/* From now on, this thread does not wait for a skein-hostd that has stopped responding. A query
 * then returns its last answer, and a change fails with ERR_UNAVAILABLE before it is sent.
 * Only hostd_save_root_cas_and_roster() still waits. */
void hostd_protect_main_loop(void);
bool hostd_is_connected(void);
const char *hostd_get_migration_ports(void);

/* Opens a hypervisor that forwards jobs to skein-hostd. Takes ownership of `manager`. */
int hostd_open_hypervisor(const struct config *config, struct manager_driver *manager,
                          struct hypervisor **ret, struct err *err);

/* Each function below makes skein-hostd run the function that its comment names. */
int hostd_save_root_cas_and_roster(const struct trust_roots *roots,
                                   struct err *err); /* trust_adopt */
int hostd_apply_crls(struct revoked *ret, unsigned *ret_ended,
                     struct err *err); /* revoker_apply_crls_to_libvirt */
int hostd_renew_certs(const struct renewal *renewal, struct err *err); /* renewer_renew_certs */
int hostd_sign_certs(const struct issuer_order *order, json_t **ret,
                     struct err *err); /* issuer_sign_certs */
void hostd_run_doctor_checks(const struct doctor_conf *conf,
                             struct hv_findings *ret);           /* doctor_host */
bool hostd_get_hung_mount(size_t index, char *ret, size_t size); /* mounts_hung */
json_t *hostd_take_start_gate_events(void);                      /* start_gate_take_events */
Skein__HostChecks *hostd_list_unapplied_vm_xml_edits(void);      /* unapplied_edits_add_findings */
Skein__RollAnswer hostd_run_rolling_update_task(const void *ask, size_t len,
                                                const struct roll_task *task,
                                                const struct hv_findings *findings,
                                                struct err *ret_words); /* roll_program_look */

struct hostd_certificates hostd_get_certificate_status(void);
int hostd_write_cluster_membership_file(struct err *err);
/* Sends the cluster settings to skein-hostd, which verifies them and stores its own copy. */
int hostd_send_settings(const Skein__Settings *settings, struct err *err);
/* Makes skein-hostd record the command that enables HA. `vote` is NULL if HA is disabled. */
int hostd_record_ha_enable_command(const Skein__Vote *vote, struct err *err);

#endif
