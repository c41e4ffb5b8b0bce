// Reads sweep files, which have the keys of Weights & Biases, and Troupe's own keys under `troupe`.
#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "actors/sweep/config/config.h"
#include "actors/sweep/config/read_parameters.h"
#include "actors/sweep/config/read_repeats.h"
#include "actors/sweep/config/read_schedule.h"
#include "actors/sweep/config/read_tuner.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::sweep {
namespace {

using settings::parse_yaml;
using text::to_utf8;

constexpr std::size_t kLongestFile = 64U << 20;

// Applies an override such as "troupe.seed=1".
void change(YamlNode& all, const std::string& text) {
  auto equals = text.find('=');
  if (equals == text.npos || equals == 0)
    throw_invalid("an override must have the form key=value, got \"{}\"", text);
  std::string key = text.substr(0, equals);
  YamlNode* at = &all;
  std::size_t from = 0;
  for (std::size_t dot; (dot = key.find('.', from)) != key.npos; from = dot + 1)
    at = &at->at(key.substr(from, dot - from));
  at->at(key.substr(from)) = parse_yaml(text.substr(equals + 1), "the value of " + key);
}

// Version 1 read a number with underscores as a string.
void quote_underscores(YamlNode& node) {
  node.quoted = node.quoted || node.text.find('_') != node.text.npos;
  for (YamlNode& item : node.items) quote_underscores(item);
  for (auto& pair : node.pairs) quote_underscores(pair.second);
}

YamlNode load(const PlanSource& source) {
  if (source.text.size() > kLongestFile)
    throw_invalid("{} is too large for a sweep file (maximum: 64MiB)", source.file);
  YamlNode all = parse_yaml(to_utf8(source.text, source.file), source.file);
  if (all.kind != YamlNode::Kind::map)
    throw_invalid(
        "{} is not a sweep file: expected a mapping with keys such as program, method and parameters",
        source.file);
  for (const std::string& one : source.changes) change(all, one);
  if (source.version < 2) quote_underscores(all);
  return all;
}

void ignore_keys(const Section& from, std::initializer_list<const char*> keys, Plan& to) {
  for (const char* key : keys)
    if (from.has(key))
      to.warnings.push_back(fmt::format("ignoring the key {}, which Troupe does not use", key));
}

bool sounds_like_a_score(std::string name) {
  name = text::lowercase(name);
  auto has = [&](const char* part) { return name.find(part) != name.npos; };
  const char* scores[] = {"acc", "auc", "f1", "precision", "recall", "reward", "bleu", "iou", "dice"};
  return std::any_of(std::begin(scores), std::end(scores), has) && !has("loss") && !has("err");
}

Metric read_metric(const Section& from, Plan& plan) {
  from.expect({"name", "goal", "target", "impute", "impute_while_running"});
  ignore_keys(from, {"impute_while_running"}, plan);
  Metric out;
  out.name = from.text("name");
  if (out.name.empty()) from.fail("metric.name is missing");
  out.maximize = from.choice("goal", {"minimize", "maximize"}) == "maximize";
  if (!from.has("goal") && sounds_like_a_score(out.name) && !plan.command.empty())
    plan.warnings.push_back(fmt::format(
        "{} is minimized, because it has no goal; set goal: maximize, or pass --goal maximize", out.name));
  out.target = from.number("target");
  std::string impute = from.choice("impute", {"worst", "best", "latest"});
  if (impute != "worst") out.impute = impute == "best" ? Metric::Impute::best : Metric::Impute::latest;
  return out;
}

void read_metrics(const Section& all, Plan& to) {
  if (all.has("metric")) to.metric = read_metric(all.section("metric", "metric"), to);
  if (!all.has("metrics")) return;
  const YamlNode& list = all.node("metrics");
  if (all.has("metric"))
    all.fail("metric and metrics cannot be combined; list every objective under metrics", list);
  if (list.items.empty()) all.fail("metrics must be a list, such as [{name: loss}, {name: latency}]", list);
  for (const YamlNode& item : list.items) {
    Metric metric = read_metric({item, all.file(), "an item of metrics"}, to);
    if (to.is_objective(metric.name)) all.fail(fmt::format("metrics lists {} twice", metric.name), item);
    if (metric.target && list.items.size() > 1)
      all.fail("target cannot be combined with several metrics", item);
    (to.metric.name.empty() ? to.metric : to.other_metrics.emplace_back()) = std::move(metric);
  }
}

std::string read_method(const Section& all, Plan& plan) {
  if (!all.has("method")) all.fail("method is missing; set it to grid, random or bayes");
  std::string method = all.choice("method", {"random", "grid", "bayes", "custom"});
  if (method != "custom") return method;
  if (all.node("scheduler").find("source") != nullptr)
    all.fail(
        "scheduler.source is not supported; choose a built-in algorithm with troupe.searcher, or use `troupe "
        "sweep ask` and `troupe sweep tell`",
        all.node("scheduler"));
  plan.warnings.emplace_back("method: custom uses the searcher tpe; choose another with troupe.searcher");
  return "tpe";
}

std::chrono::seconds read_seconds(const Section& from, const char* key, std::chrono::seconds otherwise = {}) {
  return from.has(key) ? std::chrono::seconds(static_cast<std::int64_t>(std::ceil(from.seconds(key))))
                       : otherwise;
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
  from.expect({"searcher",       "stopping",       "seed",     "concurrency",    "retries",
               "trial_time",     "time",           "cpus",     "gpus",           "memory",
               "node",           "nodes",          "keep",     "wandb",          "functions",
               "rank_by",        "metric_pattern", "step_key", "initial_trials", "pbt",
               "finish_timeout", "grace_period",   "repeats",  "constraints",    "shared"},
              {"tuner"});
  if (from.has("searcher"))
    to.searcher = from.choice("searcher", {"random", "grid", "sobol", "tpe", "bayes", "cma-es"});
  if (from.has("stopping")) to.stopping = read_stopping(from);
  to.seed = static_cast<std::uint64_t>(from.integer("seed", 0, 0, INT64_MAX));
  to.states_seed = from.has("seed");
  to.concurrency = static_cast<int>(from.integer("concurrency", 0, 1, 100'000));
  to.retries = static_cast<int>(from.integer("retries", 0, 0, 1000));
  to.trial_time = read_seconds(from, "trial_time");
  to.time = read_seconds(from, "time");
  to.finish_timeout = read_seconds(from, "finish_timeout", to.finish_timeout);
  to.grace_period = read_seconds(from, "grace_period", to.grace_period);
  to.metric_pattern = from.text("metric_pattern");
  to.step_key = from.text("step_key");
  to.needs.states_gpus = from.has("gpus");
  to.needs.nodes = static_cast<int>(from.integer("nodes", 1, 1, 10'000));
  to.needs.cpus = from.number("cpus", 1);
  to.needs.gpus = from.number("gpus", 0);
  if (to.needs.cpus < 0) from.fail(fmt::format("cpus must be >= 0, got {}", to.needs.cpus));
  if (to.needs.gpus < 0) from.fail(fmt::format("gpus must be >= 0, got {}", to.needs.gpus));
  to.needs.memory = from.bytes("memory");
  to.needs.node = from.text("node");
  to.keep = static_cast<std::uint32_t>(from.integer("keep", 5, 0, 1'000'000));
  to.shared = from.paths("shared");
  if (to.shared.size() > 100)
    from.fail(fmt::format("shared must have at most 100 paths, got {}", to.shared.size()));
  to.answers_wandb = from.boolean("wandb", true);
  if (from.boolean("functions", false)) to.command.clear();
  if (to.needs.nodes > 1 && (to.command.empty() || !to.needs.node.empty()))
    from.fail(fmt::format("nodes must be 1 if node or functions is set, got {}", to.needs.nodes),
              from.node("nodes"));
}

// Reads the keys that refer to the parameters or the metrics.
void read_search_options(const Section& troupe, Plan& to) {
  if (troupe.has("constraints")) check_constraints(troupe, to.space);
  if (troupe.has("initial_trials")) read_initial_trials(troupe, to);
  if (troupe.has("pbt")) {
    to.pbt = read_pbt(troupe.section("pbt", "pbt"), to);
    if (to.stopping.kind != Stopping::Kind::none || to.searcher == "grid")
      troupe.fail("pbt cannot be combined with early stopping or grid search", troupe.node("pbt"));
    if (to.trials != 0 && to.trials != to.pbt->population_size)
      to.warnings.emplace_back("ignoring run_cap, because pbt.population_size sets the number of trials");
    to.trials = 0;
    to.ranks_by_last = true;
  }
  if (troupe.has("tuner")) read_tuner(troupe.section("tuner", "tuner"), to);
  if (!troupe.has("rank_by")) return;
  bool averages = troupe.node("rank_by").kind == YamlNode::Kind::map;
  to.ranks_by_last = averages || troupe.choice("rank_by", {"best", "last"}) == "last";
  if (averages) {
    Section mean = troupe.section("rank_by", "rank_by");
    mean.expect({"mean_of_last"});
    to.averaged_reports = static_cast<std::size_t>(mean.integer("mean_of_last", 1, 1, 1000));
  }
  if (!to.ranks_by_last && !to.other_metrics.empty())
    troupe.fail("rank_by must be last in a sweep with several metrics, got best", troupe.node("rank_by"));
}

void check_metrics(const Section& all, const Plan& plan) {
  bool learns = plan.searcher != "random" && plan.searcher != "grid" && plan.searcher != "sobol";
  bool schedules = plan.pbt || plan.stopping.kind != Stopping::Kind::none;
  std::string schedule = plan.pbt ? "pbt" : "early stopping";
  if (plan.metric.name.empty() && (learns || schedules))
    all.fail(fmt::format("metric is missing; {} requires a metric to compare trials",
                         learns ? plan.searcher : schedule));
  if (plan.metric.name.empty() && !plan.metric_pattern.empty())
    all.fail("metric is missing; metric_pattern requires the name of the metric that it finds");
  if (!plan.other_metrics.empty() && schedules)
    all.fail(fmt::format("{} requires a single metric, got {}", schedule, plan.other_metrics.size() + 1),
             all.node("metrics"));
}

void warn_of_searcher(Plan& plan) {
  if (plan.searcher == "cma-es" && !plan.other_metrics.empty())
    plan.warnings.emplace_back(
        "cma-es converges to one point, so with several metrics it can do worse than random search; use "
        "bayes or tpe");
  for (std::size_t i = 0; i < plan.space.size(); ++i) {
    if (plan.searcher == "grid" && !plan.space.distribution(i).probabilities.empty())
      plan.warnings.push_back(fmt::format("ignoring the probabilities of {}, because a grid has every value",
                                          plan.space.name(i)));
  }
}

}  // namespace

Plan read_plan(const PlanSource& source) {
  YamlNode file = load(source);
  Section all(file, source.file, "a sweep file");
  all.expect({"program", "method", "metric", "metrics", "parameters", "command", "early_terminate", "run_cap",
              "name", "description", "project", "entity", "troupe"},
             {"apiVersion", "kind", "controller", "job", "image_uri", "scheduler"});
  Plan plan;
  plan.version = source.version;
  plan.directory = source.directory;
  plan.file_name = source.file.substr(source.file.rfind('/') + 1);
  plan.name = all.text("name");
  plan.description = all.text("description");
  plan.program = all.text("program");
  plan.command = read_command(all, plan.program);
  ignore_keys(all, {"project", "entity", "controller", "job", "image_uri", "scheduler"}, plan);
  if (all.has("troupe")) read_own(all.section("troupe", "troupe"), plan);
  if (plan.searcher.empty()) plan.searcher = read_method(all, plan);
  plan.trials = static_cast<std::uint32_t>(all.integer("run_cap", 0, 1, 1'000'000'000));
  read_metrics(all, plan);
  plan.ranks_by_last = !plan.other_metrics.empty();
  if (!all.has("parameters")) all.fail("parameters is missing; list the hyperparameters to search");
  read_parameters(all.section("parameters", "parameters"), plan);
  if (all.has("troupe")) read_constraints(all.section("troupe", "troupe"), plan.space);
  if (all.has("early_terminate") && plan.stopping.kind == Stopping::Kind::none)
    plan.stopping = read_bands(all.section("early_terminate", "early_terminate"), plan.version);
  if (plan.searcher == "grid") {
    if (std::string endless = plan.space.become_grid(); !endless.empty())
      all.fail(fmt::format(
          "grid search requires discrete values for {}; set values, integer min and max, or q", endless));
  }
  if (all.has("troupe")) read_search_options(all.section("troupe", "troupe"), plan);
  check_metrics(all, plan);
  warn_of_searcher(plan);
  if (all.has("troupe")) read_repeats(all.section("troupe", "troupe"), plan);
  return plan;
}

}  // namespace troupe::sweep
