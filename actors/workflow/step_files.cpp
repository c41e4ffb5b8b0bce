#include "actors/workflow/step_files.h"

#define XXH_INLINE_ALL
#include <fmt/core.h>
#include <xxhash.h>

#include <algorithm>
#include <fstream>

#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "core/os/files.h"

namespace troupe::workflow {
namespace {

namespace fs = std::filesystem;

std::string in_hexadecimal(XXH128_hash_t hash) {
  return fmt::format("{:016x}{:016x}", hash.high64, hash.low64);
}

std::string digest_of_file(const fs::path& path) {
  XXH3_state_t state{};
  XXH3_128bits_reset(&state);
  std::ifstream in(path, std::ios::binary);
  std::string block(1 << 16, 0);
  while (in.read(block.data(), static_cast<std::streamsize>(block.size())) || in.gcount() > 0)
    XXH3_128bits_update(&state, block.data(), static_cast<std::size_t>(in.gcount()));
  if (!in.is_open() || in.bad()) throw_failure(system_error(errno, "cannot read " + path.string()));
  return in_hexadecimal(XXH3_128bits_digest(&state));
}

// Follows symbolic links. The system ends a cycle of links with an error.
std::string digest_of_path(const fs::path& path) {
  if (fs::is_regular_file(path)) return digest_of_file(path);
  if (!fs::is_directory(path)) return "special";
  std::string listing;
  for (const fs::path& entry : std::set<fs::path>(fs::directory_iterator(path), {})) {
    std::string name = entry.filename();
    if (name != ".git" && name != "__pycache__" && name != Workflow::kStateDirectory)
      listing += fmt::format("{}/{}\n", name, digest_of_path(entry));
  }
  return "directory " + digest_of_text(listing);
}

// Unlike settings::to_value, this keeps "1.0" and "1" apart, as the command does.
std::string text_of(const settings::YamlNode& node) {
  std::string text = text::quote_json(node.text);
  for (const settings::YamlNode& item : node.items) text += text_of(item);
  std::map<std::string, std::string> pairs;
  for (const auto& [key, value] : node.pairs) pairs[text_of(key)] = text_of(value);
  for (const auto& [key, value] : pairs) text.append(key).append(value);
  return text;
}

bool is_present(const fs::path& path) { return fs::exists(fs::symlink_status(path)); }

}  // namespace

std::string digest_of_text(const std::string& text) {
  return in_hexadecimal(XXH3_128bits(text.data(), text.size()));
}

Fingerprint fingerprint_of(const Workflow& workflow, const Step& step) {
  Fingerprint fingerprint;
  for (const char* key : {"command", "env", "nodes", "launch"}) {
    if (const settings::YamlNode* value = step.job.find(key))
      fingerprint[fmt::format("its {}", key)] = digest_of_text(text_of(*value));
  }
  for (const std::string& output : step.outputs) fingerprint["the output " + output] = "";
  for (const std::string& input : step.inputs) {
    if (!fs::exists(workflow.path_of(input)))
      throw_failure(Error(ErrorKind::not_found, fmt::format("the input {} does not exist", input)));
    fingerprint["the input " + input] = digest_of_path(workflow.path_of(input));
  }
  for (const std::string& script : step.scripts) {
    if (std::error_code ignored; fs::is_regular_file(workflow.path_of(script), ignored))
      fingerprint["the input " + script] = digest_of_file(workflow.path_of(script));
  }
  return fingerprint;
}

std::string read_gate_file(const Workflow& workflow, const Gate& gate) {
  constexpr std::uintmax_t kMaxSize = 16 << 20;
  fs::path path = workflow.path_of(gate.file);
  if (!fs::is_regular_file(path) || fs::file_size(path) > kMaxSize)
    throw_failure(Error(ErrorKind::invalid_argument, gate.file + " must be a file of at most 16MiB"));
  return checked(read_file(path));
}

std::string find_missing_output(const Workflow& workflow, const std::vector<std::string>& outputs) {
  auto missing = std::ranges::find_if(outputs, [&](const std::string& output) {
    std::error_code ignored;
    return !fs::exists(workflow.path_of(output), ignored);
  });
  return missing == outputs.end() ? "" : *missing;
}

void check_outputs_are_owned(const Workflow& workflow, const Step& step, const std::set<std::string>& owns) {
  for (const std::string& output : step.outputs) {
    auto contains_output = [&](const std::string& owned) { return (output + "/").starts_with(owned + "/"); };
    fs::path path = workflow.path_of(output);
    if (!is_present(path) || std::ranges::any_of(owns, contains_output) ||
        (fs::is_directory(path) && fs::is_empty(path)))
      continue;
    throw_failure(Error(
        ErrorKind::already_exists,
        fmt::format(
            "the output {} exists, but this workflow has not created it; remove it or choose another path",
            output)));
  }
}

void clear_outputs(const Workflow& workflow, const Step& step, bool is_retry) {
  for (std::size_t index = 0; index < step.outputs.size(); ++index) {
    fs::path path = workflow.path_of(step.outputs[index]);
    fs::create_directories(path.parent_path());
    if (!is_present(path) || (fs::is_directory(path) && (is_retry || fs::is_empty(path)))) continue;
    if (is_retry) {
      fs::remove(path);
      continue;
    }
    fs::path previous = workflow.state_directory() / "previous" / step.name / std::to_string(index);
    fs::remove_all(previous);
    fs::create_directories(previous);
    std::error_code failure;
    fs::rename(path, previous / path.filename(), failure);
    if (failure && failure != std::errc::cross_device_link)
      throw fs::filesystem_error("cannot move", path, failure);
    if (failure) fs::remove_all(path);
  }
}

}  // namespace troupe::workflow
