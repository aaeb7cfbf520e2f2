#include "agent/ctl/show/html.h"

#include <stdarg.h>
#include <string.h>

#include "proto/base/err.h"

/* Colours by their part, so that a dark page is a few more lines. */
static const char shared[] =
    ":root { --text: #222; --soft: #5c6068; --page: #fff; --card: #f4f5f7; --line: #d8dade;\n"
    "  --good: #05701f; --bad: #b01010; --other: #8a6100 }\n"
    "@media (prefers-color-scheme: dark) { :root { --text: #ddd; --soft: #a4a8b4; --page: "
    "#16181a;\n"
    "  --card: #212427; --line: #3a3d42; --good: #7fd694; --bad: #ff9a9a; --other: #e8c068 } }\n"
    "body { font: 15px/1.45 system-ui, sans-serif; margin: 2em auto; max-width: 80em; padding: 0 "
    "1em; color: var(--text); background: var(--page) }\n"
    "h1 { margin: 0 } h2 { font-size: 1.1em; margin: 2em 0 .5em }\n"
    "small { color: var(--soft); font-size: .85em; font-weight: 400 }\n"
    ".why { margin: .2em 0 1.2em; font-size: 1.1em }\n"
    ".wide { overflow-x: auto }\n"
    "table { border-collapse: collapse; width: 100% }\n"
    "th, td { text-align: left; padding: .35em .7em .35em 0; border-bottom: 1px solid var(--line); "
    "vertical-align: top }\n"
    "th { font-size: .85em; color: var(--soft) }\n"
    "code { display: block; font-size: .85em; padding-left: 2em; text-indent: -2em; overflow-wrap: "
    "anywhere }\n"
    "@media print { body { max-width: none; margin: 0 } }\n";

void html_put(FILE *to, const char *text)
{
    static const char special[] = "<>&\"";
    static const char *const entities[] = {"&lt;", "&gt;", "&amp;", "&quot;"};
    for (const char *c = text; *c != '\0'; c++) {
        const char *found = strchr(special, *c);
        if (found != NULL)
            fputs(entities[found - special], to);
        else
            fputc(*c, to);
    }
}

void html_printf(FILE *to, const char *markup, ...)
{
    va_list args;
    va_start(args, markup);
    for (const char *at; (at = strchr(markup, '%')) != NULL; markup = at + 2) {
        REQUIRE(at[1] == 's');
        fwrite(markup, 1, (size_t)(at - markup), to);
        html_put(to, va_arg(args, const char *));
    }
    fputs(markup, to);
    va_end(args);
}

void html_begin(FILE *to, const char *title, const char *style)
{
    fputs(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
        "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<title>Skein: ",
        to);
    html_put(to, title);
    fprintf(to, "</title>\n<style>\n%s%s</style>\n</head>\n<body>\n", shared, style);
}

void html_end(FILE *to)
{
    fputs("</body>\n</html>\n", to);
}
