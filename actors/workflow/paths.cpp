#include "actors/workflow/paths.h"

#include <fnmatch.h>

#include <span>

#include "core/text/strings.h"

namespace troupe::workflow {
namespace {

using Components = std::span<const std::string>;

bool component_matches(const std::string& pattern, const std::string& name) {
  return pattern == name || ::fnmatch(pattern.c_str(), name.c_str(), FNM_PERIOD) == 0;
}

bool covers_components(Components pattern, Components path) {
  if (pattern.empty()) return true;
  if (path.empty()) return false;
  if (pattern.front() == "**")
    return covers_components(pattern.subspan(1), path) || covers_components(pattern, path.subspan(1));
  return component_matches(pattern.front(), path.front()) &&
         covers_components(pattern.subspan(1), path.subspan(1));
}

// Two patterns exclude each other if the text before their first or after their last wildcard does.
bool components_may_match(const std::string& first, const std::string& second) {
  if (!has_wildcard(first)) return component_matches(second, first);
  if (!has_wildcard(second)) return component_matches(first, second);
  auto start = [](const std::string& pattern) { return pattern.substr(0, pattern.find_first_of("*?[")); };
  auto end = [](const std::string& pattern) { return pattern.substr(pattern.find_last_of("*?[]") + 1); };
  return (start(first).starts_with(start(second)) || start(second).starts_with(start(first))) &&
         (end(first).ends_with(end(second)) || end(second).ends_with(end(first)));
}

}  // namespace

std::string join_path(const std::string& directory, std::string_view path) {
  std::string joined = path.starts_with('/') || directory == "/" ? "" : directory;
  while (!path.empty()) {
    std::string_view component = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(path.size(), component.size() + 1));
    if (component == "..") {
      joined.resize(joined.empty() ? 0 : joined.rfind('/'));
    } else if (!component.empty() && component != ".") {
      joined.append(1, '/').append(component);
    }
  }
  return joined.empty() ? "/" : joined;
}

std::string parent_of(const std::string& path) {
  std::size_t slash = path.rfind('/');
  if (slash == std::string::npos || path == "/") return "";
  return path.substr(0, std::max<std::size_t>(slash, 1));
}

std::string name_in(const std::string& path) { return path.substr(path.rfind('/') + 1); }

bool is_within(std::string_view inner, std::string_view outer) {
  return inner.starts_with(outer) &&
         (inner.size() == outer.size() || outer == "/" || inner[outer.size()] == '/');
}

bool covers(const std::string& pattern, const std::string& path) {
  return covers_components(text::split(pattern, '/'), text::split(path, '/'));
}

bool may_overlap(const std::string& first, const std::string& second) {
  std::vector<std::string> left = text::split(first, '/');
  std::vector<std::string> right = text::split(second, '/');
  for (std::size_t at = 0; at < std::min(left.size(), right.size()); ++at) {
    if (left[at] == "**" || right[at] == "**") return true;
    if (!components_may_match(left[at], right[at])) return false;
  }
  return true;
}

std::string fixed_directory_of(const std::string& pattern) {
  return parent_of(pattern.substr(0, pattern.find_first_of("*?[")) + "x");
}

}  // namespace troupe::workflow
