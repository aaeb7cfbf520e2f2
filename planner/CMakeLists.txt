# The planner: core is pure, check is the second opinion and shares only proto with it.
function(embed in name)
    get_filename_component(array ${name} NAME)
    set(out ${CMAKE_CURRENT_BINARY_DIR}/${name}.h)
    add_custom_command(
        OUTPUT ${out}
        COMMAND ${CMAKE_COMMAND} -DIN=${in} -DOUT=${out} -DNAME=${array}
                -P ${CMAKE_SOURCE_DIR}/proto/embed.cmake
        DEPENDS ${in} ${CMAKE_SOURCE_DIR}/proto/embed.cmake VERBATIM)
    set(generated ${generated} ${out} PARENT_SCOPE)
endfunction()

set(generated "")
foreach(policy alert_relief balance consolidation enforce_rules maintenance_drain night_consolidation
               office_hours spread_ha thermal_relief)
    embed(${CMAKE_SOURCE_DIR}/policies/${policy}.lua core/model/${policy}_lua)
endforeach()
# The shipped modules become the rows of SHIPPED_MODULES in core/model/shipped.c.
file(GLOB_RECURSE modules CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR}/policies
     ${CMAKE_SOURCE_DIR}/policies/skein/*.lua)
set(module_includes "")
set(module_rows "")
foreach(path ${modules})
    string(MAKE_C_IDENTIFIER ${path} array)
    embed(${CMAKE_SOURCE_DIR}/policies/${path} core/model/${array})
    string(APPEND module_includes "#include \"planner/core/model/${array}.h\"\n")
    string(APPEND module_rows " {\"${path}\", ${array}, sizeof ${array}},")
endforeach()
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/core/model/shipped_modules.h
     CONTENT "${module_includes}#define SHIPPED_MODULES${module_rows} {NULL, NULL, 0}\n")
file(GLOB_RECURSE core_sources CONFIGURE_DEPENDS core/*.c)
add_library(skein_planner_core STATIC ${core_sources} ${generated})
target_link_libraries(skein_planner_core PUBLIC skein_proto PRIVATE PkgConfig::yajl)
# A search is the same on every processor only if none fuses a multiplication with a sum.
set_source_files_properties(core/search/random.c core/search/anneal.c core/room.c core/donors.c
    PROPERTIES COMPILE_OPTIONS -ffp-contract=off)

file(GLOB check_sources CONFIGURE_DEPENDS check/*.c)
add_library(skein_planner_check STATIC ${check_sources})
target_link_libraries(skein_planner_check PUBLIC skein_proto)

# A recorded time lived through again, with plans that somebody makes.
file(GLOB trace_sources CONFIGURE_DEPENDS trace/*.c)
add_library(skein_planner_trace STATIC ${trace_sources})
target_link_libraries(skein_planner_trace PUBLIC skein_planner_core skein_proto m
                                          PRIVATE PkgConfig::libzstd)
# CloudSim's figures depend on the last bits of its sums, and Java fuses no multiplication with one.
target_compile_options(skein_planner_trace PRIVATE -ffp-contract=off)

# Both: what makes plans and what doubts them.
add_library(skein_planner INTERFACE)
target_link_libraries(skein_planner INTERFACE skein_planner_core skein_planner_check)

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/worker/CMakeLists.txt)
    add_subdirectory(worker)
endif()
