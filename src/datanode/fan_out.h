// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Calls many data nodes in parallel, so that the delays of slow nodes do not add up.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <functional>
#include <type_traits>
#include <vector>

namespace almanac::datanode {

inline constexpr std::size_t kCallsAtOnce = 16;

/// Runs `call(0)` to `call(count - 1)`, at most `at_once` at a time, and returns when all have
/// ended. Each call needs a deadline of its own, and must not throw.
void CallInParallel(std::size_t count, std::size_t at_once,
                    const std::function<void(std::size_t)>& call);

/// Runs `ask(node)` for all nodes in parallel, and returns the results in the order of `nodes`.
template <typename Node, typename Ask>
[[nodiscard]] auto AskEach(const std::vector<Node>& nodes, const Ask& ask,
                           std::size_t at_once = kCallsAtOnce) {
  using Response = std::invoke_result_t<const Ask&, const Node&>;
  static_assert(!std::is_same_v<Response, bool>, "threads cannot share a vector<bool>");
  std::vector<Response> responses(nodes.size());
  CallInParallel(nodes.size(), at_once, [&](std::size_t i) { responses[i] = ask(nodes[i]); });
  return responses;
}

}  // namespace almanac::datanode
