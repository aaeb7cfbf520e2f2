/* drain_preview.c - shows what a drain would do before the user signs the command. */
#include "agent/ctl/common/preview.h"
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/plan/action_settings.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/refusals.h"

#define SHORTFALLS_SHOWN 5

bool drain_names(const struct drain_hosts *hosts, const char *name)
{
    return name != NULL && texts_contain_n(hosts->names, hosts->n, name);
}

int drain_preview(const struct cli *cli, const struct drain_hosts *hosts, unsigned concurrency,
                  const struct drain_fallbacks *fallbacks, bool include_shut_off, json_t **ret,
                  struct err *err)
{
    json_t *names = json_array();
    json_t *request = json_pack("{s:s, s:o, s:i, s:s*, s:O*, s:b}", "kind", "drain", "hosts", names,
                                "concurrency", (int)concurrency, "fallback", fallbacks->all,
                                "fallbacks", fallbacks->vms, "shut_off", include_shut_off);
    for (size_t i = 0; request != NULL && i < hosts->n; i++)
        if (json_array_append_new(names, json_string(hosts->names[i])) < 0)
            json_decref(TAKE_PTR(request));
    return preview_fetch_plan(cli, request, ret, err);
}

/* ---- for people ---- */

static char *effects_cell(const json_t *move)
{
    _cleanup_(freep) char *settings = action_settings_describe(move);
    bool plain = json_is_false(json_at(move, "parameters.tls"));
    return xasprintf("%s%s", plain ? "NOT ENCRYPTED " : "", settings);
}

static char *transfer_cell(const json_t *move)
{
    return plan_describe_transfer("", json_at(move, "parameters"));
}

static const struct table_column columns[] = {
    {NULL, .path = "vm", .absent = "?", .prefix = "  "},
    {"", .path = "from", .other = "to", .absent = "?", .join = text_route},
    {"", .path = "mib", .unit = CELL_MIB},
    {"", .path = "ms", .unit = CELL_MS, .prefix = "~"},
    {"", .path = "downtime_ms", .unit = CELL_MS, .left = true, .prefix = "downtime ~"},
    {"", .cell = effects_cell, .optional = true},
    {"", .cell = transfer_cell, .wide = true},
};

static void print_hosts(FILE *to, const json_t *preview)
{
    JSON_EACH (host, json_at(preview, "hosts")) {
        const char *name = text_or(host, "host", "?");
        long long vms = number_at(host, "vms");
        if (json_list_contains(json_at(preview, "unlisted_hosts"), name))
            fprintf(to, "VMs may be running on %s, which has not listed them; try: skein status\n",
                    name);
        else
            fprintf(to, "%s: %lld VM%s\n", name, vms, vms == 1 ? "" : "s");
    }
}

/* They are neither part of what is planned nor in its way. */
static void print_moving(FILE *to, const json_t *preview)
{
    JSON_EACH (vm, json_object_get(preview, "moving"))
        fprintf(to, "  %s is migrating from %s to %s%s\n", text_or(vm, "vm", "?"),
                text_or(vm, "from", "?"), text_or(vm, "to", "?"),
                json_path_is_true(vm, "arrives") ? ", and will then be migrated away again" : "");
}

/* Counts the migrations off the drained hosts. The plan may also move VMs of other hosts. */
static size_t count_own_moves(const json_t *preview)
{
    size_t n = 0;
    JSON_EACH (move, json_object_get(preview, "moves"))
        n += json_find_object_by_string(json_object_get(preview, "hosts"), "host",
                                        text_at(move, "from")) != NULL;
    return n;
}

static void print_sum(FILE *to, const json_t *preview)
{
    const json_t *wakes = json_object_get(preview, "wakes");
    size_t moves = count_own_moves(preview),
           others = json_array_size(json_object_get(preview, "moves")) - moves,
           blocked = json_array_size(json_object_get(preview, "blocked"));
    JSON_EACH (wake, wakes)
        fprintf(to, "the plan wakes %s\n", json_string_value(wake));
    if (others > 0)
        fprintf(to, "the plan also moves %zu VM%s of other hosts\n", others,
                others == 1 ? "" : "s");
    if (moves > 0 && blocked > 0)
        fprintf(to, "%zu can move, in about %s; %zu cannot:\n", moves,
                MS_TEXT(number_at(preview, "ms")), blocked);
    else if (moves > 0)
        fprintf(to, "%zu can move, in about %s\n", moves, MS_TEXT(number_at(preview, "ms")));
    else if (blocked > 0)
        fprintf(to, "%zu cannot move:\n", blocked);
    else if (json_array_size(json_object_get(preview, "moving")) == 0 &&
             json_array_size(json_at(preview, "unlisted_hosts")) == 0)
        fputs("no VMs are running on these hosts\n", to);
}

static void recommend_restart(FILE *to, const json_t *blocked)
{
    JSON_EACH (one, blocked) {
        if (json_path_equals(one, "fallback", "restart") ||
            json_path_equals(one, "fallback", "skip"))
            continue;
        /* No fallback stops a VM for a reason that can pass. */
        if (!refusal_is_final(text_of(one, "code")))
            continue;
        fputs("with --fallback restart, Skein shuts down the VMs that cannot move, and starts them "
              "when you restore the host\n",
              to);
        return;
    }
}

/* The line of a blocked VM begins with its name, so the message need not repeat it. */
static const char *message_of(const json_t *blocked)
{
    const char *message = text_or(blocked, "message", "?");
    _cleanup_(freep) char *prefix = xasprintf("%s: ", text_of(blocked, "vm"));
    return starts_with(message, prefix) ? message + strlen(prefix) : message;
}

static void print_shortfalls(FILE *to, const json_t *shortfalls)
{
    size_t n = json_array_size(shortfalls);
    JSON_EACH_AT (i, s, shortfalls)
        if (i < SHORTFALLS_SHOWN)
            fprintf(to, "warning: after this drain, %s cannot be restarted if %s fails: %s\n",
                    text_of(s, "vm"), text_of(s, "host"), text_of(s, "reason"));
    if (n > SHORTFALLS_SHOWN)
        fprintf(to,
                "warning: after this drain, %zu more VMs cannot be restarted if their host fails\n",
                n - SHORTFALLS_SHOWN);
}

void drain_print_preview(FILE *to, const json_t *raw, bool with_moves, bool wide)
{
    _cleanup_json_ json_t *preview = text_sanitize_json_copy(raw);
    const json_t *moves = json_object_get(preview, "moves"),
                 *blocked = json_object_get(preview, "blocked");
    print_hosts(to, preview);
    print_moving(to, preview);
    if (with_moves)
        table_print_all(to, columns, ARRAY_SIZE(columns), moves, wide);
    plan_print_cautions(to, preview);
    plan_print_note_if_search_cut_short(to, preview);
    plan_print_transfer_notes(to, preview, wide);
    print_sum(to, preview);
    JSON_EACH (one, blocked)
        fprintf(to, "  %s on %s: %s: %s%s%s; fallback: %s\n", text_or(one, "vm", "?"),
                text_or(one, "host", "?"), text_or(one, "code", "?"), message_of(one),
                text_at(one, "relax") != NULL ? "; it could move if: " : "", text_of(one, "relax"),
                text_or(one, "fallback", "wait"));
    recommend_restart(to, blocked);
    shut_off_print(to, json_object_get(preview, "shut_off"));
    print_shortfalls(to, json_at(preview, "shortfalls"));
    fflush(to);
}
