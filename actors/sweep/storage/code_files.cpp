#include "actors/sweep/storage/code_files.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "actors/support/checked.h"
#include "actors/support/observation/observation.h"
#include "actors/sweep/storage/saved_models.h"
#include "core/blobs/hash.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/programs/elf_file.h"
#include "core/text/strings.h"

namespace troupe::sweep {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kMaxSourceBytes = 1 << 20, kMaxHashedBytes = 16 << 20;
constexpr std::uint32_t kMaxCopiedVersions = 100;
constexpr const char* kOwnProgram = "the program";  // Its trials are functions.

// "hf_token.yaml" and "apikeys/" suggest secrets, but "tokenizer.py" and "keypoints/" do not.
bool suggests_secrets(const fs::path& path) {
  std::string words = text::lowercase(path.string()) + " ";
  std::ranges::replace_if(words, [](char letter) { return letter < 'a' || letter > 'z'; }, ' ');
  constexpr std::string_view kSigns[] = {"secret",  "credential", "passw", "token ",
                                         "tokens ", "key ",       "keys "};
  return std::ranges::any_of(kSigns, [&](std::string_view sign) { return words.find(sign) != words.npos; });
}

// People share a sweep's directory, so a private file is not copied.
bool is_private(const Plan& plan, const fs::path& path) {
  std::error_code error;
  fs::path resolved = fs::relative(path, plan.directory, error);  // It follows symbolic links.
  return resolved.empty() || *resolved.begin() == ".." || suggests_secrets(resolved) ||
         suggests_secrets(path.lexically_relative(plan.directory));
}

std::string digest_of_code(const std::string& path, const struct stat& status) {
  if (auto program = read_elf_file(path)) return program->build;
  if (static_cast<std::uint64_t>(status.st_size) > kMaxHashedBytes)
    return fmt::format("{} bytes, modified at {}", status.st_size, status.st_mtim.tv_sec);
  auto digest = hash_of_file(path);
  return digest ? *digest : "";
}

}  // namespace

CodeFiles::CodeFiles(const Plan& plan, const CodeHistory& history, std::string directory)
    : plan_(plan), history_(history), directory_(std::move(directory)) {
  for (const auto& known : history.digests) files_.try_emplace(known.first);
  if (plan.command.empty() && plan.program.empty()) files_.try_emplace(kOwnProgram);
  std::vector<std::string> names = plan.command;
  names.push_back(plan.program);
  for (const std::string& name : names) {
    fs::path path = (fs::path(plan.directory) / name).lexically_normal();
    std::error_code missing;
    if ((name == plan.program || observation::is_source_file(name)) && fs::is_regular_file(path, missing))
      files_.try_emplace(path.lexically_proximate(fs::path(plan.directory) / ""));
  }
}

bool CodeFiles::add(const std::vector<std::string>& names) {
  std::size_t known = files_.size();
  for (const std::string& name : names) {
    // A file outside of the project may exist only on the trial's node.
    if (files_.size() < kMaxCodeFiles && !files_.contains(name) && ::access(path_of(name).c_str(), F_OK) == 0)
      files_.try_emplace(name);
  }
  if (files_.size() > known) next_check_ = {};
  return files_.size() > known;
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
    struct stat status{};
    bool exists = ::stat(path.c_str(), &status) == 0;
    std::string stamp = fmt::format("{} {} {}.{}", status.st_ino, status.st_size, status.st_ctim.tv_sec,
                                    status.st_ctim.tv_nsec);
    if (std::exchange(file.stamp, stamp) != stamp) file.digest = exists ? digest_of_code(path, status) : "";
    auto known = history_.digests.find(name);
    if (known != history_.digests.end() && known->second == file.digest) continue;
    if (std::error_code ignored; !last_writer_of(directory_, fs::weakly_canonical(path, ignored)))
      out[name] = file.digest;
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
