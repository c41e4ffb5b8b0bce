#include "runtime/agent/journal_home.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <vector>

#include "core/base/log.h"
#include "core/config/home.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

bool has_journals(const fs::path& directory) {
  std::error_code bad;
  for (fs::directory_iterator at(directory, bad), end; !bad && at != end; at.increment(bad)) {
    if (std::isdigit(static_cast<unsigned char>(at->path().filename().string()[0])) != 0) return true;
  }
  return false;
}

// Other names belong to other machines, which may share the directory.
bool is_chosen_by_head(const std::string& name) {
  return name.starts_with("node-") && text::is_digits(name.substr(5, name.find('x') - 5));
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

std::string JournalHome::choose_name(const std::string& host) {
  if (root_.empty() || (has_journals(fs::path(root_) / host) && take(host))) return host;
  std::vector<std::string> names;
  std::error_code bad;
  for (fs::directory_iterator at(root_, bad), end; !bad && at != end; at.increment(bad)) {
    std::string name = at->path().filename();
    if (is_chosen_by_head(name) && has_journals(at->path())) names.push_back(name);
  }
  std::sort(names.begin(), names.end());
  names.push_back(host);
  auto taken =
      std::find_if(names.begin(), names.end(), [this](const std::string& name) { return take(name); });
  return taken == names.end() ? "" : *taken;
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
