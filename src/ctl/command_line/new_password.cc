// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/command_line/new_password.h"

#include <optional>
#include <string_view>

#include "base/check.h"
#include "base/text/saved_text.h"
#include "base/text/utf8.h"
#include "credentials/saved_credential.h"
#include "ctl/output/table.h"
#include "ctl/prompt_input.h"

namespace almanac::ctl {
namespace {

/// bcrypt reads no more.
constexpr std::size_t kNewPasswordBytesMax = 72;

/// Why the server cannot store `password` as it is; empty if it can.
std::string_view WhyNotStorable(std::string_view password) {
  if (password.empty()) return "is empty";
  if (password.size() > kNewPasswordBytesMax || !IsUtf8Text(password) || password.contains('\0')) {
    return "must be valid UTF-8 of at most 72 bytes";
  }
  return "";
}

Result<std::string> ReadPasswordFile(FileSystem& files, const std::string& path) {
  const auto saved = credentials::ReadCredential(files, path);
  if (!saved) return Annotate(saved.error(), "-new-pwd-file");
  const std::string subject = "-new-pwd-file: " + path + ": the new password ";
  if (const std::string_view cause = DescribeCredentialProblem(*saved); !cause.empty()) {
    return Fail(ErrorCode::kInvalid,
                subject + std::string(cause) +
                    (saved->empty() || !IsUtf8Text(*saved)
                         ? ""
                         : "; correct the file or, if that is intended, use INFLUXD_CTL_NEW_PWD"));
  }
  if (const std::string_view cause = WhyNotStorable(*saved); !cause.empty()) {
    return Fail(ErrorCode::kInvalid, subject + std::string(cause));
  }
  return *saved;
}

Result<std::string> PromptForPassword(const Environment& environment) {
  if (environment.set_echo == nullptr) {
    const std::string line = ReadAnswer(environment.in).value_or("");
    // A line of UTF-16 is cut within its line end. It stays as it is, and is refused.
    return line.starts_with("\xef\xbb\xbf") ? DecodeSavedText(line) : Result<std::string>(line);
  }
  const auto ask = [&](const char* prompt) {
    environment.err << prompt << std::flush;
    std::string answer = ReadAnswer(environment.in).value_or("");
    environment.err << "\n";
    return answer;
  };
  environment.set_echo(false);
  std::string password = ask("New password: ");
  const bool matches = password.empty() || ask("Repeat it: ") == password;
  environment.set_echo(true);
  if (!matches) return Fail(ErrorCode::kInvalid, "the passwords differ; nothing was changed");
  return password;
}

}  // namespace

std::string_view DescribeCredentialProblem(std::string_view text) {
  if (text.empty()) return "is empty";
  if (!IsUtf8Text(text)) return "is not valid UTF-8";
  if (text.find_first_of("\r\n") != std::string_view::npos) return "has more than one line";
  for (const std::string_view space : {" ", "\t", "\u00a0"}) {
    if (text.starts_with(space) || text.ends_with(space)) {
      return "begins or ends with white space";
    }
  }
  return PrintableText(text) == text ? "" : "contains a control or invisible character";
}

bool IsUtf8Text(std::string_view text) {
  while (!text.empty()) {
    const std::size_t bytes = Utf8CharacterBytes(text);
    if (bytes == 0) return false;
    text.remove_prefix(bytes);
  }
  return true;
}

Result<std::string> ReadNewPassword(const Environment& environment, const std::string& file) {
  if (!file.empty()) {
    CHECK(environment.files != nullptr);
    return ReadPasswordFile(*environment.files, file);
  }
  const auto variable = environment.Variable("INFLUXD_CTL_NEW_PWD");
  Result<std::string> password =
      variable ? Result<std::string>(*variable) : PromptForPassword(environment);
  if (!password) return password;
  const std::string_view cause = WhyNotStorable(*password);
  if (cause.empty()) return password;
  return Fail(ErrorCode::kInvalid,
              "the new password " + std::string(cause) +
                  "; type it at the prompt, or use -new-pwd-file or INFLUXD_CTL_NEW_PWD");
}

}  // namespace almanac::ctl
