// Answers questions about the file system, and remembers the answers. Use a new view after files have
// changed.
//
// All paths are normal and absolute. A path that cannot be examined counts as missing. Thread: one at a time.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::workflow {

enum class FileKind : std::uint8_t { missing, file, executable, directory, special };
inline bool is_file(FileKind kind) { return kind == FileKind::file || kind == FileKind::executable; }

// Returns whether directories are compared without the entries of this name.
bool is_ignored_name(std::string_view name);
// Returns the sorted names. Sets `error` to an errno if the directory cannot be read.
std::vector<std::string> list_directory(const std::string& path, int& error);

class FileView {
 public:
  FileKind kind_of(const std::string& path);  // It follows links.
  // Returns the path, and what becomes of it as each of its symbolic links is resolved.
  std::vector<std::string> aliases_of(const std::string& path);
  // Returns the aliases of the path and of all symbolic links below it.
  const std::vector<std::string>& reachable_from(const std::string& path);
  const std::vector<std::string>& matches_of(const std::string& pattern);  // They are sorted.

 private:
  const std::string& link_target(const std::string& path);  // It is empty unless the path is a link.

  std::unordered_map<std::string, FileKind> kinds_;
  std::unordered_map<std::string, std::string> targets_;
  std::unordered_map<std::string, std::vector<std::string>> reachable_, matches_;
};

}  // namespace troupe::workflow
