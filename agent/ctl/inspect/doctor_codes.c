/* doctor_codes.c - every code of refusals and findings, for people and scripts. */
#include "agent/ctl/inspect/doctor_codes.h"
#include "agent/ctl/show/table.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/refusals.h"

static const char *const about[] = {
    [OF_VM] = "vm", [OF_MOVE] = "move", [OF_HOST] = "host", [OF_PLAN] = "plan"};
static const char *const lasts[] = {
    [FINAL] = "until changed", [PASSES] = "may pass", [ADVICE] = "advice"};

static const struct table_column columns[] = {{"CODE", .path = "code"},
                                              {"OF", .path = "of"},
                                              {"LASTS", .path = "lasts"},
                                              {"MEANING", .path = "meaning", .wrap = true},
                                              {"TO DO", .path = "remedy", .wrap = true}};

json_t *doctor_codes_json(void)
{
    json_t *list = json_array();
    for (int c = FIT_OK + 1; c < FIT_COUNT; c++) {
        const struct refusal_info *why = refusal_get((enum fit_code)c);
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s*}", "code", why->name,
                                              "of", about[why->of], "lasts", lasts[why->lasts],
                                              "meaning", why->text, "remedy", why->remedy,
                                              "formerly", refusal_former((enum fit_code)c)));
    }
    return json_pack("{s:o}", "codes", list);
}

void doctor_codes_print(void)
{
    _cleanup_json_ json_t *doc = doctor_codes_json();
    table_show(stdout, columns, ARRAY_SIZE(columns), json_object_get(doc, "codes"), false);
}
