#include "actors/workflow/file_view.h"

#include <dirent.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "actors/workflow/definition.h"
#include "core/text/strings.h"

namespace troupe::workflow {

bool is_ignored_name(std::string_view name) {
  return text::is_one_of(name, {".git", "__pycache__", Workflow::kStateDirectory});
}

std::vector<std::string> list_directory(const std::string& path, int& error) {
  std::vector<std::string> names;
  DIR* directory = ::opendir(path.c_str());
  error = directory == nullptr ? errno : 0;
  if (directory == nullptr) return names;
  for (errno = 0; const dirent* entry = ::readdir(directory); errno = 0) {
    if (!text::is_one_of(entry->d_name, {".", ".."})) names.emplace_back(entry->d_name);
  }
  error = errno;
  ::closedir(directory);
  std::ranges::sort(names);
  return names;
}

FileKind FileView::kind_of(const std::string& path) {
  auto [entry, is_new] = kinds_.try_emplace(path, FileKind::missing);
  struct stat status{};
  if (!is_new || ::stat(path.c_str(), &status) != 0) return entry->second;
  if (S_ISREG(status.st_mode))
    return entry->second = (status.st_mode & S_IXUSR) != 0 ? FileKind::executable : FileKind::file;
  return entry->second = S_ISDIR(status.st_mode) ? FileKind::directory : FileKind::special;
}

const std::string& FileView::link_target(const std::string& path) {
  auto [entry, is_new] = targets_.try_emplace(path);
  if (std::error_code ignored; is_new) entry->second = std::filesystem::read_symlink(path, ignored);
  return entry->second;
}

std::vector<std::string> FileView::aliases_of(const std::string& path) {
  constexpr std::size_t kMaxLinks = 40;
  std::vector<std::string> aliases = {path};
  for (std::size_t end = 0; end < aliases.back().size() && aliases.size() <= kMaxLinks;) {
    const std::string& last = aliases.back();
    end = std::min(last.find('/', end + 1), last.size());
    std::string prefix = last.substr(0, end);
    const std::string& target = link_target(prefix);
    if (target.empty()) continue;
    aliases.push_back(join_path(parent_of(prefix), target + last.substr(end)));
    end = 0;
  }
  return aliases;
}

const std::vector<std::string>& FileView::reachable_from(const std::string& path) {
  namespace fs = std::filesystem;
  auto [entry, is_new] = reachable_.try_emplace(path);
  if (!is_new) return entry->second;
  std::set<std::string> reached;
  for (std::vector<std::string> waiting = {path}; !waiting.empty();) {
    std::vector<std::string> aliases = aliases_of(waiting.back());
    waiting.pop_back();
    bool is_visited = reached.contains(aliases.back());
    reached.insert(aliases.begin(), aliases.end());
    if (is_visited || kind_of(aliases.back()) != FileKind::directory) continue;
    std::error_code failure;
    for (fs::recursive_directory_iterator at(aliases.back(), fs::directory_options::skip_permission_denied,
                                             failure);
         !failure && at != fs::end(at); at.increment(failure)) {
      if (std::error_code ignored; is_ignored_name(name_in(at->path()))) {
        at.disable_recursion_pending();
      } else if (at->is_symlink(ignored)) {
        waiting.push_back(at->path());
      }
    }
  }
  return entry->second = {reached.begin(), reached.end()};
}

const std::vector<std::string>& FileView::matches_of(const std::string& pattern) {
  auto [entry, is_new] = matches_.try_emplace(pattern);
  if (!is_new) return entry->second;
  std::vector<std::string> found = {"/"};
  for (const std::string& component : text::split(pattern, '/')) {
    std::vector<std::string> next;
    for (std::size_t at = 0; at < found.size(); ++at) {
      const std::string directory = found[at];
      if (std::string exact = join_path(directory, component); kind_of(exact) != FileKind::missing) {
        next.push_back(exact);
        continue;
      }
      if (!has_wildcard(component)) continue;
      if (component == "**") next.push_back(directory);
      int ignored = 0;
      for (const std::string& name : list_directory(directory, ignored)) {
        std::string path = join_path(directory, name);
        if (is_ignored_name(name) || !covers(component, name)) continue;
        if (component != "**") {
          next.push_back(path);
        } else if (!name.starts_with('.') && link_target(path).empty()) {
          found.push_back(path);
        }
      }
    }
    found = std::move(next);
  }
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return entry->second = std::move(found);
}

}  // namespace troupe::workflow
