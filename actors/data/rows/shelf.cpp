#include "actors/data/rows/shelf.h"

#define XXH_INLINE_ALL
#include <link.h>
#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <memory>
#include <set>
#include <span>

#include "troupe/errors.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMost = 32;
constexpr const char* kVersion = "troupe data 4";  // Of the cache key. The files have their own version.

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

void add_file_state(const File& file, Hash& hash) {
  hash.add(file.path).add(file.size).add(file.modified_ns).add(file.changed_ns);
}

// Returns the GNU build ID of a loaded executable or library, or an empty string.
std::string build_id_of(const dl_phdr_info& object) {
  for (const auto& segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    std::size_t alignment = std::max<std::size_t>(segment.p_align, 4);
    auto aligned = [&](std::size_t size) { return (size + alignment - 1) / alignment * alignment; };
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader reports addresses as integers.
    std::string_view notes(reinterpret_cast<const char*>(object.dlpi_addr + segment.p_vaddr),
                           segment.p_memsz);
    for (ElfW(Nhdr) note{}; notes.size() >= sizeof note;) {
      std::memcpy(&note, notes.data(), sizeof note);
      std::size_t content = aligned(sizeof note + note.n_namesz);
      if (content + note.n_descsz > notes.size()) break;
      if (note.n_type == NT_GNU_BUILD_ID && notes.substr(sizeof note).starts_with("GNU"))
        return std::string(notes.substr(content, note.n_descsz));
      notes.remove_prefix(std::min(content + aligned(note.n_descsz), notes.size()));
    }
  }
  return {};
}

std::string hash_of_content(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  Hash hash;
  std::vector<char> buffer(1 << 20);
  while (in) {
    in.read(buffer.data(), static_cast<std::streamsize>(buffer.size()));
    hash.add({buffer.data(), static_cast<std::size_t>(in.gcount())});
  }
  return hash.end();
}

// Identifies the code of the pipeline's functions: the executable and the libraries loaded at the first call.
const std::string& program() {
  static const std::string identity = [] {
    std::set<std::string> objects{hash_of_content("/proc/self/exe")};
    ::dl_iterate_phdr(
        [](dl_phdr_info* object, std::size_t, void* all) {
          // The executable and the kernel's vDSO have no path.
          if (std::strchr(object->dlpi_name, '/') == nullptr) return 0;
          std::string id = build_id_of(*object);
          static_cast<std::set<std::string>*>(all)->insert(id.empty() ? hash_of_content(object->dlpi_name)
                                                                      : id);
          return 0;
        },
        &objects);
    Hash hash;
    for (const std::string& object : objects) hash.add(object);
    return hash.end();
  }();
  return identity;
}

}  // namespace

std::string key_of(const Wanted& wanted, const std::vector<File>& files) {
  Hash hash;
  const detail::Settings& how = wanted.chain.settings;
  hash.add(kVersion).add(wanted.tokeniser.json()).add(wanted.length).add(wanted.pads).add(how.is_strict);
  hash.add(static_cast<int>(how.format)).add(static_cast<int>(how.unit)).add(how.column).add(how.encoding);
  for (const detail::Step& step : wanted.chain.steps) {
    hash.add(static_cast<int>(step.kind)).add(step.function).add(step.bands).add(step.rows).add(step.words);
    if (step.kind == detail::StepKind::function) hash.add(program()).add(step.arguments);
    if (step.kind == detail::StepKind::near) hash.add(step.equal);
  }
  hash.add(static_cast<int>(how.quoting)).add(how.aside).add(wanted.chain.value_dependencies.size());
  for (const std::string& value : wanted.chain.value_dependencies) hash.add(value);
  hash.add(files.size());
  for (const File& file : files) add_file_state(file, hash);
  for (const std::string& place : wanted.chain.file_dependencies)
    for (const File& file : find_files(place)) add_file_state(file, hash);
  return hash.end();
}

std::string key_of_incomplete(const std::string& key) { return Hash().add(key).add("incomplete").end(); }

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
      if (!is_same) blobs_.unshare("data/" + name.substr(name.size() - key.size()));
      if (old != blob) blobs_.collect({old});
    } catch (const NotFound&) {  // another program was quicker
    }
  }
}

}  // namespace troupe::data
