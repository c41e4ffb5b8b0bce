#include "actors/serve/gateway/key_ring.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <sstream>
#include <utility>

#include "core/os/files.h"
#include "troupe/http.h"
#include "troupe/text.h"

namespace troupe::serve {

std::vector<std::string> parse_keys(std::string_view text) {
  constexpr const char* kSpace = " \t\f\v";
  std::string decoded(text::without_bom(text));
  std::ranges::replace(decoded, '\r', '\n');
  std::istringstream lines(decoded);
  std::vector<std::string> keys;
  for (std::string line; std::getline(lines, line);) {
    line.erase(0, line.find_first_not_of(kSpace));
    line.erase(line.find_last_not_of(kSpace) + 1);
    if (!line.empty()) keys.push_back(line);
  }
  // A single line is a key even if it starts with #, unless it is clearly a comment.
  bool is_single = keys.size() == 1;
  std::erase_if(keys, [&](const std::string& key) { return key.starts_with(is_single ? "# " : "#"); });
  return keys;
}

KeyRing::KeyRing(const ApiKeys& keys)
    : is_required_(!keys.text.empty()), deployed_(keys), keys_(parse_keys(keys.text)) {
  reload();
}

bool KeyRing::admits(std::string_view authorization) const {
  if (!is_required_) return true;
  std::lock_guard lock(mutex_);
  bool is_known = false;
  for (const std::string& key : keys_) is_known |= has_bearer_key(authorization, key);
  return is_known;
}

void KeyRing::update(const ApiKeys& keys) {
  std::lock_guard lock(mutex_);
  bool is_restart = !std::exchange(has_update_, true);
  if (keys.text.empty() || keys == deployed_) return;
  deployed_ = keys;
  keys_ = parse_keys(keys.text);
  // A restarted gateway is constructed with its first keys. The file may be newer than this update too.
  std::optional<std::string> text = read_file(keys);
  last_read_ = is_restart ? std::nullopt : text;
  take_file(text);
}

ApiKeys KeyRing::deployed() const {
  std::lock_guard lock(mutex_);
  return deployed_;
}

// Another user could create a file at this path, for example in /tmp.
std::optional<std::string> KeyRing::read_file(const ApiKeys& keys) {
  constexpr off_t kMaxBytes = off_t{1} << 20;
  struct stat status{};
  if (::stat(keys.file.c_str(), &status) != 0 || !S_ISREG(status.st_mode) || status.st_size > kMaxBytes)
    return std::nullopt;
  if (status.st_uid != keys.owner && status.st_uid != ::geteuid() && status.st_uid != 0) return std::nullopt;
  auto text = troupe::read_file(keys.file);
  return text ? std::optional(std::move(*text)) : std::nullopt;
}

void KeyRing::reload() {
  if (!is_required_) return;
  ApiKeys keys = deployed();
  std::optional<std::string> text = read_file(keys);  // Without the lock, which every request takes.
  std::lock_guard lock(mutex_);
  if (keys == deployed_) take_file(text);
}

void KeyRing::take_file(const std::optional<std::string>& text) {
  if (!text || text == last_read_) return;
  last_read_ = text;
  if (auto valid = text::try_to_utf8(*text, deployed_.file); !valid)
    std::fprintf(stderr, "%s; the previous keys stay valid\n", valid.error().message.c_str());
  else if (std::vector<std::string> keys = parse_keys(*text); !keys.empty() && !keys[0].starts_with('#'))
    keys_ = std::move(keys);
  else if (keys != keys_)
    std::fprintf(stderr, "%s has no API key, so the previous keys stay valid\n", deployed_.file.c_str());
}

}  // namespace troupe::serve
