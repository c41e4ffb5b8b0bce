// Compares paths and patterns as text. A path is normal if it has no empty, "." or ".." component.
//
// Plain data and pure functions; any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::workflow {

// Returns the normal, absolute form of a path that starts at `directory`, which is normal and absolute.
std::string join_path(const std::string& directory, std::string_view path);
std::string parent_of(const std::string& path);  // Returns an empty string if there is none.
std::string name_in(const std::string& path);    // Returns the last component.
// Returns whether `inner` is `outer` or is inside it.
bool is_within(std::string_view inner, std::string_view outer);
inline bool overlap(std::string_view first, std::string_view second) {
  return is_within(first, second) || is_within(second, first);
}

inline bool has_wildcard(std::string_view text) { return text.find_first_of("*?[") != text.npos; }
// Returns whether the pattern matches the path or a directory that contains it. `**` matches any directories.
bool covers(const std::string& pattern, const std::string& path);
// Returns false only if no match of one pattern can overlap a match of the other.
bool may_overlap(const std::string& first, const std::string& second);
// Returns the directory in which the first wildcard applies, or the parent if there is none.
std::string fixed_directory_of(const std::string& pattern);

// Maps normal paths to values.
template <class Value>
class PathIndex {
 public:
  using Entries = std::map<std::string, Value>;
  using Entry = typename Entries::value_type;

  const Entries& entries() const { return entries_; }
  void set(const std::string& path, Value value) { entries_[path] = std::move(value); }
  void erase(const std::string& path) { entries_.erase(path); }

  // Returns the innermost entry that is the path or contains it, or null.
  const Entry* containing(std::string path) const {
    for (; !path.empty(); path = parent_of(path)) {
      if (auto found = entries_.find(path); found != entries_.end()) return &*found;
    }
    return nullptr;
  }
  std::vector<const Entry*> inside(const std::string& directory) const {
    std::string prefix = directory == "/" ? directory : directory + "/";
    std::vector<const Entry*> found;
    for (auto at = entries_.lower_bound(prefix); at != entries_.end() && at->first.starts_with(prefix); ++at)
      found.push_back(&*at);
    return found;
  }
  std::vector<const Entry*> overlapping(const std::string& path) const {
    std::vector<const Entry*> found = inside(path);
    if (const Entry* outer = containing(path)) found.push_back(outer);
    return found;
  }

 private:
  Entries entries_;
};

}  // namespace troupe::workflow
