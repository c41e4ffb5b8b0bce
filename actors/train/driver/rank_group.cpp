// Starts the ranks and forms their groups.
#include "actors/train/driver/rank_group.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include "actors/support/checked.h"
#include "actors/train/policy/gang_options.h"
#include "actors/train/report/announce.h"
#include "troupe/detail/dependency.h"
#include "troupe/nodes.h"
#include "troupe/runtime.h"

namespace troupe::train {
namespace {

using namespace std::chrono_literals;

constexpr auto kTimeout = 1s;    // The wait for elastic ranks.
constexpr auto kQuietWait = 5s;  // A longer wait is announced.
constexpr auto kGpuJoinTimeout = 5min;
constexpr int kRetries = 3;  // For a call whose rank has died.

ActorOptions with_rank_resources(ActorOptions options, const Settings& settings) {
  if (settings.cpus > 0) options.cpus(settings.cpus);
  if (settings.gpus > 0) options.gpus(settings.gpus);
  return options.max_restarts(-1);
}

// The ranks would otherwise wait for a second set of resources, while the job holds the first.
void check_job_has_topology(const std::string& level) {
  const char* bundles = std::getenv("TROUPE_GANG_PLACES");
  const char* job_level = std::getenv("TROUPE_GANG_TOPOLOGY");
  if (level.empty() || bundles == nullptr || std::strtoul(bundles, nullptr, 10) < 2 ||
      (job_level != nullptr && level == job_level))
    return;
  throw_invalid(
      "training requires the topology level {0}, but its job "
      "does not; submit the job with --require-topology {0}",
      level);
}

bool fits_on_other_node(const std::string& node, const Bundle& bundle) {
  return std::ranges::any_of(schedulable_nodes(), [&](const NodeDescription& other) {
    return other.name != node && other.free.covers(bundle.resources());
  });
}

}  // namespace

RankGroup::RankGroup(const detail::Recipe& recipe, const Settings& settings)
    : recipe_(recipe), settings_(settings) {
  check_job_has_topology(settings.topology.required);
  auto count = static_cast<int>(settings.ranks);
  // The ranks of a tensor-parallel group share a bundle, and so a node.
  auto per_bundle = static_cast<int>(settings.parallel.tensor);
  // A gang may have to wait beside a job's reservation, so the ranks use no gang if possible.
  if (!has_reserved_bundles() || settings.parallel.divides_model() || !settings.topology.required.empty()) {
    Bundle bundle;
    bundle.cpus(settings.cpus * per_bundle).gpus(settings.gpus * per_bundle);
    gang_ = PlacementGroup(count / per_bundle, bundle, gang_options_of(settings));
  }
  auto seat = [&](int i) {
    return with_rank_resources(gang_.size() > 0 ? gang_.bundle(i / per_bundle) : ActorOptions(), settings);
  };
  for (int i = 0; i < count; ++i)
    required_.push_back(spawn<Rank>(seat(i), recipe, settings, static_cast<std::uint32_t>(i)));
  wait_for_resources();
  for (std::uint32_t i = settings.ranks; i < settings.most_ranks; ++i) {
    Extra& extra = extras_.emplace_back();
    extra.gang = PlacementGroup(1, Bundle().cpus(settings.cpus).gpus(settings.gpus), elastic_gang_options());
    extra.rank = spawn<Rank>(with_rank_resources(extra.gang.bundle(0), settings), recipe, settings, i);
    prepare(extra);
  }
}

// Returns false if the ranks have their resources.
bool RankGroup::announce_wait() const {
  if (gang_.size() == 0) return false;
  std::string problem;
  auto asked = gang_.waiting();
  std::string why = result_of(asked, problem).value_or("");
  if (!why.empty()) announce("training is waiting for resources: " + why);
  return !why.empty();
}

// Throws Infeasible if the cluster could never hold the ranks.
void RankGroup::wait_for_resources() const {
  if (gang_.size() == 0) return;
  auto placed = gang_.placed();
  auto dependency = troupe::detail::depend_on_any({Ref<CallState>::share(placed.state().get())});
  if (!placed.wait_for(kQuietWait)) announce_wait();
  placed.get();
}

RankGroup::~RankGroup() {
  for (auto& rank : required_) (void)rank.kill();
  for (auto& extra : extras_) (void)extra.rank.kill();
}

void RankGroup::prepare(Extra& extra) {
  extra.has_joined = false;
  extra.prepared = extra.rank.with(CallOptions().retries(kRetries)).call<&Rank::prepare>();
}

// The elastic ranks of the last group are prepared again, because one of them may be the lost rank. They
// share one timeout.
void RankGroup::add_extras() {
  for (Extra& extra : extras_)
    if (extra.has_joined) prepare(extra);
  auto end = std::chrono::steady_clock::now() + kTimeout;
  for (Extra& extra : extras_) {
    if (!extra.prepared.wait_for(
            std::max<std::chrono::nanoseconds>(end - std::chrono::steady_clock::now(), 0ns)))
      continue;
    std::string problem;
    std::optional<Prepared> prepared = result_of(extra.prepared, problem);
    extra.has_joined = prepared.has_value();
    if (prepared)
      add_rank(extra.rank, *prepared);
    else
      prepare(extra);
  }
}

bool RankGroup::has_more() {
  return std::any_of(extras_.begin(), extras_.end(),
                     [](const Extra& extra) { return !extra.has_joined && extra.prepared.ready(); });
}

// The original bundle stays reserved, because a gang keeps all of its bundles.
bool RankGroup::prepare_replacement(std::size_t rank) {
  constexpr auto kSpareRetryDelay = 10s;
  bool can_move = rank < required_.size() && !replacements_.contains(rank) &&
                  settings_.topology.required.empty() && !has_reserved_bundles();
  if (!can_move || (spare_ && spare_->index != rank)) spare_.reset();
  auto now = std::chrono::steady_clock::now();
  if (!can_move || (!spare_ && now < next_spare_request_)) return false;
  if (!spare_) {
    next_spare_request_ = now + kSpareRetryDelay;
    Bundle bundle = Bundle().cpus(settings_.cpus).gpus(settings_.gpus);
    PlacementGroup gang;
    try {
      // A gang that must wait could preempt other work, or launch a node.
      if (!fits_on_other_node(views_[rank].node, bundle)) return false;
      gang = PlacementGroup(
          1, bundle, PlacementGroupOptions().priority(kElasticPriority).exclude_node(views_[rank].node));
      if (!gang.placed().wait_for(kTimeout)) return false;
    } catch (const Failure&) {
      return false;
    }
    // After any failure, the rank returns to its original bundle, which is still reserved.
    auto actor = spawn<Rank>(with_rank_resources(gang.bundle(0), settings_).max_restarts(0), recipe_,
                             settings_, static_cast<std::uint32_t>(rank));
    spare_ = Spare{rank, gang, actor, actor.call<&Rank::prepare>()};
  }
  if (!spare_->prepared.ready()) return false;
  try {
    spare_->prepared.get();
  } catch (const Failure& failure) {
    warn_once(fmt::format("the replacement of rank {} failed to start: {}", rank, failure.what()));
    spare_.reset();
    return false;
  }
  return true;
}

void RankGroup::replace_straggler(bool is_saved) {
  Spare spare = std::move(spare_).value();
  spare_.reset();
  bool is_replicated = settings_.zero_stage == 0 && settings_.averaging != Averaging::parameter_server;
  if (!is_saved && !is_replicated) {
    std::string problem;
    copy_ = DriverCopy::take(ranks_, tensors_, source_rule_, DriverCopy::Contents::resumable_state, problem);
    if (!copy_) return;
  }
  announce(fmt::format("training is replacing {}, which stays slow", describe_rank(spare.index)));
  (void)required_[spare.index].kill();
  required_[spare.index] = spare.rank;
  replacements_[spare.index] = spare.gang;
}

// The required ranks may be waiting for the resources of the elastic ranks, which alone have the last steps.
void RankGroup::relieve_extras() {
  if (ranks_.size() <= required_.size() || std::exchange(has_relieved_, true)) return;
  auto others = std::span(ranks_).subspan(required_.size());
  std::string problem;
  if (!copy_)
    copy_ = DriverCopy::take(others, tensors_, source_rule_, DriverCopy::Contents::resumable_state, problem);
  if (!copy_) return;
  for (auto& rank : others) rank.tell<&Rank::release>();
}

void RankGroup::release(bool is_saved) {
  std::string problem;
  if (!is_saved && !copy_)
    copy_ = DriverCopy::take(ranks_, tensors_, source_rule_, DriverCopy::Contents::resumable_state, problem);
  for (auto& rank : ranks_) rank.tell<&Rank::release>();
}

void RankGroup::add_rank(const Handle<Rank>& rank, const Prepared& prepared) {
  if (samples_ != 0 && prepared.samples != samples_ && !ranks_.empty())
    throw_invalid("Model::samples() must be the same on all ranks, got {} on {} and {} on {}", samples_,
                  views_[0].node, prepared.samples, prepared.view.node);
  if (settings_.drop_last && prepared.samples < settings_.batch)
    throw_invalid("with drop_last(), batch_size() must be at most the number of samples ({}), got {}",
                  prepared.samples, settings_.batch);
  ranks_.push_back(rank);
  views_.push_back(prepared.view);
  gpus_.push_back(prepared.gpus);
  samples_ = prepared.samples;
  is_on_gpu_ = prepared.is_on_gpu;
  job_id_ = prepared.job_id;
  for (const std::string& warning : prepared.warnings) warn_once(warning);
}

void RankGroup::add_required(std::string& problem) {
  std::vector<Future<Prepared>> calls;
  calls.reserve(required_.size());
  for (auto& rank : required_)
    calls.push_back(rank.with(CallOptions().retries(kRetries)).call<&Rank::prepare>());
  std::vector<Prepared> all;
  bool has_announced = false;
  for (auto& call : calls) {
    if (!call.wait_for(kTimeout)) relieve_extras();
    if (!call.wait_for(kQuietWait) && !std::exchange(has_announced, true) && !announce_wait())
      announce(fmt::format("training is waiting for rank {} to construct its model", all.size()));
    if (std::string silence = wait_for_model(all.size(), call); !silence.empty()) {
      problem = silence;
      return;
    }
    std::size_t rank = all.size();
    std::optional<Prepared> prepared = result_of(call, problem);
    if (!prepared && replacements_.erase(rank) > 0)
      required_[rank] = spawn<Rank>(with_rank_resources(gang_.bundle(static_cast<int>(rank)), settings_),
                                    recipe_, settings_, static_cast<std::uint32_t>(rank));
    all.push_back(prepared.value_or(Prepared()));
  }
  if (!problem.empty()) return;
  ranks_.clear();
  views_.clear();
  gpus_.clear();
  for (std::size_t i = 0; i < all.size(); ++i) add_rank(required_[i], all[i]);
}

Formation RankGroup::make_formation() {
  Formation formation;
  formation.ranks = static_cast<std::uint32_t>(ranks_.size());
  if (formation.ranks == 1) return formation;
  auto options =
      GroupOptions().keep_order().timeout(std::chrono::milliseconds(collective_timeout_ms(settings_)));
  formation.control = make_group(ranks_, options);
  if (is_on_gpu_ && settings_.gpus >= 1)
    formation.gpu_group = make_group(ranks_, options.gpu().join_timeout(kGpuJoinTimeout));
  else if (is_on_gpu_)
    warn_once(
        fmt::format("gradients are reduced through host memory, because NCCL needs a whole GPU for each "
                    "rank, and gpus() is {}",
                    settings_.gpus));

  if (settings_.zero_stage == 0) {
    formation.shard_groups.resize(formation.ranks);
    std::iota(formation.shard_groups.begin(), formation.shard_groups.end(), 0);
  } else if (settings_.shard_group_size) {
    std::vector<std::string> nodes;
    nodes.reserve(views_.size());
    for (const RankView& view : views_) nodes.push_back(view.node);
    formation.shard_groups = assign_shard_groups(nodes, *settings_.shard_group_size);
    if (formation.shard_groups.empty())
      warn_once(
          fmt::format("the state is sharded across all {} ranks, because hybrid_sharding() cannot divide "
                      "them into equal groups",
                      formation.ranks));
  }
  formation.shard_groups.resize(formation.ranks, 0);
  return formation;
}

// NCCL connects the GPUs of a machine directly, which fails if a process cannot open its peer's GPU.
bool RankGroup::restart_ranks_that_miss_a_gpu(bool must_keep_state, std::string& problem) {
  if (!is_on_gpu_) return false;
  std::map<std::string, std::set<std::string>> in_use;  // By node.
  for (std::size_t rank = 0; rank < ranks_.size(); ++rank) {
    if (!gpus_[rank].own.empty()) in_use[views_[rank].node].insert(gpus_[rank].own);
  }
  std::vector<std::size_t> outdated;
  for (std::size_t rank = 0; rank < ranks_.size(); ++rank) {
    auto is_missing = [&](const std::string& gpu) {
      return std::ranges::count(gpus_[rank].reachable, gpu) == 0;
    };
    if (!gpus_[rank].own.empty() && std::ranges::any_of(in_use[views_[rank].node], is_missing))
      outdated.push_back(rank);
  }
  if (outdated.empty()) return false;
  if (must_keep_state && !copy_) {
    std::string failure;
    copy_ = DriverCopy::take(ranks_, tensors_, source_rule_, DriverCopy::Contents::resumable_state, failure);
    // After a second failure, the state is taken to be lost.
    if (!copy_ && !std::exchange(has_failed_to_copy_, true)) {
      problem = failure;
      return false;
    }
  }
  has_failed_to_copy_ = false;
  std::vector<Future<void>> restarts;
  for (std::size_t rank : outdated) {
    announce(fmt::format("training is restarting {}, which cannot reach a GPU that its node has added",
                         describe_rank(rank)));
    restarts.push_back(ranks_[rank].restart());
  }
  for (Future<void>& restart : restarts) (void)restart.wait_for(kGpuJoinTimeout);
  return true;
}

std::string RankGroup::form(bool must_keep_state) {
  std::string problem;
  // Each round follows the arrival of a rank, so there are at most as many rounds as ranks.
  for (std::size_t round = 0;; ++round) {
    add_required(problem);
    if (!problem.empty()) return problem;
    add_extras();
    if (round > extras_.size() || !restart_ranks_that_miss_a_gpu(must_keep_state, problem)) break;
  }
  if (!problem.empty()) return problem;
  if (tensors_.empty()) {
    auto call = ranks_.front().call<&Rank::tensors>();
    tensors_ = result_of(call, problem).value_or(tensors_);
    if (!problem.empty()) return problem;
  }
  Formation formation = make_formation();
  call_all([&](const Handle<Rank>& rank, std::size_t) { return rank.call<&Rank::join>(formation); }, problem);
  return problem;
}

}  // namespace troupe::train
