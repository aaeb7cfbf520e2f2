/* clock.h - the clocks are in proto/base/clock.h. */
#include "proto/base/clock.h"
