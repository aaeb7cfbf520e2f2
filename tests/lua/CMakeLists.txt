# Policies: hostile ones against the worker, the shipped ones with their tests, determinism.
add_executable(lua_hostile hostile.c)
target_link_libraries(lua_hostile PRIVATE skein_planner_worker skein_tls)
set_target_properties(lua_hostile PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
set(snapshots ${CMAKE_CURRENT_SOURCE_DIR}/snapshots)
add_test(NAME lua.hostile
         COMMAND lua_hostile ${snapshots}/hot-host.json ${CMAKE_CURRENT_SOURCE_DIR}/hostile)
set_tests_properties(lua.hostile PROPERTIES TIMEOUT 600 COST 25) # begun early: a long one

# Shipped policies over simulated days: figures against what they promise.
add_executable(lua_longrun longrun.c)
target_link_libraries(lua_longrun PRIVATE skein_planner_worker skein_planner_trace skein_tls m)
set_target_properties(lua_longrun PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

add_test(NAME lua.longrun
         COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/longrun.sh $<TARGET_FILE:lua_longrun> ${CMAKE_SOURCE_DIR}/policies)
set_tests_properties(lua.longrun PROPERTIES LABELS "lua;slow" TIMEOUT 7200 COST 60)

# Each script gets the program and this folder.
foreach(script determinism fitness thermal cli guide waiting guards backtest whatif schedule bounds promised answers
               survey nights week objectives vm_power wishes modules hooks together tools small_fleet awake)
    add_test(NAME lua.${script}
             COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/${script}.sh $<TARGET_FILE:skein>
                     ${CMAKE_SOURCE_DIR})
    list(APPEND lua_tests lua.${script})
endforeach()
add_test(NAME lua.settling COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/settling.py $<TARGET_FILE:skein>)
add_test(NAME lua.examples
         COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/examples.py $<TARGET_FILE:skein> ${CMAKE_SOURCE_DIR}/policies/examples)
set_tests_properties(lua.settling lua.examples PROPERTIES LABELS "lua;slow")
set_tests_properties(lua.examples PROPERTIES TIMEOUT 3600)
# The shipped policies' own tests.
file(GLOB policy_tests CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/policies/*_test.lua)
foreach(file ${policy_tests})
    string(REGEX REPLACE ".*/(.*)_test.lua" "\\1" name ${file})
    add_test(NAME lua.policy.${name}
             COMMAND skein policy test ${CMAKE_SOURCE_DIR}/policies/${name}.lua)
    list(APPEND lua_tests lua.policy.${name})
endforeach()
# The policies of release 0.2.0 and the advanced examples of 0.6.0, unchanged: they and their tests must keep working.
file(GLOB released_tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/released/*_test.lua)
foreach(file ${released_tests})
    string(REGEX REPLACE ".*/(.*)_test.lua" "\\1" name ${file})
    add_test(NAME lua.released.${name}
             COMMAND skein policy test ${CMAKE_CURRENT_SOURCE_DIR}/released/${name}.lua)
    list(APPEND lua_tests lua.released.${name})
endforeach()
set_tests_properties(${lua_tests} PROPERTIES LABELS lua)
set_tests_properties(lua.hostile PROPERTIES LABELS "lua;lengthy")
set_tests_properties(lua.backtest lua.promised lua.week lua.released.balance lua.released.night_consolidation
                     PROPERTIES LABELS "lua;slow")

limit_plain_ctest()
