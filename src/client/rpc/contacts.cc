// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/contacts.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "base/os/waiting.h"
#include "client/cache/snapshot_answer.h"

namespace almanac::client {
namespace {

/// Between two pings of one address: if the first has ended, and if it may be lost.
constexpr Duration kProbeInterval = std::chrono::milliseconds(100);
constexpr Duration kLostProbeInterval = std::chrono::seconds(1);
/// The table starts again when former members have filled it.
constexpr std::size_t kContactsMax = 1024;

}  // namespace

struct Contacts::Table {
  struct Row {
    std::optional<Contact> contact;
    Instant noted_at = Instant::min();
    Instant probed_at = Instant::min();
    bool is_probing = false;  ///< The ping of `probed_at` is in flight.
  };

  void NoteLocked(const std::string& server, const Result<http::ClientResponse>& response,
                  Instant at) {
    if (rows.size() > kContactsMax) rows.clear();
    Row& row = rows[server];
    if (at < row.noted_at) return;
    row.noted_at = at;
    row.contact.reset();
    if (!response) return;
    row.contact = Contact{server, GroupOf(*response), IndexOf(*response).value_or(MetaIndex())};
  }

  [[nodiscard]] std::vector<Contact> FindLocked(const Search& search) {
    std::vector<Contact> found;
    for (const std::string& server : search.servers) {
      const Row& row = rows[server];
      if (row.contact && row.noted_at >= search.since) found.push_back(*row.contact);
    }
    return found;
  }

  /// When the patience for the last ping in flight ends.
  [[nodiscard]] Instant WaitEndLocked(const Search& search) {
    Instant end = Instant::min();
    for (const std::string& server : search.servers) {
      const Row& row = rows[server];
      if (row.is_probing) end = std::max(end, row.probed_at + search.patience);
    }
    return std::min(end, search.deadline);
  }

  std::mutex mutex;
  Condition probe_ended;
  std::map<std::string, Row> rows;  ///< Guarded by mutex.
};

Contacts::Contacts(const Clock& clock, SendPing send_ping)
    : clock_(clock), send_ping_(std::move(send_ping)), table_(std::make_shared<Table>()) {}

void Contacts::Note(const std::string& server, const Result<http::ClientResponse>& response) {
  const std::lock_guard lock(table_->mutex);
  table_->NoteLocked(server, response, clock_.Now());
}

bool Contacts::HasFailed(const std::string& server) const {
  const std::lock_guard lock(table_->mutex);
  const Table::Row& row = table_->rows[server];
  return !row.contact && row.noted_at != Instant::min();
}

void Contacts::Probe(const std::string& server, Instant since) {
  const Instant now = clock_.Now();
  {
    const std::lock_guard lock(table_->mutex);
    Table::Row& row = table_->rows[server];
    if (row.contact && row.noted_at >= since) return;
    if (now < row.probed_at + (row.is_probing ? kLostProbeInterval : kProbeInterval)) return;
    row.probed_at = now;
    row.is_probing = true;
  }
  send_ping_(server, [table = table_, server, now](const Result<http::ClientResponse>& response) {
    {
      const std::lock_guard lock(table->mutex);
      // Dated by its start, so that a lost ping does not outdate a later response.
      table->NoteLocked(server, response, now);
      Table::Row& row = table->rows[server];
      if (row.probed_at == now) row.is_probing = false;
    }
    table->probe_ended.NotifyAll();
  });
}

std::vector<Contact> Contacts::Find(const Search& search) {
  std::unique_lock lock(table_->mutex);
  if (auto found = table_->FindLocked(search); search.is_enough(found)) return found;
  lock.unlock();
  for (const std::string& server : search.servers) Probe(server, search.since);
  lock.lock();
  (void)table_->probe_ended.WaitUntil(lock, table_->WaitEndLocked(search), [&] {
    return table_->WaitEndLocked(search) <= clock_.Now() ||
           search.is_enough(table_->FindLocked(search));
  });
  return table_->FindLocked(search);
}

}  // namespace almanac::client
