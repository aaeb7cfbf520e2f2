# What `cmake --install` puts on a host. The Debian packages (deploy/debian) are made of it.
include(GNUInstallDirs)
set(SKEIN_UNIT_DIR lib/systemd CACHE STRING "The folder of systemd's system units is in it")

install(TARGETS skein skein-sim RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(TARGETS skein-agent skein-hostd RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
install(TARGETS skein-libvirt skein-curl LIBRARY DESTINATION lib/skein) # where agent/io/base/module.h looks
install(TARGETS skein-image RUNTIME DESTINATION lib/skein)
if(TARGET skein-bmc)
    install(TARGETS skein-bmc RUNTIME DESTINATION lib/skein)
endif()
install(PROGRAMS libvirt-listen fence-ipmitool fence-snmpget DESTINATION lib/skein)
install(PROGRAMS fence_redfish.py DESTINATION lib/skein RENAME fence-redfish)
configure_file(fence_redfish.py ${CMAKE_BINARY_DIR}/lib/skein/fence-redfish COPYONLY)
foreach(wrapper fence-ipmitool fence-snmpget)
    configure_file(${wrapper} ${CMAKE_BINARY_DIR}/lib/skein/${wrapper} COPYONLY)
endforeach()
install(DIRECTORY ${CMAKE_SOURCE_DIR}/policies/ DESTINATION ${CMAKE_INSTALL_DATADIR}/skein/policies)
install(DIRECTORY selinux DESTINATION ${CMAKE_INSTALL_DATADIR}/skein)
install(CODE "
    execute_process(COMMAND \"${CMAKE_CURRENT_SOURCE_DIR}/man/commands\" ${CMAKE_CROSSCOMPILING_EMULATOR} \"$<TARGET_FILE:skein>\"
                    OUTPUT_FILE \"${CMAKE_CURRENT_BINARY_DIR}/skein-commands.1\" RESULT_VARIABLE failed)
    if(failed)
        message(FATAL_ERROR \"cannot make skein-commands.1\")
    endif()")
install(FILES man/skein.1 man/skein-sim.1 ${CMAKE_CURRENT_BINARY_DIR}/skein-commands.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES man/skein-agent.conf.5 DESTINATION ${CMAKE_INSTALL_MANDIR}/man5)
install(FILES man/skein-agent.8 man/skein-hostd.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(FILES completion/skein DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES completion/skein.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
install(FILES completion/_skein DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)
# --prefix may name another place than the build did.
foreach(unit skein-agent.service skein-hostd.service skein-shutdown.service skein-report.service skein-report-keep.service)
    install(CODE "
        file(READ \"${CMAKE_CURRENT_SOURCE_DIR}/systemd/${unit}\" text)
        string(REGEX REPLACE \"/usr/(s?bin|lib/skein)/\" \"\${CMAKE_INSTALL_PREFIX}/\\\\1/\" text \"\${text}\")
        file(WRITE \"${CMAKE_CURRENT_BINARY_DIR}/${unit}\" \"\${text}\")")
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${unit} DESTINATION ${SKEIN_UNIT_DIR}/system)
endforeach()
install(FILES systemd/skein-report.timer systemd/skein-report-keep.timer DESTINATION ${SKEIN_UNIT_DIR}/system)
install(FILES systemd/skein-sleep-guard.service systemd/skein-reboot-limit.service systemd/skein-poweroff-limit.service
        DESTINATION ${SKEIN_UNIT_DIR}/system)
# systemd finds a drop-in only below /usr, and "systemctl link" refuses its directory.
install(CODE "
    if(CMAKE_INSTALL_PREFIX MATCHES \"^/usr\")
        get_filename_component(units \"${SKEIN_UNIT_DIR}/system\" ABSOLUTE BASE_DIR \"\${CMAKE_INSTALL_PREFIX}\")
        file(INSTALL \"${CMAKE_CURRENT_SOURCE_DIR}/systemd/sleep.target.d\" DESTINATION \"\${units}\")
        file(INSTALL \"${CMAKE_CURRENT_SOURCE_DIR}/systemd/reboot.target.d\" DESTINATION \"\${units}\")
        file(INSTALL \"${CMAKE_CURRENT_SOURCE_DIR}/systemd/poweroff.target.d\" DESTINATION \"\${units}\")
    endif()")
install(FILES systemd/sysusers.conf DESTINATION lib/sysusers.d RENAME skein-agent.conf)
install(FILES agent.conf prometheus/skein.rules.yml grafana/skein.json kubevirt/skein.yaml ${CMAKE_SOURCE_DIR}/docs/openapi.json
        DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
