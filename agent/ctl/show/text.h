/* text.h - formats JSON values for display: actions, quantities and sanitised text. Names and
 * reasons come from untrusted sources, and must not send control sequences to a terminal. */
#ifndef SKEIN_AGENT_CTL_SHOW_TEXT_H
#define SKEIN_AGENT_CTL_SHOW_TEXT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "proto/base/tidy.h"
#include "proto/base/units.h"
#include "proto/json_read.h"

/* ---- plans ---- */

/* Where an action leads: a host, or "(shutdown)", "(suspend)", "(standby)", "(wake)"; fallback
 * where it says nothing. */
const char *text_to(const json_t *action, const char *fallback);
char *text_to_cell(const json_t *action); /* the same as a table cell, with the fallback "?" */
/* "hv1 -> hv2", or "on hv1" for a VM that starts on its host; to be freed. */
char *text_route(const char *from, const char *to);

/* "web1  hv1 -> hv2", "standby hv4"; to be freed. width: of the VM's name, at least. */
char *text_action(const json_t *action, int width);
bool text_is_move(const json_t *action);
json_t *plan_list_actions(const json_t *body); /* of all steps, as a new list */
bool plan_has_ended(const char *state);
/* A plan's state and the reason for it, which may begin with the state's word; to be freed. */
char *text_state_of(const json_t *plan);
/* What a person signed about a plan, as a deed: "approved", "cancelled". */
const char *text_verdict(const json_t *vote);

/* Adds up the known, positive numbers at this path of a list's items. */
int64_t sum_at(const json_t *list, const char *path);

/* ---- safe to print ---- */

/* text_escape of every string and key of the document: *doc is replaced by a tidy copy. */
void text_tidy_json(json_t **doc);
/* Prints one line, escaped for a terminal, and flushes the stream. */
void text_print_line(FILE *to, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Returns a sanitised copy of doc as a new reference, and leaves doc unchanged. */
json_t *text_sanitize_json_copy(const json_t *doc);

/* ---- lines ---- */

size_t text_width(const char *text); /* in characters; 0 for NULL */
#define TEXT_NAMES_SHOWN 10
/* Returns "a, b and 3 more", which the caller frees. With a key, the list has objects. */
char *text_join_names(const json_t *list, const char *key, size_t limit);
/* Blanks become ends of lines, so that no line has more characters if its words have not. */
void text_break(char *text, size_t room);

/* ---- quantities; "-" when unknown ---- */

#define TEXT_SIZE 48
const char *text_mib(int64_t mib, char ret[TEXT_SIZE]); /* "8 GiB", "1.5 GiB", "512 MiB" */
const char *text_ms(int64_t ms, char ret[TEXT_SIZE]);   /* "60 ms", "1.4 s", "14 s", "2 min" */
/* What a move is expected to take, and where it has a deadline: "14 s, at most 5 min". */
#define TEXT_SPAN_SIZE (2 * TEXT_SIZE + 16)
const char *text_span(int64_t ms, int64_t deadline_s, char ret[TEXT_SPAN_SIZE]);
const char *text_milli(milli value, char ret[TEXT_SIZE]);     /* "71.5", "3" */
const char *text_number(int64_t value, char ret[TEXT_SIZE]);  /* "4" */
const char *text_age(msec age, char ret[TEXT_SIZE]);          /* "0 s", "14 s": no fractions */
const char *text_ago(msec at, msec now, char ret[TEXT_SIZE]); /* "14 s ago" */

/* Macro forms of the functions above. Each result is valid until the enclosing block ends. */
#define MIB_TEXT(mib) text_mib(mib, (char[TEXT_SIZE]){""})
#define MS_TEXT(ms) text_ms(ms, (char[TEXT_SIZE]){""})
#define MILLI_TEXT(value) text_milli(value, (char[TEXT_SIZE]){""})
#define NUMBER_TEXT(value) text_number(value, (char[TEXT_SIZE]){""})
#define AGE_TEXT(age) text_age(age, (char[TEXT_SIZE]){""})
#define AGO_TEXT(at, now) text_ago(at, now, (char[TEXT_SIZE]){""})

/* What a state's word (of a host, VM, plan or action) means: "green", "red", "yellow" or NULL. */
const char *text_state_color(const char *state);

#endif
