#include "agent/ctl/report/page.h"

#include "agent/ctl/show/html.h"
#include "agent/ctl/show/text.h"
#include "proto/base/util.h"

static const char shared[] =
    ".sums { display: flex; flex-wrap: wrap; gap: .8em; margin: 0 }\n"
    ".sums div { background: var(--card); border-radius: .4em; padding: .6em 1em;\n"
    "  min-width: 9em }\n"
    ".sums dt { color: var(--soft); font-size: .85em; font-weight: 400 }\n"
    ".sums dd { margin: 0; font-size: 1.4em } .sums small { font-size: .6em }\n"
    ".n { text-align: right; white-space: nowrap }\n"
    ".bar { min-width: 8em } .bar i { display: block; height: .6em; margin-top: .45em;\n"
    "  min-width: 2px; border-radius: .2em; background: var(--soft) }\n"
    ".state { white-space: nowrap; color: var(--other) } .SUCCEEDED { color: var(--good) }\n"
    ".FAILED, .NEEDS_OPERATOR, .PARTIAL { color: var(--bad) }\n"
    ".hand { background: var(--card); border-radius: .4em; padding: .6em 1em }\n"
    "svg text { fill: var(--text); font-size: 12px }\n";

void page_begin(FILE *to, const char *title, const char *style)
{
    _cleanup_(freep) char *all = xasprintf("%s%s", shared, style);
    html_begin(to, title, all);
}

static void put_both(FILE *to, const char *text, const char *aside)
{
    html_put(to, text);
    if (strcmp(aside, "-") == 0 || strcmp(aside, "0 ms") == 0 || strcmp(aside, "0 MiB") == 0 ||
        aside[0] == '\0')
        return;
    html_printf(to, " <small>(%s)</small>", aside);
}

void page_sum(FILE *to, const char *term, const char *text, const char *aside)
{
    fprintf(to, "<div><dt>%s</dt><dd>", term);
    put_both(to, text, aside);
    fputs("</dd></div>\n", to);
}

void page_cell(FILE *to, const char *text)
{
    html_printf(to, "<td>%s</td>", text);
}

void page_figure(FILE *to, const char *text, const char *aside)
{
    fputs("<td class=\"n\">", to);
    put_both(to, text, aside);
    fputs("</td>", to);
}

void page_state(FILE *to, const char *tag, const char *state)
{
    html_printf(to, "<%s class=\"state %s\">%s</%s>", tag,
                text_state_color(state) != NULL ? state : "", state, tag);
}
