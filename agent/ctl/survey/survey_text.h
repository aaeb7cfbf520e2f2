/* survey_text.h - what a survey found, in a dozen sentences: for the terminal, and as the beginning
 * of the page. */
#ifndef SKEIN_AGENT_CTL_SURVEY_SURVEY_TEXT_H
#define SKEIN_AGENT_CTL_SURVEY_SURVEY_TEXT_H

#include <jansson.h>

#include "proto/base/units.h"
#include "proto/base/util.h"

#define SURVEY_UNSEEN                                                                              \
    "Without agents, a survey cannot see memory write rates, QEMU's CPU models, shared block "     \
    "devices, or which VMs Pacemaker manages."

#define SURVEY_ONE_MOMENT                                                                          \
    "This survey saw only one moment. To replay your history, add --prometheus URL or --trace "    \
    "FILE.csv."

#define SURVEY_COPIES_DISKS                                                                        \
    "The saving assumes that Skein may copy local disks to empty a host. skein power enable asks " \
    "you."

/* advice: planner/core/advice.h, tidy (text.h). A list of strings, new reference; what matters most
 * comes first. */
json_t *survey_sentences(const json_t *advice);

/* The command that makes a move by hand; to be freed. uris: {HOST: URI}, where they are known. */
char *survey_command(const json_t *move, const json_t *uris);

/* What would be missing, were this host of the advice lost; to be freed. NULL: nothing. */
char *survey_loss(const json_t *advice, const json_t *host);
/* Why this VM of that host cannot move; borrowed. NULL: it can. */
const json_t *survey_stuck(const json_t *advice, const char *host, const char *vm);
/* Rounded; QUANTITY_UNKNOWN where one of them is. */
int64_t survey_percent(milli part, milli whole);

/* Returns a sentence that explains why no host could enter standby. */
const char *survey_no_standby(const json_t *advice);
/* Returns a sentence that compares one night's saving with its upper bound. The caller frees it. */
char *survey_format_nightly_power_saving(const json_t *night);

/* "hv1, hv2 and 3 more"; to be freed. */
char *survey_names(const json_t *names, size_t most);

/* Describes the outcome of a cooling request. The caller frees the text. */
char *survey_describe_evacuation(const json_t *forecast);

#endif
