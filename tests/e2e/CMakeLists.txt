# End-to-end tests: one script per test, one directory per subject. README.md is the index.
# The properties of a test derive from its script's header, which tests/README.md describes.

# Sets the variable FIELD to the words of the script's header lines "# FIELD: ...".
function(read_header script field)
    file(STRINGS ${script} lines REGEX "^# ${field}: ")
    list(TRANSFORM lines REPLACE "^# ${field}: " "")
    string(REGEX MATCHALL "[^ ;]+" words "${lines}")
    set(${field} "${words}" PARENT_SCOPE)
endfunction()

set(all_prerequisites "")
file(GLOB scripts CONFIGURE_DEPENDS */[0-9]*.sh)
foreach(script ${scripts})
    get_filename_component(name ${script} NAME_WE)
    foreach(field needs duration timeout covers runs build)
        read_header(${script} ${field})
    endforeach()
    list(POP_FRONT needs hosts)
    if(NOT timeout)
        set(timeout 900)
    endif()
    # tests/run limits the number of concurrent scripts with the resources "simulated" and "lab".
    set(resource lab)
    if(hosts STREQUAL "simulated")
        set(resource simulated)
    endif()
    set(prerequisites "${needs}")
    list(FILTER prerequisites INCLUDE REGEX "^(browser|nagios|openstack|kubernetes|release-.*)$")
    list(APPEND all_prerequisites ${prerequisites})
    list(TRANSFORM covers PREPEND "covers:")
    set(labels e2e ${hosts} ${runs} ${build} ${covers})

    add_test(NAME e2e.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/launch ${script})
    set_tests_properties(e2e.${name} PROPERTIES
        LABELS "${labels}" RESOURCE_GROUPS ${resource}:1 FIXTURES_REQUIRED "${prerequisites}"
        COST "${duration}" TIMEOUT ${timeout} SKIP_RETURN_CODE 77
        ENVIRONMENT "SKEIN_BUILD=${CMAKE_BINARY_DIR};SKEIN_SANITIZED=${SKEIN_SANITIZE}")
    if(hosts STREQUAL "machines") # these scripts share one set of machines
        set_tests_properties(e2e.${name} PROPERTIES RESOURCE_LOCK machines)
    endif()
    # Most scripts use the faster jq of "prepare jq". The long tests and the scripts that test the manual's examples, the labs
    # and the quickstart use the system's jq, as users do.
    if((NOT covers OR runs STREQUAL "on-change") AND NOT script MATCHES "/e2e/(docs|labs)/" AND NOT name MATCHES "quickstart")
        set_tests_properties(e2e.${name} PROPERTIES ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${CMAKE_SOURCE_DIR}/build/jq/bin)
    endif()
endforeach()

# "prepare NAME" runs before the tests that need it.
list(REMOVE_DUPLICATES all_prerequisites)
foreach(name ${all_prerequisites})
    add_test(NAME e2e.prepare-${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/prepare ${name})
    set_tests_properties(e2e.prepare-${name} PROPERTIES
        LABELS "e2e;prerequisite" FIXTURES_SETUP ${name} RESOURCE_LOCK prepare SKIP_RETURN_CODE 77 TIMEOUT 1800 COST 10000
        ENVIRONMENT SKEIN_BUILD=${CMAKE_BINARY_DIR})
endforeach()
limit_plain_ctest()

# Programs that the scripts drive.
add_executable(hv-driver programs/hv-driver.c)
target_link_libraries(hv-driver PRIVATE skein_agent_io)
add_dependencies(hv-driver skein-libvirt)
add_executable(liar programs/liar.c)
target_link_libraries(liar PRIVATE skein_tls skein_planner_core)
add_executable(hostile programs/hostile.c)
target_link_libraries(hostile PRIVATE PkgConfig::gnutls)
add_executable(insider programs/insider.c)
target_link_libraries(insider PRIVATE skein_tls)
add_executable(impostor programs/impostor.c)
target_link_libraries(impostor PRIVATE skein_agent_io)
add_executable(voter-state programs/voter-state.c)
target_link_libraries(voter-state PRIVATE skein_agent_io)
add_executable(delay-line programs/delay-line.c)
set_target_properties(hv-driver liar hostile insider impostor voter-state delay-line PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# Preloaded into agents that a script stops at a state of their journal, and into libvirtd and QEMU.
foreach(stop key-update journal-stop finish-stop asleep watchdog wake-card)
    add_library(${stop} MODULE programs/${stop}.c)
    target_link_libraries(${stop} PRIVATE ${CMAKE_DL_LIBS})
    set_target_properties(${stop} PROPERTIES
        PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
endforeach()

# Everything that the scripts run or package. tests/run starts the scripts as soon as this target is built.
add_custom_target(e2e-programs)
add_dependencies(e2e-programs skein skein-agent skein-sim skein-libvirt skein-curl
                 hv-driver liar hostile insider impostor voter-state delay-line invariants key-update journal-stop finish-stop asleep watchdog wake-card)
target_link_libraries(key-update PRIVATE PkgConfig::gnutls)
if(TARGET skein-bmc)
    add_dependencies(e2e-programs skein-bmc)
endif()
