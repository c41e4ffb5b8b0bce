#include "actors/data/run/source_blocks.h"

#include <algorithm>
#include <utility>

#include "actors/data/fingerprint/hash.h"
#include "actors/data/report/progress.h"

namespace troupe::data {

SourceBlocks::SourceBlocks(const Inputs& inputs, Plan plan, Placement placement, const std::string& plan_key,
                           ReportBuilder& report_builder, BlockCache& cache)
    : key_(Hash().add(plan_key).add(plan.settings).end()),
      report_builder_(report_builder),
      cache_(cache),
      sources_(inputs, plan.settings, [this](const File& file) { return cached_progress(file); }),
      queue_(std::move(plan), std::move(placement), report_builder) {
  Report& report = report_builder.report();
  report.all_bytes += sources_.bytes();
  report.skipped_files.insert(report.skipped_files.end(), inputs.skipped.begin(), inputs.skipped.end());
  report_builder.announce(describe_inputs(sources_.files_by_format()));
  for (const std::string& warning : inputs.warnings) report_builder.warn(warning);
  if (!inputs.skipped.empty()) report_builder.warn(describe_skipped(inputs.skipped));
}

std::string SourceBlocks::key_of(const File& file, std::uint64_t number) const {
  return cache_.is_on() ? Hash().add(key_).add(file).add(number).end() : "";
}

Sources::Progress SourceBlocks::cached_progress(const File& file) {
  Sources::Progress progress;
  while (!progress.is_complete) {
    std::optional<Block> block = cache_.peek(key_of(file, progress.pieces));
    if (!block) break;
    ++progress.pieces;
    progress.bytes += block->input_bytes;
    progress.is_complete = block->ends_file;
    report_builder_.tick();
  }
  return progress;
}

void SourceBlocks::note_damage(std::string problem) {
  report_builder_.warn("data: skipping the rest of a damaged file: " + problem);
  report_builder_.report().damaged_files.push_back(std::move(problem));
}

void SourceBlocks::fill() {
  while (queue_.has_capacity(pending_.size() - queue_.size())) {
    std::optional<Sources::Next> next = sources_.next(queue_.workers());
    if (!next) break;
    std::string key = key_of(*next->file, next->number);
    // A block after one that is not cached has been read again, but need not be processed again.
    next->is_done = next->is_done || (!next->is_damaged && cache_.peek(key));
    if (Piece piece = std::exchange(next->piece, {.id = next->piece.id}); !next->is_done)
      queue_.push(std::move(piece));
    pending_.push_back({std::move(*next), std::move(key)});
  }
  report_builder_.set_readers(sources_.readers());
  for (std::string& problem : sources_.take_damaged_files()) note_damage(std::move(problem));
}

Block SourceBlocks::take(const Pending& pending) {
  if (pending.piece.is_done) {
    std::optional<Block> cached = cache_.find(pending.key);
    if (!cached)
      throw_failure(Error(ErrorKind::unavailable,
                          "a cached block of " + pending.piece.file->path +
                              " was evicted or became outdated during the run; run the pipeline again"));
    ++report_builder_.report().cached_blocks;
    return std::move(*cached);
  }
  Block block = queue_.pop();
  block.input_bytes = pending.piece.bytes;
  block.ends_file = pending.piece.ends_file;
  if (!pending.piece.is_damaged && block.damage.empty()) cache_.store(pending.key, block);
  return block;
}

std::optional<Block> SourceBlocks::next() {
  for (fill(); !pending_.empty(); fill()) {
    const Pending pending = std::move(pending_.front());
    const Sources::Next& piece = pending.piece;
    pending_.pop_front();
    if (piece.number == 0) next_line_ = 0;
    report_builder_.add_piece(piece.piece.id, *piece.file, *piece.group, next_line_);
    Block block = take(pending);
    Report& report = report_builder_.report();
    report.bytes += block.input_bytes;
    if (piece.file == damaged_) continue;
    if (!block.damage.empty()) {
      damaged_ = piece.file;
      note_damage(block.damage);
    }
    report.records += block.records;
    for (BadRecord& bad : block.broken) bad.origin.piece = piece.piece.id;  // Release 0.4 has cached none.
    report_builder_.add_results(block);
    next_line_ += block.lines;
    return block;
  }
  return std::nullopt;
}

}  // namespace troupe::data
