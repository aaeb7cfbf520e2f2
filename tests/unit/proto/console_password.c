/* The consoles of a stored definition get passwords. */
#include "tests/lib/test.h"

#include <stdio.h>

#include "proto/base/console_password.h"
#include "proto/base/util.h"

static void each_console_gets_an_unpredictable_password(void **state _unused_)
{
    const char *xml = "<devices><graphics type='vnc'/><graphics type='spice'/></devices>";
    _cleanup_(freep) char *first = console_password_add(xml), *second = console_password_add(xml);
    char vnc[9], spice[9];
    assert_int_equal(sscanf(first,
                            "<devices><graphics passwd='%8[^']' type='vnc'/>"
                            "<graphics passwd='%8[^']' type='spice'/>",
                            vnc, spice),
                     2);
    assert_int_equal(strlen(vnc), 8);
    assert_string_not_equal(first, second);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_console_gets_an_unpredictable_password),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
