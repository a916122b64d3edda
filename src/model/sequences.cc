// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The code of the state's sequences, for every file that says `extern` to it.
//
// Layer: model.
#include "model/containers/name_index.h"
#include "model/database.h"
#include "model/shard_group.h"
#include "model/user.h"

namespace almanac::model {

SEQUENCE_CODE(, NameIndex::Entry, NameIndex::EntryTraits);
SEQUENCE_CODE(, Ref<ShardGroup>, ShardGroupTraits);
SEQUENCE_CODE(, NamedList<Subscription>::Elements::Entry,
              NamedList<Subscription>::Elements::EntryTraits);
SEQUENCE_CODE(, NamedList<ContinuousQuery>::Elements::Entry,
              NamedList<ContinuousQuery>::Elements::EntryTraits);
SEQUENCE_CODE(, NamedList<RetentionPolicy>::Elements::Entry,
              NamedList<RetentionPolicy>::Elements::EntryTraits);
SEQUENCE_CODE(, NamedList<Database>::Elements::Entry, NamedList<Database>::Elements::EntryTraits);
SEQUENCE_CODE(, Grants::Map::Entry, Grants::Map::EntryTraits);
SEQUENCE_CODE(, Users::Elements::Entry, Users::Elements::EntryTraits);

}  // namespace almanac::model
