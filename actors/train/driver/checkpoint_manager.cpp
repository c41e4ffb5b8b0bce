#include "actors/train/driver/checkpoint_manager.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <utility>

#include "actors/support/checked.h"
#include "actors/train/policy/setting_list.h"
#include "actors/train/report/announce.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

std::optional<double> find_metric(const Metrics& metrics, const std::string& name) {
  auto found = std::ranges::find(metrics, name, &Metrics::value_type::first);
  return found == metrics.end() ? std::nullopt : std::optional(found->second);
}

void check_resumable(const Settings& settings, const Manifest& newest) {
  if (newest.seed != settings.seed)
    throw_invalid(
        "seed() is {}, but the checkpoints in {} use seed {}; "
        "use that seed or a different checkpoint_dir()",
        settings.seed, settings.folder, newest.seed);
  if (settings.epochs > 0 && newest.step > 0 && newest.batch > 0 && newest.batch != settings.batch)
    throw_invalid(
        "batch_size() is {}, but the checkpoints in {} count epochs with batch "
        "size {}; keep that batch size, or use steps() instead of epochs()",
        settings.batch, settings.folder, newest.batch);
}

}  // namespace

CheckpointManager::CheckpointManager(const Settings& settings, bool has_lr_schedule)
    : settings_(settings), has_lr_schedule_(has_lr_schedule) {
  const std::string& directory = settings_.folder;
  if (directory.empty()) return;
  checkpoints_.emplace(directory, settings_.keep_checkpoints);
  try {
    // A bucket has no locks, so there a second program is detected by the checkpoints of the first.
    if (!is_in_bucket(directory))
      lock_.emplace(directory + "/driver", "troupe training 1", [](std::string_view) {});
  } catch (const AlreadyExists&) {
    throw_failure(Error(ErrorKind::already_exists, "another program is training in " + directory));
  } catch (const Failure&) {
    lock_error_ = std::current_exception();
  }
  std::optional<Manifest> newest;
  checkpoints_->load_newest([&](const Manifest& found) { newest = found; });
  if (newest)
    check_resumable(settings_, *newest);
  else
    expect_writable();
  if (settings_.best_metric.empty()) return;
  if (auto best = checkpoints_->best()) {
    best_value_ = find_metric(best->evaluation, settings_.best_metric);
    if (!best_value_)
      announce(fmt::format("the best checkpoint in {} has no metric {}, so the next evaluation replaces it",
                           directory, settings_.best_metric));
  }
}

void CheckpointManager::expect_writable() {
  if (lock_error_) std::rethrow_exception(lock_error_);
  if (!saved_ || has_written_) return;
  // A blob that exists already might not be written again.
  auto unique = std::chrono::system_clock::now().time_since_epoch().count();
  remove_blobs({checkpoints_->blobs().add(fmt::format("write test {}", unique))});
  has_written_ = true;
}

std::optional<Manifest> CheckpointManager::read_manifest(const std::string& blob, std::string& damage) {
  try {
    return Manifest::parse(checkpoints_->blobs().read(blob));
  } catch (const Failure& failure) {
    if (is_fatal_read_error(failure)) throw;
    damage = failure.what();
    return std::nullopt;
  }
}

void CheckpointManager::loaded(const Manifest& manifest, std::uint64_t dataset_size, bool is_resume) {
  saved_ = manifest;
  if (!is_resume) return;
  SettingList before = manifest.settings;
  if (before.empty() && manifest.batch > 0) before = {{"batch_size", std::to_string(manifest.batch)}};
  std::string text = fmt::format("training resumes from step {} in {}", manifest.step, settings_.folder);
  for (const std::string& change :
       describe_changes(before, list_settings(settings_, dataset_size, has_lr_schedule_)))
    text += "\n  " + change;
  announce(text);
}

std::optional<std::uint64_t> CheckpointManager::saved_step() const {
  return saved_ ? std::optional(saved_->step) : std::nullopt;
}

std::uint64_t CheckpointManager::begin(std::uint64_t dataset_size, Metrics evaluation) {
  unfinished_[++last_id_] = {dataset_size, std::move(evaluation)};
  return last_id_;
}

void CheckpointManager::add(WrittenPart part) {
  auto checkpoint = unfinished_.find(part.checkpoint_id);
  if (checkpoint != unfinished_.end()) checkpoint->second.parts.push_back(std::move(part));
}

bool CheckpointManager::commit(bool is_fatal, bool waits) {
  bool is_inline = waits || !is_in_bucket(settings_.folder);
  for (bool has_ended = false;;) {
    if (committing_.valid()) {
      if (!is_inline && committing_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
        return has_ended;
      finish_commit(is_fatal);
      has_ended = true;
    }
    if (unfinished_.empty()) return has_ended;
    const std::vector<WrittenPart>& parts = unfinished_.begin()->second.parts;
    if (parts.empty() || parts.size() < parts[0].parts) return has_ended;
    committing_ =
        std::async(is_inline ? std::launch::deferred : std::launch::async,
                   [this, checkpoint = std::move(unfinished_.extract(unfinished_.begin()).mapped())] {
                     return write(checkpoint);
                   });
  }
}

Manifest CheckpointManager::write(const Unfinished& checkpoint) {
  try {
    Manifest manifest = manifest_of(checkpoint);
    checkpoints_->commit(manifest);
    return manifest;
  } catch (const AlreadyExists&) {
    throw;
  } catch (const Failure&) {
    remove_chunks(checkpoint);
    throw;
  }
}

void CheckpointManager::finish_commit(bool is_fatal) {
  try {
    saved_ = committing_.get();
    has_written_ = true;
    last_error_.clear();
  } catch (const AlreadyExists&) {
    throw;
  } catch (const Failure& failure) {
    if (is_fatal && !has_written_) throw;
    last_error_ = failure.what();
    announce("failed to write a checkpoint: " + last_error_);
  }
  raise_alert("checkpoint_failed", last_error_);
}

// The chunks would keep a full disk full. Those that a committed checkpoint needs remain.
void CheckpointManager::remove_chunks(const Unfinished& checkpoint) {
  std::vector<std::string> chunks;
  for (const WrittenPart& part : checkpoint.parts) {
    for (const WrittenChunk& chunk : part.chunks) chunks.push_back(chunk.blob);
  }
  remove_blobs(chunks);
}

void CheckpointManager::remove_blobs(const std::vector<std::string>& blobs) {
  try {
    if (!blobs.empty()) checkpoints_->blobs().collect(blobs);
  } catch (const Failure&) {
    return;  // They are removed a day later.
  }
}

Manifest CheckpointManager::manifest_of(const Unfinished& checkpoint) const {
  const WrittenPart& first = checkpoint.parts[0];
  Manifest manifest{first.cursor.step,
                    first.cursor.position,
                    settings_.seed,
                    first.digest,
                    {},
                    combine_parts(checkpoint.parts, settings_.uses_torch_engine),
                    first.cursor.loss,
                    settings_.batch,
                    settings_.uses_torch_engine,
                    first.cursor.skipped_batches,
                    list_settings(settings_, checkpoint.dataset_size, has_lr_schedule_),
                    checkpoint.evaluation};
  for (const WrittenPart& part : checkpoint.parts) {
    if (!part.problem.empty())
      throw_failure(Error(ErrorKind::unavailable, fmt::format("cannot write the checkpoint for step {}: {}",
                                                              manifest.step, part.problem)));
  }
  return manifest;
}

bool CheckpointManager::improves(const Metrics& evaluation) const {
  if (settings_.best_metric.empty()) return false;
  std::optional<double> value = find_metric(evaluation, settings_.best_metric);
  if (!value) {
    std::string names;
    for (const auto& metric : evaluation) names += (names.empty() ? "" : ", ") + metric.first;
    throw_invalid("keep_best_checkpoint() must name a metric of evaluate() ({}), got \"{}\"",
                  names.empty() ? "which returns none" : names, settings_.best_metric);
  }
  if (!std::isfinite(*value) || !best_value_) return std::isfinite(*value);
  return settings_.best_goal == MetricGoal::minimize ? *value < *best_value_ : *value > *best_value_;
}

void CheckpointManager::keep_as_best(const Metrics& evaluation) {
  Manifest manifest = *saved_;
  manifest.evaluation = evaluation;
  try {
    checkpoints_->set_best(manifest);
    best_value_ = find_metric(evaluation, settings_.best_metric);
  } catch (const Failure& failure) {
    announce(fmt::format("failed to keep the checkpoint of step {} as the best: {}", manifest.step,
                         failure.what()));
  }
}

}  // namespace troupe::train
