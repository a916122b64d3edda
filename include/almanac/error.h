// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What can go wrong in a call of the metadata client, by what the caller should do about it; and
// Expected, which carries a value or such an error.
//
// Layer: include/almanac, the public interface: the standard library and nothing else. Only reading
// the wrong side of an Expected throws.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

namespace almanac {

/// In three families: final answers, things that certainly did not happen, and things that may
/// have.
enum class ClientErrorCode {
  // Final: asking again can't help.
  kInvalid,       ///< The request itself is wrong.
  kUnauthorized,  ///< The servers don't accept our credentials, or a password is wrong.
  kNotFound,      ///< The node, database, policy, user .. isn't there.
  kExists,        ///< It is there already.
  kRejected,      ///< The metadata don't allow it; the message is the protocol's text.
  kClosed,        ///< The client is closed or not yet open, or the caller stopped a wait.
  kInternal,      ///< A defect: an answer that makes no sense, a full disk at Open().
  // Certainly did not happen; may be tried again.
  kUnavailable,  ///< No server took the request before the deadline.
  kTimeout,      ///< The deadline passed before anything was sent, or while waiting for a change.
  // Happened: the command is applied.
  kNotYetVisible,  ///< But this client's copy hasn't come as far before the deadline.
  // May have happened.
  kUnknownOutcome,  ///< The answer was lost and could not be had again: look before trying again.
};

/// The code's name as it stands in logs: "unknown_outcome".
[[nodiscard]] std::string_view Name(ClientErrorCode code);

struct [[nodiscard]] ClientError {
  ClientErrorCode code = ClientErrorCode::kInternal;
  /// For a person. Of a command that the servers refused, exactly the protocol's text.
  std::string message;

  /// The servers ordered the command and refused it, or the copy here says that they would.
  [[nodiscard]] bool is_refusal() const {
    return code == ClientErrorCode::kNotFound || code == ClientErrorCode::kExists ||
           code == ClientErrorCode::kRejected;
  }
  friend bool operator==(const ClientError&, const ClientError&) = default;
};

/// Thrown when a program reads the value of an Expected that holds an error.
class BadExpectedAccess : public std::bad_variant_access {
 public:
  explicit BadExpectedAccess(const ClientError& error);

  [[nodiscard]] const ClientError& error() const noexcept;
  /// The code's name and the message: "not_found: user not found".
  [[nodiscard]] const char* what() const noexcept override;

  /// Defined in the library, so that this header compiles with -fno-exceptions.
  [[noreturn]] static void Throw(const ClientError& error);

 private:
  struct Details;
  std::shared_ptr<const Details> details_;  ///< Shared, so that a copy cannot throw.
};

/// A value, or why there is none. Thread-compatible.
template <typename T>
class [[nodiscard]] Expected {
 public:
  Expected(T value) : state_(std::in_place_index<0>, std::move(value)) {}            // NOLINT
  Expected(ClientError error) : state_(std::in_place_index<1>, std::move(error)) {}  // NOLINT

  [[nodiscard]] bool has_value() const { return state_.index() == 0; }
  explicit operator bool() const { return has_value(); }

  /// Without a value, all of these throw BadExpectedAccess.
  [[nodiscard]] T& value() & {
    RequireValue();
    return std::get<0>(state_);
  }
  [[nodiscard]] const T& value() const& {
    RequireValue();
    return std::get<0>(state_);
  }
  [[nodiscard]] T&& value() && { return std::move(value()); }
  [[nodiscard]] T& operator*() & { return value(); }
  [[nodiscard]] const T& operator*() const& { return value(); }
  [[nodiscard]] T&& operator*() && { return std::move(*this).value(); }
  [[nodiscard]] T* operator->() { return &value(); }
  [[nodiscard]] const T* operator->() const { return &value(); }

  /// Only without a value.
  [[nodiscard]] const ClientError& error() const { return std::get<1>(state_); }

 private:
  void RequireValue() const {
    if (!has_value()) BadExpectedAccess::Throw(error());
  }

  std::variant<T, ClientError> state_;
};

/// Success, or why not. Thread-compatible.
template <>
class [[nodiscard]] Expected<void> {
 public:
  Expected() = default;
  Expected(ClientError error) : state_(std::move(error)) {}  // NOLINT

  [[nodiscard]] bool has_value() const { return state_.index() == 0; }
  explicit operator bool() const { return has_value(); }
  /// Throws BadExpectedAccess after a failure.
  void value() const {
    if (!has_value()) BadExpectedAccess::Throw(error());
  }
  [[nodiscard]] const ClientError& error() const { return std::get<1>(state_); }

 private:
  std::variant<std::monostate, ClientError> state_;
};

/// How long a call may take, from its beginning on. `{}` is the client's call_timeout; any duration
/// converts: `client.DropDatabase("db", std::chrono::seconds(3))`. Above 24 hours counts as 24.
class Timeout {
 public:
  constexpr Timeout() = default;
  template <typename Rep, typename Period>
  constexpr Timeout(std::chrono::duration<Rep, Period> span)  // NOLINT
      : span_(Clamped(span)), is_default_(false) {}

  [[nodiscard]] constexpr std::chrono::nanoseconds Or(std::chrono::nanoseconds fallback) const {
    return is_default_ ? fallback : span_;
  }

 private:
  template <typename Rep, typename Period>
  static constexpr std::chrono::nanoseconds Clamped(std::chrono::duration<Rep, Period> span) {
    // As a fraction: days::max() has too many hours for an integer.
    const std::chrono::duration<double> seconds = span;
    if (seconds >= std::chrono::hours(24)) return std::chrono::hours(24);
    if (seconds <= seconds.zero()) return {};
    return std::chrono::duration_cast<std::chrono::nanoseconds>(span);
  }

  std::chrono::nanoseconds span_{};
  bool is_default_ = true;
};

}  // namespace almanac
