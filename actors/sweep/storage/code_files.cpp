#include "actors/sweep/storage/code_files.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <vector>

#include "actors/support/checked.h"
#include "actors/sweep/storage/directory.h"
#include "core/blobs/hash.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/programs/elf_file.h"
#include "core/text/strings.h"

namespace troupe::sweep {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kMaxSourceBytes = 1 << 20, kMaxHashedBytes = 16 << 20;
constexpr std::size_t kMaxListedEntries = 20'000, kMaxEntriesOfDirectory = 2000, kMaxCodeFiles = 1000;
constexpr std::uint32_t kMaxCopiedVersions = 100;
constexpr const char* kOwnProgram = "the program";  // Its trials are functions.

// JSON is missing, because programs write it more often than they read it.
bool is_source_file(const fs::path& path) {
  return text::is_one_of(text::lowercase(path.extension().string()),
                         {".py", ".sh", ".bash", ".r", ".jl", ".js", ".lua", ".pl", ".rb", ".awk", ".yaml",
                          ".yml", ".toml", ".ini", ".cfg", ".gin"});
}

// "hf_token.yaml" and "apikeys/" suggest secrets, but "tokenizer.py" and "keypoints/" do not.
bool suggests_secrets(const fs::path& path) {
  std::string words = text::lowercase(path.string()) + " ";
  std::ranges::replace_if(
      words, [](char letter) { return letter < 'a' || letter > 'z'; }, ' ');
  constexpr std::string_view kSigns[] = {"secret",  "credential", "passw", "token ",
                                         "tokens ", "key ",       "keys "};
  return std::ranges::any_of(kSigns, [&](std::string_view sign) { return words.find(sign) != words.npos; });
}

// People share a sweep's directory, so a private file is not copied, and a private directory is not searched.
bool is_private(const Plan& plan, const fs::path& path) {
  std::error_code error;
  fs::path resolved = fs::relative(path, plan.directory, error);  // It follows symbolic links.
  return resolved.empty() || *resolved.begin() == ".." || suggests_secrets(resolved) ||
         suggests_secrets(path.lexically_relative(plan.directory));
}

// Follows names from the command to files, and from their text to further files and directories.
class CodeSearch {
 public:
  explicit CodeSearch(const Plan& plan) : plan_(plan) {
    add_words("src __init__ __main__");
    list(plan.directory);
    add_named(plan.program);
    for (const std::string& item : plan.command)
      for (const std::string& word : text::split(item, ' ')) add_named(word.substr(word.find('=') + 1));
    for (std::size_t i = 0; i < plan.space.size(); ++i) {
      add_words(plan.space.name(i));
      for (const Value& value : plan.space.distribution(i).values)
        if (const auto* word = std::get_if<std::string>(&value)) add_words(*word);
    }
    while (follow_names()) continue;
  }

  const std::set<std::string>& found() const { return found_; }

 private:
  void add_words(std::string_view text) {
    for (std::string_view joiners : {"_", "_-"}) {
      std::string word;
      for (char letter : std::string(text) + " ") {
        if (std::isalnum(static_cast<unsigned char>(letter)) != 0 || joiners.find(letter) != joiners.npos) {
          word += letter;
        } else if (!word.empty()) {
          words_.insert(std::exchange(word, {}));
        }
      }
    }
  }

  // A command also names data and outputs, which are not code.
  void add_named(const std::string& name) {
    if (name.empty() || name.starts_with("${")) return;
    if (!name.starts_with('/')) add_words(name);
    fs::path path = fs::path(plan_.directory) / name;
    std::error_code error;
    if (!fs::is_regular_file(path, error)) return;
    if (name != plan_.program && !is_source_file(path) && path.extension() != ".json" &&
        ::access(path.c_str(), X_OK) != 0)
      return;
    if (add_file(path) && !is_private(plan_, path)) list(path.parent_path());
  }

  // Returns whether the file is text.
  bool add_file(const fs::path& path) {
    std::string name = path.lexically_normal().lexically_proximate(fs::path(plan_.directory) / "").string();
    if (found_.size() >= kMaxCodeFiles || !found_.insert(name).second) return false;
    auto content = read_file(path.string(), kMaxSourceBytes);
    if (!content || content->find('\0') != std::string::npos) return false;
    add_words(*content);
    return true;
  }

  void list(const fs::path& directory) {
    std::error_code error;
    if (is_private(plan_, directory) || !listed_.insert(fs::canonical(directory, error)).second) return;
    std::size_t count = 0;
    for (fs::directory_iterator entry(directory, error); !error && entry != fs::end(entry);
         entry.increment(error)) {
      if (++count > kMaxEntriesOfDirectory || ++entries_ > kMaxListedEntries) return;
      candidates_.push_back(entry->path());
    }
  }

  // Returns whether it used a candidate.
  bool follow_names() {
    bool has_used = false;
    for (fs::path& path : std::exchange(candidates_, {})) {
      std::string name = path.filename().string();
      if (!words_.contains(name.substr(0, name.find('.')))) {
        candidates_.push_back(std::move(path));
        continue;
      }
      has_used = true;
      std::error_code error;
      if (fs::is_regular_file(path, error)) {
        if (is_source_file(path) && name != plan_.file_name) add_file(path);
      } else if (!fs::exists(journal_of(path), error) && !fs::exists(path / "pyvenv.cfg", error)) {
        list(path);
      }
    }
    return has_used;
  }

  const Plan& plan_;
  std::set<std::string> words_, found_;
  std::set<fs::path> listed_;
  std::vector<fs::path> candidates_;  // The entries of the listed directories that no word has named yet.
  std::size_t entries_ = 0;
};

std::string digest_of_code(const std::string& path, const struct stat& status) {
  if (auto program = read_elf_file(path)) return program->build;
  if (static_cast<std::uint64_t>(status.st_size) > kMaxHashedBytes)
    return fmt::format("{} bytes, modified at {}", status.st_size, status.st_mtim.tv_sec);
  auto digest = hash_of_file(path);
  return digest ? *digest : "";
}

}  // namespace

CodeFiles::CodeFiles(const Plan& plan, const CodeHistory& history) : plan_(plan), history_(history) {
  for (const auto& known : history.digests) files_.try_emplace(known.first);
  if (plan.command.empty() && plan.program.empty()) {
    files_.try_emplace(kOwnProgram);
    return;
  }
  CodeSearch search(plan);
  for (const std::string& name : search.found()) files_.try_emplace(name);
}

std::string CodeFiles::path_of(const std::string& name) const {
  return name == kOwnProgram ? own_executable() : (fs::path(plan_.directory) / name).string();
}

FileDigests CodeFiles::differences() {
  auto begun = std::chrono::steady_clock::now();
  if (begun < next_check_) return {};
  FileDigests out;
  for (auto& [name, file] : files_) {
    std::string path = path_of(name);
    struct stat status {};
    bool exists = ::stat(path.c_str(), &status) == 0;
    std::string stamp = fmt::format("{} {} {}.{}", status.st_ino, status.st_size, status.st_ctim.tv_sec,
                                    status.st_ctim.tv_nsec);
    if (std::exchange(file.stamp, stamp) != stamp) file.digest = exists ? digest_of_code(path, status) : "";
    auto known = history_.digests.find(name);
    if (known == history_.digests.end() || known->second != file.digest) out[name] = file.digest;
  }
  // Only a check that finds nothing shows the usual cost.
  auto now = std::chrono::steady_clock::now();
  if (out.empty())
    next_check_ = now + std::min<std::chrono::nanoseconds>(20 * (now - begun), std::chrono::seconds(1));
  return out;
}

void CodeFiles::keep_copies(const FileDigests& files, const std::string& directory) const {
  if (history_.version > kMaxCopiedVersions) return;
  for (const auto& file : files) {
    if (is_private(plan_, path_of(file.first))) continue;
    auto content = read_file(path_of(file.first), kMaxSourceBytes);
    if (!content || content->find('\0') != std::string::npos) continue;
    fs::path target = fs::path(directory) / "code";
    (void)::mkdir(target.c_str(), S_IRWXU);  // create_directories() reports a failure.
    target /= std::to_string(history_.version);
    for (const fs::path& part : fs::path(file.first).relative_path())
      target /= part == ".." ? "parent" : part;
    fs::create_directories(target.parent_path());
    // A settings file with secrets stays as private as it is.
    auto mode = static_cast<mode_t>(fs::status(path_of(file.first)).permissions() & fs::perms::all);
    checked(replace_file(target.string(), *content, {.mode = mode, .syncs = false}));
  }
}

}  // namespace troupe::sweep
