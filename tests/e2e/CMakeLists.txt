# End-to-end tests: one script per test, one directory per subject. README.md is the index.
# tests/schedule.txt has each script's duration, and says which scripts do not run on every commit.
#
# A script needs one of three kinds of hosts:
#   simulated  deploy/sim, in namespaces of its own. These scripts source lib/sim.sh, or are named 3N-*.sh.
#   lab        real libvirt and QEMU (deploy/lab).
#   machines   Debian machines with systemd (deploy/machines). These scripts share one set of machines.
# tests/run limits the number of concurrent scripts with the CTest resources "simulated" and "lab".
# The scripts 5N-*.sh run with the sanitizer build, and also with the release build in the nightly run.
file(GLOB scripts CONFIGURE_DEPENDS */[0-9]*.sh)
set(schedule ${CMAKE_SOURCE_DIR}/tests/schedule.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${schedule})
foreach(script ${scripts})
    get_filename_component(name ${script} NAME_WE)
    file(READ ${script} text)
    if(NOT text MATCHES "lib/lab[.]sh" AND (text MATCHES "lib/sim[.]sh" OR name MATCHES "^(3|21-bmc|70-scenarios)"))
        set(hosts simulated)
        add_test(NAME e2e.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/isolate ${script})
    else()
        set(hosts lab)
        add_test(NAME e2e.${name} COMMAND ${script})
    endif()
    set(labels e2e ${hosts})
    if(name MATCHES "^5")
        list(APPEND labels sanitized)
    endif()
    set_tests_properties(e2e.${name} PROPERTIES
        LABELS "${labels}" RESOURCE_GROUPS ${hosts}:1 SKIP_RETURN_CODE 77 TIMEOUT 900
        ENVIRONMENT "SKEIN_BUILD=${CMAKE_BINARY_DIR};SKEIN_SANITIZED=${SKEIN_SANITIZE}")
    if(text MATCHES "lib/machines[.]sh|12-handbook[.]sh ")
        set_tests_properties(e2e.${name} PROPERTIES RESOURCE_LOCK machines)
    endif()
    file(STRINGS ${schedule} row REGEX "^e2e[.]${name} ")
    if(row MATCHES "^[^ ]+ +([0-9]+)")
        set_tests_properties(e2e.${name} PROPERTIES COST ${CMAKE_MATCH_1}) # the longest scripts start first
    endif()
    # Most scripts use the faster jq of "prepare jq". The long tests and the scripts that test the manual's examples, the labs
    # and the quickstart use the system's jq, as users do.
    if(NOT row MATCHES "^[^ ]+ +[0-9]+ +[^ ]" AND NOT script MATCHES "/e2e/(docs|labs)/" AND NOT name MATCHES "quickstart")
        set_tests_properties(e2e.${name} PROPERTIES ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${CMAKE_SOURCE_DIR}/build/jq/bin)
    endif()
endforeach()

# prerequisite(NAME TEST...): "prepare NAME" runs before these tests.
function(prerequisite name)
    add_test(NAME e2e.prepare-${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/prepare ${name})
    set_tests_properties(e2e.prepare-${name} PROPERTIES
        LABELS e2e FIXTURES_SETUP ${name} RESOURCE_LOCK prepare SKIP_RETURN_CODE 77 TIMEOUT 1800 COST 10000
        ENVIRONMENT SKEIN_BUILD=${CMAKE_BINARY_DIR})
    set_property(TEST ${ARGN} APPEND PROPERTY FIXTURES_REQUIRED ${name})
endfunction()
prerequisite(browser e2e.39-pages e2e.40-console e2e.40-daily e2e.41-passkeys e2e.42-chromium e2e.42-firefox)
prerequisite(0.3.0 e2e.15-from-released e2e.39-upgrade)
prerequisite(openstack e2e.42-nova e2e.43-nova-libvirt)
prerequisite(kubernetes e2e.44-kubevirt)
prerequisite(0.2.0 e2e.39-upgrade)
prerequisite(0.1.0 e2e.39-upgrade)

# At night, the scripts share the CPUs with the long simulations. CTest kills a script at its limit, which leaves its lab running.
set_tests_properties(e2e.44-kubevirt PROPERTIES TIMEOUT 2400) # every end at night
# The first of them makes Debian's roots, and compiles for Debian 13 or the released version.
set_tests_properties(e2e.11-packages e2e.12-handbook e2e.13-setup e2e.39-upgrade PROPERTIES TIMEOUT 1800)
set_tests_properties(e2e.14-debian13 PROPERTIES TIMEOUT 5400) # two fleets
set_tests_properties(e2e.15-from-released PROPERTIES TIMEOUT 5400) # every release, at night
set_tests_properties(e2e.17-modular e2e.18-rpm PROPERTIES TIMEOUT 3600) # they compile, at night
set_tests_properties(e2e.19-release PROPERTIES TIMEOUT 7200) # compiles twice, at night
set_tests_properties(e2e.60-faults e2e.60-faults-zstd e2e.68-mixed e2e.69-differential e2e.69-differential-zstd
    PROPERTIES TIMEOUT 21600) # hundreds of migrations at night
set_tests_properties(e2e.16-roll e2e.39-roll PROPERTIES TIMEOUT 2400) # real reboots at night, and 120 guests
set_tests_properties(e2e.60-faults-restart PROPERTIES TIMEOUT 1800) # ten hosts fail and return
set_tests_properties(e2e.79-sites-wan PROPERTIES TIMEOUT 3000) # 7 GiB at 100 Mbit/s, at night
set_tests_properties(e2e.75-incidents PROPERTIES TIMEOUT 3600) # all incidents at night
set_tests_properties(e2e.42-year e2e.43-breakages PROPERTIES TIMEOUT 1800) # every week and every breakage at night
set_tests_properties(e2e.80-kvm e2e.81-kvm-debian13 PROPERTIES TIMEOUT 10800 RESOURCE_LOCK machines) # emulated hosts
set_tests_properties(e2e.82-selinux PROPERTIES TIMEOUT 5400 RESOURCE_LOCK machines) # an emulated host, at night
set_tests_properties(e2e.67-tuning e2e.69-drills PROPERTIES TIMEOUT 1200)
set_tests_properties(e2e.42-nova e2e.43-nova-libvirt PROPERTIES TIMEOUT 2400) # may have to make OpenStack's databases
set_tests_properties(e2e.39-pages e2e.40-console e2e.40-daily e2e.41-passkeys PROPERTIES TIMEOUT 2400) # Lighthouse at night
set_tests_properties(e2e.42-chromium e2e.42-firefox PROPERTIES TIMEOUT 2400) # every task at two widths
set_tests_properties(e2e.31-quickstart-sim e2e.36-insider e2e.45-ovirt e2e.70-scenarios e2e.71-fence e2e.73-storage
    PROPERTIES TIMEOUT 1800) # further rounds and faults at night
set_tests_properties(e2e.72-witness PROPERTIES TIMEOUT 1800) # may have to make Debian's root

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
add_executable(delay-line programs/delay-line.c)
set_target_properties(hv-driver liar hostile insider impostor delay-line PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# Preloaded into agents that a script stops at a state of their journal, and into libvirtd.
foreach(stop journal-stop finish-stop asleep watchdog)
    add_library(${stop} MODULE programs/${stop}.c)
    target_link_libraries(${stop} PRIVATE ${CMAKE_DL_LIBS})
    set_target_properties(${stop} PROPERTIES
        PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
endforeach()

# Everything that the scripts run or package. tests/run starts the scripts as soon as this target is built.
add_custom_target(e2e-programs)
add_dependencies(e2e-programs skein skein-agent skein-sim skein-libvirt skein-curl
                 hv-driver liar hostile insider impostor delay-line invariants journal-stop finish-stop asleep watchdog)
if(TARGET skein-bmc)
    add_dependencies(e2e-programs skein-bmc)
endif()
