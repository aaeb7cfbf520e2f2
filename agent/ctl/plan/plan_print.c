/* plan_print.c - the notes that a plan and a preview have in common. */
#include <stdio.h>

#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/base/texts.h"

#define VMS_SHOWN 5

void plan_print_rules(FILE *to, const json_t *body)
{
    JSON_EACH (change, json_at(body, "predicted.rules")) {
        _cleanup_(freep) char *vms = text_join_names(json_at(change, "vms"), NULL, VMS_SHOWN);
        text_print_line(to, "%s the %s rule %s%s%s", text_or(change, "effect", "changes"),
                        text_or(change, "enforcement", "?"), text_or(change, "rule", "?"),
                        vms[0] != '\0' ? " by moving " : "", vms);
    }
}

void plan_print_cautions(FILE *to, const json_t *body)
{
    JSON_EACH (caution, json_object_get(body, "cautions")) {
        _cleanup_(freep) char *vms = text_join_names(json_at(caution, "vms"), NULL, VMS_SHOWN);
        text_print_line(to, "warning: %s: %s", vms, text_of(caution, "text"));
    }
}

void plan_print_note_if_search_cut_short(FILE *to, const json_t *body)
{
    static const char *const limits[][2] = {
        {"effort", "its limit of operations, so a better plan may exist"},
        {"pairs", "the limit of calls to filter and score, so a better plan may exist"},
        {"clock", "a time limit, so another run may give a different plan"}};
    for (size_t i = 0; i < ARRAY_SIZE(limits); i++)
        if (strcmp(text_or(body, "stopped_by", ""), limits[i][0]) == 0)
            fprintf(to, "the search stopped at %s\n", limits[i][1]);
}

void plan_print_transfer_notes(FILE *to, const json_t *forecast, bool wide)
{
    if (number_at(forecast, "assumed_link_mbps") > 0)
        fprintf(to, "the forecast assumes a link of %lld Mbit/s; set migration.link_mbps\n",
                (long long)number_at(forecast, "assumed_link_mbps"));
    JSON_EACH (note, json_at(forecast, "transfer_notes")) {
        const char *text = or_empty(json_string_value(note));
        if (wide || !starts_with(text, "the speed is limited")) /* every plan has that note */
            text_print_line(to, "%s", text);
    }
}
