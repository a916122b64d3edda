# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The programs. main.cc of each parses flags, builds the graph and runs; nothing else lives here.
execute_process(COMMAND git -C ${CMAKE_SOURCE_DIR} rev-parse --short HEAD
                OUTPUT_VARIABLE ALMANAC_COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
execute_process(COMMAND git -C ${CMAKE_SOURCE_DIR} rev-parse --abbrev-ref HEAD
                OUTPUT_VARIABLE ALMANAC_BRANCH OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT ALMANAC_BRANCH)
  set(ALMANAC_BRANCH unknown)
endif()
if(NOT ALMANAC_COMMIT)
  set(ALMANAC_COMMIT unknown)
endif()
string(TOLOWER "${CMAKE_SYSTEM_NAME}/${CMAKE_SYSTEM_PROCESSOR}" ALMANAC_PLATFORM)
string(REPLACE "x86_64" "amd64" ALMANAC_PLATFORM "${ALMANAC_PLATFORM}")
string(REPLACE "aarch64" "arm64" ALMANAC_PLATFORM "${ALMANAC_PLATFORM}")
configure_file(version.h.in ${CMAKE_BINARY_DIR}/gen/apps/version.h @ONLY)
include_directories(${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR}/gen)

almanac_library(influxd_meta SOURCES influxd_meta/command_line.cc influxd_meta/import_command.cc influxd_meta/usage.cc
  DEPS almanac_daemon PRIVATE_DEPS almanac_credentials)
target_include_directories(almanac_influxd_meta INTERFACE ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR}/gen)
almanac_program(influxd-meta SOURCES influxd_meta/main.cc DEPS almanac_influxd_meta)
if(NOT ALMANAC_SANITIZE)  # Decision 0029; a sanitizer has an allocator of its own.
  target_sources(influxd-meta PRIVATE influxd_meta/allocator.cc)
  target_link_libraries(influxd-meta PRIVATE mimalloc)
endif()
almanac_program(influxd-gateway SOURCES influxd_gateway/main.cc DEPS almanac_gateway almanac_http_server)
almanac_program(influxd-ctl SOURCES influxd_ctl/main.cc DEPS almanac_ctl)
# Every build has these two targets, so that the linters see their files.
add_library(almanac_built_in_lookups OBJECT EXCLUDE_FROM_ALL built_in_lookups.cc)
add_library(almanac_static_start OBJECT EXCLUDE_FROM_ALL influxd_meta/static_start.cc)
set_property(TARGET almanac_built_in_lookups almanac_static_start APPEND PROPERTY COMPILE_OPTIONS ${ALMANAC_WARNINGS})
# The hosts' libstdc++ is older than the compiler's, so the programs that are shipped bring their own. Its std::format
# needs one function that Debian 12's libgcc_s lacks. -static-libgcc would add a second unwinder beside that of the shared libraries.
# In a static link, -static-libstdc++ would make the linker take the shared forms of the libraries that follow.
if(NOT ALMANAC_STATIC_ROOT)
  set_property(TARGET influxd-meta influxd-ctl influxd-gateway APPEND PROPERTY LINK_OPTIONS
               "$<$<AND:$<CONFIG:Release>,$<CXX_COMPILER_ID:GNU>>:-static-libstdc++;-Wl,--undefined=__extendbfsf2;-lgcc>")
else()
  target_link_libraries(influxd-meta PRIVATE almanac_static_start)
  target_link_options(influxd-meta PRIVATE LINKER:--wrap=_dl_non_dynamic_init)
  foreach(program influxd-meta influxd-ctl influxd-gateway)
    target_link_libraries(${program} PRIVATE almanac_built_in_lookups)
    # For scripts/static_notices.
    target_link_options(${program} PRIVATE LINKER:--dependency-file=${CMAKE_BINARY_DIR}/${program}.inputs)
  endforeach()
endif()
# The second name under which document users know the tool.
add_custom_command(TARGET influxd-ctl POST_BUILD
  COMMAND ${CMAKE_COMMAND} -E create_symlink influxd-ctl ${CMAKE_BINARY_DIR}/bin/influxd_ctl VERBATIM)
# Their own documents, as packages install them.
set(share ${CMAKE_BINARY_DIR}/share)
file(MAKE_DIRECTORY ${share})
string(STRIP "${CMAKE_CROSSCOMPILING_EMULATOR} \"$0\"" run)
set(page ${CMAKE_SOURCE_DIR}/packaging/influxd-gateway.8)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page})
execute_process(COMMAND gzip -9n INPUT_FILE ${page} OUTPUT_FILE ${share}/influxd-gateway.8.gz COMMAND_ERROR_IS_FATAL ANY)
add_custom_command(TARGET influxd-meta POST_BUILD
  COMMAND sh -c "${run} manual | gzip -9n > influxd-meta.8.gz" $<TARGET_FILE:influxd-meta>
  WORKING_DIRECTORY ${share} VERBATIM)
add_custom_command(TARGET influxd-ctl POST_BUILD
  COMMAND sh -c "${run} manual | gzip -9n > influxd-ctl.1.gz && ${run} completion > influxd-ctl" $<TARGET_FILE:influxd-ctl>
  COMMAND sh -c "${run} completion zsh > _influxd-ctl" $<TARGET_FILE:influxd-ctl>
  COMMAND ${CMAKE_COMMAND} -E create_symlink influxd-ctl.1.gz ${share}/influxd_ctl.1.gz
  COMMAND ${CMAKE_COMMAND} -E create_symlink influxd-ctl ${share}/influxd_ctl
  WORKING_DIRECTORY ${share} VERBATIM)
# How a program uses the metadata client; the demo's fourth process.
almanac_program(almanac-example SOURCES almanac_example/main.cc DEPS almanac)
almanac_program(almanac-secure-client SOURCES almanac_example/secure_client.cc DEPS almanac)
almanac_test(command_line_test PROGRAM foundation_tests
  SOURCES influxd_meta/command_line_test.cc influxd_meta/usage_test.cc
  DEPS almanac_influxd_meta almanac_testing)
