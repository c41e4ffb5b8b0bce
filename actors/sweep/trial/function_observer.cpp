#include "actors/sweep/trial/function_observer.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "actors/support/observation/path_rules.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::sweep {
namespace {

std::int64_t modification_time_of(const struct stat& status) {
  return status.st_mtim.tv_sec * 1'000'000'000 + status.st_mtim.tv_nsec;
}

// Creates the file if necessary, and returns its modification time.
std::int64_t time_of_marker(const std::string& path) {
  ::mknod(path.c_str(), S_IFREG | S_IRUSR, 0);
  struct stat status{};
  ::stat(path.c_str(), &status);
  return modification_time_of(status);
}

}  // namespace

FunctionObserver::FunctionObserver(const Plan& plan, const std::string& directory, std::uint32_t trial)
    : plan_(plan),
      trial_(trial),
      fields_(observation_fields(plan, directory, trial)),
      scope_(fields_[observation::kProject]) {
  for (const std::string& field : fields_) field_texts_.push_back(field.c_str());
  sweep_began_ = time_of_marker(fields_[observation::kWriters] + "/began");
  std::string marker = fmt::format("{}/began-{}", fields_[observation::kWriters], trial);
  began_ = time_of_marker(marker);
  ::unlink(marker.c_str());
}

void FunctionObserver::claim(const std::string& entry, std::uint32_t writer) const {
  std::string staging = fmt::format("{}.{}", entry, trial_);
  if (::symlink(std::to_string(writer).c_str(), staging.c_str()) == 0)
    ::rename(staging.c_str(), entry.c_str());
}

void FunctionObserver::add(const std::string& given, Use use) {
  namespace fs = std::filesystem;
  struct stat file{};
  bool exists = ::stat(given.c_str(), &file) == 0;
  if (exists ? !S_ISREG(file.st_mode) : use == Use::read) return;
  if (use == Use::read && modification_time_of(file) < sweep_began_) return;
  std::error_code error;
  std::string path = fs::weakly_canonical(fs::absolute(given, error), error);
  const std::string& project = fields_[observation::kProject];
  if (error || !observation::is_covered(path.c_str(), project.c_str()) ||
      observation::may_be_shared(path.c_str(), field_texts_.data(), static_cast<int>(fields_.size())) ||
      !scope_.contains(path))
    return;
  std::string entry =
      fmt::format("{}/{}", fields_[observation::kWriters], observation::hash_of(path.c_str()));
  auto writer = observation::Writers(fs::read_symlink(entry, error).c_str()).writer;
  if (use != Use::read) {
    written_.insert(path);
    return claim(entry, use == Use::append && exists ? observation::Writers::both(writer, trial_) : trial_);
  }
  if (writer == trial_) return;
  // A native library has written a file that has changed since its entry. Its first reader counts as its
  // writer, unless another trial has used the path while this one was running.
  struct stat claimed{};
  bool is_claimed = ::lstat(entry.c_str(), &claimed) == 0;
  bool is_recent = modification_time_of(file) >= began_;
  std::string name = path.starts_with(project + "/") ? path.substr(project.size() + 1) : path;
  if (is_claimed && (!is_recent || modification_time_of(claimed) > began_ ||
                     modification_time_of(claimed) >= modification_time_of(file))) {
    bool is_own = written_.contains(path) || is_recent;
    if (!foreign_read_ || is_own || name != path)
      foreign_read_ = {name, static_cast<std::uint32_t>(writer), is_own};
  } else if (!observation::is_source_file(path)) {
    // Of two trials that read the file at the same moment, only one creates the entry, and the other sees it.
    if (is_recent && !is_claimed && ::symlink(std::to_string(trial_).c_str(), entry.c_str()) != 0 &&
        errno == EEXIST)
      return add(given, use);
    unexplained_ = name;
    if (is_recent && is_claimed) claim(entry, trial_);
  }
}

void FunctionObserver::end(Link& link) const {
  if (foreign_read_) report_foreign_read(plan_, link, trial_, *foreign_read_);
  if (unexplained_.empty()) return;
  link.notice(
      fmt::format("{}a trial has read a file whose writer cannot be observed, so it may be another trial's\n "
                  " trial {} read {}, which has changed during the sweep; {}",
                  kWarningPrefix, trial_, text::one_line(unexplained_, 1000), kSharingAdvice));
}

}  // namespace troupe::sweep
