// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The list `disks` of a server's response, for people.
//
// Layer: ctl.
#pragma once

#include <ostream>
#include <string>

#include <boost/json/object.hpp>

namespace almanac::ctl {

/// One line that names the fullest disk, and counts the members with an unknown one. It is empty
/// if the response has no such list.
[[nodiscard]] std::string FullestDiskText(const boost::json::object& response);

/// A table of all disks, after an empty line.
void PrintDisks(const boost::json::object& response, std::ostream& out);

}  // namespace almanac::ctl
