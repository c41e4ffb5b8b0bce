#include "runtime/environment/stage_environment.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <climits>
#include <filesystem>

#include "core/os/process.h"
#include "runtime/environment/container.h"
#include "runtime/environment/description.h"
#include "runtime/environment/packages.h"
#include "runtime/environment/spare_copies.h"
#include "runtime/environment/upload.h"

namespace troupe {
namespace {

// The program chooses the texts, and the agent must not run out of memory. No process could start with that
// many more bytes of arguments and variables.
constexpr std::size_t kMaxRelocationGrowth = 8 << 20;

bool continues_file_name(char next) {
  return std::isalnum(static_cast<unsigned char>(next)) != 0 || next == '.' || next == '-' || next == '_';
}

// A path from another node may name a directory that some other user has created here.
bool is_trusted_directory(const std::string& path) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) &&
         (info.st_uid == ::geteuid() || info.st_uid == 0);
}

Result<std::string> stage_upload(const std::vector<std::string>& variables, const std::string& scratch,
                                 const std::optional<std::string>& head,
                                 const std::function<bool()>& is_canceled) {
  std::string tree = find_variable(variables, kUploadVariable).value_or("");
  if (tree.empty()) return std::string();
  std::string copy = scratch + kScratchCopy;
  std::error_code ignored;
  for (const std::string& path : {find_variable(variables, kUploadPathVariable).value_or(""), copy}) {
    if (is_trusted_directory(path)) return path;
  }
  if (take_spare_copy(scratch, tree)) return copy;
  std::filesystem::remove_all(copy + ".partial", ignored);
  auto copied = copy_upload({tree, copy + ".partial", copy, head, is_canceled});
  if (!copied)
    return Error(copied.error().kind,
                 "cannot copy the uploaded working directory: " + copied.error().message);
  record_copy(scratch, tree);
  return copy;
}

}  // namespace

bool describes_environment(const std::vector<std::string>& variables) {
  return find_variable(variables, kUploadVariable) || find_variable(variables, kRequirementsVariable) ||
         describes_container(variables);
}

Result<StagedEnvironment> stage_environment(std::vector<std::string> variables, const std::string& scratch,
                                            const std::optional<std::string>& head,
                                            const std::function<bool()>& is_canceled) {
  // The agent reports a missing runtime itself, so that the workers move to other nodes.
  SpawnOptions runtime{"true", {"true"}, variables};
  if (describes_container(variables) && enter_container(runtime, {})) {
    if (auto suitable = check_container_runtime(runtime); !suitable) return suitable.error();
  }
  // A worker's getcwd() must return the path that its variables have.
  std::error_code ignored;
  std::string canonical = std::filesystem::weakly_canonical(scratch, ignored);
  auto upload = stage_upload(variables, canonical.empty() ? scratch : canonical, head, is_canceled);
  if (!upload) return upload.error();
  StagedEnvironment staged{*upload, ""};
  if (!find_variable(variables, kRequirementsVariable)) return staged;
  variables = Relocation(variables, staged).apply(variables);
  staged.packages = find_variable(variables, kPackagesPathVariable).value_or("");
  if (is_trusted_directory(staged.packages) && has_packages(staged.packages)) return staged;
  auto packages = install_packages(std::move(variables), is_canceled);
  if (!packages)
    return Error(packages.error().kind, "cannot install the Python packages: " + packages.error().message);
  staged.packages = *packages;
  return staged;
}

Relocation::Relocation(const std::vector<std::string>& variables, const StagedEnvironment& staged) {
  auto add = [&](const char* name, const std::string& to) {
    std::string from = find_variable(variables, name).value_or("");
    bool are_paths = !from.empty() && !to.empty() && std::max(from.size(), to.size()) <= PATH_MAX;
    if (are_paths && from != to) paths_.emplace_back(std::move(from), to);
  };
  add(kPackagesPathVariable, staged.packages);
  add(kUploadPathVariable, staged.upload);
}

std::string Relocation::apply(std::string text) const {
  for (const auto& [from, to] : paths_) {
    std::string result;
    std::size_t copied = 0;
    for (std::size_t at = text.find(from);
         at != std::string::npos && result.size() < at + kMaxRelocationGrowth; at = text.find(from, copied)) {
      std::size_t end = at + from.size();
      bool is_whole = end == text.size() || !continues_file_name(text[end]);
      result.append(text, copied, at - copied).append(is_whole ? to : from);
      copied = end;
    }
    text = result.append(text, copied);
  }
  return text;
}

std::vector<std::string> Relocation::apply(std::vector<std::string> texts) const {
  std::size_t before = 0, after = 0;
  for (std::string& text : texts) {
    if (after > before + kMaxRelocationGrowth) break;
    before += text.size();
    text = apply(std::move(text));
    after += text.size();
  }
  return texts;
}

}  // namespace troupe
