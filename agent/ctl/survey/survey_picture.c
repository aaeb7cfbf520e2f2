#include "agent/ctl/survey/survey_picture.h"

#include "agent/ctl/show/html.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/survey/survey_text.h"
#include "planner/core/constraints/lower.h"

#define CARDS_MAX 24 /* hosts; more get tiles */
#define NAMED_MAX 24 /* VMs on a card */
#define CHANGES_MAX 24
#define HIGH 85 /* percent of a limit, from which a bar warns */
#define HOT 95  /* degrees, where a host does not say its limit */

const char survey_picture_style[] =
    ".hosts, .tiles, .vms { list-style: none; padding: 0 }\n"
    ".hosts { display: grid; gap: .8em }\n"
    ".hosts { grid-template-columns: repeat(auto-fit, minmax(min(19em, 100%), 1fr)) }\n"
    ".hosts > li, .tiles li { background: var(--card); border-radius: .5em; break-inside: avoid }\n"
    ".hosts > li { padding: .8em 1em; min-width: 0 }\n"
    ".hosts h3 { margin: 0; font-size: 1.2em } .hosts p { margin: .6em 0 0 }\n"
    ".hosts dl { display: grid; grid-template-columns: auto 1fr; gap: 0 .8em; margin: .5em 0 }\n"
    ".hosts dt { color: var(--soft) } .hosts dd { margin: 0 }\n"
    ".vms { display: flex; flex-wrap: wrap; gap: .25em; font-size: .85em }\n"
    ".vms li { padding: 0 .45em; background: var(--page); border: 1px solid var(--line) }\n"
    ".vms li { border-radius: .3em; overflow: hidden; text-overflow: ellipsis }\n"
    ".vms li, .tiles a { white-space: nowrap }\n"
    ".tiles { display: grid; gap: 3px; font-size: .8em }\n"
    ".tiles { grid-template-columns: repeat(auto-fill, minmax(9.5em, 1fr)) }\n"
    ".tiles a { display: block; padding: .2em .5em; color: inherit; text-decoration: none }\n"
    ".tiles a { overflow: hidden; text-overflow: ellipsis }\n"
    ".tiles .bar { display: block; width: 100%; height: .4em; margin: .15em 0 }\n"
    ".bar { display: inline-block; width: 7em; height: .65em; margin-right: .5em }\n"
    ".bar { background: linear-gradient(90deg, var(--fill) var(--at), var(--line) 0) }\n"
    ".bar { --fill: #3f8fc0; border-radius: .3em; print-color-adjust: exact }\n"
    ".bar.high { --fill: #e8761a }\n"
    ".no { color: var(--bad); font-weight: 600 } .yes { color: var(--good) }\n"
    "tr:target { background: var(--card) }\n";

/* The advice has the model's hosts, in their order. */
static const json_t *advice_on(const struct survey *s, int host)
{
    return json_array_get(json_object_get(s->advice, "hosts"), (size_t)host);
}

static const char *name_of(const struct survey *s, int host)
{
    return text_or(advice_on(s, host), "name", "?");
}

/* ---- order ---- */

static int by_name(const void *a, const void *b, void *arg) /* hv2 before hv10 */
{
    const struct model *m = arg;
    return strverscmp(m->hosts[*(const int *)a].name, m->hosts[*(const int *)b].name);
}

static int64_t busy(const struct model_host *h)
{
    return survey_percent(h->used_cores, h->cores);
}

static int busiest_first(const void *a, const void *b, void *arg)
{
    const struct model *m = arg;
    int64_t x = busy(&m->hosts[*(const int *)a]), y = busy(&m->hosts[*(const int *)b]);
    return x == y ? by_name(a, b, arg) : x > y ? -1 : 1;
}

static int *hosts_in_order(const struct model *m,
                           int (*compare)(const void *, const void *, void *))
{
    int *order = xcalloc((size_t)m->n_hosts + 1, sizeof *order);
    for (int i = 0; i < m->n_hosts; i++)
        order[i] = i;
    qsort_r(order, (size_t)m->n_hosts, sizeof *order, compare, (void *)(uintptr_t)m);
    return order;
}

/* ---- figures ---- */

static void put_bar(FILE *to, int64_t percent)
{
    if (percent != QUANTITY_UNKNOWN)
        fprintf(to, "<span class=\"bar%s\" style=\"--at:%lld%%\"></span>",
                percent >= HIGH ? " high" : "", (long long)percent);
}

static void put_number(FILE *to, int64_t value, const char *unit)
{
    if (value == QUANTITY_UNKNOWN)
        fputs("unknown", to);
    else
        fprintf(to, "%lld&nbsp;%s", (long long)value, unit);
}

static int64_t rounded(milli value)
{
    return value == QUANTITY_UNKNOWN ? value : (value + 500) / 1000;
}

enum { PROCESSOR, MEMORY, HEAT, POWER, FIGURES };

struct figure {
    const char *term, *unit;
    int64_t value, percent; /* of its limit */
};

static void figures_of(const struct model_host *h, struct figure ret[FIGURES])
{
    int64_t full = survey_percent(h->used_mib, h->total_mib);
    milli limit = h->cpu_max_celsius != QUANTITY_UNKNOWN ? h->cpu_max_celsius : (milli)HOT * 1000;
    ret[PROCESSOR] = (struct figure){"CPU", "%", busy(h), busy(h)};
    ret[MEMORY] = (struct figure){"Memory", "%", full, full};
    ret[HEAT] = (struct figure){"Temperature", "°C", rounded(h->cpu_celsius),
                                survey_percent(h->cpu_celsius, limit)};
    ret[POWER] = (struct figure){"Power", "W", rounded(h->watts), QUANTITY_UNKNOWN};
}

/* ---- the picture ---- */

static void put_vms(FILE *to, const struct survey *s, int host)
{
    const struct model_host *h = &s->model->hosts[host];
    int shown = 0, more = 0;
    fputs("<ul class=\"vms\">", to);
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &s->model->vms[h->vms[i]];
        _cleanup_(freep) char *name = xstrdup(vm->name != NULL ? vm->name : vm->id);
        text_tidy(name);
        bool stuck = survey_stuck(s->advice, name_of(s, host), name) != NULL;
        if (vm->state != VM_RUNNING)
            continue;
        if (shown++ >= NAMED_MAX && !stuck) {
            more++;
            continue;
        }
        fputs(stuck ? "<li class=\"no\">⚑ " : "<li>", to);
        html_printf(to, "<bdi>%s</bdi></li>", name);
    }
    if (more > 0)
        fprintf(to, "<li>and %d more</li>", more);
    fputs("</ul>", to);
}

static void put_verdict(FILE *to, const json_t *host)
{
    const json_t *lost = json_at(host, "loss.vms");
    if (lost == NULL)
        fprintf(to, "<p>The host is not up: %s.</p>", text_or(host, "state", "?"));
    else if (json_array_size(lost) > 0)
        fputs(
            "<p class=\"no\">✗ No N+1: some of this host's VMs do not fit on the other hosts.</p>",
            to);
    else
        fputs("<p class=\"yes\">✓ N+1: the other hosts have capacity for this host's VMs.</p>", to);
}

static void put_card(FILE *to, const struct survey *s, int host)
{
    struct figure figures[FIGURES];
    long long vms = number_at(advice_on(s, host), "vms");
    figures_of(&s->model->hosts[host], figures);
    html_printf(to, "<li><h3><bdi>%s</bdi>", name_of(s, host));
    fprintf(to, " <small>%lld running VM%s</small></h3><dl>", vms, vms == 1 ? "" : "s");
    for (const struct figure *f = figures; f < figures + FIGURES; f++) {
        fprintf(to, "<dt>%s</dt><dd>", f->term);
        put_bar(to, f->percent);
        put_number(to, f->value, f->unit);
        fputs("</dd>", to);
    }
    fputs("</dl>", to);
    put_vms(to, s, host);
    put_verdict(to, advice_on(s, host));
    fputs("</li>\n", to);
}

static void put_tile(FILE *to, const struct survey *s, int host)
{
    struct figure figures[FIGURES];
    bool bad = json_array_size(json_at(advice_on(s, host), "loss.vms")) > 0;
    figures_of(&s->model->hosts[host], figures);
    fprintf(to, "<li><a href=\"#host%d\"><b%s", host, bad ? " class=\"no\">✗ " : ">");
    html_printf(to, "<bdi>%s</bdi>", name_of(s, host));
    fprintf(to, "</b> %lld&nbsp;VMs", (long long)number_at(advice_on(s, host), "vms"));
    for (int i = PROCESSOR; i <= HEAT; i++)
        put_bar(to, figures[i].percent == QUANTITY_UNKNOWN ? 0 : figures[i].percent);
    fputs("</a></li>\n", to);
}

void survey_put_picture(FILE *to, const struct survey *s)
{
    _cleanup_(freep) int *order = hosts_in_order(s->model, by_name);
    bool few = s->model->n_hosts <= CARDS_MAX;
    fprintf(to, "<p><small>%s</small></p>\n<ul class=\"%s\">\n",
            few ? "An orange bar is near its limit. ⚑ marks a VM that cannot move."
                : "The bars show CPU, memory and temperature; orange is near the limit. ✗ marks a "
                  "host whose VMs do not all fit on the others. Select a host for details.",
            few ? "hosts" : "tiles");
    for (int i = 0; i < s->model->n_hosts; i++)
        (few ? put_card : put_tile)(to, s, order[i]);
    fputs("</ul>\n", to);
}

/* ---- host by host ---- */

static void put_loss(FILE *to, const struct survey *s, const json_t *host)
{
    _cleanup_(freep) char *loss = survey_loss(s->advice, host);
    if (loss != NULL) {
        html_printf(to, "<span class=\"no\">No:</span> %s", loss);
    } else
        fputs(json_at(host, "loss") != NULL ? "<span class=\"yes\">Yes</span>"
                                            : "The host is not up",
              to);
}

static void put_works(FILE *to, const json_t *host)
{
    const json_t *stays = json_at(host, "works.stays");
    long long moves = number_at(host, "works.moves");
    if (moves > 0)
        fprintf(to, "%lld move%s, %s", moves, moves == 1 ? "" : "s",
                MS_TEXT(number_at(host, "works.ms")));
    else
        fputs("no moves", to);
    if (json_array_size(stays) > 0) {
        _cleanup_(freep) char *names = survey_names(stays, 3);
        html_printf(to, "; cannot move: %s", names);
    }
}

static void put_host_row(FILE *to, const struct survey *s, int host)
{
    struct figure figures[FIGURES];
    figures_of(&s->model->hosts[host], figures);
    fprintf(to, "<tr id=\"host%d\"><td>", host);
    html_printf(to, "<bdi>%s</bdi></td><td data-title=\"CPU, memory, temperature, power\">",
                name_of(s, host));
    for (int i = 0; i < FIGURES; i++) {
        fputs(i > 0 ? " · " : "", to);
        put_number(to, figures[i].value, figures[i].unit);
    }
    fputs("</td><td data-title=\"Failure is survivable\">", to);
    put_loss(to, s, advice_on(s, host));
    fputs("</td><td data-title=\"Drain\">", to);
    put_works(to, advice_on(s, host));
    fputs("</td></tr>\n", to);
}

void survey_put_host_table(FILE *to, const struct survey *s)
{
    _cleanup_(freep) int *order = hosts_in_order(s->model, by_name);
    fputs("<table><thead><tr><th>Host</th><th>CPU, memory, temperature, power</th><th>Failure is "
          "survivable</th><th>Drain</th></tr></thead>\n",
          to);
    for (int i = 0; i < s->model->n_hosts; i++)
        put_host_row(to, s, order[i]);
    fputs("</table>\n", to);
    bool estimated = false;
    for (int h = 0; h < s->model->n_hosts; h++)
        estimated |= json_is_true(json_object_get(advice_on(s, h), "estimated"));
    if (estimated)
        fputs(
            "<p>In a fleet of this size, most of these results are estimates. For the exact plan, "
            "run "
            "<code>skein plan make</code> with <code>--fail</code> or <code>--drain</code>.</p>\n",
            to);
}

/* ---- before and after ---- */

struct load {
    int64_t vms, mib;
    milli cores;
};

/* What the moves bring to each host, less what they take. */
static struct load *changes_by(const struct model *m, const json_t *moves)
{
    struct load *all = xcalloc((size_t)m->n_hosts + 1, sizeof *all);
    JSON_EACH (move, json_object_get(moves, "moves")) {
        int vm = model_find_vm(m, text_or(move, "uuid", text_or(move, "vm", "")));
        for (int sign = -1; sign <= 1 && vm != MODEL_NONE; sign += 2) {
            int host = model_find_host(m, text_or(move, sign < 0 ? "from" : "to", ""));
            if (host == MODEL_NONE)
                continue;
            all[host].vms += sign;
            all[host].mib += sign * known_or_zero(m->vms[vm].memory_mib);
            all[host].cores += sign * known_or_zero(m->vms[vm].cpu_used_cores);
        }
    }
    return all;
}

static void put_change(FILE *to, const char *title, int64_t before, int64_t by, int64_t whole)
{
    int64_t after = before == QUANTITY_UNKNOWN ? before : MAX(before + by, 0);
    fprintf(to, "<td data-title=\"%s\">", title);
    put_bar(to, survey_percent(after, whole));
    put_number(to, survey_percent(before, whole), "%");
    fputs(" → ", to);
    put_number(to, survey_percent(after, whole), "%");
    fputs("</td>", to);
}

static void put_change_row(FILE *to, const struct survey *s, int host, const struct load *by)
{
    const struct model_host *h = &s->model->hosts[host];
    long long vms = number_at(advice_on(s, host), "vms");
    html_printf(to, "<tr><td><bdi>%s</bdi></td>", name_of(s, host));
    put_change(to, "CPU", h->used_cores, by->cores, h->cores);
    put_change(to, "Memory", number_at(advice_on(s, host), "memory_mib"), by->mib, h->total_mib);
    fprintf(to, "<td data-title=\"VMs\">%lld → %lld</td></tr>\n", vms, vms + by->vms);
}

void survey_put_changes(FILE *to, const struct survey *s, const json_t *moves)
{
    _cleanup_(freep) int *order = hosts_in_order(s->model, busiest_first);
    _cleanup_(freep) struct load *changes = changes_by(s->model, moves);
    static const char head[] = "<table><thead><tr><th>Host</th><th>CPU, before → after</th>"
                               "<th>Memory committed to VMs</th><th>VMs</th></tr></thead>\n";
    int shown = 0;
    fputs(head, to);
    for (int i = 0; i < s->model->n_hosts; i++) {
        const struct load *by = &changes[order[i]];
        if (by->vms == 0 && by->mib == 0 && by->cores == 0)
            continue;
        if (shown++ == CHANGES_MAX)
            fprintf(to, "</table><details><summary>The other hosts</summary>%s", head);
        put_change_row(to, s, order[i], by);
    }
    fputs(shown > CHANGES_MAX ? "</table></details>\n" : "</table>\n", to);
}
