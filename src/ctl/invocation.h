// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What every subcommand works with: the global flags, the streams, and servers to ask.
//
// Layer: ctl.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/limits.h"
#include "base/os/file_system.h"
#include "ctl/connection/cluster_route.h"
#include "ctl/flag_table.h"
#include "ctl/output/json_object.h"
#include "http/client/client.h"
#include "http/client/identify.h"
#include "http/error_kind.h"

namespace almanac::ctl {

class LiveLine;

struct GlobalFlags {
  /// A comma-separated list until ChooseServer() has run, and then the server in use.
  std::string bind = "localhost:8091";
  bool bind_tls = false;
  bool insecure = false;
  std::string ca_file;
  std::string profile;
  std::string auth_type = "none";
  std::string user;
  std::string password;
  std::string secret;
  std::string password_file;
  std::string secret_file;
  /// Used only if the command's own -data-user and -data-pwd-file are not given.
  std::string data_user;
  std::string data_password_file;
  std::string admin;   ///< The admin service to ask; empty: the meta server of `bind`.
  Duration timeout{};  ///< Zero: each request's own patience.
  std::string config;  ///< Accepted and unused, as in the original.
  std::vector<std::string> named = {};  ///< The flags that a suggested command repeats.
  /// By flag name: where a value that is not the default comes from, as `config` shows it.
  std::map<std::string, std::string, std::less<>> sources = {};
};

[[nodiscard]] const FlagTable<GlobalFlags>& GlobalFlagTable();

enum class AuthType { kNone, kBasic, kJwt };
/// Without regard to case. kInvalid: "invalid -auth-type: x".
[[nodiscard]] Result<AuthType> ParseAuthType(std::string_view text);

/// The world around one run.
struct Environment {
  const Clock& clock;
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  std::string program;   ///< The name that it was called by: influxd-ctl or influxd_ctl.
  std::string hostname;  ///< Of this machine.
  std::string ca_file;   ///< SSL_CERT_FILE. In an Invocation: the CA file in effect, or empty.
  /// Where -pwd and -secret are not given: arguments show in lists of processes.
  std::string password = {};
  std::string secret = {};
  FileSystem* files = nullptr;  ///< Null: -pwd-file and -secret-file must not be used.
  /// A person reads `err`: what the original doesn't say is said there as well.
  bool has_reader = false;
  /// From then on an interrupt is how the command ends, and no failure; null: nothing to be done.
  void (*end_on_interrupt)() = nullptr;
  /// Reads an environment variable; null: none is set.
  std::function<std::optional<std::string>(const std::string& name)> variable = nullptr;
  /// Turns the terminal's echo off and on; null: `in` is not a terminal.
  void (*set_echo)(bool is_on) = nullptr;
  std::string version = {};  ///< "1.8.11-almanac0.1.0"
  std::string build = {};    ///< The commit and the platform.
  /// The last line of the terminal behind `err`; null: there is none that can be redrawn.
  LiveLine* live_line = nullptr;
  bool is_out_terminal = false;
  /// Sets what a signal that ends the program prints on `err`; null: nothing can be printed.
  void (*set_interrupt_text)(const std::string& text) = nullptr;
  /// While the result lives, Ctrl-Z calls `handler` on another thread. Its argument suspends the
  /// program, and returns when the program continues. Null: the program is never suspended.
  using SuspendHandler = std::function<void(const std::function<void()>& suspend)>;
  std::function<std::shared_ptr<void>(SuspendHandler handler)> on_suspend = nullptr;

  [[nodiscard]] std::optional<std::string> Variable(const std::string& name) const {
    return variable ? variable(name) : std::nullopt;
  }
  /// Whether a person can see a question and answer it.
  [[nodiscard]] bool is_interactive() const { return has_reader && set_echo != nullptr; }
};

using FormFields = std::vector<std::pair<std::string, std::string>>;

/// Adding a member waits for it to catch up (30 s) and for the log; a removal for its steps.
inline constexpr std::chrono::seconds kRequestPatience{75};

/// The address of a request that any server of the cluster may take. The tool chooses the server,
/// and waits out an election (connection/leader_request.h).
inline constexpr const char* kCluster = "<cluster>";

/// A request, and the status that means success.
struct Question {
  std::string method = "GET";
  std::string address;  ///< host:port, or kCluster.
  std::string path;
  FormFields form;  ///< Sent with its keys in alphabetical order.
  int expected = 200;
  Duration patience = kRequestPatience;
  int or_expected = 0;  ///< Another status whose body is an answer; 0: none.
  /// The patience is short on purpose; -timeout may only shorten it.
  bool is_probe = false;
  /// Without credentials: anybody may listen there.
  bool is_anonymous = false;
  /// Though it is a GET.
  bool changes_something = false;
  /// By HTTP where -bind-tls says HTTPS, and the other way round.
  bool has_other_scheme = false;
  /// A backup holds all of the metadata.
  std::size_t max_response_bytes = 1024 * limits::kMiB;
  /// A binary request body, sent instead of `form`.
  std::string body = {};
  /// As http::ClientRequest::on_body. It does not run after Ask() or Send() has returned.
  std::function<bool(std::string_view)> on_body = nullptr;
  /// The server's warning is printed for scripts too: it says that the change is incomplete.
  bool always_warns = false;
  /// False: a server that is starting counts as failed at once.
  bool waits_for_start = true;
  /// Runs on the caller's thread about once a second until the response arrives, and may send
  /// other requests. Not together with `on_body`.
  std::function<void()> meanwhile = nullptr;
  /// The wait ends early if the server falls silent while another one leads.
  bool leaves_silent_server = false;

  /// Waits out an election although `address` names one server. The fields below apply only with
  /// this one, or with kCluster.
  bool awaits_leader = false;
  /// The change has the same effect if it arrives twice.
  bool is_repeatable = false;
  /// How long to retry even without a quorum, for a command whose work a short outage must not end.
  Duration outage_patience{};
  /// The caller repeats the request itself. A failure only chooses the server for the next one.
  bool is_poll = false;
  /// The response of a member without a leader is as good as any other.
  bool accepts_leaderless = false;
  /// Any failure of this read, except a refused credential, leads to the next server.
  bool tries_every_server = false;
  /// Optional. Whether the body is what a member sends while it has no leader.
  bool (*is_blank)(std::string_view body) = nullptr;
  /// Optional. Whether the body says that an election is not over, whatever the headers say.
  bool (*shows_election)(std::string_view body) = nullptr;

  /// Whether the request changes nothing.
  [[nodiscard]] bool is_read() const;

  [[nodiscard]] bool is_forced() const {
    return std::ranges::count(form, FormFields::value_type("force", "true")) > 0;
  }
};

/// Returns `question` as a repeatable request for kCluster.
[[nodiscard]] Question Repeatable(Question question, Duration outage_patience);

/// What a server answered that is no success.
struct Refusal {
  int status = 0;  ///< 0: there was no answer.
  std::string message;
  std::string node;  ///< Who was asked at last, behind all redirects.
  /// Without an answer: kUnknownOutcome if the question was sent, and changes something; kTimeout;
  /// kUnavailable for the rest.
  ErrorCode code = ErrorCode::kUnavailable;
  http::ErrorKind kind = http::ErrorKind::kOther;
  /// What listens at `node`, if the failure gave a reason to look.
  http::Listener found = {};
  /// `message` says which port to use instead.
  bool is_wrong_port = false;
  /// The tool's token has expired by the clock of `node`, and `message` says so.
  bool is_clock_ahead = false;
  /// The response has no error in JSON. With status 404, the server lacks the route.
  bool is_unexplained = false;
  std::string group = {};      ///< The group id in the response.
  bool is_leaderless = false;  ///< See IsLeaderless().
  bool is_redirected = false;  ///< The first server has sent a redirect.
  /// An earlier attempt may have made the change, and so be the cause of this refusal.
  bool follows_unknown_outcome = false;

  /// Whether there was no response, and certainly no change.
  [[nodiscard]] bool is_undelivered() const {
    return status == 0 && (code == ErrorCode::kUnavailable || code == ErrorCode::kTimeout);
  }
  /// Whether a caller that polls should continue.
  [[nodiscard]] bool is_outage() const { return status == 0 || status == 503; }
  /// Whether the change may have been made.
  [[nodiscard]] bool is_outcome_unknown() const {
    return code == ErrorCode::kUnknownOutcome || kind == http::ErrorKind::kUnknownOutcome;
  }
};
using Answer = std::expected<std::string, Refusal>;
using Sent = std::expected<http::ClientResponse, Refusal>;

enum class Output { kText, kJson };

// Flags that a suggested command must repeat: whom to ask, how to reach it, and who asks.
inline constexpr std::array<std::string_view, 2> kPlaceFlags = {"bind", "admin"};
inline constexpr std::array<std::string_view, 4> kTlsFlags = {"bind-tls", "k", "ca-file",
                                                              "profile"};
inline constexpr std::array<std::string_view, 6> kUserFlags = {
    "auth-type", "user", "pwd", "secret", "pwd-file", "secret-file"};

/// For RunHereAs(), where only the cluster token helps.
inline constexpr std::string_view kByClusterToken =
    " -auth-type jwt -secret-file <a file with internal-shared-secret>";

/// kUnavailable: nobody answered.
[[nodiscard]] inline Error ErrorOf(const Refusal& refusal) {
  return Error{refusal.status == 0 ? ErrorCode::kUnavailable : ErrorCode::kRejected,
               refusal.message};
}

/// One run of the tool. Thread-compatible.
class Invocation {
 public:
  Invocation(GlobalFlags flags, AuthType auth, const Environment& environment, http::Client& client,
             ClusterRoute route = {})
      : flags_(std::move(flags)),
        auth_(auth),
        environment_(environment),
        client_(client),
        route_(std::move(route)) {}

  [[nodiscard]] const GlobalFlags& flags() const { return flags_; }
  [[nodiscard]] AuthType auth() const { return auth_; }
  /// Whether the admin service is asked, and its manners apply (contracts 23).
  [[nodiscard]] bool uses_admin() const { return !flags_.admin.empty(); }
  [[nodiscard]] const Environment& environment() const { return environment_; }
  /// Another Invocation with the same flags and route, for use on another thread. Thread-safe.
  [[nodiscard]] Invocation Fork() const;

  /// Replaces the list of -bind with one of its servers.
  void UseServer(std::string address);
  void UseRoute(ClusterRoute route);
  [[nodiscard]] const ClusterRoute& route() const { return route_; }
  /// `address`, or for kCluster the server in use.
  [[nodiscard]] std::string ServerAt(std::string_view address) const {
    return address == kCluster ? flags_.bind : std::string(address);
  }
  /// Whether a user was named for basic authentication, and no password.
  [[nodiscard]] bool lacks_password() const {
    return auth_ == AuthType::kBasic && !flags_.user.empty() && flags_.password.empty() &&
           flags_.password_file.empty();
  }

  /// What runs, as it was typed: the command with its flags and arguments.
  void Begin(Output output, std::string command_line) {
    output_ = output;
    command_line_ = std::move(command_line);
  }
  [[nodiscard]] Output output() const { return output_; }
  [[nodiscard]] const std::string& command_line() const { return command_line_; }

  /// What a person reads on the way. With -o json it goes nowhere.
  [[nodiscard]] std::ostream& out() {
    return output_ == Output::kText ? environment_.out : nowhere_;
  }
  [[nodiscard]] std::ostream& err() {
    return output_ == Output::kText ? environment_.err : nowhere_;
  }
  /// What the caller should know although all goes well.
  void Warn(std::string_view text);
  /// What -o json prints in the end: a JSON value as it came.
  void SetAnswer(std::string json) { answer_ = std::move(json); }
  /// A change that was made: one line of text, and its fields for -o json.
  void Report(std::string_view text, const JsonObject& fields = {});
  /// Adds fields to what Report() made.
  void Extend(const JsonObject& fields);
  /// Something was reported: at a prompt the answer may have been no.
  [[nodiscard]] bool has_changed() const { return !answer_.empty(); }
  /// Prints what -o json has to say, if anything.
  void PrintAnswer();

  /// The body of the expected answer. Redirects between servers are followed, with the credentials
  /// only where the redirecting server lists the other one as a meta node of its cluster.
  [[nodiscard]] Answer Ask(const Question& question);
  /// The same with its headers. Both retry while the server says that it is starting.
  [[nodiscard]] Sent Send(const Question& question);
  /// Send() to one server, without a wait for a leader. Reads and updates `route`.
  [[nodiscard]] Sent SendToServer(const Question& question, ClusterRoute* route);
  /// Pings all of `addresses` at once, without credentials, and returns the results in that order.
  [[nodiscard]] std::vector<Result<http::ClientResponse>> Ping(
      const std::vector<std::string>& addresses, Duration patience);
  [[nodiscard]] Answer Get(const std::string& address, std::string path);
  /// Waits out an election.
  [[nodiscard]] Answer Post(const std::string& address, std::string path, FormFields form,
                            int expected);
  /// Whether credentials may be shown to `address`: there are none, or the server at `trusted`
  /// lists it as a meta node of its cluster. kDenied if it doesn't, kUnavailable if it can't be
  /// asked.
  [[nodiscard]] Status MayAuthorize(const std::string& trusted, const std::string& address);

  /// " -bind-tls -user ann": those of `names` that were given, as they were; a password or secret
  /// as a placeholder.
  [[nodiscard]] std::string Given(std::span<const std::string_view> names) const;
  /// "influxd-ctl -bind host:8091 health", or -admin where `address` is the admin service; asked in
  /// the same way, by the same user.
  [[nodiscard]] std::string Run(std::string_view address, std::string_view command) const;
  /// The same of whoever is asked now.
  [[nodiscard]] std::string RunHere(std::string_view command) const {
    return RunHereAs(Given(kUserFlags), command);
  }
  /// `command` with all the global flags that were given, so that it can be run as it stands.
  [[nodiscard]] std::string Repeat(std::string_view command) const;
  /// A command line that a server suggests. If it calls this tool, the global flags that were given
  /// follow it, so that it reaches the same cluster.
  [[nodiscard]] std::string Connected(const std::string& line) const;
  /// With other flags to say who asks: " -user ann".
  [[nodiscard]] std::string RunHereAs(std::string_view user, std::string_view command) const {
    return environment_.program + Given(kPlaceFlags) + Given(kTlsFlags) + std::string(user) + " " +
           std::string(command);
  }

  /// Asks on stdout, or where -o json goes there on stderr, and reads one line; true for y or Y.
  /// Without any input nothing is confirmed, and stderr says so.
  [[nodiscard]] bool Confirm(std::string_view question);
  /// The same, but asks on `there`.
  [[nodiscard]] bool Confirm(std::string_view question, std::ostream& there);
  /// Whether a question met the end of the input, so that the command must not succeed.
  [[nodiscard]] bool lacks_answer() const { return lacks_answer_; }

 private:
  friend class InterruptNote;

  /// One request of a question, before or after a redirect.
  struct Hop {
    std::string address;
    std::string path;
    Deadline deadline;
    std::string group = {};
    bool asks_relay = false;
    std::optional<Duration> connect_timeout = {};
    ClusterRoute* watched = nullptr;  ///< Set for Question::leaves_silent_server.
  };

  /// One attempt of SendToServer(). Asks for a relay if a redirect does not lead to the leader.
  [[nodiscard]] Sent Attempt(const Question& question, Deadline deadline, ClusterRoute* route);
  [[nodiscard]] Sent SendAndFollow(const Question& question, Deadline deadline,
                                   ClusterRoute* route);
  /// The result of a response that is not followed.
  [[nodiscard]] Sent ResultOf(const Question& question, const Hop& hop,
                              Result<http::ClientResponse> response);
  /// Asks once for a missing password, on a terminal. True if one was typed.
  [[nodiscard]] bool AskForPassword();
  [[nodiscard]] http::Service WantedAt(const Question& question, const std::string& address) const;
  [[nodiscard]] Result<http::ClientResponse> SendOnce(const Question& question, const Hop& hop);
  /// Waits for the response to `request`, and meanwhile does what `question` and `hop` ask for.
  [[nodiscard]] Result<http::ClientResponse> FetchAttended(const Question& question, const Hop& hop,
                                                           http::ClientRequest request);
  /// A server of `route`, other than `silent`, that says that it leads; empty if there is none.
  [[nodiscard]] std::string FindOtherLeader(const std::string& silent, const ClusterRoute& route);
  /// SendOnce(). After the first 401, it warns of anything odd about the credential's file.
  [[nodiscard]] Result<http::ClientResponse> SendAuthorized(const Question& question,
                                                            const Hop& hop);
  [[nodiscard]] Result<std::string> FollowRedirect(const http::ClientResponse& response,
                                                   const std::string& from, Deadline deadline,
                                                   std::string* path);
  [[nodiscard]] Status CheckListed(const std::string& by, const std::string& address,
                                   Deadline deadline);
  void Authorize(http::Headers& headers) const;
  [[nodiscard]] std::string_view Scheme(const Question& question) const {
    return flags_.bind_tls != question.has_other_scheme ? "https" : "http";
  }

  GlobalFlags flags_;
  const AuthType auth_;
  const Environment environment_;
  http::Client& client_;
  ClusterRoute route_;
  /// Held by Fork(), and for changes of the server and the route.
  mutable std::mutex fork_mutex_;
  Output output_ = Output::kText;
  std::string command_line_;
  std::string answer_;
  bool has_waited_in_vain_ = false;  ///< For a starting server; one run waits only once.
  bool has_doubted_file_ = false;    ///< A credential from a file has got a 401.
  bool has_asked_password_ = false;
  bool has_piped_answer_ = false;
  bool lacks_answer_ = false;
  std::string interrupt_note_;  ///< That of the innermost InterruptNote.
  std::ostream nowhere_{nullptr};
};

/// While it lives, Ctrl-C prints what continues without the tool, and how to stop that. It hides an
/// outer note, and does nothing on a Fork().
class InterruptNote {
 public:
  InterruptNote(Invocation& invocation, std::string text)
      : invocation_(invocation), outer_(invocation.interrupt_note_) {
    Set(std::move(text));
  }
  ~InterruptNote() { Set(std::move(outer_)); }
  InterruptNote(const InterruptNote&) = delete;
  InterruptNote& operator=(const InterruptNote&) = delete;

  void Set(std::string text);

 private:
  Invocation& invocation_;
  std::string outer_;
};

}  // namespace almanac::ctl
