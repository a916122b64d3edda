# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Warnings, sanitizers, the compiler cache and the linker: what every target of ours is built with.

set(ALMANAC_WARNINGS -Wall -Wextra -Wpedantic -Wconversion -Wsign-conversion -Wshadow
    -Wnon-virtual-dtor -Woverloaded-virtual -Wimplicit-fallthrough -Werror)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  list(APPEND ALMANAC_WARNINGS -Wthread-safety)
endif()

# Where several files are compiled as one (CMAKE_UNITY_BUILD; cmake/precompiled.cmake says which builds do without), the
# compiler takes a class of a .cc file for one of a header.
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  list(APPEND ALMANAC_WARNINGS -Wno-subobject-linkage)
endif()

# Debug line tables are enough for stack traces, and keep object files small. -O1 in debug builds
# keeps the simulator usable there.
set(CMAKE_CXX_FLAGS_DEBUG "-O1 -g1")
# Nobody replaces a function of ours at run time: without the last option, position-independent code can't inline them.
# The release build has no debug information, because its names spell out every command of the variant and take longer
# to write than the code. Stack traces need only the symbols and the unwind tables, which stay.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -fno-semantic-interposition")

# The release build compiles only these libraries with -O2, and the others with -O1. These do work for each byte, each
# request or each shard. The client library and the programs' main files are not made by almanac_library(), and keep -O2.
set(ALMANAC_HOT_LIBRARIES base consensus datanode gateway http http_rope_gzip http_server raft raft_guard_switches raft_log
    raft_node raft_snapshot raft_transport supervisor_copies supervisor_fitness supervisor_planner server_watch sha256 sim sim_cluster sim_shards
    sim_guard_switches store tls tsm wire)
set(ALMANAC_COLD_OPTIONS -O1)
# -O2 implies these options, and g++ ignores a precompiled header that was made with other machine options.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  list(APPEND ALMANAC_COLD_OPTIONS -munroll-only-small-loops -mvzeroupper)
endif()

# By default, g++ spends much of its time collecting garbage. This lets each compiler use 1 GB before it starts.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_compile_options(--param=ggc-min-heapsize=1000000)
endif()

# The sanitizers' extra code makes g++ see paths that are not there; the plain builds keep this warning.
if(ALMANAC_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  list(APPEND ALMANAC_WARNINGS -Wno-maybe-uninitialized)
endif()

if(ALMANAC_SANITIZE STREQUAL "address")
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all
                      -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address,undefined)
  if(ALMANAC_LIBFUZZER)
    add_compile_options(-fsanitize=fuzzer-no-link)
  elseif(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # With these sanitizers, g++ takes twice as long at -O1.
    string(APPEND CMAKE_CXX_FLAGS_DEBUG " -Og")
  endif()
elseif(ALMANAC_SANITIZE STREQUAL "thread")
  # g++ warns that it does not model atomic_thread_fence; nothing of ours uses a fence.
  add_compile_options(-fsanitize=thread -fno-omit-frame-pointer)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(-Wno-tsan)
  endif()
  add_link_options(-fsanitize=thread)
elseif(ALMANAC_SANITIZE)
  message(FATAL_ERROR "ALMANAC_SANITIZE is '${ALMANAC_SANITIZE}'; use 'address', 'thread' or nothing")
endif()

# Programs name their sources relative to the checkout, so two checkouts compile to the same objects.
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)

find_program(ALMANAC_CCACHE ccache)
if(ALMANAC_CCACHE)
  # hash_dir off, and paths below the sources relative: build trees share what they compiled, those of another clone
  # too. The sloppiness is what precompiled headers need.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_NOHASHDIR=1 CCACHE_BASEDIR=${CMAKE_SOURCE_DIR}
      CCACHE_SLOPPINESS=pch_defines,time_macros ${ALMANAC_CCACHE})
  # ccache does not recognize a compiler that is a script named c++, and then reuses no other tree's precompiled headers.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    list(INSERT CMAKE_CXX_COMPILER_LAUNCHER -1 CCACHE_COMPILERTYPE=gcc)
  endif()
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
endif()

find_program(ALMANAC_MOLD mold)
if(ALMANAC_MOLD AND NOT CMAKE_BUILD_TYPE STREQUAL "Release")
  add_link_options(-fuse-ld=mold)
endif()
