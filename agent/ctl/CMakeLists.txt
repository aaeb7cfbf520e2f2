# The operator's command line.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.c)
add_library(skein_agent_ctl STATIC ${sources})
target_link_libraries(skein_agent_ctl PUBLIC skein_proto skein_tls skein_agent_setup skein_planner_worker
                                             skein_planner_check skein_planner_trace skein_planner_core
                                             skein_console skein_agent_survey PkgConfig::libmicrohttpd PkgConfig::libcurl PkgConfig::smartcols PkgConfig::libzstd PkgConfig::yajl skein_agent_inventory)

add_executable(skein main.c)
target_link_libraries(skein PRIVATE skein_agent_ctl skein_version)
