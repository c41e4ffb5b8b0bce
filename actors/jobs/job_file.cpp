#include "actors/jobs/job_file.h"

#include <fmt/core.h>

#include <cmath>
#include <cstdint>
#include <filesystem>
#include <limits>

#include "actors/jobs/job_options.h"
#include "actors/jobs/sbatch.h"
#include "actors/support/settings/section.h"
#include "core/text/strings.h"

namespace troupe::jobs {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

std::vector<std::string> read_command(const Section& all) {
  const YamlNode& command = all.node("command");
  if (command.kind == YamlNode::Kind::scalar) {
    if (has_directives(command.text))
      all.fail(
          "command must not contain #SBATCH lines; use the keys of this file, or submit the script itself",
          command);
    warn_about_slurm_use({.words = {all.file()}, .script = command.text});
    return shell_command(command.text);
  }
  std::vector<std::string> words;
  words.reserve(command.items.size());
  for (const YamlNode& word : command.items) {
    if (word.kind != YamlNode::Kind::scalar)
      all.fail("each item of command must be a single value, got a list, a mapping or nothing", word);
    words.push_back(word.text);
  }
  if (words.empty()) all.fail("command is required, as in \"command: python3 train.py\"", command);
  return words;
}

std::string beside_job_file(const fs::path& file, const std::string& path) {
  return (fs::absolute(file).parent_path() / settings::expand_home(path)).lexically_normal().string();
}

void check_job_keys(const Section& all) {
  std::vector<const char*> keys = {"command"};
  for (const JobOption& option : job_options()) keys.push_back(option.key);
  all.expect(keys);
}

// Reads a key into the member of its type.
struct KeyReader {
  const Section& all;
  const JobOption& option;
  const char* key;

  void operator()(std::string& to) const {
    to = option.choices.empty() ? all.text(key) : all.choice(key, option.choices);
  }
  void operator()(bool& to) const { to = all.boolean(key, to); }
  void operator()(double& to) const { to = read_amount(all, key); }
  void operator()(std::vector<std::string>& to) const { to = all.texts(key); }
  void operator()(std::optional<std::chrono::milliseconds>& to) const {
    to.emplace(option.needs_time_unit ? all.time_limit_ms(key) : std::llround(all.seconds(key) * 1000));
  }
  template <std::integral T>
  void operator()(T& to) const {
    to = static_cast<T>(all.integer(key, to, option.min, std::numeric_limits<T>::max()));
  }
};

// A key without a value is checked too, because it may come from an unset variable of a template.
void check_key(const Section& all, const JobOption& option, const char* key, const JobRequest& request) {
  if (option.check == nullptr || all.all().find(key) == nullptr) return;
  std::vector<std::string> values;
  if (const auto* text = std::get_if<std::string JobRequest::*>(&option.field)) {
    if (all.has(key) || option.read == nullptr) values = {request.**text};
  } else {
    values = request.*std::get<std::vector<std::string> JobRequest::*>(option.field);
  }
  for (const std::string& value : values)
    if (std::string problem = option.check(value); !problem.empty())
      all.fail(fmt::format("{}: {}", key, problem), all.node(key));
}

JobRequest read_request(const Section& all, const fs::path& path) {
  check_job_keys(all);
  JobRequest request;
  request.command = read_command(all);
  request.name = path.stem().string();
  for (const JobOption& option : job_options()) {
    const char* key = option.key;
    if (all.has(key) && option.read != nullptr)
      option.read(all, key, request);
    else if (all.has(key))
      std::visit([&](auto field) { KeyReader{all, option, key}(request.*field); }, option.field);
    check_key(all, option, key, request);
  }
  // These paths are relative to the file's directory.
  request.workdir = beside_job_file(path, request.workdir.empty() ? "." : request.workdir);
  if (all.has("pip")) request.requirements = beside_job_file(path, request.requirements);
  for (const char* key : kNumberKeys)
    if (all.has(key)) request.explicit_numbers.emplace_back(key);
  return request;
}

}  // namespace

bool is_job_file(const std::string& path) {
  std::string end = text::lowercase(fs::path(path).extension().string());
  return end == ".yaml" || end == ".yml";
}

JobRequest read_job_keys(const Section& keys, const std::string& path) { return read_request(keys, path); }

JobRequest read_job_file(const std::string& path) {
  YamlNode tree = settings::read_yaml_file(path);
  return read_request(Section(tree, path, "the file"), path);
}

}  // namespace troupe::jobs
