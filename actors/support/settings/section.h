// Reads a YAML file of settings as people write it, with errors that name the line.
//
// Thread: one at a time. Errors: InvalidArgument.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "actors/support/settings/value.h"
#include "actors/support/settings/yaml_tree.h"

namespace troupe::settings {

// UTF-8 of text in whatever encoding it was saved: UTF-8 and UTF-16, with a mark or without, else
// Windows-1252.
std::string to_utf8(const std::string& bytes);
// As PyYAML reads it: 1e-3 is text to it, and a number to everybody else, so it is one here.
Value to_value(const YamlNode& node);
// The nearest of the candidates, if it is near: "; did you mean X?".
std::string suggestion(const std::string& wrong, const std::vector<std::string>& candidates);

// One map of the file, which outlives this.
class Section {
 public:
  // `where` says which, for messages: "the parameter lr".
  Section(const YamlNode& node, std::string file, std::string where);

  [[noreturn]] void fail(const std::string& message) const { fail(message, node_); }
  [[noreturn]] void fail(const std::string& message, const YamlNode& at) const;
  // Throws when there is another key.
  void expect(std::initializer_list<const char*> known) const;

  bool has(const char* key) const;
  const YamlNode& node(const std::string& key) const;  // one that is not there is null
  const YamlNode& all() const { return node_; }
  const std::string& file() const { return file_; }
  Section section(const std::string& key, std::string where) const {
    return {node(key), file_, std::move(where)};
  }

  std::string text(const char* key, std::string otherwise = {}) const;
  std::optional<double> number(const char* key) const;
  double number(const char* key, double otherwise) const { return number(key).value_or(otherwise); }
  // A whole number within bounds.
  std::int64_t integer(const char* key, std::int64_t otherwise, std::int64_t least, std::int64_t most) const;
  bool truth(const char* key, bool otherwise) const;
  double seconds(const char* key) const;  // 90, 90s, 10m, 1h30m, 2d; 0: not there
  double bytes(const char* key) const;    // 2GB, 512MiB; 0: not there
  // One of the names; the first is the default.
  std::string choice(const char* key, std::initializer_list<const char*> names) const;

 private:
  const YamlNode& node_;
  std::string file_, where_;
};

}  // namespace troupe::settings
