#include "runtime/agent/journal_home.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <filesystem>
#include <vector>

#include "core/base/log.h"
#include "core/config/home.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

constexpr const char* kHostMarker = "named-after-host";  // An empty file.

bool has_journals(const fs::path& directory) {
  std::error_code bad;
  for (fs::directory_iterator at(directory, bad), end; !bad && at != end; at.increment(bad)) {
    if (std::isdigit(static_cast<unsigned char>(at->path().filename().string()[0])) != 0) return true;
  }
  return false;
}

// Other names belong to other machines, which may share the directory. A head writes no leading zero.
bool is_chosen_by_head(const fs::path& directory) {
  std::string name = directory.filename();
  std::error_code bad;
  return name.starts_with("node-") && name[5] != '0' && text::is_digits(name.substr(5, name.find('x') - 5)) &&
         !fs::exists(directory / kHostMarker, bad);
}

}  // namespace

bool JournalHome::take(const std::string& name) {
  if (root_.empty() || name.empty() || name == "." || name == "..") return false;
  std::string directory = root_ + "/" + name;
  if (!make_private_directory(root_) || !make_private_directory(directory)) return false;
  UniqueFd lock(::open((directory + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock || ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) return false;
  lock_ = std::move(lock);
  name_ = name;
  directory_ = std::move(directory);
  return true;
}

bool JournalHome::take_for_host(const std::string& host) {
  if (!take(host)) return false;
  std::string marker = directory_ + "/" + kHostMarker;
  if (!UniqueFd(::open(marker.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)))
    log(Level::warning, system_error(errno, "cannot create " + marker).message);
  return true;
}

std::string JournalHome::choose_name(const std::string& host) {
  if (root_.empty() || (has_journals(fs::path(root_) / host) && take_for_host(host))) return host;
  std::vector<std::string> names;
  std::error_code bad;
  for (fs::directory_iterator at(root_, bad), end; !bad && at != end; at.increment(bad)) {
    if (is_chosen_by_head(at->path()) && has_journals(at->path())) names.push_back(at->path().filename());
  }
  std::sort(names.begin(), names.end());
  auto taken =
      std::find_if(names.begin(), names.end(), [this](const std::string& name) { return take(name); });
  if (taken != names.end()) return *taken;
  return take_for_host(host) ? host : "";
}

void JournalHome::release() {
  lock_.reset();
  name_.clear();
}

const std::string& JournalHome::directory_of(const std::string& name) {
  if (name == name_ && lock_) return directory_;
  if (take(name)) return directory_;
  if (!root_.empty()) {
    log(Level::warning, fmt::format("the journals of durable actors are stored in {} because another node "
                                    "uses {}/{}; they can be recovered only with the same --state",
                                    otherwise_, root_, name));
  }
  return otherwise_;
}

}  // namespace troupe
