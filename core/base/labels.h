// Node labels, such as "zone=a". A label is a resource of that name which never runs out, so all placement
// code respects it without special cases. Each node has "node=NAME". Pure and thread-safe.
#pragma once

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/resources.h"

namespace troupe {

inline constexpr std::int64_t kLabelOfNode = 1'000'000'000;  // The amount that a node offers.

inline bool is_label(std::string_view resource) { return resource.find('=') != resource.npos; }
inline std::string name_label(const std::string& node) { return "node=" + node; }
inline bool is_name_label(std::string_view resource) { return resource.starts_with("node="); }

inline Resources with_label(Resources of_node, const std::string& label) {
  of_node.set_units(label, kLabelOfNode * Resources::kOne);
  return of_node;
}

// Returns why the label is invalid, or an empty string.
inline std::string fault_of_label(const std::string& label) {
  auto fits = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view("=_-./").find(static_cast<char>(c)) != std::string_view::npos;
  };
  if (is_name_label(label))
    return "the label key \"node\" is reserved for the node's name; choose another key";
  if (std::count(label.begin(), label.end(), '=') == 1 && label.front() != '=' && label.back() != '=' &&
      std::all_of(label.begin(), label.end(), fits))
    return {};
  return "\"" + label +
         "\" is not a valid label: expected KEY=VALUE with letters, digits and _-./, such as zone=a";
}

}  // namespace troupe
