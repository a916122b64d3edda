# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The Raft engine: one Rust crate, built by cargo into this build tree.
#   almanac_engine                  what programs link
#   almanac_engine_guard_switches   the same with switchable guards, raw messages and the core's assertions; tests only
find_program(ALMANAC_CARGO cargo PATHS $ENV{CARGO_HOME}/bin $ENV{HOME}/.cargo/bin REQUIRED)
# The crate is the same in every preset (no sanitizer reaches into it), so they may share what cargo made.
set(ALMANAC_ENGINE_DIR ${CMAKE_BINARY_DIR}/engine CACHE PATH "Where cargo builds the engine")
file(GLOB engine_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.rs)
set(engine_manifest ${CMAKE_CURRENT_SOURCE_DIR}/Cargo.toml)
set(engine_inputs ${engine_sources} ${engine_manifest} ${CMAKE_CURRENT_SOURCE_DIR}/Cargo.lock)
set(engine_output ${ALMANAC_ENGINE_DIR})
if(ALMANAC_STATIC_ROOT)
  set(engine_target ${CMAKE_SYSTEM_PROCESSOR}-unknown-linux-gnu)
  set(engine_options --target ${engine_target})
  string(APPEND engine_output /${engine_target})
  # This file has the version of Rust that the SBOM names.
  list(APPEND engine_inputs ${ALMANAC_STATIC_ROOT}/libraries.json)
endif()

# almanac_engine_library(NAME [cargo's arguments...]). Both libraries use one profile and one directory, so that cargo
# builds their dependencies once. It gives both the same file name, so each is copied before the other is built.
function(almanac_engine_library name)
  set(archive ${engine_output}/lib${name}.a)
  add_custom_command(
    OUTPUT ${archive}
    COMMAND ${ALMANAC_CARGO} build --release --locked --quiet
            --manifest-path ${engine_manifest} --target-dir ${ALMANAC_ENGINE_DIR} ${engine_options} ${ARGN}
    COMMAND ${CMAKE_COMMAND} -E copy ${engine_output}/release/libalmanac_engine.a ${archive}
    DEPENDS ${engine_inputs}
    COMMENT "Building the Raft engine (${name})"
    VERBATIM)
  add_custom_target(${name}_build DEPENDS ${archive})
  add_library(${name} STATIC IMPORTED GLOBAL)
  set_target_properties(${name} PROPERTIES IMPORTED_LOCATION ${archive})
  target_include_directories(${name} SYSTEM INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/include)
  target_link_libraries(${name} INTERFACE Threads::Threads ${CMAKE_DL_LIBS} m)
  add_dependencies(${name} ${name}_build)
endfunction()

almanac_engine_library(almanac_engine)
if(ALMANAC_TESTS)
  almanac_engine_library(almanac_engine_guard_switches --features guard-switches
    --config profile.release.package.almanac-engine.debug-assertions=true
    --config profile.release.package.raft.debug-assertions=true)
  add_dependencies(almanac_engine_guard_switches_build almanac_engine_build)
  target_compile_definitions(almanac_engine_guard_switches INTERFACE ALMANAC_GUARD_SWITCHES)
  add_subdirectory(tests)
endif()
