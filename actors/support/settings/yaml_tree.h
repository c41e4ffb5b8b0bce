// A YAML document as a tree that remembers its lines. JSON is YAML too.
//
// Plain data; any thread.
#pragma once

#include <string>
#include <vector>

namespace troupe::settings {

struct YamlPair;
struct YamlNode {
  enum class Kind : unsigned char { null, scalar, list, map } kind = Kind::null;
  std::string text;             // of a scalar
  bool quoted = false;          // so that it is text, whatever it looks like
  int line = 0;                 // from 1; 0: not from a file
  std::vector<YamlNode> items;  // of a list
  std::vector<YamlPair> pairs;  // of a map, in order

  const YamlNode* find(const std::string& key) const;  // null: a map without it, or no map
  YamlNode& at(const std::string& key);                // made if it is not there
};

struct YamlPair {
  YamlNode first, second;
};

// `text` is UTF-8; `name` is for messages. InvalidArgument: "sweep.yaml:7: …".
YamlNode parse_yaml(const std::string& text, const std::string& name);

}  // namespace troupe::settings
