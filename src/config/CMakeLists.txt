# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_config
  SOURCES exposure.cc keys.cc text_values.cc toml_reader.cc validate.cc value_rules.cc
          node_config.cc node_toml.cc profiles.cc toml_text.cc
  DEPS almanac_base almanac_tls
  PRIVATE_DEPS tomlplusplus::tomlplusplus)
almanac_test(config_test PROGRAM foundation_tests
  SOURCES config_test.cc DEPS almanac_server_config)
almanac_test(node_config_test PROGRAM gateway_tests
  SOURCES node_config_test.cc DEPS almanac_server_config)
