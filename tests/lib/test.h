/* test.h - what every cmocka file needs, included first. */
#ifndef SKEIN_TESTS_LIB_TEST_H
#define SKEIN_TESTS_LIB_TEST_H

/* cmocka.h wants these before it: */
/* clang-format off */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
/* clang-format on */

#undef stop /* a macro since cmocka 2.0, and the name of several fixtures' functions */

#include "proto/base/err.h"

/* The call succeeded; else fail with its message. */
#define assert_ok(call, err)                                                                       \
    do {                                                                                           \
        if ((call) < 0)                                                                            \
            fail_msg("%s: %s: %s", #call, err_name((err)->code), (err)->msg);                      \
    } while (0)

/* The call failed with this code, and its message says this. */
#define assert_err(call, err, want_code, part)                                                     \
    do {                                                                                           \
        if ((call) >= 0)                                                                           \
            fail_msg("%s succeeded, %s wanted", #call, err_name(want_code));                       \
        assert_string_equal(err_name((err)->code), err_name(want_code));                           \
        if (strstr((err)->msg, (part)) == NULL)                                                    \
            fail_msg("message \"%s\" lacks \"%s\"", (err)->msg, (part));                           \
    } while (0)

/* How many of something a test tries, in the form that tests/run chose; without one the full. */
static inline uint64_t by_form(uint64_t quick, uint64_t full, uint64_t nightly)
{
    const char *form = getenv("SKEIN_TEST_FORM");
    if (form != NULL && strcmp(form, "quick") == 0)
        return quick;
#ifdef __SANITIZE_ADDRESS__ /* The sanitizers are up to ten times slower. */
    nightly = nightly / 10 > full ? nightly / 10 : full;
#endif
    return form != NULL && strcmp(form, "nightly") == 0 ? nightly : full;
}

#endif
