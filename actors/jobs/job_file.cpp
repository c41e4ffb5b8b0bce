#include "actors/jobs/job_file.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <cmath>
#include <cstdint>
#include <filesystem>

#include "actors/support/settings/section.h"
#include "tools/troupe/command.h"
#include "actors/jobs/array_spec.h"
#include "actors/jobs/queries.h"
#include "actors/jobs/script.h"
#include "actors/jobs/slurm_hints.h"
#include "tools/config/queue_file.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

std::vector<std::string> read_command(const Section& all) {
  const YamlNode& command = all.node("command");
  if (command.kind == YamlNode::Kind::scalar) {
    std::fputs(sbatch_note(command.text, all.file()).c_str(), stderr);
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

std::vector<std::string> read_environment(const Section& all) {
  std::vector<std::string> out;
  if (!all.has("env")) return out;
  const YamlNode& env = all.node("env");
  if (env.kind != YamlNode::Kind::map)
    all.fail("env must be a mapping of names to values, as in \"env: {LR: 0.1}\"", env);
  for (const auto& [name, value] : env.pairs) {
    if (name.text.empty() || name.text.find('=') != name.text.npos)
      all.fail(fmt::format("env: expected a non-empty variable name without '=', got \"{}\"",
                           name.text.substr(0, name.text.find('=')) + (name.text.empty() ? "" : "=...")),
               name);
    if (!value.items.empty() || !value.pairs.empty())
      all.fail(fmt::format("env: {} must be a single value, got a list or mapping", name.text), value);
    out.push_back(name.text + "=" + value.text);
  }
  return out;
}

double read_amount(const Section& all, const char* key, double otherwise) {
  double amount = all.number(key, otherwise);
  if (!std::isfinite(amount) || amount < 0)
    all.fail(fmt::format("{} must be a finite number >= 0, got \"{}\"", key, all.text(key)), all.node(key));
  return amount;
}

// Accepts a single value or a list of values.
std::vector<std::string> read_values(const Section& all, const char* key) {
  const YamlNode& node = all.node(key);
  if (node.kind == YamlNode::Kind::scalar) return {node.text};
  if (node.kind == YamlNode::Kind::map)
    all.fail(fmt::format("{} must be a value or a list, got a mapping", key), node);
  std::vector<std::string> values;
  values.reserve(node.items.size());
  for (const YamlNode& item : node.items) values.push_back(item.text);
  return values;
}

std::string read_array(const Section& all) {
  if (!all.has("array")) return "";
  std::string indexes = fmt::to_string(fmt::join(read_values(all, "array"), ","));
  if (auto parsed = parse_array_spec(indexes); !parsed)
    all.fail("array: " + parsed.error().message, all.node("array"));
  return indexes;
}

std::vector<std::string> read_dependencies(const Section& all) {
  std::vector<std::string> jobs = read_values(all, "after");
  for (const std::string& job : jobs)
    if (!try_parse_job_name(job))
      all.fail(fmt::format("after: expected a job number, got \"{}\"", job), all.node("after"));
  return jobs;
}

std::vector<std::string> read_custom_resources(const Section& all) {
  std::vector<std::string> out;
  if (!all.has("resources")) return out;
  Section amounts = all.section("resources", "resources");
  for (const auto& pair : amounts.all().pairs)
    out.push_back(fmt::format("{}={}", pair.first.text, read_amount(amounts, pair.first.text.c_str(), 0)));
  return out;
}

void read_durations(const Section& all, JobPlan& plan) {
  using std::chrono::milliseconds;
  if (const char* key = all.key("estimate", "time"); all.has(key))
    plan.estimate = milliseconds(read_time_limit(all, key));
  if (all.has("time") && !all.has("time_limit"))
    fmt::print(stderr,
               "note: {}: time is an estimate and does not stop the job; to set a limit, use time_limit or "
               "--time-limit\n",
               all.file());
  if (all.has("topology_wait"))
    plan.topology_wait = milliseconds(std::llround(all.seconds("topology_wait") * 1000));
  if (all.has("time_limit")) plan.time_limit = milliseconds(read_time_limit(all, "time_limit"));
  if (const char* key = all.key("grace_period", "notice"); all.has(key))
    plan.grace_period = milliseconds(std::llround(all.seconds(key) * 1000));
}

void check_job_keys(const Section& all) {
  // Without this, a misspelling of the alias would suggest the unrelated key "hold".
  for (const auto& pair : all.all().pairs) {
    const std::string& key = pair.first.text;
    if (key != "folder" && key.starts_with('f') && !settings::suggestion(key, {"folder"}).empty())
      all.fail(fmt::format("unknown key {} in the file; did you mean workdir?", key), pair.first);
  }
  all.expect({"command",     "workdir",          "upload_workdir",  "env",          "name",     "cpus",
              "gpus",        "memory",           "resources",       "nodes",        "launch",   "node",
              "labels",      "retries",          "queue",           "priority",     "estimate", "time_limit",
              "preemptible", "grace_period",     "output",          "error",        "array",    "after",
              "hold",        "require_topology", "prefer_topology", "topology_wait"},
             {"folder", "ship", "time", "notice"});
}

JobPlan read_plan(const Section& all, const fs::path& path) {
  check_job_keys(all);
  JobPlan plan;
  plan.command = read_command(all);
  std::string workdir = all.text(all.key("workdir", "folder"), ".");
  plan.workdir = (fs::absolute(path).parent_path() / workdir).lexically_normal().string();
  plan.uploads = all.truth(all.key("upload_workdir", "ship"), false);
  plan.environment = read_environment(all);
  plan.name = all.text("name", path.stem().string());
  plan.cpus = read_amount(all, "cpus", plan.cpus);
  plan.gpus = read_amount(all, "gpus", plan.gpus);
  plan.memory = all.bytes("memory");
  if (memory_lacks_unit(plan.memory))
    all.fail(describe_missing_unit("memory", plan.memory), all.node("memory"));
  plan.resources = read_custom_resources(all);
  plan.nodes = static_cast<std::uint32_t>(all.integer("nodes", plan.nodes, 1, UINT32_MAX));
  if (all.has("launch")) plan.launch = all.choice("launch", {"node", "gpu"});
  plan.node = all.text("node");
  plan.labels = read_labels(all);
  plan.required_topology = all.text("require_topology");
  if (all.all().find("require_topology") != nullptr && plan.required_topology.empty())
    all.fail("require_topology must be a level, such as rack, got an empty value",
             all.node("require_topology"));
  plan.preferred_topology = all.text("prefer_topology");
  plan.retries = static_cast<std::uint32_t>(all.integer("retries", plan.retries, 0, UINT32_MAX));
  plan.queue = all.text("queue");
  plan.priority = static_cast<std::int32_t>(all.integer("priority", 0, INT32_MIN, INT32_MAX));
  plan.preemptible = all.truth("preemptible", false);
  read_durations(all, plan);
  plan.output = all.text("output");
  plan.error = all.text("error");
  plan.array = read_array(all);
  plan.after = read_dependencies(all);
  plan.hold = all.truth("hold", false);
  return plan;
}

}  // namespace

bool is_job_file(const std::string& path) {
  std::string end = fs::path(path).extension().string();
  return end == ".yaml" || end == ".yml";
}

JobPlan read_job_keys(const Section& keys, const std::string& path) { return read_plan(keys, path); }

JobPlan read_job_file(const std::string& path) {
  try {
    YamlNode tree = settings::parse_yaml(read_text(path), path);
    return read_plan(Section(tree, path, "the file"), path);
  } catch (const Failure& failure) {
    throw Failed(failure.error());
  }
}

}  // namespace troupe::tools
