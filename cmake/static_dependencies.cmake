# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# In place of dependencies.cmake, for the static programs: the archives that scripts/static_libraries has provided.
#
# The headers and the definitions are those of the dynamic build, so the compiler cache has nearly every object already.
# That is sound: the archives are from the same Debian release, the definitions only choose the visibility of symbols,
# and all versions 3.x of OpenSSL keep the ABI of 3.0.

find_package(Threads REQUIRED)
set(unpacked ${ALMANAC_STATIC_ROOT}/usr/lib/${CMAKE_SYSTEM_PROCESSOR}-linux-gnu)
set(built ${ALMANAC_STATIC_ROOT}/built/lib)

# glibc also comes from there, because a cross compiler's copy gets no security updates. A static PIE keeps ASLR.
add_link_options(-static-pie --sysroot=${ALMANAC_STATIC_ROOT} -B${unpacked} -L${unpacked}
                 LINKER:--gc-sections,-z,relro,-z,now)
# A linker writes only one list of its inputs, and scripts/static_notices needs that.
set(CMAKE_LINK_DEPENDS_USE_LINKER OFF)
if(CMAKE_CROSSCOMPILING)
  # Debian's headers of OpenSSL and curl depend on the architecture.
  include_directories(SYSTEM ${ALMANAC_STATIC_ROOT}/built/include)
  add_compile_options(-Wno-psabi)
endif()

# almanac_archive(TARGET FILE [DEPS ...] [DEFINITIONS ...])
function(almanac_archive target file)
  cmake_parse_arguments(A "" "" "DEPS;DEFINITIONS" ${ARGN})
  add_library(${target} STATIC IMPORTED)
  set_target_properties(${target} PROPERTIES IMPORTED_LOCATION ${file} INTERFACE_LINK_LIBRARIES "${A_DEPS}"
                                             INTERFACE_COMPILE_DEFINITIONS "${A_DEFINITIONS}")
endfunction()

add_library(Boost::headers INTERFACE IMPORTED)
almanac_archive(Boost::json ${unpacked}/libboost_json.a DEPS ${unpacked}/libboost_container.a
  DEFINITIONS BOOST_CONTAINER_DYN_LINK BOOST_CONTAINER_NO_LIB BOOST_JSON_DYN_LINK BOOST_JSON_NO_LIB)
foreach(name crypt deflate snappy xxhash)
  almanac_archive(PkgConfig::${name} ${unpacked}/lib${name}.a)
endforeach()
# RE2 needs Abseil since Debian 13. Its archives refer to each other, and the linker takes only the objects in use.
file(GLOB abseil ${unpacked}/libabsl_*.a)
if(abseil)
  list(JOIN abseil "," abseil)
  set(abseil "$<LINK_GROUP:RESCAN,${abseil}>")
endif()
almanac_archive(PkgConfig::re2 ${unpacked}/libre2.a DEPS ${abseil})
almanac_archive(EXPAT::EXPAT ${unpacked}/libexpat.a)
almanac_archive(ZLIB::ZLIB ${unpacked}/libz.a)
almanac_archive(OpenSSL::Crypto ${built}/libcrypto.a)
almanac_archive(OpenSSL::SSL ${built}/libssl.a DEPS OpenSSL::Crypto)
almanac_archive(CURL::libcurl ${built}/libcurl.a DEPS OpenSSL::SSL)
almanac_archive(fmt::fmt ${built}/libfmt.a DEFINITIONS FMT_SHARED)
almanac_archive(spdlog::spdlog ${built}/libspdlog.a DEPS fmt::fmt
  DEFINITIONS SPDLOG_COMPILED_LIB SPDLOG_FMT_EXTERNAL SPDLOG_SHARED_LIB)
almanac_archive(prometheus-cpp::core ${built}/libprometheus-cpp-core.a)
almanac_archive(mimalloc ${built}/libmimalloc.a)

# The headers of toml++ contain its implementation. As in Debian's build, it has no assertions.
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/toml.cc CONTENT "#include <toml++/toml.h>\n")
add_library(almanac_toml STATIC ${CMAKE_BINARY_DIR}/toml.cc)
target_compile_options(almanac_toml PUBLIC -DTOML_HEADER_ONLY=0 -DTOML_SHARED_LIB=1 PRIVATE -DTOML_IMPLEMENTATION -DNDEBUG)
add_library(tomlplusplus::tomlplusplus ALIAS almanac_toml)
