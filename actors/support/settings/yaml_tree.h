// Parses a YAML or JSON document into a tree with line numbers.
//
// Plain data; any thread.
#pragma once

#include <string>
#include <vector>

namespace troupe::settings {

struct YamlPair;
struct YamlNode {
  enum class Kind : unsigned char { null, scalar, list, map } kind = Kind::null;
  std::string text;             // The value of a scalar.
  bool quoted = false;          // A quoted scalar is always a string.
  int line = 0;                 // Starts at 1. It is 0 if the node is not from a file.
  std::vector<YamlNode> items;  // The elements of a list.
  std::vector<YamlPair> pairs;  // The entries of a map, in order.

  const YamlNode* find(const std::string& key) const;  // Returns null unless this is a map with the key.
  YamlNode& at(const std::string& key);                // Creates the key if it is absent.
};

struct YamlPair {
  YamlNode first, second;
};

// `text` must be UTF-8. Throws InvalidArgument, whose message starts with `name` and the line.
YamlNode parse_yaml(const std::string& text, const std::string& name);

}  // namespace troupe::settings
