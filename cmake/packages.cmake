# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What is installed where, and the Debian packages: almanac-meta (server), almanac-ctl (tool), almanac-gateway,
# libalmanac-dev (client).
# `./dev install` installs below a prefix, and `./dev package` puts the packages into build/release/packages/.

include(GNUInstallDirs)
include(client_package)
include(documents)
# Tests and benchmarks needn't be built for a package.
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)

set(crate_licences ${CMAKE_BINARY_DIR}/bundle/THIRD_PARTY_CRATES.txt)
add_custom_command(
  OUTPUT ${crate_licences}
  COMMAND ${CMAKE_COMMAND} -E env CARGO=${ALMANAC_CARGO} ${CMAKE_SOURCE_DIR}/scripts/engine_notices --texts ${crate_licences}
  DEPENDS ${CMAKE_SOURCE_DIR}/scripts/engine_notices ${CMAKE_SOURCE_DIR}/engine/Cargo.lock almanac_engine_build
  COMMENT "Collecting the licence texts of the Rust crates"
  VERBATIM)
add_custom_target(almanac_notices ALL DEPENDS ${crate_licences})
# Everything that an installation needs, and no test or benchmark.
add_custom_target(almanac_installable)
add_dependencies(almanac_installable influxd-meta influxd-ctl influxd-gateway almanac_bundle almanac_notices)

install(TARGETS influxd-meta RUNTIME COMPONENT server)
install(PROGRAMS ${CMAKE_SOURCE_DIR}/packaging/almanac-trial TYPE BIN COMPONENT server)
install(FILES ${CMAKE_BINARY_DIR}/share/influxd-meta.8.gz DESTINATION share/man/man8 COMPONENT server)
# The reference's package owns /etc/influxdb/influxdb-meta.conf, so ours ships a sample that postinst copies.
install(FILES ${CMAKE_SOURCE_DIR}/conf/influxd-meta.conf DESTINATION share/almanac RENAME influxdb-meta.conf
        COMPONENT server)
configure_file(${CMAKE_SOURCE_DIR}/packaging/install_service.cmake.in ${CMAKE_BINARY_DIR}/bundle/install_service.cmake @ONLY)
install(SCRIPT ${CMAKE_BINARY_DIR}/bundle/install_service.cmake COMPONENT server)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/proto DESTINATION share/almanac COMPONENT server)
install(FILES ${CMAKE_SOURCE_DIR}/docs/openapi.yaml ${CMAKE_SOURCE_DIR}/docs/openapi_admin.yaml
        DESTINATION share/almanac COMPONENT server)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/deploy/monitoring DESTINATION share/almanac COMPONENT server)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs/ DESTINATION share/doc/almanac-meta COMPONENT server)
install(FILES ${crate_licences} DESTINATION share/doc/almanac-meta COMPONENT server)

install(TARGETS influxd-ctl RUNTIME COMPONENT tool)
configure_file(${CMAKE_SOURCE_DIR}/packaging/install_backup_timer.cmake.in
               ${CMAKE_BINARY_DIR}/bundle/install_backup_timer.cmake @ONLY)
install(SCRIPT ${CMAKE_BINARY_DIR}/bundle/install_backup_timer.cmake COMPONENT tool)
# With the tool, because docs/production.md fills them in on a host that runs no server.
install(DIRECTORY ${CMAKE_SOURCE_DIR}/conf/examples DESTINATION share/almanac COMPONENT tool)
install(FILES ${CMAKE_SOURCE_DIR}/deploy/haproxy.cfg DESTINATION share/almanac/examples COMPONENT tool)
install(PROGRAMS ${CMAKE_SOURCE_DIR}/deploy/ansible/plugins/module_utils/haproxy_helper.py
        DESTINATION share/almanac/examples RENAME almanac-haproxy COMPONENT tool)
# The script is in the chart's folder, because Helm reads no file outside it.
set(repair_script ${CMAKE_SOURCE_DIR}/deploy/helm/almanac/files/repair.sh)
install(PROGRAMS ${repair_script} DESTINATION share/almanac/examples RENAME influxd-repair COMPONENT tool)
# These are in the collection's folder, because the playbook tries the rules before it installs a package.
install(DIRECTORY ${CMAKE_SOURCE_DIR}/deploy/ansible/playbooks/files/firewall DESTINATION share/almanac/examples
        USE_SOURCE_PERMISSIONS COMPONENT tool)
install(FILES ${CMAKE_BINARY_DIR}/bin/influxd_ctl DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT tool)
install(FILES ${CMAKE_BINARY_DIR}/share/influxd-ctl.1.gz ${CMAKE_BINARY_DIR}/share/influxd_ctl.1.gz
        DESTINATION share/man/man1 COMPONENT tool)
install(FILES ${CMAKE_BINARY_DIR}/share/influxd-ctl ${CMAKE_BINARY_DIR}/share/influxd_ctl
        DESTINATION share/bash-completion/completions COMPONENT tool)
install(FILES ${CMAKE_BINARY_DIR}/share/_influxd-ctl DESTINATION share/zsh/vendor-completions COMPONENT tool)

install(TARGETS influxd-gateway RUNTIME COMPONENT gateway)
install(FILES ${CMAKE_BINARY_DIR}/share/influxd-gateway.8.gz DESTINATION share/man/man8 COMPONENT gateway)
install(PROGRAMS ${CMAKE_SOURCE_DIR}/packaging/gateway-redirect DESTINATION libexec/almanac COMPONENT gateway)
install(PROGRAMS ${CMAKE_SOURCE_DIR}/packaging/gateway-refusal DESTINATION libexec/almanac COMPONENT gateway)
configure_file(${CMAKE_SOURCE_DIR}/packaging/install_gateway.cmake.in ${CMAKE_BINARY_DIR}/bundle/install_gateway.cmake @ONLY)
install(SCRIPT ${CMAKE_BINARY_DIR}/bundle/install_gateway.cmake COMPONENT gateway)
install(FILES ${CMAKE_SOURCE_DIR}/docs/gateway.md ${CMAKE_SOURCE_DIR}/docs/gateway_setup.md
        ${CMAKE_SOURCE_DIR}/docs/power_cuts.md DESTINATION share/doc/almanac-gateway COMPONENT gateway)
install(PROGRAMS ${repair_script} DESTINATION libexec/almanac RENAME influxd-repair COMPONENT gateway)

foreach(pair server:almanac-meta tool:almanac-ctl gateway:almanac-gateway)
  string(REPLACE ":" ";" pair ${pair})
  list(GET pair 0 component)
  list(GET pair 1 package)
  almanac_finish_documents(${component} ${package})
  if(ALMANAC_STATIC_ROOT)
    install(FILES ${CMAKE_BINARY_DIR}/bundle/sbom.cdx.json ${CMAKE_BINARY_DIR}/bundle/THIRD_PARTY_LIBRARIES.txt
            DESTINATION share/doc/${package} COMPONENT ${component})
  endif()
  string(TOUPPER ${component} upper)
  set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${package})
endforeach()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME almanac)
set(CPACK_PACKAGE_VENDOR "The Almanac Authors")
set(CPACK_PACKAGE_CONTACT "The Almanac Authors <almanac@localhost>")
set(CPACK_PACKAGE_DIRECTORY ${CMAKE_BINARY_DIR}/packages)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_COMPONENTS_ALL server tool gateway client)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_COMPONENT_SERVER_DESCRIPTION "Metadata server of a clustered InfluxDB 1.x\n Replicates databases, retention policies, shard groups, users and nodes with Raft.")
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION database)
set(CPACK_DEBIAN_SERVER_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS passwd)
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS almanac-ctl)
set(CPACK_DEBIAN_SERVER_PACKAGE_CONFLICTS influxdb-meta)
set(debian ${CMAKE_SOURCE_DIR}/packaging/debian)
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
    ${debian}/meta/preinst ${debian}/meta/postinst ${debian}/meta/prerm ${debian}/meta/postrm)

set(CPACK_COMPONENT_TOOL_DESCRIPTION "Operator's tool for the metadata servers of a clustered InfluxDB 1.x\n Installed as influxd-ctl and as influxd_ctl.")
set(CPACK_DEBIAN_TOOL_PACKAGE_SECTION database)
set(CPACK_DEBIAN_TOOL_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_TOOL_PACKAGE_CONFLICTS influxdb-meta)
set(CPACK_DEBIAN_TOOL_PACKAGE_CONTROL_EXTRA ${debian}/ctl/preinst ${debian}/ctl/prerm ${debian}/ctl/postrm)

set(CPACK_COMPONENT_GATEWAY_DESCRIPTION "Gateway for a data node of a clustered InfluxDB 1.x\n Corrects or refuses the node's replies to the reads of other nodes.")
set(CPACK_DEBIAN_GATEWAY_PACKAGE_SECTION database)
set(CPACK_DEBIAN_GATEWAY_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_GATEWAY_PACKAGE_DEPENDS "passwd, nftables, iproute2")
set(CPACK_DEBIAN_GATEWAY_PACKAGE_CONTROL_EXTRA ${debian}/gateway/postinst ${debian}/gateway/prerm ${debian}/gateway/postrm)

set(CPACK_COMPONENT_CLIENT_DESCRIPTION "Client library of the metadata plane of a clustered InfluxDB 1.x\n Headers, a static library, CMake and pkg-config files.")
set(CPACK_DEBIAN_CLIENT_PACKAGE_NAME libalmanac-dev)
set(CPACK_DEBIAN_CLIENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_CLIENT_PACKAGE_DEPENDS "libboost-json${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev, libcurl4-openssl-dev, libssl-dev, libspdlog-dev, libfmt-dev, libdeflate-dev, libxxhash-dev, libcrypt-dev")

if(ALMANAC_STATIC_ROOT)
  add_custom_target(almanac_static_notices
    COMMAND ${CMAKE_SOURCE_DIR}/scripts/static_notices ${ALMANAC_STATIC_ROOT} ${CMAKE_BINARY_DIR} ${PROJECT_VERSION}
    DEPENDS influxd-meta influxd-ctl influxd-gateway
    VERBATIM)
  add_dependencies(almanac_installable almanac_static_notices)
  list(REMOVE_ITEM CPACK_COMPONENTS_ALL client)
  foreach(component SERVER TOOL GATEWAY)
    set(CPACK_DEBIAN_${component}_PACKAGE_SHLIBDEPS OFF)
    string(APPEND CPACK_COMPONENT_${component}_DESCRIPTION "\n This build is linked statically.")
  endforeach()
endif()
include(CPack)

# The manual installs from the folder by a pattern, which must not match another version.
add_custom_target(packages
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${CPACK_PACKAGE_DIRECTORY}
  COMMAND ${CMAKE_CPACK_COMMAND} --config ${CMAKE_BINARY_DIR}/CPackConfig.cmake
  DEPENDS almanac_installable
  WORKING_DIRECTORY ${CMAKE_BINARY_DIR}
  COMMENT "Packing"
  VERBATIM)
