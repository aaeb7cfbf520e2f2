#include "agent/hostd/program.h"

#include "agent/core/ha/signed.h"
#include "agent/io/hostd/job_codec.h"
#include "agent/io/hypervisor/none.h"
#include "agent/io/hypervisor/pods/local.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

static _Thread_local int connection = -1;

void hostd_set_job_connection(int fd)
{
    connection = fd;
}

/* The agent drives a simulated host itself, and refuses to start with an unknown scheme. */
static int find_ops(const char *uri, const struct hypervisor_ops **ret, struct err *err)
{
    if (starts_with(uri, "libvirt:"))
        return hypervisor_load_libvirt(ret, err);
    *ret = starts_with(uri, "kubevirt:") ? &hypervisor_kubevirt_ops : &hypervisor_none_ops;
    return 0;
}

static bool send_question(const struct judge_pair *pair)
{
    Skein__Hostd__Reply reply = SKEIN__HOSTD__REPLY__INIT;
    Skein__Hostd__FitQuestion question = SKEIN__HOSTD__FIT_QUESTION__INIT;
    _cleanup_(decoded_freep) ProtobufCMessage *map =
        codec_new_message(&skein__hostd__site_map__descriptor);
    if (pair->map != NULL)
        binding_write(hostd_site_map_binding, pair->map, map);
    question.vm = (Skein__VmDetail *)pair->vm;
    question.from = (Skein__HostCapability *)pair->from;
    question.to = (Skein__HostCapability *)pair->to;
    question.to_name = (char *)pair->to_name;
    question.copy_storage = pair->copy_storage;
    question.offline = pair->offline;
    question.accepted = pair->accepted;
    question.map = (Skein__Hostd__SiteMap *)map;
    reply.fit_question = &question;
    return hostd_send(connection, &reply.base, -1);
}

/* The answer authorises nothing. A false one gains the agent no more than skipping the pre-check,
 * or describing an incoming VM wrongly. */
static int ask_agent(const struct judge_pair *pair, judge_found found, void *arg, struct err *err)
{
    _cleanup_(decoded_freep) ProtobufCMessage *message = NULL;
    struct hv_findings refusals = {0};
    if (!send_question(pair))
        return err_set(err, ERR_UNAVAILABLE, "cannot ask the agent whether the VM fits");
    int rc =
        hostd_receive_checked(connection, &skein__hostd__fit_answer__descriptor, &message, err);
    if (rc < 0)
        return rc;
    const Skein__Hostd__FitAnswer *answer = (const void *)message;
    if (answer->error != NULL) {
        const ProtobufCBinaryData *text = &answer->error->msg;
        return err_set(err, ERR_INVALID, "%.*s", (int)MIN(text->len, (size_t)ERR_MSG_MAX),
                       or_empty((const char *)text->data));
    }
    if ((rc = hostd_decode_findings(answer->refusals, &refusals, err)) < 0)
        return rc;
    for (size_t i = 0; i < refusals.n; i++)
        found(arg, refusals.items[i].code, refusals.items[i].evidence, refusals.items[i].remedy);
    return 0;
}

static int refuse_outside_call(struct hypervisor *hv _unused_, const struct hv_job *job _unused_,
                               struct hv_result *ret)
{
    return err_set(&ret->err, ERR_DENIED, "skein-hostd calls neither approval hooks nor managers");
}

const struct hypervisor_program hypervisor_in_hostd = {
    .find_ops = find_ops, .judge = ask_agent, .call_outside = refuse_outside_call};
