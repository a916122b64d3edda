// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The poll of a fake data node that never ends: the next snapshot, and with it the next list of
// servers.
//
// Layer: testing.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "testing/data_node/disk.h"
#include "testing/data_node/meta_caller.h"
#include "testing/data_node/metadata_view.h"

namespace almanac::testing {

/// Follows the real meta client. Each poll starts at the first server, has no timeout, and moves to
/// the next server one second after an error. The node adopts the server list of each snapshot,
/// except the snapshot that it loads at its start. Confined to the node's loop.
class PollLoop {
 public:
  struct Parts {
    std::vector<std::string>& servers;  ///< The node's list; replaced by that of each snapshot.
    MetaCaller& caller;
    MetadataView& view;
    DataNodeDisk& disk;
    DataNodeEffects& effects;
    std::vector<std::string>& journal;
  };
  /// All outlive it. `taken` runs after each snapshot.
  PollLoop(const Parts& parts, std::function<void()> taken)
      : parts_(parts), taken_(std::move(taken)) {}

  /// Once, after the list was read from client.json.
  void Start();
  /// Starts over, as a node does after it left the cluster. A good answer to the abandoned poll
  /// still rewrites client.json, so the node returns as a ghost at its next start.
  void Restart();
  /// The list is another one from now on, and the next snapshot's is saved even where it is equal.
  void ForgetSavedList() { is_saved_ = false; }

  [[nodiscard]] bool is_outstanding() const { return outstanding_ > 0; }
  [[nodiscard]] std::uint64_t snapshots_taken() const { return snapshots_taken_; }

 private:
  void Next();
  void OnAnswer(const Result<http::ClientResponse>& answer);
  void OnAbandonedAnswer(const Result<http::ClientResponse>& answer);
  void NextAfterPause();
  void Save(const std::vector<std::string>& servers);
  [[nodiscard]] Status Take(const Result<http::ClientResponse>& answer);

  const Parts parts_;
  const std::function<void()> taken_;
  std::size_t at_ = 0;        ///< In the list; each poll begins with the first.
  bool is_saved_ = false;     ///< client.json is the list's.
  bool is_starting_ = false;  ///< The next snapshot is the first since reading client.json.
  int outstanding_ = 0;
  int generation_ = 0;  ///< Counts restarts.
  std::uint64_t snapshots_taken_ = 0;
};

}  // namespace almanac::testing
