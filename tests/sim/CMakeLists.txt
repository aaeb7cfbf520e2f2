# The deterministic simulation of a whole cluster: see sim.h. Seeds run as tests (how many says
# SKEIN_TEST_FORM), and so do the mutants, which recompile what they touch of the build.
file(GLOB sources CONFIGURE_DEPENDS *.c)
add_executable(simulate ${sources})
target_link_libraries(simulate PRIVATE skein_agent_io skein_tests_lib)
set_target_properties(simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

foreach(part 0 1)
    add_test(NAME sim.seeds-${part}
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/seeds $<TARGET_FILE:simulate> ${part} 2)
    set_tests_properties(sim.seeds-${part} PROPERTIES LABELS sim TIMEOUT 14400
        ENVIRONMENT "SKEIN_SANITIZED=${SKEIN_SANITIZE}")
endforeach()
add_test(NAME sim.ha-seeds COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/seeds $<TARGET_FILE:simulate> 0 1 --ha)
add_test(NAME sim.days-seeds COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/seeds $<TARGET_FILE:simulate> 0 1 --days)
add_test(NAME sim.all-seeds COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/seeds $<TARGET_FILE:simulate> 0 1 --all)
if(NOT SKEIN_SANITIZE)
    # This test judges the coverage and the safety invariants. It usually ends within 30 seeds.
    add_test(NAME sim.all-commands COMMAND simulate --all --cover --check none --seeds 100)
    set_tests_properties(sim.all-commands PROPERTIES LABELS "sim;lengthy" TIMEOUT 3600)
endif()
add_test(NAME sim.regressions COMMAND simulate --scenario regressions --seeds 1)
add_test(NAME sim.ha-incidents COMMAND simulate --scenario incidents --seeds 3)
set_tests_properties(sim.ha-seeds sim.days-seeds sim.all-seeds sim.ha-incidents sim.regressions PROPERTIES LABELS sim TIMEOUT 14400
    ENVIRONMENT "SKEIN_SANITIZED=${SKEIN_SANITIZE}")
set_tests_properties(sim.regressions PROPERTIES LABELS "sim;lengthy")
# One test for each mutant. tests/schedule.txt says when the mutants run.
if(NOT SKEIN_SANITIZE AND NOT SKEIN_COVERAGE)
    file(GLOB patches CONFIGURE_DEPENDS mutants/*.patch)
    foreach(patch ${patches})
        get_filename_component(name ${patch} NAME_WE)
        add_test(NAME sim.mutants-${name}
            COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutants/run ${CMAKE_BINARY_DIR} ${patch})
        file(STRINGS ${patch} covered REGEX "^[+][+][+] b/")
        list(TRANSFORM covered REPLACE "^[+][+][+] b/" "covers:")
        set_tests_properties(sim.mutants-${name} PROPERTIES LABELS "sim;slow;${covered}" TIMEOUT 3600)
    endforeach()
    add_test(NAME sim.other-libraft COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/other-libraft ${CMAKE_BINARY_DIR})
    set_tests_properties(sim.other-libraft PROPERTIES LABELS "sim;slow" TIMEOUT 900)
endif()

limit_plain_ctest()
