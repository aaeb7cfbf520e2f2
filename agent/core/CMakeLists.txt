# Pure: no clock, no random, no socket, no hypervisor (tests/purity.sh looks at the symbols).
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
add_library(skein_agent_core STATIC ${sources})
target_link_libraries(skein_agent_core
    PUBLIC skein_planner_core skein_planner_check skein_proto PRIVATE PkgConfig::libzstd)

# Only fleet/ and gossip/ may read a host's raw flags and times (fleet/reports.h).
list(FILTER sources EXCLUDE REGEX "/core/(fleet|gossip)/[^/]*$")
set_property(SOURCE ${sources} APPEND PROPERTY COMPILE_DEFINITIONS SKEIN_HIDE_RAW_REPORTS)
