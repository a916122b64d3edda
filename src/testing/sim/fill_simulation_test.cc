// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The production recorder, filler and claims, among modelled nodes. Clients write, overwrite and
// delete, through the leader or past the gateways, while hosts crash, queues get lost and leaders
// change, also in the middle of a fill.
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <string>

#include "base/log.h"
#include "model/conditions/doubts.h"
#include "model/lookups.h"
#include "supervisor/gaps/driver/recorder.h"
#include "supervisor/gaps/fills/filler.h"
#include "supervisor/gateways/delete_desk.h"
#include "supervisor/losses/copy_review.h"
#include "testing/kits/gap_test_kit.h"

namespace almanac::supervisor::gaps {
namespace {

using Counts = std::map<std::string, int>;
using Points = std::map<UnixNanos, int>;

struct Host {
  NodeId id;
  bool is_up = true;
  UnixNanos started = 0;
  UnixNanos heard_at = 0;
  std::uint64_t gateway_start = 0;
  bool has_unordered_delete = false;  ///< Its gateway has yet to get the receipt.
  Points points{};
  Points queued{};  ///< What the other nodes hold for it.
  model::Absence absence{};
};

struct PastDelete {
  UnixNanos time = 0;
  std::set<UnixNanos> points{};
  bool was_seen = false;
  /// The gateways that have reported it, or still can. A report that no leader has committed dies
  /// with its host, and nothing shows that it has existed.
  std::set<NodeId> witnesses{};
  bool is_ordered = false;
};

class FillWorld final : GapState, JobStore, Clock, copies::ShardCopies {
 public:
  /// With `verifies`, the shard is new, no delete gets past the gateways, owners lose old points
  /// without a sign, and the leader compares the owners.
  FillWorld(std::uint64_t seed, bool verifies, Counts& counts)
      : GapState(2 + seed % 2, verifies), random_(seed), counts_(counts), verifies_(verifies) {
    for (unsigned id = 1; id <= 2 + seed % 2; ++id) {
      hosts_.push_back({.id = NodeId(id), .started = now - kHour, .absence = {NodeId(id)}});
      StartGateway(hosts_.back());
      Apply(model::NoteDeletes{.ports = {{NodeId(id), true}}});
    }
  }

  /// With `deletes`, it checks that no deleted point returns. Without, that each lost one does.
  void Run(bool deletes) {
    has_deletes_ = deletes;
    for (int second = 0; second < 900; ++second) {
      now += kSecond;
      if (second > 5 && second < 800) Write();
      if (second > 5 && second < 800) Strike();
      for (Host& host : hosts_) {
        if (!host.is_up && (second >= 800 || OneIn(15))) Boot(host);
      }
      if (!term_ && OneIn(3)) term_ = std::make_shared<store::LeaderTerm>(Now());
      if (verifies_ && term_ && AreAllUp() && second % 20 == 0) Verify();
      Observe();
      if (const auto term = term_) {
        FillGaps(env_, *term, [](const auto& task) {
          task();
          return true;
        });
      }
    }
    for (const auto& [time, owner] : must_arrive_) {
      EXPECT_TRUE(deletes || hosts_[owner].points.contains(time)) << "lost at " << time - now;
    }
  }

 private:
  bool OneIn(std::uint64_t count) { return random_.Below(count) == 0; }
  Host& AnyHost() { return hosts_[random_.Below(hosts_.size())]; }
  [[nodiscard]] bool AreAllUp() const { return std::ranges::all_of(hosts_, &Host::is_up); }

  static void StartGateway(Host& host) {
    host.has_unordered_delete = false;
    ++host.gateway_start;
  }

  void Write() {
    const UnixNanos time = OneIn(5) && !hosts_[0].points.empty() && AreAllUp()
                               ? hosts_[0].points.rbegin()->first
                               : now;
    if (!hosts_[0].is_up && !hosts_[1].is_up) return;
    for (PastDelete& past : deletes_) past.points.erase(time);
    ++value_;
    for (Host* owner : {&hosts_[0], &hosts_[1]})
      (owner->is_up ? owner->points : owner->queued)[time] = value_;
  }

  void Strike() {
    Host& host = AnyHost();
    if (has_deletes_ && host.is_up && OneIn(60)) Delete(host);
    if (OneIn(100)) Depose();
    if (verifies_ && AreAllUp() && OneIn(50)) LoseOldPoint(random_.Below(2));
    // Without deletes, one fault follows the repair of the last, so that no rule may leave a point.
    const bool is_calm = AreAllUp() && now > calm_at_ && term_;
    if (host.is_up && (has_deletes_ || is_calm) && OneIn(40)) Crash(host);
  }

  void LoseOldPoint(std::size_t owner) {
    const UnixNanos time = now - static_cast<UnixNanos>(100 + random_.Below(500)) * kSecond;
    if (hosts_[1 - owner].points.contains(time) && hosts_[owner].points.erase(time) > 0)
      must_arrive_.emplace(time, owner);
  }

  void Verify() {
    model::ShardVerdict verdict{.shard = ShardId(1), .compared_at = now};
    for (const std::size_t owner : {0U, 1U}) {
      const auto missing = static_cast<std::uint64_t>(std::ranges::count_if(
          std::views::keys(hosts_[1 - owner].points),
          [&](UnixNanos time) { return !hosts_[owner].points.contains(time); }));
      if (missing > 0) verdict.incomplete.push_back({hosts_[owner].id, missing});
    }
    Apply(model::RecordVerdicts{.verdicts = {verdict}});
    tally_.incomplete = verdict.incomplete.empty() ? 0 : 1;
  }

  void Depose() {
    if (term_) std::exchange(term_, nullptr)->End();
  }

  void Delete(Host& asker) {
    return verifies_ || OneIn(2) ? DeleteThroughLeader() : DeletePastGateways(asker);
  }

  /// An owner can forget it, as after an I/O error.
  void DeleteThroughLeader() {
    if (!term_ || !AreAllUp()) return;
    const auto desk = term_->Keep<DeleteDesk>();
    const DeleteDesk::Turn turn = desk->TryTurn("db", {ShardId(1)});
    if (desk->IsClaimed("db")) {
      ++counts_["deletes that meet a fill"];
      return;
    }
    const std::uint64_t id = random_.Next();
    Apply(model::BeginDelete{{id, "db", {"m"}, model::kMinTime, model::kMaxTime}});
    PastDelete& past = deletes_.emplace_back(now, std::set<UnixNanos>(), true);
    past.is_ordered = true;
    for (Host* owner : {&hosts_[0], &hosts_[1]}) {
      past.points.insert_range(std::views::keys(owner->points));
      if (!OneIn(3)) owner->points.clear();
    }
    Apply(model::NoteDeletes{.deletes = {{id}}});
    ++counts_["ordered deletes"];
  }

  void DeletePastGateways(Host& asker) {
    PastDelete& past = deletes_.emplace_back(now);
    for (Host& host : hosts_) {
      if (!host.is_up || &host == &asker) continue;
      host.has_unordered_delete = true;
      past.was_seen = true;
      past.witnesses.insert(host.id);
    }
    for (Host* owner : {&hosts_[0], &hosts_[1]}) {
      if (!owner->is_up) continue;
      past.points.insert_range(std::views::keys(owner->points));
      // A delete that meets a flush succeeds, and keeps the points.
      if (owner == &asker || !OneIn(3)) owner->points.clear();
    }
    ++counts_[!past.was_seen ? "unseen deletes" : AreAllUp() ? "deletes" : "failed deletes"];
    Pump();
  }

  void Crash(Host& host) {
    host.is_up = false;
    host.absence = {host.id, now + 1};
    for (PastDelete& past : deletes_) {
      if (past.time > record().UndeletedSince("db")) past.witnesses.erase(host.id);
    }
    const std::size_t at = host.id.value() - 1;
    if (at >= 2 || !host.points.contains(now) || OneIn(3)) return;
    // The newest write has reached only one owner.
    const std::size_t lacking = hosts_[1 - at].is_up && OneIn(2) ? at : 1 - at;
    hosts_[lacking].points.erase(now);
    hosts_[lacking].queued.erase(now);
    must_arrive_.emplace(now, lacking);
  }

  void Boot(Host& host) {
    if (host.absence.left_at > now) return;
    host.is_up = true;
    host.absence.returned_at = host.absence.started = host.started = now;
    calm_at_ = now + 30 * kSecond;
    StartGateway(host);
    if (host.queued.empty() || OneIn(2))
      return host.points.insert_range(std::exchange(host.queued, {}));
    for (const auto& [time, value] : std::exchange(host.queued, {}))
      must_arrive_.emplace(time, host.id.value() - 1);
    doubts_.push_back(
        {ShardId(1), host.id, {}, {}, {{model::DoubtCause::kDroppedHandoff, {}, now}}});
  }

  /// Each gateway sends its report.
  void Pump() {
    for (const Host& host : hosts_) {
      if (term_ && host.is_up && host.has_unordered_delete)
        term_->Keep<DeleteDesk>()->NoteUnordered("db", WallNow());
    }
  }

  void Observe() {
    if (term_) {
      model::NoteCopies noted{std::exchange(doubts_, {})};
      for (const Host& host : hosts_) noted.absences.push_back(host.absence);
      Apply(noted);
    }
    CensusReport report{GapState::cluster, {}, std::make_shared<const ShardTally>(tally_), Now()};
    CopyReview review;
    for (Host& host : hosts_) {
      report.nodes.push_back(ReportOn(host));
      review.doubted.push_back({ShardId(1), host.id});
    }
    report.review = std::make_shared<const CopyReview>(std::move(review));
    report.taken_at_wall = WallNow();
    report.leads_since = term_ ? term_->began_at() : Now();
    report_ = std::make_shared<const CensusReport>(std::move(report));
    Pump();
    recorder_.Update(term_.get());
    if (!term_ || !term_->Keep<DeleteDesk>()->unordered().empty()) return;
    for (Host& host : hosts_) host.has_unordered_delete = false;
  }

  DataNodeReport ReportOn(Host& host) {
    if (host.is_up) host.heard_at = now;
    DataNodeReport node;
    node.node = *model::FindDataNode(GapState::cluster->public_state(), host.id);
    node.state = host.is_up ? DataNodeState::kUp : DataNodeState::kDown;
    node.last_contact = {host.heard_at};
    node.gateway_start = host.gateway_start;
    const ListedCopy copy{.shard = ShardId(1), .bytes = 1000, .seen_since = {}, .is_hot = true};
    node.listing =
        std::make_shared<const ShardListing>(ShardListing{{copy}, 1000, Now(), GapState::cluster});
    datanode::NodeStatistics statistics;
    statistics.started = {host.started};
    if (host.is_up)
      node.reading = {std::make_shared<const datanode::NodeStatistics>(statistics), Now(),
                      WallNow()};
    return node;
  }

  copies::MergeReport Merge(const copies::Pair& pair, const copies::MergeOptions& options,
                            copies::Progress& progress, std::stop_token) override {
    const Host& source = hosts_[pair.source == "d1:8088" ? 0 : 1];
    Host& target = hosts_[pair.source == "d1:8088" ? 1 : 0];
    const copies::FillRange range = options.fill.value_or(copies::FillRange());
    Points lacking(source.points.lower_bound(range.since), source.points.upper_bound(range.until));
    std::erase_if(lacking, [&](const auto& point) {
      return target.points.contains(point.first) || !range.takes("m", point.first);
    });
    copies::MergeReport report{copies::Outcome::kDone};
    const auto interfere = [&] {
      if (Host& asker = AnyHost(); has_deletes_ && asker.is_up && OneIn(15)) Delete(asker);
      if (OneIn(30)) Depose();
      if (OneIn(2)) recorder_.Update(term_.get());
    };
    for (const auto& [time, value] : lacking) {
      interfere();
      const std::string why = report.written == 0
                                  ? range.announce(lacking.begin()->first, lacking.rbegin()->first)
                                  : "";
      if (!why.empty() || !progress.why_not_write().empty()) {
        ++counts_[term_ ? "fills that a delete stops" : "fills that an election stops"];
        return {.outcome = copies::Outcome::kRetry, .written = report.written};
      }
      for (const PastDelete& past : deletes_) {
        const bool is_excused = !past.is_ordered && (past.was_seen ? past.witnesses.empty()
                                                                   : range.earliest.has_value());
        EXPECT_TRUE(is_excused || !past.points.contains(time)) << "revived at " << time - now;
      }
      target.points[time] = value;
      ++report.written;
    }
    if (report.written > 0) CountFill(target.id);
    if (range.since == model::kMinTime)
      ++counts_[report.written > 0 ? "filled findings" : "findings that are left"];
    return report;
  }

  void CountFill(NodeId target) {
    for (const model::CopyGap& gap : record().copies) {
      if (gap.target != target || gap.stage != model::CopyGapStage::kWriting) continue;
      EXPECT_TRUE(record().Filling().contains({gap.shard, target}));
      ++counts_[gap.has_target_stopped ? "unstored writes"
                : gap.is_last_minute() ? "unsent writes"
                                       : "filled doubts"];
    }
  }

  Instant Now() const override { return Instant(Duration(now)); }
  WallTime WallNow() const override { return {now}; }
  std::shared_ptr<const model::Cluster> cluster() const override { return GapState::cluster; }
  std::shared_ptr<store::LeaderTerm> term() const override { return term_; }
  Result<store::Executed> Execute(const model::Command& command) override {
    if (!term_) return Fail(ErrorCode::kNotLeader, "deposed");
    Apply(command);
    if (std::holds_alternative<model::NoteCopies>(command)) ++counts_["barred fills"];
    return store::Executed();
  }

  // A fill needs none of the other operations.
  static std::unexpected<Error> Unused() {
    ADD_FAILURE() << "a fill only merges";
    return Fail(ErrorCode::kInternal, "");
  }
  using Token = std::stop_token;
  using Identity = copies::ShardIdentity;
  Result<bool> KnowsDatabase(const std::string&, const std::string&, Token) override {
    return Unused();
  }
  copies::UploadReport Upload(const copies::Pair&, const copies::UploadOptions&, copies::Progress&,
                              Token) override {
    return {.reason = Unused().error().message};
  }
  Result<bool> IsUnchanged(const std::string&, const Identity&, const std::string&,
                           Token) override {
    return Unused();
  }
  copies::IndexReport CheckIndex(const std::string&, const Identity&, copies::IndexMode,
                                 copies::Progress&, Token) override {
    return {.reason = Unused().error().message};
  }
  Status BeginProbe(const std::string&, const Identity&, Token) override { return Unused(); }
  Status EndProbe(const std::string&, ShardId, const datanode::HeldShard*) override {
    return Unused();
  }
  Status Remove(const std::string&, ShardId, Token) override { return Unused(); }

  SeededRandom random_;
  Counts& counts_;
  const bool verifies_;
  ShardTally tally_;
  std::deque<Host> hosts_;
  std::shared_ptr<store::LeaderTerm> term_ =
      std::make_shared<store::LeaderTerm>(Instant(Duration(now)));
  std::shared_ptr<const CensusReport> report_;
  const GapEnvironment env_{*this,
                            *this,
                            random_,
                            *this,
                            [this] { return report_; },
                            [](const DataNodeReport&) { return Certainty::kRuledOut; },
                            nullptr};
  Recorder recorder_{env_};
  std::vector<model::CopyChange> doubts_;
  std::vector<PastDelete> deletes_;
  std::set<std::pair<UnixNanos, std::size_t>> must_arrive_;
  UnixNanos calm_at_ = 0;
  bool has_deletes_ = false;
  int value_ = 0;
};

void RunFillSeeds(bool deletes, const std::vector<std::string>& reached, bool verifies = false) {
  Counts counts;
  log::SetSink([](log::Level, std::string_view) {}, log::Level::kWarn);
  const std::uint64_t seeds = verifies ? 40 : 200;
  for (std::uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    FillWorld(seed, verifies, counts).Run(deletes);
  }
  for (const std::string& name : reached) EXPECT_GT(counts[name], 10) << name;
}

TEST(FillSimulation, BringsBackNoDeletedPoint) {
  RunFillSeeds(true,
               {"deletes", "failed deletes", "unseen deletes", "deletes that meet a fill",
                "ordered deletes", "fills that a delete stops", "fills that an election stops",
                "unsent writes", "unstored writes", "filled doubts", "barred fills"});
}

TEST(FillSimulation, FillsFindingsWithoutThePointsOfADeleteThatAnOwnerHasForgotten) {
  RunFillSeeds(true, {"ordered deletes", "filled findings", "findings that are left"}, true);
}

TEST(FillSimulation, DeliversOldPointsThatOnlyVerificationFindsMissing) {
  RunFillSeeds(false, {"filled findings", "fills that an election stops"}, true);
}

TEST(FillSimulation, DeliversEveryLostPoint) {
  RunFillSeeds(
      false, {"fills that an election stops", "unsent writes", "unstored writes", "filled doubts"});
}

}  // namespace
}  // namespace almanac::supervisor::gaps
