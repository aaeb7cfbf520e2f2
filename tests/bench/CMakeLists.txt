# The annealing that the ROADEF benchmark runs. Without fused operations it is the same on every CPU.
file(GLOB thorough_sources CONFIGURE_DEPENDS thorough/*.c)
add_library(skein_bench_thorough STATIC ${thorough_sources})
target_link_libraries(skein_bench_thorough PUBLIC skein_planner_core)
target_compile_options(skein_bench_thorough PRIVATE -ffp-contract=off)
target_link_libraries(test_planner_core_search PRIVATE skein_bench_thorough)

# Benchmarks, one program a file, in build/bench: they measure, others judge.
foreach(name roadef ganeti scale watcher policy_pairs admission fleet_model place_latency)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${name}.c)
        add_executable(bench_${name} ${name}.c)
        target_link_libraries(bench_${name} PRIVATE skein_bench_thorough skein_planner skein_planner_worker)
        set_target_properties(bench_${name} PROPERTIES
            OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
    endif()
endforeach()

target_link_libraries(bench_fleet_model PRIVATE skein_agent_core)
target_link_libraries(bench_place_latency PRIVATE skein_agent_core skein_planner_trace)

add_executable(bench_mesh_sim mesh_sim.c)
target_link_libraries(bench_mesh_sim PRIVATE skein_agent_core)
target_include_directories(bench_mesh_sim PRIVATE ${CMAKE_SOURCE_DIR})
set_target_properties(bench_mesh_sim PROPERTIES
    OUTPUT_NAME mesh-sim RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)

add_executable(bench_inventory inventory.c)
target_link_libraries(bench_inventory PRIVATE skein_agent_core)
set_target_properties(bench_inventory PROPERTIES
    OUTPUT_NAME inventory RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)

# The hosts of leader.sh. relay.c takes the place of the core's membership.c.
add_executable(bench_scripted_hosts scripted/main.c scripted/relay.c)
target_link_libraries(bench_scripted_hosts PRIVATE skein_agent_io skein_version)
set_target_properties(bench_scripted_hosts PROPERTIES
    OUTPUT_NAME scripted-hosts RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)

add_executable(bench_archive archive.c)
target_link_libraries(bench_archive PRIVATE skein_agent_io)
set_target_properties(bench_archive PROPERTIES
    OUTPUT_NAME archive RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)

# Real agents: a script over deploy/sim.
configure_file(mesh.sh ${CMAKE_BINARY_DIR}/bench/mesh @ONLY)
configure_file(failover.sh ${CMAKE_BINARY_DIR}/bench/failover @ONLY)
