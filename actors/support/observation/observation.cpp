#include "actors/support/observation/observation.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <filesystem>

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/text/strings.h"

extern "C" const char troupe_preload_begin[], troupe_preload_end[];

namespace troupe::observation {
namespace {

namespace fs = std::filesystem;

// The loader splits LD_PRELOAD at spaces and colons, and expands names after `$`.
bool can_load_from(const std::string& directory) {
  struct statvfs status{};
  return directory.find_first_of(" :$") == std::string::npos && ::statvfs(directory.c_str(), &status) == 0 &&
         (status.f_flag & ST_NOEXEC) == 0;
}

std::string private_temporary_directory() {
  for (const char* base : {"/tmp", "/var/tmp", "/dev/shm"}) {
    std::string path = fmt::format("{}/troupe-preload-{}", base, ::geteuid());
    (void)::mkdir(path.c_str(), S_IRWXU);
    struct stat status{};
    if (::lstat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode) && status.st_uid == ::geteuid() &&
        (status.st_mode & (S_IWGRP | S_IWOTH)) == 0 && can_load_from(path))
      return path;
  }
  return "";
}

// Returns an empty string if no directory will do.
std::string install_library(const std::string& preferred) {
  std::string directory = can_load_from(preferred) ? preferred : private_temporary_directory();
  if (directory.empty()) return "";
  std::string_view library(troupe_preload_begin, troupe_preload_end);
  static const std::size_t kDigest = std::hash<std::string_view>()(library);
  std::string path = fmt::format("{}/.troupe-preload-{:016x}.so", directory, kDigest);
  if (std::error_code missing; fs::file_size(path, missing) != library.size())
    checked(replace_file(path, library, {.mode = 0644}));
  return path;
}

const std::string& own_directory() {
  static const std::string kDirectory = fs::path(own_executable()).parent_path();
  return kDirectory;
}

bool is_below(std::string_view path, std::string_view directory) {
  return path.starts_with(directory) && (path.size() == directory.size() || path[directory.size()] == '/');
}

}  // namespace

std::vector<std::string> begin_observing(const char* variable, const std::vector<std::string>& fields,
                                         const std::string& directory, const std::string& program) {
  std::string start = fmt::format("{0}{1}{2}0 {3}{1}", kLogHeader, '\0', static_cast<char>(Event::executing),
                                  fs::path(program).filename().string());
  UniqueFd log(::open(fields.at(kLog).c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, kSharedFileMode));
  if (!log || !write_fully(log.get(), start))
    throw_failure(system_error(errno, "cannot write " + fields[kLog]));
  std::string library = install_library(directory);
  if (library.empty()) return {};
  std::vector<std::string> libraries;
  for (const std::string& other : text::split(environment_value("LD_PRELOAD"), ':')) {
    if (!other.empty() && other.find("/.troupe-preload-") == std::string::npos) libraries.push_back(other);
  }
  libraries.push_back(library);
  return {fmt::format("{}={}", variable, fmt::join(fields, std::string(1, kFieldSeparator))),
          fmt::format("LD_PRELOAD={}", fmt::join(libraries, ":")),
          // A program with default options of its own hides those of the library.
          "ASAN_OPTIONS=verify_asan_link_order=0:" + environment_value("ASAN_OPTIONS")};
}

bool Accesses::read(const std::string& log) {
  constexpr std::uint64_t kMaxPartSize = 4 << 20;
  std::error_code missing;
  std::uint64_t size = fs::file_size(log, missing);
  for (std::uint64_t& offset = offsets_[log]; !missing && offset < size;) {
    Result<std::string> part = read_file_part(log, offset, std::min(size - offset, kMaxPartSize));
    std::size_t used = part ? add(*part) : 0;
    if (used == 0) break;
    offset += used;
  }
  for (auto& [path, access] : files_) {
    if (access.updated_version && !access.is_written)
      access.is_written = version_of(path) != access.updated_version;
  }
  return !missing;
}

std::size_t Accesses::add(std::string_view entries) {
  std::size_t used = 0;
  for (std::size_t end = 0; (end = entries.find('\0', used)) != entries.npos; used = end + 1) {
    std::uint64_t number = 0;
    if (end == used) continue;
    auto [space, error] = std::from_chars(&entries[used + 1], &entries[end], number);
    if (error == std::errc() && *space == ' ')
      add_entry(Event{entries[used]}, number, {space + 1, &entries[end]});
  }
  return used;
}

void Accesses::add_entry(Event event, std::uint64_t number, const std::string& text) {
  if (event == Event::executing || event == Event::not_executed || event == Event::started) {
    unstarted_[text] += event == Event::executing ? 1 : -1;
    return;
  }
  if (!text.starts_with('/')) return;
  std::size_t end = text.find(std::string{kFieldSeparator, '/'});
  std::string name = text.substr(0, end);
  Access& named = add_access(event, number, name);
  named.is_named = true;
  if (end == std::string::npos) return;
  named.has_links = true;
  std::vector<std::string>& names = add_access(event, number, text.substr(end + 1)).names;
  if (names.empty() || names.back() != name) names.push_back(std::move(name));
}

Access& Accesses::add_access(Event event, std::uint64_t number, const std::string& path) {
  Access& access = files_[path];
  if (event == Event::read && !access.version) {
    access.version = number;
    access.is_read_first = !access.is_written;
  }
  if (event == Event::found || event == Event::missed) access.was_found = event == Event::found;
  if (event == Event::read_foreign) access.other_trial = static_cast<std::uint32_t>(number);
  if (event == Event::opened_for_update && !access.updated_version) access.updated_version = number;
  if (event == Event::read_link && !access.link_hash) access.link_hash = number;
  if (event == Event::discarded) {
    access.other_trial.reset();
    access.is_read_first = false;
  }
  access.was_missed |= event == Event::missed;
  access.is_listed |= event == Event::listed;
  access.is_created |= event == Event::created && !access.is_written;
  access.is_written |= event == Event::created || event == Event::changed || event == Event::removed;
  access.was_removed |= event == Event::removed;
  return access;
}

std::optional<std::uint64_t> version_of(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 ? std::optional<std::uint64_t>(version_of(status)) : std::nullopt;
}

// Python and ldd run the loader's own static tools to find libraries. W&B's service only writes its logs.
std::vector<std::string> Accesses::unobserved_programs() const {
  std::vector<std::string> programs;
  for (const auto& [name, count] : unstarted_) {
    bool is_harmless = name.starts_with("ldconfig") || name.starts_with("ld-linux") || name == "wandb-core";
    if (count > 0 && !is_harmless) programs.push_back(name);
  }
  return programs;
}

Scope::Scope(std::string project) : project_(std::move(project)), troupe_programs_(own_directory()) {
  std::error_code ignored;
  if (std::string home = environment_value("TROUPE_HOME"); !home.empty())
    troupe_home_ = fs::weakly_canonical(home, ignored);
  if (std::string blobs = environment_value("TROUPE_BLOBS"); !blobs.empty())
    troupe_blobs_ = fs::weakly_canonical(blobs, ignored);
}

bool Scope::contains(const std::string& path) {
  std::size_t slash = path.rfind('/');
  return !path.ends_with("/troupe") && path.find("/.troupe-", slash) == std::string::npos &&
         contains_directory(path.substr(0, slash));
}

bool Scope::contains_directory(const std::string& path) {
  if (is_below(project_, path)) return true;
  if (auto known = directories_.find(path); known != directories_.end()) return known->second;
  std::string parent = path.substr(0, path.rfind('/'));
  std::string name = path.substr(parent.size() + 1);
  bool is_outside = !is_below(path, project_);
  bool is_of_tool =
      path == troupe_home_ || path == troupe_blobs_ || (is_outside && path == troupe_programs_) ||
      text::is_one_of(name, {".git", ".cache", "node_modules"}) || name.starts_with(".troupe") ||
      (name.starts_with('.') && (is_outside || parent == environment_value("HOME")));
  auto has_entry = [&](const char* entry) { return ::access((path + entry).c_str(), F_OK) == 0; };
  return directories_[path] = !is_of_tool && contains_directory(parent) && !has_entry("/pyvenv.cfg") &&
                              !has_entry("/conda-meta");
}

bool is_source_file(std::string_view path) {
  return text::is_one_of(text::lowercase(std::string(path.substr(std::min(path.rfind('.'), path.size())))),
                         {".py", ".sh", ".bash", ".r", ".jl", ".js", ".lua", ".pl", ".rb", ".awk", ".yaml",
                          ".yml", ".toml", ".ini", ".cfg", ".gin"});
}

}  // namespace troupe::observation
