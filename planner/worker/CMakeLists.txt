# The policy worker: the only place that knows Lua. The trusted Lua is compiled in.
set(generated "")
embed(${CMAKE_SOURCE_DIR}/policies/prelude.lua api/prelude_lua)
embed(${CMAKE_SOURCE_DIR}/policies/prelude_lists.lua api/prelude_lists_lua)
embed(${CMAKE_SOURCE_DIR}/policies/prelude_api2.lua api/prelude_api2_lua)
embed(${CMAKE_SOURCE_DIR}/policies/prelude_inspect.lua api/prelude_inspect_lua)
embed(${CMAKE_CURRENT_SOURCE_DIR}/evaluate/testkit.lua evaluate/testkit_lua)
embed(${CMAKE_CURRENT_SOURCE_DIR}/evaluate/specimen.json evaluate/specimen_json)

file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
add_library(skein_planner_worker STATIC ${sources} ${generated})
target_link_libraries(skein_planner_worker PUBLIC skein_planner_core skein_planner_check
                      PUBLIC PkgConfig::lua5_4 PRIVATE PkgConfig::libseccomp)
# Lua's functions are called dozens of times for each pair that a policy judges: without a stub each.
target_compile_options(skein_planner_worker PRIVATE -fno-plt)
