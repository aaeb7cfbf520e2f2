# Skein: one library a folder, arrows only downward (tests/arrows.sh checks them).
cmake_minimum_required(VERSION 3.25)
# Line tables suffice for backtraces and profiles, and full debug information costs a seventh of the compile time.
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1 -DNDEBUG" CACHE STRING "Compiler flags of the build type RelWithDebInfo")
set(CMAKE_C_FLAGS_QUICKSTART "-Og -g1 -DNDEBUG" CACHE STRING "Compiler flags of deploy/quickstart, for a short build")
project(skein VERSION 0.8.0 LANGUAGES C)

# A plain "cmake -B build" is optimised. Packagers pass their own flags.
if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_C_FLAGS)
    set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Build type" FORCE)
elseif(CMAKE_BUILD_TYPE STREQUAL "Quickstart")
    message(STATUS "This build is only lightly optimised. To install or measure Skein, run: cmake --preset release")
endif()

set(CMAKE_C_STANDARD 17)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

set(SKEIN_SANITIZE "" CACHE STRING "Comma-separated sanitizers, e.g. address,undefined")
option(SKEIN_COVERAGE "Measure test coverage" OFF)
option(SKEIN_WERROR "Warnings are errors" OFF) # tests/run turns this on
option(SKEIN_TESTS "Build tests and benchmarks" ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON) # editors read it, and tests/sim/mutants

add_compile_options(
    -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wvla
    -Wswitch-enum -D_GNU_SOURCE -Wformat=2 $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation> -fno-strict-aliasing -fstack-protector-strong)
if(SKEIN_WERROR)
    add_compile_options(-Werror)
endif()
string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
separate_arguments(given_flags UNIX_COMMAND "${CMAKE_C_COMPILER_ARG1} ${CMAKE_C_FLAGS} ${CMAKE_C_FLAGS_${build_type}}")
# Link-time optimisation would compile the libraries again for each of several hundred test programs.
# The objects therefore also contain machine code, which the tests link.
if(SKEIN_TESTS AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
    if(given_flags MATCHES "-flto" OR CMAKE_INTERPROCEDURAL_OPTIMIZATION)
        set(has_fat_objects ON)
        add_compile_options(-ffat-lto-objects)
    endif()
endif()
if(SKEIN_SANITIZE)
    add_compile_options(-fsanitize=${SKEIN_SANITIZE} -fno-omit-frame-pointer
                        -fno-sanitize-recover=undefined)
    add_link_options(-fsanitize=${SKEIN_SANITIZE})
    if(SKEIN_FUZZ) # tests/fuzz/null_offset.c decides whether a pointer overflow ends the search.
        add_compile_options(-fsanitize-recover=pointer-overflow)
    endif()
else()
    # Keep a level that the compiler or the packager has chosen. Ubuntu's compiler sets one only if it optimises.
    execute_process(COMMAND ${CMAKE_C_COMPILER} ${given_flags} -dM -E -x c /dev/null OUTPUT_VARIABLE predefined)
    if(NOT predefined MATCHES "#define _FORTIFY_SOURCE ")
        add_compile_options($<$<NOT:$<CONFIG:Debug>>:-D_FORTIFY_SOURCE=2>)
    endif()
endif()
# Every host must compute the same plan from a snapshot, so other CPUs follow the arithmetic of plain x86-64.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" OR predefined MATCHES "#define __FMA__ ")
    add_compile_options(-ffp-contract=off -fsigned-char)
endif()
if(SKEIN_COVERAGE)
    add_compile_options(--coverage)
    add_link_options(--coverage)
endif()
add_compile_definitions(SKEIN_VERSION="${PROJECT_VERSION}")
add_link_options(-Wl,-z,relro,-z,now)

# Headers are included by their path from the top: #include "proto/base/err.h".
include_directories(${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
foreach(dep
        libprotobuf-c jansson gnutls libzmq libuv raft sqlite3 libzstd libseccomp libsodium yajl
        libmicrohttpd libconfig libcurl smartcols libvirt libvirt-admin libvirt-qemu)
    string(MAKE_C_IDENTIFIER ${dep} id)
    pkg_check_modules(${id} REQUIRED IMPORTED_TARGET ${dep})
endforeach()
pkg_search_module(lua5_4 REQUIRED IMPORTED_TARGET lua5.4 lua>=5.4) # Debian's name, Fedora's name
pkg_check_modules(yaml REQUIRED IMPORTED_TARGET yaml-0.1)
find_library(SENSORS_LIBRARY sensors REQUIRED)
find_file(UTHASH_HEADER uthash.h REQUIRED)

# Every build checks the commit, which is part of the programs' version (proto/base/version.h).
add_custom_target(version BYPRODUCTS version.c version.txt
    COMMAND ${CMAKE_COMMAND} -DOUT=${CMAKE_BINARY_DIR} -P ${CMAKE_SOURCE_DIR}/deploy/version.cmake)
add_library(skein_version OBJECT ${CMAKE_BINARY_DIR}/version.c)
add_dependencies(skein_version version)

enable_testing()
foreach(room proto tls planner agent deploy)
    add_subdirectory(${room})
endforeach()
if(SKEIN_TESTS)
    add_subdirectory(tests)
endif()
