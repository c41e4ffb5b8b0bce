#include "gcs/jobs/command_text.h"

#include <algorithm>
#include <string_view>

namespace troupe::gcs {

std::vector<std::string> hide_values(std::vector<std::string> command) {
  constexpr std::string_view kJoinedFlag = "--env=";
  bool follows_flag = false;
  bool follows_env = false;
  for (std::string& word : command) {
    bool is_joined = word.starts_with(kJoinedFlag);
    std::size_t equals = word.find('=', is_joined ? kJoinedFlag.size() : 0);
    if (equals != word.npos && (is_joined || follows_flag || follows_env))
      word.replace(equals + 1, word.npos, "***");
    follows_flag = word == "--env";
    follows_env = word == "env" || word.ends_with("/env") ||
                  (follows_env && (equals != word.npos || word.starts_with('-')));
  }
  return command;
}

std::string command_text(const std::vector<std::string>& command) {
  constexpr std::size_t kMaxLength = 1000;
  std::string text;
  for (const std::string& word : hide_values(command)) {
    if (!text.empty()) text += ' ';
    text.append(word, 0, kMaxLength);
    if (text.size() >= kMaxLength) break;
  }
  std::replace(text.begin(), text.end(), '\n', ' ');  // It is part of log lines.
  return text.substr(0, kMaxLength);
}

}  // namespace troupe::gcs
