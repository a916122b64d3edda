// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/spare_dialer.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>

#include "datanode/client.h"

namespace almanac::datanode {
namespace {

/// A node that has completed the handshakes this quickly gets no spares for kNearMemory.
constexpr std::chrono::milliseconds kNearDialMax{10};
constexpr std::chrono::minutes kNearMemory{1};
/// Far below the 30 s that a node waits for the first byte.
constexpr std::chrono::seconds kSpareLife{1};
/// The handshakes take as long as two calls, and several tasks can call one node.
constexpr int kSparesPerNodeMax = 4;
/// Each spare holds a thread.
constexpr unsigned kSparesMax = 16;
constexpr std::chrono::milliseconds kSpareStopInterval{100};

}  // namespace

/// Guarded by mutex_.
struct SpareDialer::Spare {
  std::string address;
  std::stop_source stop;
  bool is_dialing = true;
  Status dialed;
  std::unique_ptr<Connection> connection;  ///< Set while the spare can be taken.
};

// A node reports a missing copy by closing the connection without a byte. A node that has begun to
// stop does the same to a spare, but refuses new connections. So such a close counts as a response
// only if the node has accepted the replacement, which was dialed when the call began.
class SpareDialer::TakenSpare final : public Connection {
 public:
  TakenSpare(SpareDialer& owner, Spare& spare, SparePtr replacement, const std::stop_token& stop)
      : owner_(owner),
        connection_(std::move(spare.connection)),
        replacement_(std::move(replacement)),
        stop_(stop),
        on_stop_(stop, [source = spare.stop]() mutable { source.request_stop(); }) {}

  [[nodiscard]] Status Write(std::string_view bytes, Duration patience) override {
    return connection_->Write(bytes, patience);
  }
  [[nodiscard]] Result<std::size_t> ReadSome(std::span<char> into, Duration patience) override {
    if (has_responded_) return connection_->ReadSome(into, patience);
    const Deadline deadline = owner_.clock_.Now() + patience;
    if (!has_ended_) {
      Result<std::size_t> got = connection_->ReadSome(into, patience);
      has_responded_ = got && *got > 0;
      if (!got || has_responded_) return got;
      has_ended_ = true;
    }
    return AwaitReplacement(deadline).transform([] { return std::size_t{0}; });
  }
  [[nodiscard]] std::optional<WallTime> certificate_expiry() const override {
    return connection_->certificate_expiry();
  }

  /// Call this before the first write.
  [[nodiscard]] bool IsOpen() {
    std::array<char, 1> unused{};
    const auto read = connection_->ReadSome(unused, Duration::zero());
    return !read && read.error().code == ErrorCode::kTimeout;
  }

 private:
  [[nodiscard]] Status AwaitReplacement(Deadline deadline) {
    std::unique_lock lock(owner_.mutex_);
    while (replacement_->is_dialing) {
      const Instant now = owner_.clock_.Now();
      if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
      if (now >= deadline) return Fail(ErrorCode::kTimeout, replacement_->address + " timed out");
      static_cast<void>(
          owner_.changed_.WaitUntil(lock, std::min<Deadline>(deadline, now + kSpareStopInterval),
                                    [this] { return !replacement_->is_dialing; }));
    }
    return replacement_->dialed;
  }

  SpareDialer& owner_;
  const std::unique_ptr<Connection> connection_;
  const SparePtr replacement_;
  const std::stop_token stop_;
  const std::stop_callback<std::function<void()>> on_stop_;
  bool has_responded_ = false;
  bool has_ended_ = false;
};

SpareDialer::SpareDialer(const Clock& clock, Dialer& dialer)
    : clock_(clock), dialer_(dialer), pool_("data-spare", kSparesMax, kSparesMax) {}

void SpareDialer::Stop() {
  std::unique_lock lock(mutex_);
  for (const SparePtr& spare : spares_) spare->stop.request_stop();
  changed_.NotifyAll();
  lock.unlock();
  pool_.Stop();
}

Result<std::unique_ptr<Connection>> SpareDialer::Dial(const std::string& address,
                                                      std::stop_token stop) {
  if (std::unique_ptr<Connection> spare = Take(address, stop)) return spare;
  auto connection = DialAndMeasure(address, std::move(stop));
  const std::lock_guard lock(mutex_);
  if (connection && spares_.size() < kSparesMax &&
      std::ranges::count(spares_, address, &Spare::address) < kSparesPerNodeMax) {
    AddSpare(address);
  }
  return connection;
}

std::unique_ptr<Connection> SpareDialer::Take(const std::string& address,
                                              const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  const auto found = std::ranges::find_if(spares_, [&](const SparePtr& each) {
    return each->address == address && each->connection != nullptr;
  });
  if (found == spares_.end() || stop.stop_requested()) return nullptr;
  const auto position = found - spares_.begin();  // AddSpare() invalidates the iterator.
  SparePtr replacement = AddSpare(address);
  if (!replacement) return nullptr;
  const auto spare = spares_.begin() + position;
  auto taken = std::make_unique<TakenSpare>(*this, **spare, std::move(replacement), stop);
  spares_.erase(spare);
  changed_.NotifyAll();
  lock.unlock();
  if (!taken->IsOpen()) return nullptr;
  return taken;
}

SpareDialer::SparePtr SpareDialer::AddSpare(const std::string& address) {
  std::erase_if(near_until_, [now = clock_.Now()](const auto& each) { return each.second < now; });
  if (near_until_.contains(address)) return nullptr;
  auto spare = std::make_shared<Spare>();
  spare->address = address;
  if (!pool_.Submit([this, spare] { OpenAndHold(spare); })) return nullptr;
  spares_.push_back(spare);
  return spare;
}

void SpareDialer::OpenAndHold(const SparePtr& spare) {
  auto connection = DialAndMeasure(spare->address, spare->stop.get_token());
  std::unique_lock lock(mutex_);
  spare->is_dialing = false;
  if (connection) {
    spare->connection = std::move(*connection);
  } else {
    spare->dialed = std::unexpected(connection.error());
  }
  changed_.NotifyAll();
  static_cast<void>(changed_.WaitUntil(lock, clock_.Now() + kSpareLife, [&] {
    return spare->connection == nullptr || spare->stop.stop_requested();
  }));
  std::erase(spares_, spare);
  const std::unique_ptr<Connection> unused = std::move(spare->connection);
  lock.unlock();
  // The node logs an error if a connection ends before its first byte.
  const std::string header(1, wire::data_node::kHeaderByte);
  if (unused) static_cast<void>(unused->Write(header, Duration::zero()));
}

Result<std::unique_ptr<Connection>> SpareDialer::DialAndMeasure(const std::string& address,
                                                                std::stop_token stop) {
  const Instant began = clock_.Now();
  auto connection = dialer_.Dial(address, std::move(stop));
  if (connection && clock_.Now() - began < kNearDialMax) {
    const std::lock_guard lock(mutex_);
    near_until_[address] = began + kNearMemory;
  }
  return connection;
}

}  // namespace almanac::datanode
