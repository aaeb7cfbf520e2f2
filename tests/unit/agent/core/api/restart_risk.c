/* The verdict on a change, from the worker's simulations. */
#include "tests/lib/test.h"

#include "agent/core/api/restart_risk.h"

#define DB "{\"host\": \"hv1\", \"vm\": \"db\", \"uuid\": \"1\", \"reason\": \"no memory\"}"

static const char *const *outcomes; /* the worker's next answers */
static struct err refusal;

typeof(api_ask_preview) __wrap_api_ask_preview; /* the linker puts it in the worker's place */

int __wrap_api_ask_preview(struct api *api, struct api_context *c, const struct caller *caller,
                           json_t *request _unused_, const struct preview_question *question,
                           struct err *err _unused_)
{
    _cleanup_json_ json_t *outcome = json_loads(*outcomes++, 0, NULL);
    question->done(api, c, caller, question->context, outcome, NULL);
    return 0;
}

static void take_verdict(struct api *api _unused_, struct api_context *c _unused_,
                         const struct caller *caller _unused_, json_t *context _unused_,
                         const struct restart_verdict *verdict)
{
    refusal = verdict->refusal;
}

static int judge(const char *with_change, const char *without)
{
    outcomes = (const char *const[]){with_change, without};
    restart_risk_judge(NULL, NULL, NULL,
                       json_pack("{s:s, s:{}, s:{}}", "phrase", "with it", "after", "before"), NULL,
                       take_verdict);
    outcomes = NULL;
    return -(int)refusal.code;
}

static void only_a_new_shortfall_is_refused(void **state _unused_)
{
    assert_ok(judge("{\"shortfalls\": []}", NULL), &refusal);
    assert_ok(judge("{\"shortfalls\": [" DB "]}", "{\"shortfalls\": [" DB "]}"), &refusal);
    assert_err(judge("{\"shortfalls\": [" DB "]}", "{\"shortfalls\": []}"), &refusal, ERR_CAPACITY,
               "db cannot be restarted");
}

static void an_unchecked_host_is_not_safe(void **state _unused_)
{
    assert_err(judge("{\"shortfalls\": [], \"hosts_unchecked\": 2}", NULL), &refusal, ERR_CAPACITY,
               "VMs of 2 hosts");
    assert_err(
        judge("{\"shortfalls\": [" DB "], \"hosts_unchecked\": 1}", "{\"shortfalls\": [" DB "]}"),
        &refusal, ERR_CAPACITY, "--force");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_new_shortfall_is_refused),
                                       cmocka_unit_test(an_unchecked_host_is_not_safe)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
