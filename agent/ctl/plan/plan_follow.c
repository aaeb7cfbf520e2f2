/* plan_follow.c - watching a plan until it ends. */
#include <sys/ioctl.h>
#include <unistd.h>

#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define STEP_PERCENT 10 /* of a move, between two plain lines */
#define BAR_LEAST 5
#define BAR_MOST 20

struct plan_follower {
    FILE *to;
    bool terminal;
    unsigned drawn; /* lines on the terminal to be replaced */
    json_t *said;   /* action (or "plan") -> what was last said of it */
};

/* Is it news? Then remember it. */
static bool is_news(struct plan_follower *f, const char *about, const char *what)
{
    if (text_is(json_string_value(json_object_get(f->said, about)), what))
        return false;
    json_object_set_new(f->said, about, json_string(what));
    return true;
}

static unsigned columns_of(FILE *to)
{
    struct winsize size;
    return ioctl(fileno(to), TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80;
}

/* A line that never wraps, so that the cursor finds back: bytes are at least columns. */
static void draw_line(struct plan_follower *f, const char *text)
{
    size_t n = MIN(strlen(text), columns_of(f->to) - 1);
    while (n > 0 && ((unsigned char)text[n] & 0xc0) == 0x80)
        n--; /* not within a character */
    fprintf(f->to, "%.*s\n", (int)n, text);
    f->drawn++;
}

/* As long as the line has room for, so that the figures behind it are seen. */
static void draw_bar(char ret[BAR_MOST + 3], int64_t percent, int64_t room)
{
    int length = (int)MAX(MIN(room, (int64_t)BAR_MOST), (int64_t)BAR_LEAST);
    int filled = percent < 0 ? 0 : (int)MIN(percent, 100) * length / 100;
    snprintf(ret, BAR_MOST + 3, "[%.*s%.*s]", filled, "####################", length - filled,
             "....................");
}

static void draw_action(struct plan_follower *f, const json_t *doc, const json_t *action)
{
    static const char runs[] = "RUNNING  "; /* the bar says it, too */
    char text[PLAN_ACTION_TEXT_SIZE], bar[BAR_MOST + 3] = "";
    const char *state = plan_action_text(doc, action, text);
    const json_t *progress =
        json_object_get(json_object_get(doc, "progress"), text_or(action, "id", ""));
    int64_t percent = progress != NULL ? number_at(progress, "percent") : QUANTITY_UNKNOWN;
    if (percent != QUANTITY_UNKNOWN && strncmp(state, runs, sizeof runs - 1) == 0)
        state += sizeof runs - 1;
    _cleanup_(freep) char *what = text_action(action, 11);
    if (progress != NULL) {
        size_t figures = strlen(state) - strlen(text_or(progress, "phase", ""));
        size_t taken = strlen(what) + figures + sizeof "    [] " - 1;
        draw_bar(bar, percent, sat_sub(columns_of(f->to) - 1, (int64_t)taken));
    }
    _cleanup_(freep) char *line =
        xasprintf("  %s  %s %s", what, bar, state[0] != '\0' ? state : "waits");
    draw_line(f, line);
}

/* A migration's phase ends its text, and rarely changes between two lines. */
static void omit_known_phase(struct plan_follower *f, const char *id, const json_t *progress,
                             char *text)
{
    const char *phase = text_at(progress, "phase");
    if (phase == NULL || number_at(progress, "percent") == QUANTITY_UNKNOWN)
        return;
    _cleanup_(freep) char *key = xasprintf("phase of %s", id), *ending = xasprintf("  %s", phase);
    if (!is_news(f, key, phase) && ends_with(text, ending))
        text[strlen(text) - strlen(ending)] = '\0';
}

/* A line for each change; of a running move one each ten percent. */
static void say_action(struct plan_follower *f, const json_t *doc, const json_t *action)
{
    char state[PLAN_ACTION_TEXT_SIZE], word[PLAN_ACTION_TEXT_SIZE];
    const char *id = text_or(action, "id", "");
    const json_t *progress = json_object_get(json_object_get(doc, "progress"), id);
    plan_action_text(doc, action, state);
    int64_t percent = progress != NULL ? MAX(number_at(progress, "percent"), 0) : 0;
    snprintf(word, sizeof word, "%.*s %lld", (int)strcspn(state, " "), state,
             (long long)percent / STEP_PERCENT);
    if (progress != NULL && json_path_equals(action, "type", "wake")) /* it has the BMC's error */
        snprintf(word, sizeof word, "%s", state);
    if (state[0] == '\0' || !is_news(f, id, word))
        return;
    omit_known_phase(f, id, progress, state);
    _cleanup_(freep) char *what = text_action(action, 0);
    fprintf(f->to, "%s  %s\n", what, state);
}

static void show_obstacle(struct plan_follower *f, const json_t *doc)
{
    if (plan_has_ended(text_of(doc, "state")))
        return;
    const json_t *progress = json_at(doc, "plan_progress");
    /* Most plans have more migrations than may run at a time, and pause between two steps. */
    bool is_routine =
        progress_has_code(progress, "concurrency") || progress_has_code(progress, "starting");
    if (is_routine || !progress_is_held_up(progress)) {
        json_object_del(f->said, "obstacle");
        return;
    }
    _cleanup_(freep) char *text = progress_describe(progress);
    if (!f->terminal) {
        if (is_news(f, "obstacle", text))
            fprintf(f->to, "%s\n", text);
        return;
    }
    /* The remedy is at the end, and must not be cut off. */
    text_break(text, columns_of(f->to) - 1);
    for (char *rest = text; rest != NULL;)
        draw_line(f, strsep(&rest, "\n"));
}

void plan_follower_show(struct plan_follower *f, const json_t *doc)
{
    _cleanup_(freep) char *state = text_state_of(doc);
    _cleanup_(freep) char *head = xasprintf("plan %s  %s", text_or(doc, "id", "?"), state);
    if (f->drawn > 0)
        fprintf(f->to, "\x1b[%uA\x1b[J", f->drawn);
    f->drawn = 0;
    if (f->terminal)
        draw_line(f, head);
    JSON_EACH (step, json_at(doc, "body.steps"))
        JSON_EACH (action, json_object_get(step, "actions"))
            (f->terminal ? draw_action : say_action)(f, doc, action);
    if (!f->terminal && is_news(f, "plan", head))
        fprintf(f->to, "%s\n", head);
    show_obstacle(f, doc);
    fflush(f->to);
}

struct plan_follower *plan_follower_new(FILE *to)
{
    struct plan_follower *f = xcalloc(1, sizeof *f);
    *f = (struct plan_follower){
        .to = to, .terminal = isatty(fileno(to)) != 0, .said = json_object()};
    return f;
}

void plan_follower_keep_lines(struct plan_follower *f)
{
    if (f != NULL)
        f->drawn = 0;
}

void plan_follower_free(struct plan_follower *f)
{
    if (f == NULL)
        return;
    json_decref(f->said);
    free(f);
}

struct plan_watch {
    const struct cli *cli;
    const char *id;
    struct plan_follower *follower;
    json_t *last; /* the last response; owned */
};

static int watch_plan(struct wait_loop *loop, struct err *err)
{
    struct plan_watch *w = loop->arg;
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_http_get_json(w->cli, &doc, err, "/v1/plans/%s", w->id);
    if (rc < 0) {
        plan_follower_keep_lines(w->follower);
        return rc;
    }
    _cleanup_json_ json_t *tidy = text_sanitize_json_copy(doc);
    plan_follower_show(w->follower, tidy);
    json_decref(w->last);
    w->last = json_incref(w->cli->format == CLI_JSON ? doc : tidy);
    if (!plan_has_ended(text_of(doc, "state")))
        return wait_pending(err, "plan %s is %s", w->id, text_or(doc, "state", "not known"));
    return WAIT_DONE;
}

int plan_follow(const struct cli *cli, const char *id, FILE *to, msec limit, json_t **ret,
                struct err *err)
{
    struct plan_watch w = {.cli = cli, .id = id, .follower = plan_follower_new(to)};
    _cleanup_(freep) char *continuation =
        xasprintf("the plan continues; try: %s", SHELL("skein plan show -f %s", id));
    struct wait_loop loop = {
        .arg = &w, .limit = limit, .is_prompt = true, .notices = to, .continuation = continuation};
    int rc = wait_run(&loop, watch_plan, err);
    plan_follower_free(w.follower);
    *ret = w.last;
    return rc;
}
