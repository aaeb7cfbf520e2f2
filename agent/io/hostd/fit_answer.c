#include "agent/io/hostd/fit_answer.h"

#include "agent/io/hostd/job_codec.h"
#include "agent/io/hypervisor/hypervisor.h"
#include "agent/io/hypervisor/job_judge.h"
#include "proto/codec.h"

static void add_refusal(void *refusals, const char *code, const char *message, const char *remedy)
{
    finding_add(refusals, code, remedy, "%s", message);
}

static bool send_answer(int fd, const Skein__Hostd__FitQuestion *question)
{
    struct site_map map = {0};
    struct hv_findings refusals = {0};
    struct err err = {0};
    const struct judge_pair pair = {.vm = question->vm,
                                    .from = question->from,
                                    .to = question->to,
                                    .to_name = question->to_name,
                                    .copy_storage = question->copy_storage,
                                    .offline = question->offline,
                                    .accepted = question->accepted,
                                    .map = &map};
    Skein__Hostd__FitAnswer *answer = codec_new_message(&skein__hostd__fit_answer__descriptor);
    if (binding_read(hostd_site_map_binding, &question->map->base, &map, &err) < 0 ||
        job_judge_pair(&pair, add_refusal, &refusals, &err) < 0)
        answer->error = hostd_encode_error(&err);
    answer->refusals = hostd_encode_findings(&refusals);
    bool is_sent = hostd_send(fd, &answer->base, -1);
    skein__hostd__fit_answer__free_unpacked(answer, NULL);
    return is_sent;
}

Skein__Hostd__Reply *hostd_await_reply(int fd, int *ret_file)
{
    for (;;) {
        _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = hostd_receive_reply(fd, ret_file);
        if (reply == NULL || reply->fit_question == NULL)
            return TAKE_PTR(reply);
        if (!send_answer(fd, reply->fit_question))
            return NULL;
    }
}
