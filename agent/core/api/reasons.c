#include "agent/core/api/reasons.h"

#include "proto/base/format.h"
#include "proto/base/remedy.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

json_t *reasons_add(json_t *explanation, const char *code, const char *remedy, const char *format,
                    ...)
{
    char message[1024];
    FORMAT_ARGS(message, sizeof message, format);
    text_cut(message, sizeof message - 8);
    json_t *reason =
        json_pack("{s:s, s:o, s:n}", "code", code, "message", api_text(message), "remedy");
    json_put_text(reason, "remedy", remedy);
    json_array_append_new(json_put_array(explanation, "reasons"), reason);
    reasons_suggest(explanation, remedy);
    return reason;
}

void reasons_suggest(json_t *explanation, const char *command)
{
    if (text_at(explanation, "command") == NULL)
        json_put_text(explanation, "command", command);
}

bool reasons_add_freeze_and_pause(json_t *explanation, const struct api_context *c,
                                  const json_t *status)
{
    const json_t *freeze = json_array_get(json_at(status, "freezes"), 0);
    const Skein__Vote *pause = library_get_policy_pause_command(state_library(c->state));
    if (freeze != NULL)
        reasons_add(explanation, "frozen", "skein unfreeze",
                    "No migration starts, because %s has frozen the cluster until %s.",
                    text_of(freeze, "person"), text_of(freeze, "until"));
    if (pause != NULL)
        reasons_add(explanation, "policies-paused", "skein policy resume",
                    "No policy acts, because %s paused the policies at %s.", pause->person,
                    TIME_TEXT((msec)pause->at_ms));
    return freeze != NULL || pause != NULL;
}

void reasons_add_findings(json_t *explanation, const json_t *status, const char *about)
{
    size_t n = 0;
    JSON_EACH (finding, json_at(status, "health")) {
        if (!json_path_equals(finding, "about", about) || n++ >= REASONS_DETAILS_MAX)
            continue;
        _cleanup_(freep) char *command = remedy_find_command(text_of(finding, "remedy"));
        const json_t *first = json_array_get(json_at(explanation, "reasons"), 0);
        if (starts_with(text_of(first, "message"), text_of(finding, "message")))
            reasons_suggest(explanation, command);
        else
            reasons_add(explanation, "finding", command, "%s: %s", text_of(finding, "severity"),
                        text_of(finding, "message"));
    }
}

void reasons_add_refusals(json_t *explanation, const json_t *refusals)
{
    for (size_t i = 0; i < MIN(json_array_size(refusals), (size_t)REASONS_DETAILS_MAX); i++) {
        const json_t *refusal = json_array_get(refusals, i);
        const char *relax = text_or(refusal, "relax.text", text_of(refusal, "relax"));
        _cleanup_(freep) char *command = remedy_find_command(relax);
        reasons_add(explanation, "refused", command, "%s: %s%s%s",
                    text_or(refusal, "vm", text_or(refusal, "host", "Refused")),
                    text_of(refusal, "message"), relax[0] != '\0' ? "; possible if you " : "",
                    relax);
    }
}

void reasons_add_step(json_t *explanation, const json_t *step)
{
    const char *detail = text_at(step, "detail");
    json_t *reason =
        reasons_add(explanation, "next-step", text_at(step, "command"), "%s%s%s",
                    text_of(step, "message"), detail != NULL ? " " : "", or_empty(detail));
    json_put_text(reason, "decision", text_at(step, "code"));
    json_put_text(reason, "policy", text_at(step, "policy"));
}

bool reasons_add_progress(json_t *explanation, const json_t *progress)
{
    _cleanup_(buf_done) struct buf text = {0};
    if (text_at(progress, "code") == NULL)
        return false;
    if (!list_has_word("running succeeded", ' ', text_of(progress, "state")))
        buf_addf(&text, "%s (%s): ", text_of(progress, "state"), text_of(progress, "code"));
    buf_adds(&text, text_of(progress, "message"));
    if (text_at(progress, "remedy") != NULL)
        buf_addf(&text, "; %s", text_at(progress, "remedy"));
    reasons_add(explanation, "progress", NULL, "Progress: %s", text.data);
    return true;
}

void reasons_add_decision(json_t *explanation, const char *words, const json_t *run)
{
    json_t *reason = reasons_add(explanation, "policy", text_at(run, "decision.command"), "%s: %s",
                                 words, text_or(run, "decision.message", "not evaluated yet"));
    json_put_text(reason, "decision", text_at(run, "decision.code"));
    json_put_text(reason, "policy", text_at(run, "name"));
}

static double get_number(const json_t *doc, const char *path)
{
    return json_number_value(json_at(doc, path));
}

void reasons_describe_load(const json_t *host, const char *prefix, struct buf *text)
{
    if (!json_is_number(json_at(host, "cpu.used_cores")))
        return;
    buf_addf(text, "%s%.1f of %g cores in use, %.1f of %.1f GiB allocated", prefix,
             get_number(host, "cpu.used_cores"), get_number(host, "cpu.cores"),
             get_number(host, "memory.allocated_mib") / 1024,
             get_number(host, "memory.capacity_mib") / 1024);
    if (json_is_number(json_at(host, "temperature.cpu_celsius")))
        buf_addf(text, ", CPU at %.0f C", get_number(host, "temperature.cpu_celsius"));
}
