// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl completion: a script for bash or zsh, from the same rows as the help. One function,
// in the syntax that both shells share, decides what to offer.
//
// Layer: ctl.
#include <ostream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/text/lists.h"
#include "ctl/commands/access.h"
#include "ctl/commands/definitions.h"
#include "model/access/permissions.h"

namespace almanac::ctl {
namespace {

/// Takes the words before the cursor, and reads $current. Sets $offered and $wants_files. bash
/// splits words at "=" and ":".
constexpr std::string_view kChoicesStart = R"sh(_influxd_ctl_choices() {
  local word verb= action= operands=0 pending= flags=
  for word in "$@"; do
    case $word in --?*) word=${word#-} ;; esac
    case $word in '='|:|::) pending=${pending:-$word}; continue ;; esac
    if [[ -n $pending ]]; then pending=; continue; fi
    case $word in
      -*) case " $_influxd_ctl_valued " in *" $word "*) pending=$word ;; esac ;;
      *) if [[ -z $verb ]]; then verb=$word
         else action=${action:-$word}; operands=$((operands + 1)); fi ;;
    esac
  done
  if [[ -n $pending ]]; then
    case $verb:$pending in
      *:-profile) offered=$(sed -n 's/^ *\["*\([A-Za-z0-9_.-]*\)"*\].*/\1/p' \
        "${XDG_CONFIG_HOME:-$HOME/.config}/influxd-ctl/profiles.toml" 2>/dev/null) ;;
)sh";

constexpr std::string_view kChoicesEnd = R"sh(  esac
  if [[ $current == -* || -z $offered$wants_files ]]; then offered=$flags; wants_files=; fi
}
)sh";

constexpr std::string_view kForBash = R"sh(_influxd_ctl() {
  local current=${COMP_WORDS[COMP_CWORD]} count=$((COMP_CWORD - 1)) offered= wants_files=
  if [[ $current == '=' ]]; then current=; count=$COMP_CWORD; fi
  _influxd_ctl_choices "${COMP_WORDS[@]:1:count}"
  if [[ -n $wants_files ]]; then
    compopt -o filenames 2>/dev/null
    mapfile -t COMPREPLY < <(compgen -f -- "$current")
  else
    mapfile -t COMPREPLY < <(compgen -W "$offered" -- "$current")
  fi
}
complete -F _influxd_ctl influxd-ctl influxd_ctl
)sh";

/// Works when it is sourced, and as a file on $fpath.
constexpr std::string_view kForZsh = R"sh(_influxd_ctl() {
  local current=$PREFIX offered= wants_files=
  local -a before=("${(@)words[2,CURRENT-1]}")
  if compset -P 1 '-*='; then before+=("${current%%=*}"); current=$PREFIX; fi
  _influxd_ctl_choices "${before[@]}"
  if [[ -n $wants_files ]]; then _files; else compadd -- ${=offered}; fi
}
compdef _influxd_ctl influxd-ctl influxd_ctl
if [[ $funcstack[1] == _influxd-ctl && $zsh_eval_context[-1] != file ]]; then _influxd_ctl; fi
)sh";

/// "text json" for "text|json" and "[text|json]"; empty if `usage` starts with no choice.
std::string ChoiceWords(std::string_view usage) {
  std::string words(usage.substr(0, usage.find(' ')));
  if (!words.contains('|') || words.starts_with('<')) return "";
  std::erase_if(words, [](char c) { return c == '[' || c == ']'; });
  for (char& c : words) c = c == '|' ? ' ' : c;
  return words;
}

template <typename Values>
std::string FlagWords(const FlagTable<Values>& table) {
  std::vector<std::string> words;
  for (const FlagSpec<Values>& flag : table) words.push_back("-" + std::string(flag.name));
  return FormatList(words, " ");
}

template <typename Values>
void AddValuedFlags(const FlagTable<Values>& table, std::set<std::string>* words) {
  for (const FlagSpec<Values>& flag : table) {
    if (!flag.value.empty()) words->insert("-" + std::string(flag.name));
  }
}

/// `verb` is a pattern. Values that the help describes, such as "id|host:port", are not offered.
template <typename Values>
void PrintValueCases(std::string_view verb, const FlagTable<Values>& table, std::ostream& out) {
  for (const FlagSpec<Values>& flag : table) {
    const bool is_described = flag.name == "since" || flag.name == "node";
    const std::string words = is_described ? "" : ChoiceWords(flag.value);
    const bool is_path = flag.value == "path";
    if (!is_path && words.empty()) continue;
    out << "      " << verb << ":-" << flag.name << ") "
        << (is_path ? "wants_files=1" : "offered='" + words + "'") << " ;;\n";
  }
}

void PrintCommandCase(const Command& command, std::ostream& out) {
  const bool is_access = !command.actions.empty();
  const std::string actions =
      is_access ? FormatList(command.actions, " ") : ChoiceWords(command.arguments);
  out << "    " << command.name << ") flags='" << FlagWords(command.flags) << "'";
  if (!actions.empty()) out << "; (( operands )) || offered='" << actions << "'";
  for (const std::string_view operand : {"<path", "<file", "<dir"}) {
    if (command.arguments.starts_with(operand)) out << "; (( operands )) || wants_files=1";
  }
  if (is_access) {
    std::string pattern;
    for (const std::string_view action : command.actions) {
      if (TakesPermissions(action)) pattern += (pattern.empty() ? "" : "|") + std::string(action);
    }
    out << "\n      (( operands < 2 )) || case $action in " << pattern << ") offered='all "
        << FormatList(model::PermissionNames(model::kAllPermissions), " ") << "' ;; esac";
  }
  out << " ;;\n";
}

void PrintChoices(std::ostream& out) {
  std::set<std::string> valued;
  std::vector<std::string_view> names;
  AddValuedFlags(GlobalFlagTable(), &valued);
  for (const Command& command : Commands()) {
    AddValuedFlags(command.flags, &valued);
    names.push_back(command.name);
  }
  out << "typeset -g _influxd_ctl_valued='" << FormatList(valued, " ") << "'\n" << kChoicesStart;
  PrintValueCases("*", GlobalFlagTable(), out);
  for (const Command& command : Commands()) PrintValueCases(command.name, command.flags, out);
  out << "    esac\n    return 0\n  fi\n  case $verb in\n    '') offered='"
      << FormatList(names, " ") << " help'; flags='" << FlagWords(GlobalFlagTable()) << "' ;;\n"
      << "    help) (( operands )) || offered='" << FormatList(names, " ") << "' ;;\n";
  for (const Command& command : Commands()) PrintCommandCase(command, out);
  out << kChoicesEnd;
}

CommandResult PrintCompletion(Invocation& invocation, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  const bool is_zsh = arguments == Arguments{"zsh"};
  if (!is_zsh && !arguments.empty() && arguments != Arguments{"bash"}) {
    return NewError(UsageError("expected bash or zsh").error());
  }
  std::ostream& out = invocation.out();
  out << (is_zsh ? "#compdef influxd-ctl influxd_ctl\n" : "# bash completion for influxd-ctl\n");
  PrintChoices(out);
  out << (is_zsh ? kForZsh : kForBash);
  return {};
}

}  // namespace

Command CompletionCommand() {
  return {.name = "completion",
          .arguments = "[bash|zsh]",
          .summary = "print a completion script (default bash)",
          .run = PrintCompletion,
          .asks = Asks::kNoServer,
          .prints = Prints::kDocument,
          .is_ours = true,
          .ignores_settings = true};
}

}  // namespace almanac::ctl
