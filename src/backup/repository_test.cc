// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A backup directory under interruptions, full disks and pruning.
//
// Layer: backup.
#include "backup/repository.h"

#include <gmock/gmock.h>

#include "backup/directory.h"
#include "backup/store/directory_store.h"
#include "backup/verify.h"
#include "testing/faulty_file_system.h"
#include "testing/kits/backup_test_kit.h"

namespace almanac::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// Backups of shards 1 and 2. The clock stands still, so their names end in 00, 01 and so on.
struct BackupDirectory {
  struct Step {
    std::set<std::uint64_t> changed = {1};
    bool has_doubt = false;
    bool lacks_archive = false;  ///< Of shard 1.
    bool commits = true;
    bool replaces_meta = false;
    bool is_confirmed = true;
    bool sets_aside = false;
    std::size_t keep = 0;
  };

  std::shared_ptr<Store> Open() { return OpenDirectory(files, "/b"); }

  Status Run(const Step& step) {
    const auto repository = Repository::Lock(Open());
    if (!repository) return std::unexpected(repository.error());
    Status status = (*repository)->Begin(7, {}, "metadata", 8, WallTime{60'000'000'000});
    Manifest manifest;
    for (const ShardId id : {ShardId(1), ShardId(2)}) {
      if (!status) return status;
      ArchiveEntry entry{"db", "rp", id, "", 0, {}};
      if ((*repository)->resumed().contains(id)) {
        entry = (*repository)->resumed().at(id);
      } else if (!step.changed.contains(id.value()) && (*repository)->previous().contains(id)) {
        entry = (*repository)->previous().at(id);
      } else {
        status = (*repository)->WriteArchive(&entry, [&](ShardWriter& writer) {
          const std::string file = TsmFileUpTo(5);
          const auto add = [&](std::optional<tsm::ValueType> set_aside) {
            tsm::MemorySource content(file);
            return writer.Add(set_aside, {1, 1, false}, file.size(), content);
          };
          Status added = add(std::nullopt);
          if (added && step.sets_aside) added = add(tsm::ValueType::kInteger);
          return added.transform([] { return datanode::StreamConfirmation(); });
        });
      }
      // Only a node can confirm a stream.
      if (step.is_confirmed || !step.changed.contains(id.value())) entry.proof = Proof::kStream;
      manifest.files.push_back(entry);
    }
    if (step.has_doubt) manifest.doubts[ShardId(1)] = {"why"};
    if (step.lacks_archive) manifest.files.erase(manifest.files.begin());
    if (status && step.replaces_meta) status = (*repository)->ReplaceMeta("newer", 5);
    if (status && step.commits) status = (*repository)->Commit(&manifest);
    if (status && step.keep > 0) status = (*repository)->Prune(step.keep).transform([](auto&&) {});
    return status;
  }

  /// Without the date, the hour and the minute.
  std::vector<std::string> Names() {
    std::vector<std::string> names;
    const std::vector<DirectoryEntry> entries = files.List("/b").value();
    for (const DirectoryEntry& entry : entries) {
      if (entry.name == "almanac.lock") continue;
      names.push_back(entry.name.starts_with("1970") ? entry.name.substr(13) : entry.name);
    }
    return names;
  }

  std::vector<std::string> Faults() {
    std::vector<std::string> faults;
    const auto backups = VerifyStore(*Open(), {files, "/b"}, [](auto, auto&&) { return Status(); });
    for (const VerifiedBackup& backup : backups.value()) {
      faults.insert(faults.end(), backup.faults.begin(), backup.faults.end());
    }
    return faults;
  }

  testing::FaultyFileSystem files;
};

TEST(Repository, AnInterruptedRunIsResumedAndLeavesNothingBehind) {
  BackupDirectory directory;
  ASSERT_TRUE(directory.Run({.commits = false}));
  directory.files.SetContents("/b/19700101T000100Z.s9.tar.gz.pending", "torn");
  ASSERT_TRUE(directory.Run({}));
  EXPECT_THAT(directory.Names(),
              ElementsAre("00Z.s1.tar.gz", "00Z.s2.tar.gz", "01Z.manifest", "01Z.meta"));
  EXPECT_THAT(directory.Faults(), ElementsAre());
}

TEST(Repository, AnOutdatedJournalInACopyCostsNoFinishedBackupItsFiles) {
  BackupDirectory directory;
  ASSERT_TRUE(directory.Run({.commits = false}));
  const std::string journal = directory.Open()->Read("almanac.journal", 1 << 20).value();
  ASSERT_TRUE(directory.Run({}));
  ASSERT_TRUE(directory.Run({.changed = {1, 2}}));
  directory.files.SetContents("/b/almanac.journal", journal);
  ASSERT_TRUE(directory.Run({.changed = {1, 2}}));
  EXPECT_THAT(directory.Faults(), ElementsAre());
  EXPECT_THAT(directory.Names(), ::testing::Contains("03Z.s1.tar.gz"));
}

TEST(Repository, PruningKeepsSharedArchivesTheNewestWithoutDoubtsAndOtherFiles) {
  BackupDirectory directory;
  for (const bool has_doubt : {false, false, true}) {
    ASSERT_TRUE(directory.Run({.has_doubt = has_doubt}));
  }
  directory.files.SetContents("/b/19700101T000059Z.meta", "an only-meta backup");
  directory.files.SetContents("/b/notes", "");
  ASSERT_TRUE(directory.Run({.has_doubt = true, .keep = 1}));
  EXPECT_THAT(directory.Names(),
              ElementsAre("59Z.meta", "00Z.s2.tar.gz", "01Z.manifest", "01Z.meta", "01Z.s1.tar.gz",
                          "03Z.manifest", "03Z.meta", "03Z.s1.tar.gz", "notes"));
}

TEST(Repository, PruningKeepsTheLastConfirmedArchiveOfEachShard) {
  BackupDirectory directory;
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(directory.Run({}));
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(directory.Run({.is_confirmed = false, .keep = 1}));
  EXPECT_THAT(directory.Names(),
              ElementsAre("00Z.s2.tar.gz", "01Z.manifest", "01Z.meta", "01Z.s1.tar.gz",
                          "03Z.manifest", "03Z.meta", "03Z.s1.tar.gz"));
  ASSERT_TRUE(directory.Run({.keep = 1}));
  EXPECT_THAT(directory.Names(), ::testing::SizeIs(4));
}

TEST(Repository, SetAsideValuesAreResumedVerifiedAndPrunedWithTheirArchive) {
  BackupDirectory directory;
  ASSERT_TRUE(directory.Run({.commits = false, .sets_aside = true}));
  ASSERT_TRUE(directory.Run({}));
  ASSERT_TRUE(directory.Run({.keep = 1}));
  EXPECT_THAT(directory.Names(), ElementsAre("00Z.s2.integer.tar.gz", "00Z.s2.tar.gz",
                                             "02Z.manifest", "02Z.meta", "02Z.s1.tar.gz"));
  directory.files.FlipBit("/b/19700101T000100Z.s2.integer.tar.gz", 400);
  EXPECT_THAT(directory.Faults(), ElementsAre(HasSubstr("s2.integer.tar.gz")));
}

TEST(Repository, ADamagedManifestStopsPruning) {
  BackupDirectory directory;
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(directory.Run({}));
  directory.files.FlipBit("/b/19700101T000100Z.manifest", 999);
  const std::vector<std::string> before = directory.Names();
  EXPECT_THAT(Repository::Lock(directory.Open()).value()->Prune(1).error().message,
              HasSubstr("19700101T000100Z.manifest"));
  EXPECT_EQ(directory.Names(), before);
}

TEST(Repository, ACopiedManifestOrADamagedReplacementStopsPruning) {
  for (const std::string name : {"old-copy.manifest", "19700101T000102Z.s1.tar.gz"}) {
    BackupDirectory directory;
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(directory.Run({}));
    if (name.ends_with(".manifest")) {
      const auto oldest = ReadFile(directory.files, "/b/19700101T000100Z.manifest", 1 << 20);
      directory.files.SetContents("/b/" + name, oldest.value());
    } else {
      directory.files.FlipBit("/b/" + name, 400);
    }
    const std::vector<std::string> before = directory.Names();
    const Result<Pruned> pruned = Repository::Lock(directory.Open()).value()->Prune(1);
    ASSERT_FALSE(pruned) << name;
    EXPECT_THAT(pruned.error().message, HasSubstr(name));
    EXPECT_EQ(directory.Names(), before);
  }
}

TEST(Repository, ADamagedReplacementInABackupWithDoubtsStopsPruning) {
  BackupDirectory directory;
  for (const bool has_doubt : {false, true, true}) {
    ASSERT_TRUE(directory.Run({.has_doubt = has_doubt}));
  }
  directory.files.FlipBit("/b/19700101T000102Z.s1.tar.gz", 400);
  const std::vector<std::string> before = directory.Names();
  ASSERT_FALSE(Repository::Lock(directory.Open()).value()->Prune(1));
  EXPECT_EQ(directory.Names(), before);
  EXPECT_TRUE(directory.Run({.has_doubt = true, .keep = 1}));
}

TEST(Repository, PruningKeepsTheLastArchiveOfAShardThatHasOnlyADoubt) {
  BackupDirectory directory;
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(directory.Run({.has_doubt = true}));
  ASSERT_TRUE(directory.Run({.has_doubt = true, .lacks_archive = true, .keep = 1}));
  EXPECT_THAT(directory.Names(), ElementsAre("00Z.s2.tar.gz", "01Z.manifest", "01Z.meta",
                                             "01Z.s1.tar.gz", "02Z.manifest", "02Z.meta"));
}

TEST(Repository, RefusesASecondRunAnotherClusterAndAnotherSelection) {
  BackupDirectory directory;
  ASSERT_TRUE(directory.Run({}));
  const auto held = Repository::Lock(directory.Open()).value();
  EXPECT_EQ(directory.Run({}).error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(held->Begin(8, {}, "", 0, {}).error().code, ErrorCode::kPrecondition);
  EXPECT_EQ(held->Begin(7, {"db", "", {}, {}}, "", 0, {}).error().code, ErrorCode::kPrecondition);
}

TEST(Repository, AFaultAtAnyStepLeavesEveryListedBackupWhole) {
  for (const testing::Fault fault : {testing::Fault::kPowerCut, testing::Fault::kDiskFull}) {
    for (std::uint64_t step = 1;; ++step) {
      SCOPED_TRACE(step);
      BackupDirectory directory;
      ASSERT_TRUE(directory.Run({}));
      directory.files.FailAt(directory.files.operations() + step, fault);
      static_cast<void>(
          directory.Run({.changed = {1, 2}, .replaces_meta = true, .sets_aside = true, .keep = 1}));
      if (!directory.files.fault_happened()) break;
      directory.files.Reboot(step % 2 == 0 ? testing::Loss::kAll : testing::Loss::kTorn);
      ASSERT_THAT(directory.Faults(), ElementsAre());
      ASSERT_TRUE(directory.Run({.keep = 1}));
      ASSERT_THAT(directory.Faults(), ElementsAre());
      const std::shared_ptr<Store> store = directory.Open();
      const auto manifest =
          ReadManifest(*store, ManifestsAmong(store->List().value(), *store).at(0));
      ASSERT_THAT(directory.Names(), ::testing::SizeIs(4 + manifest->files.at(0).set_aside.size() +
                                                       manifest->files.at(1).set_aside.size()));
    }
  }
}

}  // namespace
}  // namespace almanac::backup
