# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Adapts the links of the installed pages in the folder PAGES, which has some files of docs/ and of the repository's top.
# A link to a file that is there gets its new path. Any other link becomes text that says where to look.

function(almanac_adapt_links folder page)
  file(READ "${folder}/${page}" text)
  get_filename_component(subfolder "${page}" DIRECTORY)
  # An unmatched bracket would keep CMake from splitting the list.
  string(REPLACE "](" "<link>" marked "${text}")
  string(REGEX MATCHALL "<link>[A-Za-z0-9_./-]*[./][A-Za-z0-9_./#-]*\\)" links "${marked}")
  foreach(link IN LISTS links)
    string(REGEX REPLACE "<link>|\\)" "" target "${link}")
    string(REGEX REPLACE "#.*" "" path "${target}")
    cmake_path(APPEND subfolder "${path}" OUTPUT_VARIABLE linked)
    cmake_path(NORMAL_PATH linked)
    string(REGEX REPLACE "^(docs|\\.\\.)/" "" installed "${linked}")
    set(in_manual "${CMAKE_CURRENT_LIST_DIR}/../docs/${installed}")
    set(replacement "\\1 (in Almanac's source)")
    if(linked STREQUAL "../README.md")
      # No package has this page. The installed README.md is the manual's index.
    elseif(EXISTS "${folder}/${installed}")
      file(RELATIVE_PATH moved "${folder}/${subfolder}" "${folder}/${installed}")
      string(REPLACE "${path}" "${moved}" replacement "[\\1](${target})")
    elseif(installed MATCHES "\\.md$" AND EXISTS "${in_manual}")
      file(STRINGS "${in_manual}" title LIMIT_COUNT 1 ENCODING UTF-8)
      string(REPLACE "# " "" title "${title}")
      set(replacement "\\1 (full manual: *${title}*)")
    endif()
    string(REPLACE "." "\\." pattern "${target}")
    string(REGEX REPLACE "\\[([^][]*)\\]\\(${pattern}\\)" "${replacement}" text "${text}")
  endforeach()
  file(WRITE "${folder}/${page}" "${text}")
endfunction()

get_filename_component(PAGES "${PAGES}" ABSOLUTE)
file(GLOB_RECURSE almanac_pages RELATIVE "${PAGES}" "${PAGES}/*.md")
foreach(almanac_page IN LISTS almanac_pages)
  almanac_adapt_links("${PAGES}" "${almanac_page}")
endforeach()
