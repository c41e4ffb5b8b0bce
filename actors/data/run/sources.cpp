#include "actors/data/run/sources.h"

#include <algorithm>
#include <numeric>

#include "actors/data/run/outcome.h"
#include "actors/support/checked.h"
#include "troupe/runtime.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMaxLanes = 64;  // The limit on open files.

}  // namespace

Sources::Sources(const std::vector<File>& files, detail::Settings settings,
                 std::function<Progress(const File&)> progress_of)
    : progress_of_(std::move(progress_of)), settings_(std::move(settings)) {
  for (const File& file : files) {
    try {
      Parts parts(file, settings_);
      parts.check_header();
      ++files_by_format_[parts.stored_format()];
      inputs_.push_back({file, parts.layout(), parts.has_free_lines()});
    } catch (const InvalidArgument& error) {
      skip_damaged(error);
    }
  }
  if (inputs_.empty()) throw_invalid("no input file can be read; the first error is: " + damaged_.at(0));
}

void Sources::skip_damaged(const InvalidArgument& error) {
  if (!settings_.skips_damaged_files) throw_failure(error.error());
  damaged_.push_back(error.error().message);
}

Sources::~Sources() {
  for (auto& reader : readers_) (void)reader.kill();
}

std::uint64_t Sources::bytes() const {
  return std::accumulate(inputs_.begin(), inputs_.end(), std::uint64_t{0},
                         [](std::uint64_t sum, const Input& input) { return sum + input.file.size; });
}

void Sources::ask(Lane& lane) {
  std::size_t ahead = &lane == &lanes_.front() ? Pace::kAheadInCurrentFile : Pace::kAheadInLaterFile;
  while (lane.coming.size() < ahead)
    lane.coming.push_back(lane.reader.with(CallOptions().retries(kMaxRetries))
                              .call<&Reader::read>(lane.input->file, settings_, lane.next_request++));
}

void Sources::read_ahead() {
  auto busy = static_cast<std::size_t>(std::ranges::count_if(lanes_, &Lane::has_reader));
  while (opened_ < inputs_.size() && (lanes_.empty() || (busy < readers() && lanes_.size() < kMaxLanes))) {
    Lane& lane = lanes_.emplace_back();
    lane.input = &inputs_[opened_++];
    lane.progress = progress_of_(lane.input->file);
    lane.next_request = lane.progress.pieces;
    lane.has_reader = !lane.input->is_free && !lane.progress.is_complete;
    if (!lane.has_reader) continue;
    ++busy;
    if (idle_.empty()) {
      readers_.push_back(spawn<Reader>(ActorOptions().max_restarts(-1)));
      idle_.push_back(readers_.back());
    }
    lane.reader = idle_.back();
    idle_.pop_back();
    ask(lane);
  }
}

void Sources::end_first() {
  if (lanes_.front().has_reader) idle_.push_back(lanes_.front().reader);
  lanes_.pop_front();
}

void Sources::cut(const Lane& lane, Next& next) const {
  std::uint64_t begin = next.number * kPart;
  std::uint64_t end = std::min<std::uint64_t>(begin + kPart, next.file->size);
  next.piece = {next.file->path, begin, end, {{}, lane.input->layout}};
  next.bytes = end - begin;
  next.ends_file = end == next.file->size;
}

void Sources::take(Lane& lane, std::size_t max, Next& next) {
  bool has_waited = !lane.coming.front().ready();
  Part part{{}, lane.input->layout, 0, true};  // An empty last part ends a damaged file.
  try {
    part = outcome_of(lane.coming.front(), next.file->path);
  } catch (const InvalidArgument& error) {
    skip_damaged(error);
    next.is_damaged = true;
  }
  lane.coming.pop_front();
  pace_.took_part(has_waited, max);
  std::uint64_t done = part.is_last ? next.file->size : std::min(part.read, next.file->size);
  next.bytes = done - std::min(std::exchange(lane.progress.bytes, done), done);
  next.ends_file = part.is_last;
  next.piece = {next.file->path, 0, 0, std::move(part)};
  if (!next.ends_file) ask(lane);
}

std::optional<Sources::Next> Sources::next(std::size_t max) {
  read_ahead();
  if (lanes_.empty()) return std::nullopt;
  Lane& lane = lanes_.front();
  Next next{&lane.input->file, lane.next_piece++};
  next.is_done = next.number < lane.progress.pieces;
  if (next.is_done)
    next.ends_file = lane.progress.is_complete && lane.next_piece == lane.progress.pieces;
  else if (lane.has_reader)
    take(lane, max, next);
  else
    cut(lane, next);
  if (next.ends_file) end_first();
  return next;
}

}  // namespace troupe::data
