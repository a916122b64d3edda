# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(backup
  SOURCES archive.cc directory.cc field_types.cc spooled_file.cc manifest.cc manifest_parser.cc manifest_splitter.cc nodes.cc plan.cc
          copy_files.cc history.cc
          repository.cc retention.cc metadata_check.cc shard_files.cc shard_writer.cc shards_to_copy.cc transfers.cc verify.cc
          merge/merge_plan.cc merge/merge_reader.cc merge/merge_writer.cc merge/misplaced_points.cc merge/shard_values.cc
          restore/loader.cc restore/unrestored_items.cc restore/precedence.cc restore/prepared_shard.cc restore/present_owners.cc
          restore/restore_plan.cc restore/saved_backup.cc restore/selection.cc restore/target_nodes.cc
          store/bucket_lock.cc store/bucket_store.cc store/directory_store.cc store/store.cc
          usage/breakdown.cc usage/distinct_counter.cc usage/usage_reader.cc
  DEPS almanac_base almanac_datanode almanac_model almanac_s3 almanac_sha256 almanac_tsm almanac_wire
  PRIVATE_DEPS Boost::json PkgConfig::deflate ZLIB::ZLIB)
almanac_test(backup_test PROGRAM tool_tests
  SOURCES archive_test.cc manifest_test.cc plan_test.cc repository_test.cc restore/precedence_test.cc
          restore/selection_test.cc merge/merge_test.cc store/bucket_store_test.cc usage/usage_test.cc
  DEPS almanac_backup almanac_testing PkgConfig::deflate)
