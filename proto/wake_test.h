/* wake_test.h - identifies the drains with which "skein power enable" prepares its wake tests. */
#ifndef SKEIN_PROTO_WAKE_TEST_H
#define SKEIN_PROTO_WAKE_TEST_H

/* The start of the drain's reason. A drain with another reason belongs to a user. */
#define WAKE_TEST_DRAIN_REASON "wake test for power saving"

#endif
