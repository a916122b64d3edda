# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# almanac_finish_documents(COMPONENT PACKAGE)
#   Installs the documents that every package has, and adapts the links of all its pages. Call it after installing those.
include_guard()

function(almanac_finish_documents component package)
  set(folder share/doc/${package})
  install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${folder} RENAME copyright COMPONENT ${component})
  install(FILES ${PROJECT_SOURCE_DIR}/NOTICE ${PROJECT_SOURCE_DIR}/THIRD_PARTY.md ${PROJECT_SOURCE_DIR}/CHANGELOG.md
          DESTINATION ${folder} COMPONENT ${component})
  install(CODE "set(PAGES \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${folder}\")"
          SCRIPT ${PROJECT_SOURCE_DIR}/packaging/adapt_links.cmake COMPONENT ${component})
endfunction()
