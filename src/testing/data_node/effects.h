// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// All that a fake data node does to the world around it: one set of real ones (live_data_node.h),
// and others in tests and simulators.
//
// Layer: testing.
#pragma once

#include <functional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/file_system.h"
#include "base/os/thread.h"
#include "http/client/client.h"

namespace almanac::testing {

/// Confined to the node's loop. Completions run later on that loop, never inside the call, and not
/// once the node is gone.
class DataNodeEffects {
 public:
  using Answered = std::function<void(Result<http::ClientResponse>)>;
  using Heard = std::function<void(Result<std::string>)>;

  virtual ~DataNodeEffects() = default;
  /// One exchange with a metadata server; redirects are answers.
  virtual void Call(http::ClientRequest request, Answered done) = 0;
  /// Sends `bytes` to another data node's TCP port, and hears all it says until it hangs up.
  virtual void Dial(const std::string& address, std::string bytes, Heard done) = 0;
  virtual void RunAfter(Duration delay, Task task) = 0;
  [[nodiscard]] virtual const Clock& clock() const = 0;
  [[nodiscard]] virtual FileSystem& files() = 0;
};

}  // namespace almanac::testing
