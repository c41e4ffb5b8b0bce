// Sweep files: the keys of Weights & Biases, and our own under `troupe`.
#include <fmt/core.h>

#include <cmath>

#include "actors/support/settings/section.h"
#include "actors/sweep/plan/plan.h"
#include "actors/sweep/plan/read_parameters.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

using settings::parse_yaml;
using text::to_utf8;

constexpr std::size_t kLongestFile = 64U << 20;

// "troupe.seed=1"
void change(YamlNode& all, const std::string& text) {
  auto equals = text.find('=');
  if (equals == text.npos || equals == 0)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("an override must have the form key=value, got \"{}\"", text)));
  std::string key = text.substr(0, equals);
  YamlNode* at = &all;
  std::size_t from = 0;
  for (std::size_t dot; (dot = key.find('.', from)) != key.npos; from = dot + 1)
    at = &at->at(key.substr(from, dot - from));
  at->at(key.substr(from)) = parse_yaml(text.substr(equals + 1), "the value of " + key);
}

YamlNode load(const PlanSource& source) {
  if (source.text.size() > kLongestFile)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("{} is too large for a sweep file (maximum: 64MiB)", source.file)));
  YamlNode all = parse_yaml(to_utf8(source.text), source.file);
  if (all.kind != YamlNode::Kind::map)
    throw_failure(Error(
        ErrorKind::invalid_argument,
        fmt::format(
            "{} is not a sweep file: expected a mapping with keys such as program, method and parameters",
            source.file)));
  for (const std::string& one : source.changes) change(all, one);
  return all;
}

Metric read_metric(const Section& from) {
  from.expect({"name", "goal", "target"});
  Metric out;
  out.name = from.text("name");
  if (out.name.empty()) from.fail("metric.name is missing");
  out.maximize = from.choice("goal", {"minimize", "maximize"}) == "maximize";
  out.target = from.number("target");
  return out;
}

Stopping read_bands(const Section& from) {
  from.expect({"type", "min_iter", "max_iter", "s", "eta", "strict"});
  (void)from.choice("type", {"hyperband"});
  Stopping out;
  out.kind = Stopping::Kind::bands;
  out.min = from.integer("min_iter", 0, 1, INT64_MAX);
  out.max = from.integer("max_iter", 0, 1, INT64_MAX);
  out.eta = static_cast<int>(from.integer("eta", 3, 2, 1000));
  out.brackets = static_cast<int>(from.integer("s", 0, 1, 100));
  out.strict = from.truth("strict", false);
  if (out.min == 0 && (out.max == 0 || out.brackets == 0))
    from.fail("early_terminate requires min_iter, or both max_iter and s");
  return out;
}

Stopping read_stopping(const Section& troupe) {
  Stopping out;
  if (!troupe.has("stopping")) return out;
  YamlNode plain = troupe.node("stopping");
  if (plain.kind == YamlNode::Kind::scalar) plain.at("type") = troupe.node("stopping");
  Section from(plain, troupe.file(), "stopping");
  std::string kind = from.choice("type", {"none", "asha", "hyperband", "median"});
  from.expect({"type", "min", "max", "eta", "promote"});
  if (kind == "asha") out.kind = Stopping::Kind::asha;
  if (kind == "hyperband") out.kind = Stopping::Kind::hyperband;
  if (kind == "median") out.kind = Stopping::Kind::median;
  out.min = from.integer("min", 1, 1, INT64_MAX);
  out.max = from.integer("max", 0, 1, INT64_MAX);
  out.eta = static_cast<int>(from.integer("eta", 3, 2, 1000));
  out.promote = from.truth("promote", false);
  if (out.max != 0 && out.max < out.min)
    from.fail(fmt::format("max must be >= min ({}), got {}", out.min, out.max), from.node("max"));
  if (out.kind == Stopping::Kind::hyperband && out.max == 0)
    from.fail("hyperband requires max, the maximum number of steps per trial");
  return out;
}

std::vector<std::string> read_command(const Section& all, const std::string& program) {
  if (all.has("command")) {
    std::vector<std::string> out;
    const YamlNode& command = all.node("command");
    if (command.kind != YamlNode::Kind::list) all.fail("command must be a list", command);
    for (const YamlNode& one : command.items) {
      if (one.kind != YamlNode::Kind::scalar) all.fail("each item of command must be a string", one);
      out.push_back(one.text);
    }
    if (out.empty()) all.fail("command is empty", all.node("command"));
    return out;
  }
  if (program.empty()) return {};
  bool is_python = program.size() > 3 && program.compare(program.size() - 3, 3, ".py") == 0;
  if (is_python) return {"${env}", "${interpreter}", "${program}", "${args}"};
  return {"${program}", "${args}"};
}

void read_own(const Section& from, Plan& to) {
  from.expect({"searcher", "stopping", "seed", "concurrency", "retries", "trial_time", "time", "cpus", "gpus",
               "memory", "node", "keep", "wandb", "functions"});
  if (from.has("searcher"))
    to.searcher = from.choice("searcher", {"random", "grid", "sobol", "tpe", "bayes", "cma-es"});
  if (from.has("stopping")) to.stopping = read_stopping(from);
  to.seed = static_cast<std::uint64_t>(from.integer("seed", 0, 0, INT64_MAX));
  to.concurrency = static_cast<int>(from.integer("concurrency", 0, 1, 100'000));
  to.retries = static_cast<int>(from.integer("retries", 0, 0, 1000));
  to.trial_time = std::chrono::seconds(static_cast<std::int64_t>(std::ceil(from.seconds("trial_time"))));
  to.time = std::chrono::seconds(static_cast<std::int64_t>(std::ceil(from.seconds("time"))));
  to.needs.cpus = from.number("cpus", 1);
  to.needs.gpus = from.number("gpus", 0);
  if (to.needs.cpus < 0) from.fail(fmt::format("cpus must be >= 0, got {}", to.needs.cpus));
  if (to.needs.gpus < 0) from.fail(fmt::format("gpus must be >= 0, got {}", to.needs.gpus));
  to.needs.memory = from.bytes("memory");
  to.needs.node = from.text("node");
  to.keep = static_cast<std::uint32_t>(from.integer("keep", 5, 0, 1'000'000));
  to.answers_wandb = from.truth("wandb", true);
  if (from.truth("functions", false)) to.command.clear();
}

}  // namespace

Plan read_plan(const PlanSource& source) {
  YamlNode file = load(source);
  Section all(file, source.file, "a sweep file");
  all.expect({"program", "method", "metric", "parameters", "command", "early_terminate", "run_cap", "name",
              "description", "project", "entity", "troupe"});
  Plan plan;
  plan.folder = source.folder;
  plan.name = all.text("name");
  plan.description = all.text("description");
  plan.program = all.text("program");
  plan.command = read_command(all, plan.program);
  for (const char* key : {"project", "entity"})
    if (all.has(key)) plan.unused.emplace_back(key);
  if (all.has("troupe")) read_own(all.section("troupe", "troupe"), plan);
  if (plan.searcher.empty()) {
    if (!all.has("method")) all.fail("method is missing; set it to grid, random or bayes");
    plan.searcher = all.choice("method", {"random", "grid", "bayes"});
  }
  plan.trials = static_cast<std::uint32_t>(all.integer("run_cap", 0, 1, 1'000'000'000));
  if (all.has("metric")) plan.metric = read_metric(all.section("metric", "metric"));
  if (!all.has("parameters")) all.fail("parameters is missing; list the hyperparameters to search");
  read_parameters(all.section("parameters", "parameters"), "", plan.space);
  if (all.has("early_terminate") && plan.stopping.kind == Stopping::Kind::none)
    plan.stopping = read_bands(all.section("early_terminate", "early_terminate"));
  bool learns = plan.searcher != "random" && plan.searcher != "grid" && plan.searcher != "sobol";
  if (plan.metric.name.empty() && (learns || plan.stopping.kind != Stopping::Kind::none))
    all.fail(fmt::format("metric is missing; {} requires a metric to compare trials",
                         learns ? plan.searcher : std::string("early stopping")));
  if (plan.searcher == "grid") {
    if (std::string endless = plan.space.become_grid(); !endless.empty())
      all.fail(fmt::format(
          "grid search requires discrete values for {}; set values, integer min and max, or q", endless));
  }
  return plan;
}

}  // namespace troupe::sweep
