// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/deltas.h"

#include <cstddef>
#include <string>
#include <utility>

#include "base/numbers.h"
#include "wire/delta_codec.h"

namespace almanac::server {
namespace {

/// A few suffice, because clients that keep up are all on the last few versions.
constexpr std::size_t kCachedDeltasMax = 16;

}  // namespace

std::optional<DeltaRequest> ParseDeltaRequest(std::string_view text) {
  if (text == "rejected") return DeltaRequest{MetaIndex(), Digest(), true};
  const std::size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const auto index = ParseUnsigned(text.substr(0, dash));
  const auto digest = ParseUnsigned(text.substr(dash + 1));
  if (!index || !digest) return std::nullopt;
  return DeltaRequest{MetaIndex(*index), Digest{*digest}, false};
}

void Deltas::NoteSent(MetaIndex index) {
  if (const auto version = history_.Find(index)) version->was_sent.store(true);
}

std::optional<Rope> Deltas::For(const DeltaRequest& request, const ClusterPtr& target,
                                Hashes hashes) {
  if (request.has_rejected) {
    counters_.rejected.Add();
    return std::nullopt;
  }
  std::optional<Rope> delta = Make(request, target, hashes);
  if (!delta || delta->empty()) {
    (delta ? counters_.too_large : counters_.unknown_base).Add();
    return std::nullopt;
  }
  counters_.sent.Add();
  counters_.bytes.Add(delta->size());
  return delta;
}

std::optional<Rope> Deltas::Make(const DeltaRequest& request, const ClusterPtr& target,
                                 Hashes hashes) {
  const Digest target_digest = target->public_digest();
  Cache& cache = hashes == Hashes::kShown ? shown_ : blanked_;
  const std::lock_guard lock(cache.mutex);
  for (const Made& made : cache.made) {
    if (made.request == request && made.target == target_digest) return made.delta;
  }
  const auto version = history_.Find(request.index);
  if (version == nullptr || request.index > target->index()) return std::nullopt;
  // Check a redacted caller against the redacted digest; the other could confirm a guessed hash.
  const ClusterPtr base = hashes == Hashes::kShown ? version->cluster : Redacted(*version);
  if (base->public_digest() != request.digest) return std::nullopt;
  ClusterPtr next = target;
  if (hashes == Hashes::kBlanked) {
    const auto kept = history_.Find(target->index());
    const bool is_kept = kept != nullptr && kept->cluster->public_digest() == target_digest;
    next = is_kept ? Redacted(*kept) : redactor_.Redact(target);
  }
  std::optional<std::string> bytes = wire::EncodeDelta(*base, *next);
  const Rope delta = bytes ? Rope(std::move(*bytes)) : Rope();
  cache.made.push_front({request, target_digest, delta});
  if (cache.made.size() > kCachedDeltasMax) cache.made.pop_back();
  return delta;
}

Deltas::ClusterPtr Deltas::Redacted(const VersionHistory::Version& version) {
  if (const ClusterPtr* known = version.redacted.Get()) return *known;
  return version.redacted.Set(redactor_.Redact(version.cluster));
}

}  // namespace almanac::server
