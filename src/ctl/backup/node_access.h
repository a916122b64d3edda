// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How `backup` and `restore` reach the TCP port of data nodes.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"
#include "http/client/byte_stream.h"

namespace almanac::ctl {

[[nodiscard]] inline FlagSpec<CommandFlags> DataTlsFlag() {
  return {"data-tls", "", "use TLS on the data nodes' TCP port, as data-use-tls does",
          &CommandFlags::data_tls};
}

/// Certificates are verified as those of the meta servers are.
[[nodiscard]] inline http::ByteStreamOptions DataStreamOptions(const Invocation& invocation,
                                                               const CommandFlags& flags) {
  http::ByteStreamOptions options;
  options.use_tls = flags.data_tls;
  options.tls.insecure = invocation.flags().insecure;
  options.tls.ca_file = invocation.environment().ca_file;
  return options;
}

}  // namespace almanac::ctl
