# One cmocka program a file. A test stands where the code does that it tries, and links the library of that folder, or of the
# nearest one above it: agent/core/gossip/gossip_random.c is test_agent_core_gossip_random, with skein_agent_core.
pkg_check_modules(cmocka REQUIRED IMPORTED_TARGET cmocka)
file(GLOB_RECURSE tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
foreach(file ${tests})
    get_filename_component(folder ${file} DIRECTORY)
    get_filename_component(what ${file} NAME_WE)
    string(REPLACE "/" "_" library ${folder})
    while(NOT TARGET skein_${library})
        if(NOT library MATCHES "_")
            message(FATAL_ERROR "${file}: no library stands for its folder")
        endif()
        string(REGEX REPLACE "_[^_]*$" "" library ${library})
    endwhile()
    set(name test_${library}_${what})
    add_executable(${name} ${file})
    target_link_libraries(${name} PRIVATE skein_${library} PkgConfig::cmocka)
    if(library STREQUAL "agent_hostd") # these tests also play the agent
        target_link_libraries(${name} PRIVATE skein_agent_io)
    endif()
    # The tests of key generation and of "skein cert" generate their own keys.
    if(library MATCHES "^(tls|agent_io|agent_ctl)$" AND NOT name MATCHES "^test_(tls_pki|agent_ctl_cert)$")
        target_link_libraries(${name} PRIVATE rsa_pool)
    endif()
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    target_compile_definitions(${name} PRIVATE SKEIN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
    # Most tests take longer to optimise than to run. The libraries under test keep the flags of the build.
    if(NOT what MATCHES "random|sim|properties|exact|survive|hostile|^gossip$")
        target_compile_options(${name} PRIVATE "$<$<NOT:$<CONFIG:Debug>>:-O0;-U_FORTIFY_SOURCE>")
    endif()
    add_test(NAME unit.${name} COMMAND ${name} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    set_tests_properties(unit.${name} PROPERTIES LABELS unit TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()

# The command line is tried against the agent's real HTTP server.
foreach(name test_agent_ctl_client test_agent_ctl_cluster test_agent_ctl_signing test_agent_ctl_orders
        test_agent_ctl_replay)
    if(TARGET ${name})
        target_link_libraries(${name} PRIVATE skein_agent_io)
    endif()
endforeach()

target_link_libraries(test_tls_authority PRIVATE decryption_cache)
target_link_libraries(test_agent_core_placements PRIVATE skein_planner_worker)
target_link_libraries(test_agent_core_roll_snapshot PRIVATE skein_planner_worker)
target_link_libraries(test_agent_setup_inventory PRIVATE skein_agent_inventory)

# Parts of the module that holds libvirt.
foreach(name test_agent_io_state test_agent_io_needs test_agent_io_needs_files test_agent_io_needs_paths test_agent_io_hypervisor_xml test_agent_io_xml_disk test_agent_io_xml_map test_agent_io_xml_placement test_agent_io_xml_privileges test_agent_io_reachable test_agent_io_replica test_agent_io_uplinks test_agent_io_vm_load)
    target_link_libraries(${name} PRIVATE skein_libvirt)
endforeach()
target_link_libraries(test_agent_io_file_window PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_mirror PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_observe PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_inherited PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_likeness PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_open_images PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_kept_disks PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_kept_metadata PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_overlay PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_reception PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_autostart PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_stop PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_late_copy PRIVATE skein_libvirt)
target_link_options(test_agent_core_restart_risk PRIVATE -Wl,--wrap=api_ask_preview)
target_link_libraries(test_agent_io_writers PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_arrival_needs PRIVATE skein_libvirt)
target_link_libraries(test_agent_io_hypervisor PRIVATE PkgConfig::libvirt ${CMAKE_DL_LIBS})
# It stands in for a call of libvirt's.
target_link_options(test_agent_io_hypervisor PRIVATE LINKER:--export-dynamic-symbol=virDomainGetState)
add_dependencies(test_agent_io_hypervisor skein-libvirt)
add_dependencies(test_agent_hostd_release skein-libvirt)
add_dependencies(test_agent_io_hooks skein-curl)
add_dependencies(test_agent_io_rest skein-curl)
add_dependencies(test_agent_io_notifier skein-curl)

# Both ends of a socket: the world, and the agents' hypervisor.
target_link_libraries(test_agent_sim_server PRIVATE skein_agent_io)

# Only tests/run --full runs these, because they use many RSA keys, real Ansible, or many fleets or messages.
set_tests_properties(unit.test_agent_io_renewer unit.test_tls_authority unit.test_agent_ctl_inventory_ansible unit.test_planner_survive
    unit.test_planner_worker_previews unit.test_agent_core_placements unit.test_agent_core_hostile PROPERTIES LABELS "unit;lengthy")
set_tests_properties(unit.test_planner_survive PROPERTIES TIMEOUT 1500) # several minutes with the sanitizers
# The nightly form has 13 to 100 times as many seeds, and the sanitizers multiply the time by up to eight.
set_tests_properties(unit.test_agent_core_gossip_random unit.test_planner_exact unit.test_planner_random
    unit.test_planner_recheck_random PROPERTIES TIMEOUT 10800)
set_tests_properties(unit.test_agent_core_hostile PROPERTIES TIMEOUT 36000)
# The longest tests start first, so that no CPU is idle at the end of a run.
set_tests_properties(unit.test_planner_worker_previews unit.test_agent_core_placements unit.test_tls_authority
    unit.test_tls_transport PROPERTIES COST 30)

limit_plain_ctest()
