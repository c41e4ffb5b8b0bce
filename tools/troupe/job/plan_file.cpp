#include "tools/troupe/job/plan_file.h"

#include <fmt/core.h>

#include <cmath>
#include <cstdint>
#include <filesystem>

#include "actors/support/settings/section.h"
#include "tools/troupe/command.h"
#include "tools/troupe/queue/queue_file.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

std::vector<std::string> read_command(const Section& all) {
  const YamlNode& command = all.node("command");
  if (command.kind == YamlNode::Kind::scalar) return {"sh", "-c", command.text};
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
      all.fail(fmt::format("env: expected a non-empty variable name without '=', got \"{}\"", name.text),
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

JobFile read(const Section& all, const fs::path& path) {
  all.expect({"command", "workdir", "upload_workdir", "env", "name", "cpus", "gpus", "memory", "nodes",
              "node", "labels", "retries", "queue", "priority", "estimate", "preemptible", "grace_period"},
             {"folder", "ship", "time", "notice"});
  JobFile out;
  jobs::JobPlan& plan = out.plan;
  plan.command = read_command(all);
  std::string workdir = all.text(all.key("workdir", "folder"), ".");
  plan.folder = (fs::absolute(path).parent_path() / workdir).lexically_normal().string();
  out.ships = all.truth(all.key("upload_workdir", "ship"), false);
  plan.environment = read_environment(all);
  plan.name = all.text("name", path.stem().string());
  plan.cpus = read_amount(all, "cpus", plan.cpus);
  plan.gpus = read_amount(all, "gpus", plan.gpus);
  plan.memory = all.bytes("memory");
  plan.nodes = static_cast<std::uint32_t>(all.integer("nodes", plan.nodes, 1, UINT32_MAX));
  plan.node = all.text("node");
  plan.labels = read_labels(all);
  plan.retries = static_cast<std::uint32_t>(all.integer("retries", plan.retries, 0, UINT32_MAX));
  plan.queue = all.text("queue");
  plan.priority = static_cast<std::int32_t>(all.integer("priority", 0, INT32_MIN, INT32_MAX));
  plan.estimate_ms = std::llround(all.seconds(all.key("estimate", "time")) * 1000);
  plan.preemptible = all.truth("preemptible", false);
  if (const char* key = all.key("grace_period", "notice"); all.has(key))
    plan.notice_ms = std::llround(all.seconds(key) * 1000);
  return out;
}

}  // namespace

bool is_job_file(const std::string& path) {
  std::string end = fs::path(path).extension().string();
  return end == ".yaml" || end == ".yml";
}

JobFile read_job(const std::string& path) {
  try {
    YamlNode tree = settings::parse_yaml(read_text(path), path);
    return read(Section(tree, path, "the file"), path);
  } catch (const Failure& failure) {
    throw Failed(failure.error());
  }
}

}  // namespace troupe::tools
