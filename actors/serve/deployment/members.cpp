#include "actors/serve/deployment/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"

namespace troupe::serve {
namespace {

using nlohmann::ordered_json;

// The scheduler counts in ten-thousandths, and a share that is rounded up would not fit.
double rounded_down(double amount) { return std::floor(amount * 10'000) / 10'000; }

bool follows_triton_counts(const Deployment& group) {
  return group.revision >= 3 && group.replicas == group.derived_replicas && group.scaling.max == 0;
}

// Returns how many of a member's processes share the resources of one replica of the group.
std::uint32_t sharers_of(const MemberPlan& plan, const Deployment& group) {
  return plan.version == 0 || plan.has_own_replicas || follows_triton_counts(group) ? plan.instances : 1;
}

struct MemberDraft {
  MemberPlan plan;
  ordered_json options = ordered_json::object();
  bool shares_gpus = true;
};

void apply_member_options(const ordered_json& options, MemberPlan& plan) {
  Deployment& to = plan.deployment;
  to.cpus = options.value("cpus", to.cpus);
  to.gpus = options.value("gpus", to.gpus);
  to.memory = options.value("memory", to.memory);
  to.max_concurrency = options.value("max_concurrency", to.max_concurrency);
  to.queue = options.value("queue", to.queue);
  if (options.contains("env")) {
    for (const auto& [name, value] : options["env"].items()) to.env[name] = value;
  }
  if (options.contains("user_config")) to.env["TROUPE_MODEL_USER_CONFIG"] = options["user_config"].dump();
  if (!options.contains("autoscaling")) return;
  const ordered_json& rules = options["autoscaling"];
  plan.scaling = Scaling{rules.at("min"),    rules.at("max"), rules.at("target"),
                         rules.at("window"), rules.at("up"),  rules.at("down")};
}

// The deployment file takes precedence over the options in the model's own files.
void overlay_members(const Deployment& group, std::vector<MemberDraft>& drafts) {
  const ordered_json given = ordered_json::parse(group.members.empty() ? "{}" : group.members);
  std::vector<std::string> names;
  for (MemberDraft& draft : drafts) {
    names.push_back(draft.plan.name);
    ordered_json own = given.value(draft.plan.name, ordered_json::object());
    if (own.contains("replicas")) draft.options.erase("autoscaling");
    draft.options.update(own);
    draft.plan.has_own_replicas = draft.options.contains("replicas");
    draft.plan.instances = draft.options.value("replicas", draft.plan.instances);
  }
  for (const auto& member : given.items()) {
    if (std::ranges::count(names, member.key()) == 0)
      throw_invalid("members must name {}, got \"{}\"", fmt::format("{}", fmt::join(names, ", ")),
                    member.key());
  }
}

// The processes that name no CPUs or GPUs of their own share those of the group.
std::vector<MemberPlan> complete_members(const Deployment& group, std::vector<MemberDraft> drafts,
                                         bool has_main) {
  overlay_members(group, drafts);
  std::uint32_t on_cpus = 0;
  std::uint32_t on_gpus = 0;
  for (const MemberDraft& draft : drafts) {
    if (!draft.options.contains("cpus")) on_cpus += sharers_of(draft.plan, group);
    if (!draft.options.contains("gpus") && draft.shares_gpus) on_gpus += sharers_of(draft.plan, group);
  }
  std::vector<MemberPlan> out;
  for (MemberDraft& draft : drafts) {
    Deployment& to = draft.plan.deployment;
    to.cpus = rounded_down(group.cpus / std::max(on_cpus, 1U));
    to.gpus = draft.shares_gpus ? share_of_gpus(group.gpus, std::max(on_gpus, 1U)) : 0;
    if (group.cpus >= 1 && !draft.options.contains("cpus"))
      to.env.emplace("OMP_NUM_THREADS", std::to_string(static_cast<int>(group.cpus)));
    to.env["TROUPE_MODEL_DEPLOYMENT"] = group.name;
    to.env["TROUPE_MODEL_MEMBER"] = draft.plan.name;
    if (!out.empty() || !has_main) {
      to.name += "/" + draft.plan.name;
      to.warmup_blobs.clear();
    }
    apply_member_options(draft.options, draft.plan);
    out.push_back(std::move(draft.plan));
  }
  return out;
}

// Python models and ensembles form their batches themselves, because their requests stay separate.
void set_triton_batching(const Deployment& group, const TritonModel& model, Deployment& to) {
  const bool is_chosen = group.batch_rows > 0 && !group.has_derived_batching;
  if (model.runs_concurrently() && is_chosen)
    to.env["TROUPE_MODEL_BATCHING"] = fmt::format("{} {}", group.batch_rows, group.batch_delay_us);
  if (model.runs_concurrently() || model.batch_rows == 0)
    to.batch_rows = to.batch_delay_us = 0;
  else if (!is_chosen)
    std::tie(to.batch_rows, to.batch_delay_us) = std::pair(model.batch_rows, model.batch_delay_us);
}

}  // namespace

std::uint32_t MemberPlan::replicas_in(const Deployment& group) const {
  if (version == 0) return instances * group.replicas;
  return has_own_replicas || follows_triton_counts(group) ? instances : group.replicas;
}

Scaling MemberPlan::scaling_in(const Deployment& group) const {
  if (version > 0) return scaling.value_or(has_own_replicas ? Scaling() : group.scaling);
  Scaling multiplied = group.scaling;
  multiplied.min *= instances;
  multiplied.max *= instances;
  return scaling.value_or(multiplied);
}

std::string MemberPlan::title(std::uint32_t group_version) const {
  return fmt::format("{}{}version {}", name, name.empty() ? "" : " of ", group_version);
}

double share_of_gpus(double total, std::uint32_t sharers) {
  if (total <= 1) return rounded_down(total / sharers);
  return total >= sharers ? std::floor(total / sharers) : rounded_down(1 / std::ceil(sharers / total));
}

std::vector<MemberPlan> plan_triton_members(const Deployment& group, const TritonRepository& repository,
                                            const std::string& main) {
  if (main.empty() && !group.warmup_blobs.empty())
    throw_invalid("`warmup` needs a model that answers under the deployment's name; select one with `file`");
  // A Python model often uses a GPU although its instances are KIND_CPU.
  auto may_use_gpu = [](const TritonModel& model) { return model.steps.empty() && !model.is_only_on_cpus; };
  const bool any_may_use_gpu = std::ranges::any_of(repository.models, may_use_gpu);
  std::vector<MemberDraft> drafts;
  for (const TritonModel& model : repository.models) {
    for (std::uint32_t version : model.versions) {
      MemberDraft draft{{model.name, version, group, model.instances}};
      draft.shares_gpus = any_may_use_gpu ? may_use_gpu(model) : model.steps.empty();
      draft.plan.deployment.env["TROUPE_MODEL_VERSION"] = std::to_string(version);
      set_triton_batching(group, model, draft.plan.deployment);
      drafts.insert(model.name == main && version == model.versions.back() ? drafts.begin() : drafts.end(),
                    std::move(draft));
    }
  }
  return complete_members(group, std::move(drafts), !main.empty());
}

std::vector<MemberPlan> plan_application_members(const Deployment& group, const std::string& described) {
  std::vector<MemberDraft> drafts;
  const ordered_json members = ordered_json::parse(described);
  // Unless the deployment sets these limits, classes have the defaults of Ray Serve.
  constexpr std::uint32_t kOngoingRequests = 5;
  constexpr std::uint32_t kQueuedRequests = 1'000'000;
  Deployment usual = group;
  if (usual.max_concurrency == 0) usual.max_concurrency = kOngoingRequests;
  if (usual.queue == Deployment().queue) usual.queue = kQueuedRequests;
  for (const auto& member : members.items())
    drafts.push_back(
        {{.name = member.key(), .deployment = usual, .takes_clients = drafts.empty()}, member.value()});
  return complete_members(group, std::move(drafts), true);
}

}  // namespace troupe::serve
