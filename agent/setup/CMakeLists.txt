# The settings that a host's libvirt and QEMU require, host inventories, and the YAML reader. Pure.
file(GLOB sources CONFIGURE_DEPENDS *.c)
set(inventory_sources ${sources})
list(FILTER inventory_sources INCLUDE REGEX "/inventory")
list(REMOVE_ITEM sources ${inventory_sources})
add_library(skein_agent_setup STATIC ${sources})
target_link_libraries(skein_agent_setup PUBLIC skein_proto PkgConfig::yaml)
add_library(skein_agent_inventory STATIC ${inventory_sources})
target_link_libraries(skein_agent_inventory PUBLIC skein_agent_setup)
