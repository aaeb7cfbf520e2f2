#include "planner/core/plan/empty_plan.h"

#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

#define QUOTED_BYTES 100 /* a plan's reason may quote only the beginning of a refusal */

/* Appends " (VM to HOST: message)" for the first refusal. If the text already quotes a refusal,
 * appends only the name of that refusal's VM, unless the text contains that name too. */
static void add_refusal(struct buf *text, const json_t *refusals)
{
    JSON_EACH (one, refusals) {
        const char *message = text_or(one, "message", "refused"), *vm = text_at(one, "vm");
        if (memmem(text->data, text->len, message, strnlen(message, QUOTED_BYTES)) == NULL)
            continue;
        if (vm != NULL && strstr(text->data, vm) == NULL)
            buf_addf(text, " (%s)", vm);
        return;
    }
    const json_t *first = json_array_get(refusals, 0);
    const char *vm = text_at(first, "vm"), *host = text_at(first, "host");
    if (first != NULL)
        buf_addf(text, " (%s%s%s%s%s)", or_empty(vm), vm != NULL && host != NULL ? " to " : "",
                 or_empty(host), vm == NULL && host == NULL ? "" : ": ",
                 text_or(first, "message", "refused"));
}

char *empty_plan_describe(const json_t *body)
{
    struct buf text = {0};
    buf_adds(&text, text_or(body, "reason", "nothing to do"));
    add_refusal(&text, json_object_get(body, "refused"));
    return buf_take(&text);
}
