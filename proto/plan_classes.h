/* plan_classes.h - the classes of plans, which approval rules and standing orders can name. */
#ifndef SKEIN_PROTO_PLAN_CLASSES_H
#define SKEIN_PROTO_PLAN_CLASSES_H

/* The class of plans that restart protected VMs. The consent to high availability approves them. */
#define PLAN_CLASS_RECOVERY "recovery"
/* The class of migrations that make room for HA restarts. Enabling HA approves these plans. */
#define PLAN_CLASS_MAKE_ROOM "make-room"

/* In a standing order, this word selects the plans of the class "thermal" that respond to a cooling
 * failure. They keep their class, so that approval rules for "thermal" still apply to them. */
#define PLAN_CLASS_EMERGENCY "emergency"
/* The class of the leader's own wake-ups. The approval of a host's standby covers them. */
#define PLAN_CLASS_WAKE "wake"
/* The class of the leader's own starts of VMs that Skein has stopped. The approval of the shutdown
 * covers them. */
#define PLAN_CLASS_START "start"

#define PLAN_CLASSES                                                                               \
    "safety", "drain", "thermal", "user", "optimise", "restore", "rollback", "drill",              \
        PLAN_CLASS_RECOVERY, PLAN_CLASS_MAKE_ROOM, PLAN_CLASS_WAKE, PLAN_CLASS_START

/* The most VMs that one plan returns to a restored host. Later plans return the others. */
#define PLAN_RETURN_MOVES_MAX 500

#endif
