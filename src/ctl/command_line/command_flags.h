// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The parsed values of the flags that belong to a command, as opposed to the global flags.
//
// Layer: ctl.
#pragma once

#include <any>
#include <chrono>
#include <string>

#include "base/clock.h"

namespace almanac::ctl {

/// A command can set only the fields that its `Command::flags` name. A new command adds no
/// field here: it keeps its flags in `own`.
struct CommandFlags {
  bool as_admin = false;
  bool cluster_wide = false;
  std::string new_password_file;
  bool force = false;
  bool yes = false;
  bool verbose = false;
  bool only_faults = false;
  bool dry_run = false;
  std::string tcp_address;
  std::string strategy;
  bool full_backup = false;
  bool estimate = false;
  bool verify = false;
  bool only_prune = false;
  std::string keep;
  std::string backup_shard;
  std::string backup_start;
  std::string backup_end;
  std::string backup_rate;
  std::string backup_from;
  bool data_tls = false;
  std::string data_user;
  std::string data_password_file;
  std::string node_id;
  std::string labels;
  std::string max_moves;
  bool cancel = false;
  bool all = false;
  std::string since;
  std::string action;
  std::string database;
  bool follow = false;
  std::string shards_policy;
  std::string shards_node;
  std::string new_database;
  std::string new_policy;
  std::string new_replicas;
  std::string new_duration;
  std::string abort_id;
  bool list = false;
  bool unite = false;
  bool grants = false;
  bool skip_errors = false;
  std::string set_aside;
  bool merge = false;
  std::string output = "text";
  Duration expires = std::chrono::minutes(1);
  Duration delay = std::chrono::minutes(1);
  Duration wait{};
  std::any own;  ///< The command's own struct of flags; see ctl/command_line/own_flags.h.
};

}  // namespace almanac::ctl
