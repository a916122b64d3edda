// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/unrestored_items.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <variant>

#include "backup/directory.h"
#include "base/go/go_duration.h"
#include "datanode/fixed_texts.h"
#include "model/access/access.h"
#include "model/jobs/barrier_database.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::backup {
namespace {

/// The protobuf field numbers of two settings that retention policies have since InfluxDB 1.12.
constexpr std::uint64_t kFutureWriteLimitField = 7;
constexpr std::uint64_t kPastWriteLimitField = 8;

bool HasRole(const std::vector<model::Grantee>& roles, const std::string& name) {
  return std::ranges::contains(roles, name, &model::Grantee::name);
}

class UnrestoredItemSearch {
 public:
  UnrestoredItemSearch(const SavedBackup& saved, const RestoreSelection& selection)
      : saved_(saved), options_(selection.options) {
    for (const model::RestoredDatabase& database : selection.databases) {
      restored_[options_.database.empty() ? database.name : options_.database] = database.name;
    }
  }

  void AddDatabase(const model::Database& database) {
    if (model::IsBarrier(database)) return;
    if (!options_.database.empty() && database.name != options_.database) return;
    if (!restored_.contains(database.name)) {
      const auto is_its = [&](const auto& shard) {
        return shard.second.front().database == database.name;
      };
      if (database.name != datanode::kMonitorDatabaseName) {
        found_.others.push_back("database " + database.name +
                                ", of which the backup has no archive");
      } else if (std::ranges::any_of(saved_.archives, is_its)) {
        found_.others.emplace_back("database _internal, which holds the old statistics");
      }
      return;
    }
    AddUnknownSettings("database " + database.name, database.unknown_fields, /*is_policy=*/false);
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      if (!options_.policy.empty() && policy.name != options_.policy) return;
      AddUnknownSettings(database.name + "." + policy.name, policy.unknown_fields,
                         /*is_policy=*/true);
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        for (const model::Shard& shard : group->shards) {
          if (LacksArchive(*group, shard.id)) found_.shards.push_back(shard.id);
          AddSetAside(shard.id);
        }
      });
    });
  }

  void AddAccess(const model::PublicState& live, const std::vector<model::Grantee>& live_roles) {
    std::map<std::string, model::Grantee> users;
    saved_.metadata.state.users.ForEach([&](const model::User& user) {
      users[user.name] = model::AccountOf(model::Access(), user);
    });
    for (const model::Command& extra : saved_.metadata.extras) {
      const auto* access = std::get_if<model::RestoreAccess>(&extra);
      if (access == nullptr) continue;
      // The account replaces the user's record, whose grants also include those from its roles.
      for (const model::Grantee& account : access->accounts) users[account.name] = account;
      for (const model::Grantee& role : access->roles) {
        AddGrants("role", role, HasRole(live_roles, role.name));
      }
    }
    for (const auto& [name, user] : users) {
      const bool exists = live.users.Find(name) != nullptr;
      AddGrants("user", user, exists);
      if (!exists || !options_.database.empty()) continue;
      for (const std::string& role : user.roles) {
        if (!HasRole(live_roles, role)) found_.memberships.push_back({name, role});
      }
    }
  }

  [[nodiscard]] UnrestoredItems Take() {
    if (saved_.metadata.has_unread_parts) {
      found_.others.push_back("the parts of " + saved_.manifest.meta.file_name +
                              " that Almanac cannot read; in a backup of InfluxDB Enterprise these "
                              "are the users and roles, so create them again");
    }
    std::ranges::sort(found_.shards);
    return std::move(found_);
  }

 private:
  /// Whether the backup should have an archive of the shard, and has none. Almanac's manifest lists
  /// each such shard among its doubts. InfluxDB's does not, so every shard counts, unless its group
  /// began after the backup and was therefore probably empty.
  [[nodiscard]] bool LacksArchive(const model::ShardGroup& group, ShardId shard) const {
    const Manifest& manifest = saved_.manifest;
    if (!group.is_live() || saved_.archives.contains(shard)) return false;
    if (saved_.only_shard != ShardId()) return false;
    if (manifest.is_almanacs()) return manifest.doubts.contains(shard);
    const std::optional<WallTime> began = TimeInFileName(manifest.meta.file_name);
    return !began || group.start_time <= began->unix_nanos;
  }

  void AddSetAside(ShardId shard) {
    const auto archives = saved_.archives.find(shard);
    if (archives == saved_.archives.end()) return;
    for (const ArchiveEntry& part : archives->second.front().set_aside) {
      const std::string type = NameOfType(part.type.value_or(tsm::ValueType()));
      found_.others.push_back("the " + type + " values that the backup has set aside in " +
                              NameShardIds({shard}) + "; restore them with -set-aside " + type);
    }
  }

  void AddUnknownSettings(const std::string& object, std::string_view fields, bool is_policy) {
    wire::FieldReader reader(fields);
    bool has_others = false;
    for (wire::Field field; reader.Next(&field);) {
      if (field.scalar == 0 && field.bytes.empty()) continue;
      if (!is_policy || field.type != wire::WireType::kVarint ||
          (field.number != kFutureWriteLimitField && field.number != kPastWriteLimitField)) {
        has_others = true;
        continue;
      }
      found_.others.push_back(
          std::string(field.number == kPastWriteLimitField ? "the PAST" : "the FUTURE") +
          " LIMIT of " + FormatGoDuration(Duration(static_cast<std::int64_t>(field.scalar))) +
          " on " + object + ", because the data nodes have no write limits");
    }
    if (has_others)
      found_.others.push_back("settings of " + object + " that Almanac does not know");
  }

  void AddGrants(const std::string& kind, const model::Grantee& grantee, bool exists) {
    for (const model::ScopedPermissions& held : grantee.permissions) {
      const auto database = restored_.find(held.database);
      if (database == restored_.end() || held.bits == 0) continue;
      if (exists) {
        found_.grants.push_back({kind, grantee.name, database->second, held.bits});
      } else if (!options_.database.empty()) {
        found_.others.push_back(kind + " " + grantee.name + ", which had " +
                                model::ScopeText(held.bits, held.database) +
                                ", because -db adds no " + kind + "s");
      }
    }
  }

  const SavedBackup& saved_;
  const RestoreOptions& options_;
  std::map<std::string, std::string> restored_;  ///< The new name of each restored database.
  UnrestoredItems found_;
};

}  // namespace

UnrestoredItems FindUnrestoredItems(const SavedBackup& saved, const RestoreSelection& selection,
                                    const model::PublicState& live,
                                    const std::vector<model::Grantee>& live_roles) {
  UnrestoredItemSearch search(saved, selection);
  saved.metadata.state.databases.ForEach(
      [&](const model::Database& database) { search.AddDatabase(database); });
  search.AddAccess(live, live_roles);
  return search.Take();
}

}  // namespace almanac::backup
