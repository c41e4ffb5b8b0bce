// The options of one run of a test program: NAME=VALUE, separated by spaces.
#pragma once

#include <cstdint>
#include <map>
#include <sstream>
#include <string>

namespace troupe::test {

class Options {
 public:
  explicit Options(const std::string& line) {
    std::istringstream words(line);
    for (std::string word; words >> word;)
      values_[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  }
  bool has(const std::string& name) const { return values_.contains(name); }
  std::string text(const std::string& name) const { return has(name) ? values_.at(name) : ""; }
  std::uint32_t number(const std::string& name, std::uint32_t fallback = 0) const {
    return has(name) ? static_cast<std::uint32_t>(std::stoul(text(name))) : fallback;
  }

 private:
  std::map<std::string, std::string> values_;
};

}  // namespace troupe::test
