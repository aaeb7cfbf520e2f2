/* skein why: displays the leader's explanation of a VM, host, plan, policy or rule. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/show/local_time.h"
#include "proto/canon.h"

#define REASONS_MAX 9 /* the output has ten lines, including the suggested command */

static int ask(const struct cli *cli, const char *route, const char *value, json_t **ret,
               struct err *err)
{
    _cleanup_(buf_done) struct buf path = {0};
    buf_adds(&path, route);
    buf_add_url_encoded(&path, value, "-._");
    return cli_call(cli, path.data, NULL, ret, err);
}

/* `to` is the only destination of interest for a VM, or NULL. */
static int fetch_answer(const struct cli *cli, const char *word, const char *to, json_t **ret,
                        struct err *err)
{
    _cleanup_(subject_ref_done) struct subject_ref subject = {0};
    int rc = subject_find(cli, word, &subject, err);
    if (rc == 0 && !subject.is_host) {
        _cleanup_(freep) char *route =
            xasprintf("/v1/vms/%s/why%s", subject.id, to != NULL ? "?to=" : "");
        return ask(cli, route, or_empty(to), ret, err);
    }
    if (rc == 0 && to != NULL)
        return err_set(err, ERR_INVALID, "%s is a host; name the VM first", subject.name);
    if (rc == 0)
        return ask(cli, "/v1/why?about=host/", subject.id, ret, err);
    if (rc != -ERR_NOT_FOUND || to != NULL)
        return rc;

    const struct err no_vm = *err;
    if ((rc = ask(cli, "/v1/why?about=", word, ret, err)) != -ERR_NOT_FOUND)
        return rc;
    if (strstr(no_vm.msg, "did you mean") != NULL)
        return err_set(err, ERR_NOT_FOUND, "%s", no_vm.msg);
    return err_set(err, ERR_NOT_FOUND,
                   "there is no VM, host, plan, policy or rule \"%.64s\"; try: skein vm list",
                   word);
}

/* Returns the form that -o json prints: the sentences, and the decision codes behind them. */
static json_t *summarize(const json_t *answer)
{
    json_t *lines = json_array(), *codes = json_array();
    JSON_EACH (reason, json_at(answer, "reasons")) {
        if (json_array_size(lines) < REASONS_MAX)
            json_array_append(lines, json_at(reason, "message"));
        if (text_at(reason, "decision") != NULL)
            json_array_append_new(codes,
                                  json_pack("{s:s, s:s?}", "code", text_at(reason, "decision"),
                                            "policy", text_at(reason, "policy")));
    }
    return json_pack("{s:o, s:o, s:s, s:O*}", "reasons", lines, "codes", codes, "command",
                     text_or(answer, "command", "skein status"), "destinations",
                     json_at(answer, "destinations"));
}

CLI_PLAIN_COMMAND(
    cmd_why, (.name = "why", .formats = CLI_JSON, .min = 1, .max = 2),
    "usage: skein why [-o json] VM|HOST|PLAN|POLICY|RULE|HEALTH-CODE\n"
    "       skein why [-o json] VM HOST\n\n"
    "Explain in at most ten lines why a VM moved or does not move, why a host is awake, why a "
    "plan\n"
    "waits, why a policy proposes nothing, or why a rule is violated. The last line is a command\n"
    "for the next step. With HOST, explain why the VM does not move to that host.\n\n"
    "If two things have the same name, write vm/NAME, host/NAME, policy/NAME or rule/NAME. For "
    "the\n"
    "answer of every policy about every host, use skein policy explain.\n",
    EXAMPLES("  skein why web1\n"
             "  skein why web1 hv3\n"
             "  skein why hv3\n"
             "  skein why night_consolidation\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    const char *word = cli->operands[0], *second = cli->n_operands > 1 ? cli->operands[1] : NULL;
    int rc = fetch_answer(cli, word, second, &answer, err);
    /* "why vm db1" means "why vm/db1", unless a VM has the name "vm". */
    if (rc == -ERR_NOT_FOUND && second != NULL &&
        list_has_word("vm host plan policy rule", ' ', word)) {
        _cleanup_(freep) char *joined = xasprintf("%s/%s", word, second);
        rc = fetch_answer(cli, joined, NULL, &answer, err);
    }
    if (rc < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *doc = summarize(answer);
    if (cli_print_or_tidy(cli, &doc))
        return 0;
    JSON_EACH (reason, json_at(doc, "reasons"))
        local_time_printf(stdout, "%s\n", json_string_value(reason));
    printf("try: %s\n", text_of(doc, "command"));
    return 0;
}
