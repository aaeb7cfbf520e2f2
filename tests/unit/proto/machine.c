#include "proto/machine.h"

#include "tests/lib/test.h"

#define UUID "00112233-4455-6677-8899-aabbccddeeff"
#define OTHER "00112233-4455-6677-8899-aabbccddffee"

static void identifiers_are_compared(void **state _unused_)
{
    static const struct {
        const char *uuid, *serial, *board;
        enum machine_match match;
    } bmcs[] = {
        {UUID, "ELSE", NULL, MACHINE_SAME},
        {"33221100-5544-7766-8899-AABBCCDDEEFF", NULL, NULL, MACHINE_SAME},
        {"ffeeddccbbaa99887766554433221100", NULL, NULL, MACHINE_SAME},
        {OTHER, NULL, NULL, MACHINE_DIFFERENT},
        {OTHER, "BOX7", NULL, MACHINE_DIFFERENT},
        {OTHER, NULL, "BOARD3", MACHINE_SAME},
        {NULL, " box7 ", NULL, MACHINE_SAME},
        {NULL, "BOARD3", NULL, MACHINE_SAME},
        {NULL, "BOX8", NULL, MACHINE_DIFFERENT},
        {NULL, NULL, "BOARD4", MACHINE_DIFFERENT},
        {"ffffffffffffffffffffffffffffffff", "To be filled by O.E.M.", "......", MACHINE_UNKNOWN},
        {"00020003-0004-0005-0006-000700080009", "0123456789", "N/A", MACHINE_UNKNOWN},
        {UUID "00", "a\001bcd", "", MACHINE_UNKNOWN},
    };

    _cleanup_(machine_freep) Skein__Machine *host = machine_new(UUID "\n", "BOX7\n", "BOARD3\n");
    for (size_t i = 0; i < ARRAY_SIZE(bmcs); i++) {
        _cleanup_(machine_freep) Skein__Machine *bmc =
            machine_new(bmcs[i].uuid, bmcs[i].serial, bmcs[i].board);
        struct err why;
        assert_int_equal(machine_compare(host, bmc, &why), bmcs[i].match);
        assert_int_equal(machine_compare(NULL, bmc, &why), MACHINE_UNKNOWN);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(identifiers_are_compared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
