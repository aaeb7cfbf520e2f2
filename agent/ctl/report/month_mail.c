/* month_mail.c - a month as a message with attachments (RFC 2045, 2046). */
#include "agent/ctl/report/month_show.h"
#include "proto/base/err.h"
#include "proto/base/quoted_printable.h"
#include "proto/base/texts.h"

#define BOUNDARY "=_skein" /* "=_" is in no quoted-printable text */
#define ADDRESSES_MAX 900  /* within one line of a header */

enum part { TEXT, PAGE, MOVES, DAYS };

static const struct {
    const char *type, *ending; /* ending NULL: no attachment */
} parts[] = {[TEXT] = {"text/plain", NULL},
             [PAGE] = {"text/html", ".html"},
             [MOVES] = {"text/csv", "-moves.csv"},
             [DAYS] = {"text/csv", "-days.csv"}};

bool month_mail_may_go_to(const char *addresses)
{
    return consists_of(addresses, LETTERS DIGITS "@.+-_=', ", ADDRESSES_MAX) &&
           !consists_of(addresses, ", ", SIZE_MAX);
}

static char *content_of(enum part part, const struct month *month, const json_t *doc)
{
    char *text = NULL;
    size_t len;
    FILE *f = open_memstream(&text, &len);
    REQUIRE(f != NULL);
    if (part == PAGE)
        month_page(f, month, doc);
    else
        (part == TEXT ? month_text : part == MOVES ? month_csv_moves : month_csv_days)(f, doc);
    REQUIRE(fclose(f) == 0);
    return text;
}

void month_mail(FILE *to, const struct month *month, const json_t *doc, const char *addresses)
{
    fprintf(to,
            "To: %s\nSubject: Skein: monthly report %s\nAuto-Submitted: auto-generated\n"
            "MIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=\"" BOUNDARY "\"\n",
            addresses, month->name);
    for (enum part p = 0; p < ARRAY_SIZE(parts); p++) {
        _cleanup_(freep) char *content = content_of(p, month, doc);
        fprintf(to, "\n--" BOUNDARY "\nContent-Type: %s; charset=utf-8\n", parts[p].type);
        if (parts[p].ending != NULL)
            fprintf(to, "Content-Disposition: attachment; filename=\"skein-%s%s\"\n", month->name,
                    parts[p].ending);
        fputs("Content-Transfer-Encoding: quoted-printable\n\n", to);
        _cleanup_(freep) char *body = quoted_printable_encode(content, "\n");
        fputs(body, to);
    }
    fputs("\n--" BOUNDARY "--\n", to);
}
