// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds out what kind each statement of a query is, and which measurements it names. It does not
// check the rest of the grammar.
//
// Layer: influxql. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "influxql/tokens.h"

namespace almanac::influxql {

struct Measurement {
  std::string database;  ///< Empty if the text names none.
  std::string policy;    ///< Empty for the default one.
  std::string name;      ///< Empty for a regular expression, and for :MEASUREMENT.
};

struct Statement {
  enum class Kind : std::uint8_t {
    kSelect,       ///< Also with EXPLAIN or INTO.
    kShowKeys,     ///< SHOW SERIES or SHOW FIELD KEYS, which read the databases of their sources.
    kShowNames,    ///< SHOW MEASUREMENTS, TAG KEYS or TAG VALUES, which read only one database.
    kCardinality,  ///< Each SHOW with that word.
    kShowCluster,  ///< SHOW QUERIES or SHOW SERVERS.
    kCreateQuery,
    kSchema,  ///< ALTER, GRANT, REVOKE, SET, any other CREATE, or a DROP that deletes no points.
    kDelete,  ///< See deletes.h.
    kOther,
  };

  Kind kind = Kind::kOther;
  std::string on{};                    ///< The database after ON, or empty.
  bool is_on_all = false;              ///< It has ON *.
  std::vector<Measurement> sources{};  ///< Also those of subqueries.
  std::vector<Measurement> targets{};
  bool has_into = false;
  /// False if a parameter stands for one of these names, or they have an unknown form.
  bool has_exact_names = true;
  /// A node prints functions, the name after DISTINCT, and parameters without the quotes that they
  /// need. The text that it stores for such a continuous query can therefore mean anything.
  bool may_print_differently = false;
  std::vector<Token> tokens{};  ///< Only from ReadStoredQuery().
  std::string_view text{};      ///< Points into the query.
};

/// Thread-compatible.
class StatementReader {
 public:
  /// `query` must outlive the reader.
  explicit StatementReader(std::string_view query, bool keeps_tokens = false)
      : tokenizer_(query), keeps_tokens_(keeps_tokens) {}

  /// Nothing after the last statement.
  [[nodiscard]] std::optional<Statement> Next();
  /// Once Next() has returned nothing: false if the text has a Token::Kind::kInvalid, so that the
  /// statements may be incomplete.
  [[nodiscard]] bool is_whole() const {
    return next_.kind == Token::Kind::kEnd && next_.depth == 0;
  }
  [[nodiscard]] bool is_handwritten() const { return tokenizer_.is_handwritten(); }

 private:
  Token Take();
  [[nodiscard]] bool TakeIf(std::string_view word);
  [[nodiscard]] Statement::Kind ReadKind();
  /// Reads one token, and the names that it introduces.
  void ReadClause();
  /// Stops after the last source, or where a subquery begins.
  void ReadSources();
  void ReadMeasurement(std::vector<Measurement>* list);

  Tokenizer tokenizer_;
  const bool keeps_tokens_;
  Token next_ = tokenizer_.Next();
  Statement found_;
  std::vector<std::size_t> subqueries_;  ///< The depth of each one that is open.
};

/// Reads a CREATE CONTINUOUS QUERY statement of `database`, which it also gives to the measurements
/// that name none. Nothing if the text is not in the form that data nodes store, for example if it
/// has a comment, a parameter or a second statement.
[[nodiscard]] std::optional<Statement> ReadStoredQuery(std::string_view database,
                                                       std::string_view text);

}  // namespace almanac::influxql
