#include "actors/data/rows/shelf.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <memory>

#include "troupe/errors.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMost = 32;
constexpr const char* kVersion = "troupe data 3";

class Hash {
 public:
  Hash() : state_(XXH3_createState(), XXH3_freeState) { XXH3_128bits_reset(state_.get()); }
  Hash& add(std::string_view bytes) {
    std::uint64_t size = bytes.size();
    XXH3_128bits_update(state_.get(), &size, sizeof size);
    XXH3_128bits_update(state_.get(), bytes.data(), bytes.size());
    return *this;
  }
  template <class T>
  requires std::is_arithmetic_v<T> Hash& add(T number) { return add(std::to_string(number)); }
  std::string end() const {
    auto made = XXH3_128bits_digest(state_.get());
    char text[33];
    std::snprintf(text, sizeof text, "%016llx%016llx", static_cast<unsigned long long>(made.high64),
                  static_cast<unsigned long long>(made.low64));
    return text;
  }

 private:
  std::unique_ptr<XXH3_state_t, XXH_errorcode (*)(XXH3_state_t*)> state_;
};

// The program's own functions may have changed with it.
const std::string& program() {
  static const std::string made = [] {
    std::ifstream in("/proc/self/exe", std::ios::binary);
    Hash hash;
    std::vector<char> some(1 << 20);
    while (in.read(some.data(), static_cast<std::streamsize>(some.size())), in.gcount() > 0)
      hash.add({some.data(), static_cast<std::size_t>(in.gcount())});
    return hash.end();
  }();
  return made;
}

}  // namespace

std::string key_of(const Wanted& wanted, const std::vector<File>& files) {
  Hash hash;
  const detail::Settings& how = wanted.chain.settings;
  hash.add(kVersion).add(wanted.tokeniser.json()).add(wanted.length).add(wanted.pads).add(how.is_strict);
  hash.add(static_cast<int>(how.format)).add(static_cast<int>(how.unit)).add(how.column).add(how.encoding);
  for (const detail::Step& step : wanted.chain.steps) {
    hash.add(static_cast<int>(step.kind)).add(step.function).add(step.bands).add(step.rows).add(step.words);
    if (step.kind == detail::StepKind::function) hash.add(program());
    if (step.kind == detail::StepKind::near) hash.add(step.equal);
  }
  for (const File& file : files) hash.add(file.path).add(file.size).add(file.changed);
  return hash.end();
}

std::optional<std::string> Shelf::find(const std::string& key) {
  for (auto& [name, blob] : blobs_.list("data")) {
    if (name.size() < key.size() || name.substr(name.size() - key.size()) != key || !blobs_.has(blob))
      continue;
    bind(key, blob);
    return blob;
  }
  return std::nullopt;
}

std::string Shelf::add(const std::string& key, const std::string& path) {
  std::string blob = blobs_.add_file(path);
  bind(key, blob);
  return blob;
}

void Shelf::bind(const std::string& key, const std::string& blob) {
  char time[24];
  std::snprintf(time, sizeof time, "%020lld-",
                static_cast<long long>(std::chrono::system_clock::now().time_since_epoch().count()));
  auto all = blobs_.list("data");
  blobs_.bind("data/" + (time + key), blob);
  blobs_.share("data/" + key, {blob});
  auto is_its = [&](const auto& one) { return one.first.ends_with(key); };
  std::size_t left = all.size() + 1 - static_cast<std::size_t>(std::count_if(all.begin(), all.end(), is_its));
  for (auto& [name, old] : all) {  // the oldest first
    bool is_same = name.ends_with(key);
    if (!is_same && left <= kMost) continue;
    if (!is_same) --left;
    try {
      blobs_.unbind(name);
      if (is_same) continue;
      blobs_.unshare("data/" + name.substr(name.size() - key.size()));
      blobs_.collect({old});
    } catch (const NotFound&) {  // another program was quicker
    }
  }
}

}  // namespace troupe::data
