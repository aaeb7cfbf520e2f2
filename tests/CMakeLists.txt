# The tests are several hundred programs, which lld links in a fraction of the time.
include(CheckLinkerFlag)
check_linker_flag(C "-fuse-ld=lld;LINKER:--threads=1" SKEIN_HAS_LLD)
if(SKEIN_HAS_LLD)
    # The build already uses all CPUs, and the size of a test program does not matter.
    add_link_options(-fuse-ld=lld LINKER:--threads=1,-O0)
endif()

if(has_fat_objects)
    add_compile_options(-fno-lto)
    add_link_options(-fno-lto)
endif()

if(SKEIN_SANITIZE AND NOT SKEIN_FUZZ)
    include(lib/precompiled.cmake)
endif()

# Plain ctest omits the tests that need root, the network, a linter or much time.
# A directory that has such tests calls this function after it has labelled them.
function(limit_plain_ctest)
    get_directory_property(tests TESTS)
    foreach(test ${tests})
        get_test_property(${test} LABELS labels)
        if(labels MATCHES "(^|;)(e2e|lint|slow|lengthy)(;|$)" AND NOT "plain" IN_LIST labels)
            set_property(GLOBAL APPEND PROPERTY SKEIN_OMITTED_TESTS ${test})
        endif()
    endforeach()
endfunction()

add_subdirectory(lib)
add_subdirectory(unit)

# The structure holds itself to its word: a script of lint/ each.
set(lint_purity "") # what it is called with
foreach(library skein_planner_core skein_planner_check skein_planner_trace skein_agent_core skein_agent_setup skein_agent_inventory skein_sim_world)
    if(TARGET ${library})
        list(APPEND lint_purity $<TARGET_FILE:${library}>)
    endif()
endforeach()
set(lint_tidy ${CMAKE_BINARY_DIR})
set(lint_interfaces ${CMAKE_BINARY_DIR})
set(lint_root ${CMAKE_BINARY_DIR})
set(lint_flows ${CMAKE_BINARY_DIR})
set(lint_completion $<TARGET_FILE:skein>)
set(lint_help $<TARGET_FILE:skein>)
set(lint_reference $<TARGET_FILE:skein>)
file(GLOB scripts CONFIGURE_DEPENDS lint/*.sh)
if(SKEIN_SANITIZE OR SKEIN_COVERAGE)
    list(FILTER scripts EXCLUDE REGEX "/(purity|root).sh$")
endif()
foreach(script ${scripts})
    get_filename_component(name ${script} NAME_WE)
    add_test(NAME lint.${name} COMMAND ${script} ${lint_${name}})
    set_tests_properties(lint.${name} PROPERTIES LABELS lint SKIP_RETURN_CODE 77)
endforeach()
set_tests_properties(lint.style PROPERTIES COST 25) # begun early: a long one
set_tests_properties(lint.tidy PROPERTIES LABELS "lint;slow" COST 600 TIMEOUT 3600)
set_tests_properties(lint.workflows PROPERTIES LABELS "lint;slow") # downloads actionlint

foreach(room compat sim lua fuzz e2e bench)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${room}/CMakeLists.txt)
        add_subdirectory(${room})
    endif()
endforeach()

limit_plain_ctest()
get_property(omitted GLOBAL PROPERTY SKEIN_OMITTED_TESTS)
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/CTestCustom.cmake @ONLY CONTENT [[
set(ENV{SKEIN_CONFIG} /dev/null)
if(NOT DEFINED ENV{SKEIN_TEST_FORM})
    message("Lints, labs and slow tests are omitted. To run them, use tests/run or set SKEIN_TEST_FORM=full.")
    set(ENV{SKEIN_TEST_FORM} quick)
    set(CTEST_CUSTOM_TESTS_IGNORE @omitted@)
endif()
]])
