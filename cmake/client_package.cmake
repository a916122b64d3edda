# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Installs the client library with its headers, its CMake and pkg-config files, and its documents.

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
include(${CMAKE_CURRENT_LIST_DIR}/documents.cmake)

# The client and our own libraries below it, in one archive: users link one thing.
function(almanac_own_libraries target out)
  set(all ${${out}})
  if(NOT target IN_LIST all)
    list(APPEND all ${target})
    get_target_property(links ${target} LINK_LIBRARIES)
    foreach(link IN LISTS links)
      if(link MATCHES "^almanac_")
        almanac_own_libraries(${link} all)
      endif()
    endforeach()
  endif()
  set(${out} ${all} PARENT_SCOPE)
endfunction()

set(own)
almanac_own_libraries(almanac own)
list(TRANSFORM own REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
add_library(almanac_bundle STATIC ${objects})
add_dependencies(almanac_bundle ${own})
set_target_properties(almanac_bundle PROPERTIES OUTPUT_NAME almanac DEBUG_POSTFIX "" LINKER_LANGUAGE CXX
                                                ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bundle)

set(ALMANAC_INCLUDE_DIR ${CMAKE_INSTALL_INCLUDEDIR})
set(ALMANAC_LIBRARY_DIR ${CMAKE_INSTALL_LIBDIR})
configure_package_config_file(
  ${PROJECT_SOURCE_DIR}/packaging/almanac-config.cmake.in ${PROJECT_BINARY_DIR}/bundle/almanac-config.cmake
  INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/almanac
  PATH_VARS ALMANAC_INCLUDE_DIR ALMANAC_LIBRARY_DIR)
# A project that asks for 0.1 must still find this library.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/bundle/almanac-config-version.cmake
                                 COMPATIBILITY SameMajorVersion)
# From the file's directory to the prefix, however deep the libraries are.
file(RELATIVE_PATH ALMANAC_PC_TO_PREFIX /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
string(REGEX REPLACE "/$" "" ALMANAC_PC_TO_PREFIX "${ALMANAC_PC_TO_PREFIX}")
configure_file(${PROJECT_SOURCE_DIR}/packaging/almanac.pc.in ${PROJECT_BINARY_DIR}/bundle/almanac.pc @ONLY)

install(TARGETS almanac_bundle ARCHIVE COMPONENT client)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/almanac DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT client)
install(FILES ${PROJECT_BINARY_DIR}/bundle/almanac-config.cmake ${PROJECT_BINARY_DIR}/bundle/almanac-config-version.cmake
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/almanac COMPONENT client)
install(FILES ${PROJECT_BINARY_DIR}/bundle/almanac.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT client)
install(FILES ${PROJECT_SOURCE_DIR}/docs/client.md ${PROJECT_SOURCE_DIR}/apps/almanac_example/main.cc
              ${PROJECT_SOURCE_DIR}/apps/almanac_example/secure_client.cc
        DESTINATION share/doc/libalmanac-dev COMPONENT client)
almanac_finish_documents(client libalmanac-dev)
