#include "actors/train/driver/recovery.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fnmatch.h>

#include <algorithm>

#include "actors/support/checked.h"
#include "actors/train/checkpoint/checkpoint_reader.h"
#include "actors/train/checkpoint/mapped_weights.h"
#include "actors/train/policy/batches.h"
#include "actors/train/report/announce.h"

namespace troupe::train {
namespace {

using RankHandle = Handle<Rank>;

std::string list_some(std::vector<std::string> names) {
  constexpr std::size_t kMaxListed = 5;
  std::size_t count = names.size();
  names.resize(std::min(count, kMaxListed));
  return fmt::format("{}{}", fmt::join(names, ", "),
                     count > kMaxListed ? fmt::format(" and {} more", count - kMaxListed) : "");
}

}  // namespace

void Recovery::roll_back(const Cursor& cursor) {
  if (!rollback_ || cursor.position > rollback_->position) rollback_ = cursor;
  rank_group_.drop_copy();
  peers_.discard();
}

std::optional<Cursor> Recovery::restore(std::string& problem) {
  problem_.clear();
  SourceRule& rule = rank_group_.source_rule();
  rule.min_step = std::max(checkpoint_manager_.saved_step().value_or(0),
                           rank_group_.copy() ? rank_group_.copy()->cursor().step : 0);
  std::optional<Cursor> cursor;
  if (has_restored_ && !rollback_) cursor = from_ranks();
  if (!cursor && problem_.empty()) cursor = from_driver();
  if (!cursor && problem_.empty()) cursor = from_peers();
  if (!cursor && problem_.empty()) cursor = from_checkpoints();
  if (!cursor && problem_.empty()) cursor = from_initial_values();
  problem = problem_;
  if (!problem.empty()) return std::nullopt;
  rule.min_step = cursor->step;
  rule.min_lineage = cursor->lineage;
  rollback_.reset();
  rank_group_.drop_copy();
  has_restored_ = true;
  return cursor;
}

std::vector<Report> Recovery::adopt(const Cursor& cursor, Held held) {
  if (!problem_.empty()) return {};
  return rank_group_.call_all(
      [&](const RankHandle& rank, std::size_t) { return rank.call<&Rank::adopt>(cursor, held); }, problem_);
}

Cursor Recovery::as_new_lineage(Cursor cursor) const {
  cursor.lineage = rank_group_.source_rule().min_lineage + 1;
  if (!rollback_ || rollback_->position <= cursor.position) return cursor;
  cursor.skipped_batches +=
      batches_between(settings_, rank_group_.samples(), cursor.position, rollback_->position);
  cursor.position = rollback_->position;
  // The model from before the rollback would find the losses of an earlier step too high.
  cursor.history = {};
  return cursor;
}

std::optional<Cursor> Recovery::from_ranks() {
  auto rank_shards = rank_group_.call_all(
      [](const RankHandle& rank, std::size_t) { return rank.call<&Rank::holding>(); }, problem_);
  if (!problem_.empty()) return std::nullopt;
  SourceRule& rule = rank_group_.source_rule();
  Sources sources = choose_sources(rank_shards, rank_group_.tensors(), rule);
  if (sources.has_tie)
    announce(rule.breaks_ties ? "the replicas disagree again, perhaps because their hardware differs; "
                                "training continues with the first replica"
                              : "the replicas disagree, and no majority tells which of them is right");
  // Rolling back cannot cure replicas that round differently. The host engine rounds alike everywhere.
  rule.breaks_ties |= sources.has_tie && settings_.uses_torch_engine;
  if (sources.ranks.empty()) return std::nullopt;
  Cursor cursor = rank_shards[sources.ranks.front()].cursor;
  rank_group_.call_all(
      [&](const RankHandle& rank, std::size_t index) {
        return rank.call<&Rank::adopt>(
            cursor, std::ranges::binary_search(sources.ranks, index) ? Held::all : Held::nothing);
      },
      problem_);
  return cursor;
}

std::optional<Cursor> Recovery::from_driver() {
  if (!rank_group_.copy()) return std::nullopt;
  auto shares = rank_group_.call_all(
      [](const RankHandle& rank, std::size_t) { return rank.call<&Rank::allocate>(); }, problem_);
  for (std::size_t i = 0; i < shares.size(); ++i)
    rank_group_.copy()->give(rank_group_.ranks()[i], shares[i], problem_);
  Cursor cursor = as_new_lineage(rank_group_.copy()->cursor());
  adopt(cursor, Held::share);
  return cursor;
}

std::optional<Cursor> Recovery::from_peers() {
  std::optional<Cursor> copied = peers_.cursor();
  if (!copied || copied->step < checkpoint_manager_.saved_step().value_or(0)) return std::nullopt;
  auto start = std::chrono::steady_clock::now();
  if (!peers_.load(problem_)) return std::nullopt;
  Cursor cursor = as_new_lineage(*copied);
  adopt(cursor, Held::share);
  if (problem_.empty())
    announce(fmt::format("training restored step {} from the peers' memory in {:.2f} s", cursor.step,
                         std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count()));
  return cursor;
}

std::optional<Cursor> Recovery::from_checkpoints() {
  if (!checkpoint_manager_.has_directory()) return std::nullopt;
  std::vector<Checkpoints::Entry> entries = checkpoint_manager_.checkpoints().list();
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
    std::string damage;
    std::optional<Manifest> manifest = checkpoint_manager_.read_manifest(entry->blob, damage);
    std::optional<Cursor> cursor = manifest ? from_checkpoint(*manifest, damage) : std::nullopt;
    if (!problem_.empty()) return std::nullopt;
    if (cursor) {
      checkpoint_manager_.loaded(*manifest, rank_group_.samples(), !has_restored_);
      return cursor;
    }
    announce(fmt::format("skipping the unreadable checkpoint of step {} in {}: {}", entry->step,
                         settings_.folder, damage));
  }
  if (entries.empty()) return std::nullopt;
  // Starting over would remove them.
  throw_failure(Error(ErrorKind::mismatch,
                      fmt::format("none of the checkpoints in {} can be read; restore the files, or use a "
                                  "different checkpoint_dir() to train from scratch",
                                  settings_.folder)));
}

std::optional<Cursor> Recovery::from_checkpoint(const Manifest& manifest, std::string& damage) {
  CheckpointReader reader(manifest, checkpoint_manager_.checkpoints().blobs(), settings_.uses_torch_engine);
  std::string mismatch = manifest.is_sharded && !settings_.uses_torch_engine
                             ? "they were written for a TorchModel with Averaging::fast"
                             : reader.find_mismatch(rank_group_.tensors());
  if (!mismatch.empty())
    throw_invalid(
        "{} contains checkpoints of a different model or optimizer: {}; use a different checkpoint_dir()",
        settings_.folder, mismatch);
  std::vector<std::string> missing;
  for (const StateTensor& tensor : rank_group_.tensors()) {
    bool is_optional = tensor.role == TensorRole::buffer || tensor.role == TensorRole::frozen;
    if (is_optional && !reader.shapes().contains(tensor.name)) missing.push_back(tensor.name);
  }
  if (!missing.empty()) {
    // A run whose checkpoints leave out the frozen tensors reads them from its initial weights.
    detail::WeightMap frozen = settings_.saves_frozen_weights
                                   ? detail::WeightMap()
                                   : callbacks_.map_weights(settings_.initial_weights);
    std::vector<std::string> unknown = missing;
    std::erase_if(unknown, [&](const std::string& name) { return frozen.contains(name); });
    if (!unknown.empty())
      announce("the checkpoint lacks these tensors, which keep their initial values: " + list_some(unknown));
    initialize();
    load_initial_weights(frozen);
  }
  if (!problem_.empty()) return std::nullopt;
  std::string text = manifest.to_text();
  auto damages = rank_group_.call_all(
      [&](const RankHandle& rank, std::size_t) { return rank.call<&Rank::load_checkpoint>(text); }, problem_);
  damage = std::ranges::max(damages);
  if (!damage.empty()) return std::nullopt;
  Cursor cursor = as_new_lineage({manifest.step, manifest.position, manifest.skipped_batches, manifest.loss});
  std::vector<Report> reports = adopt(cursor, Held::share);
  bool has_digest = !settings_.uses_torch_engine && missing.empty();
  if (!problem_.empty() || !has_digest || reports.front().checksum == manifest.digest) return cursor;
  damage = "the parameters do not match the checkpoint's checksum";
  return std::nullopt;
}

void Recovery::initialize() {
  rank_group_.call_all([](const RankHandle& rank, std::size_t) { return rank.call<&Rank::reconstruct>(); },
                       problem_);
  if (!problem_.empty()) return;
  rank_group_.call_all([](const RankHandle& rank, std::size_t) { return rank.call<&Rank::initialize>(); },
                       problem_);
}

void Recovery::load_initial_weights(const detail::WeightMap& weights) {
  if (!problem_.empty()) return;
  rank_group_.call_all(
      [&](const RankHandle& rank, std::size_t) { return rank.call<&Rank::load_initial_weights>(weights); },
      problem_);
}

void Recovery::load_best(std::string& problem) {
  std::optional<Manifest> best = checkpoint_manager_.checkpoints().best();
  if (!best || best->step == checkpoint_manager_.saved_step()) return;
  problem_.clear();
  std::string damage;
  from_checkpoint(*best, damage);
  problem = problem_;
  if (problem.empty() && !damage.empty())
    throw_invalid("cannot read the best checkpoint in {}: {}", settings_.folder, damage);
}

void Recovery::check_initial_weights(const detail::WeightMap& weights) const {
  const std::string& path = settings_.initial_weights;
  const std::string& option = settings_.mismatch_prefix;
  MappedWeights reader(weights);
  TensorSource::Shapes unused = reader.shapes();
  std::vector<std::string> missing_parameters;
  std::vector<std::string> missing_buffers;
  for (const StateTensor& tensor : rank_group_.tensors()) {
    if (tensor.role == TensorRole::optimizer) continue;
    if (tensor.role == TensorRole::constant)
      throw_invalid("initial_weights() can load the frozen parameter {} only with Averaging::fast",
                    tensor.name);
    std::vector<std::string> names = tensor.aliases;
    names.push_back(tensor.name);
    std::string found;
    for (const std::string& name : names) {
      auto stored = unused.extract(name);
      if (stored && stored.mapped() != tensor.shape)
        throw_invalid(fmt::format("{}: {} has the shape [{}] in {}, but [{}] in the model", option, name,
                                  fmt::join(stored.mapped(), ", "), path, fmt::join(tensor.shape, ", ")));
      if (!stored) continue;
      if (!found.empty() && !reader.are_equal(found, name, tensor.dtype))
        throw_invalid(
            "{}: {} and {} are tied in the model, but differ in {}; "
            "untie them, or remove one of them from the file",
            option, found, name, path);
      found = name;
    }
    bool is_new = std::ranges::any_of(settings_.new_parameters, [&](const std::string& pattern) {
      return ::fnmatch(pattern.c_str(), tensor.name.c_str(), 0) == 0;
    });
    if (found.empty() && !is_new)
      (tensor.role == TensorRole::buffer ? missing_buffers : missing_parameters).push_back(tensor.name);
  }
  std::vector<std::string> unknown;
  for (const auto& tensor : unused) unknown.push_back(tensor.first);
  if (!missing_parameters.empty())
    throw_invalid("{}: {} lacks the parameters {}{}", option, path, list_some(missing_parameters),
                  unknown.empty() ? "" : "; it has the unknown tensors " + list_some(unknown));
  if (!missing_buffers.empty())
    announce(fmt::format("{} lacks these buffers, which keep their initial values: {}", path,
                         list_some(missing_buffers)));
  if (!unknown.empty())
    announce(fmt::format("the model does not use these tensors of {}: {}", path, list_some(unknown)));
}

Cursor Recovery::from_initial_values() {
  bool loads_weights = !settings_.initial_weights.empty();
  detail::WeightMap weights =
      loads_weights ? callbacks_.map_weights(settings_.initial_weights) : detail::WeightMap();
  if (loads_weights && !has_restored_) check_initial_weights(weights);
  initialize();
  if (loads_weights) load_initial_weights(weights);
  Cursor cursor = as_new_lineage({});
  adopt(cursor, loads_weights ? Held::share : Held::all);
  return cursor;
}

}  // namespace troupe::train
