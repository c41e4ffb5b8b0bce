// Reads a YAML file of settings, with errors that name the line.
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

// Converts a node as PyYAML does, except that 1e-3 is a number rather than a string.
Value to_value(const YamlNode& node);
// Returns "; did you mean X?" if a candidate is similar, and an empty string otherwise.
std::string suggestion(const std::string& wrong, const std::vector<std::string>& candidates);

// Returns a message if the duration is a number other than 0 without a unit, and otherwise an empty string.
std::string describe_missing_time_unit(const std::string& field, const std::string& duration);
// Replaces the ~ at the start of a path by the home directory.
std::string expand_home(const std::string& path);
// Reads and parses a file in any of the encodings in which editors save it. Also throws NotFound.
YamlNode read_yaml_file(const std::string& path);

// One mapping of the file. The node must outlive this object.
class Section {
 public:
  // `where` names the section in messages, as in "the parameter lr".
  Section(const YamlNode& node, std::string file, std::string where);

  [[noreturn]] void fail(const std::string& message) const { fail(message, node_); }
  [[noreturn]] void fail(const std::string& message, const YamlNode& at) const;
  // Throws if the map has a key that is in neither list. Messages mention only the `known` keys.
  void expect(const std::vector<const char*>& known, const std::vector<const char*>& unlisted = {}) const;

  bool has(const char* key) const;
  const YamlNode& node(const std::string& key) const;  // Returns a null node if the key is absent.
  const YamlNode& all() const { return node_; }
  const std::string& file() const { return file_; }
  Section section(const std::string& key, std::string where) const {
    return {node(key), file_, std::move(where)};
  }

  std::string text(const char* key, std::string otherwise = {}) const;
  std::optional<double> number(const char* key) const;
  double number(const char* key, double otherwise) const { return number(key).value_or(otherwise); }
  // The value must be within the bounds.
  std::int64_t integer(const char* key, std::int64_t otherwise, std::int64_t min, std::int64_t max) const;
  bool boolean(const char* key, bool otherwise) const;
  double seconds(const char* key) const;  // A duration (<troupe/text.h>), or 0 if the key is absent.
  double bytes(const char* key) const;    // A size, or 0 if the key is absent.
  // Accepts a single value or a list of values, and returns none if the key is absent.
  std::vector<YamlNode> items(const char* key) const;
  std::vector<std::string> texts(const char* key) const;
  // Like text() and texts(), but with expand_home().
  std::string path(const char* key) const { return expand_home(text(key)); }
  std::vector<std::string> paths(const char* key) const;
  // Like seconds(), but the value must have a unit, because Slurm would read a plain number as minutes.
  std::int64_t time_limit_ms(const char* key) const;
  std::vector<std::string> labels() const;  // Returns the mapping under the key `labels` as KEY=VALUE.
  // The value must be one of the names, of which the first is the default.
  std::string choice(const char* key, const std::vector<const char*>& names) const;

 private:
  const YamlNode& node_;
  std::string file_, where_;
};

}  // namespace troupe::settings
