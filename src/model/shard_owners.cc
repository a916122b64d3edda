// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/shard_owners.h"

#include <algorithm>
#include <utility>

namespace almanac::model {

ShardOwners::ShardOwners(std::vector<ShardOwner> owners) {
  const std::optional<std::uint64_t> packed = Packed(owners);
  word_ = packed ? *packed : Listed(List::Make(std::move(owners)));
}

ShardOwners ShardOwners::Of(std::span<const ShardOwner> owners) {
  const std::optional<std::uint64_t> packed = Packed(owners);
  ShardOwners made;
  made.word_ = packed ? *packed : Listed(List::Make(owners.begin(), owners.end()));
  return made;
}

std::optional<std::uint64_t> ShardOwners::Packed(std::span<const ShardOwner> owners) {
  if (owners.size() > kPackedMax) return std::nullopt;
  std::uint64_t word = 0;
  for (std::size_t i = 0; i < owners.size(); ++i) {
    const std::uint64_t id = owners[i].node_id.value();
    if (id == 0 || id > kIdMax || !owners[i].unknown_fields.empty()) return std::nullopt;
    word |= id << (1 + i * kIdBits);
  }
  return word;
}

bool ShardOwners::IsPlainlyListedAs(const ShardOwners& other) const {
  constexpr std::size_t kComparedMax = 8;
  const auto is_same = [](const ShardOwner& a, const ShardOwner& b) {
    return a.node_id == b.node_id && a.unknown_fields.empty() && b.unknown_fields.empty();
  };
  return listed() == other.listed() || (listed()->size() <= kComparedMax &&
                                        std::ranges::equal(*listed(), *other.listed(), is_same));
}

bool ShardOwners::Contains(NodeId node) const {
  for (const ShardOwner& owner : *this) {
    if (owner.node_id == node) return true;
  }
  return false;
}

std::vector<ShardOwner> ShardOwners::list() const {
  if (is_listed()) return *listed();
  std::vector<ShardOwner> owners;
  owners.reserve(size());
  for (const ShardOwner& owner : *this) owners.push_back(owner);
  return owners;
}

}  // namespace almanac::model
