#include "actors/data/run/sources.h"

#include <algorithm>
#include <numeric>

#include "actors/data/run/outcome.h"
#include "troupe/runtime.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMostLanes = 64;  // files that are looked at
constexpr int kRetries = 10;            // of a part whose reader dies

}  // namespace

Sources::Sources(Inputs inputs, detail::Settings settings)
    : skipped_(std::move(inputs.skipped)), settings_(std::move(settings)) {
  for (File& file : inputs.files) {
    try {
      Parts parts(file.path, settings_);
      parts.check_header();
      ++files_by_format_[parts.layout().format];
      files_.push_back(std::move(file));
    } catch (const InvalidArgument& error) {
      skip_damaged(error);
    }
  }
  if (files_.empty())
    throw_failure(Error(ErrorKind::invalid_argument,
                        "no input file can be read; the first error is: " + damaged_.at(0)));
}

void Sources::skip_damaged(const InvalidArgument& error) {
  if (!settings_.skips_damaged_files) throw_failure(error.error());
  damaged_.push_back(error.error().message);
}

Sources::~Sources() {
  for (auto& reader : readers_) (void)reader.kill();
}

std::uint64_t Sources::bytes() const {
  return std::accumulate(files_.begin(), files_.end(), std::uint64_t{0},
                         [](std::uint64_t sum, const File& file) { return sum + file.size; });
}

void Sources::ask(Lane& lane) {
  std::size_t ahead = &lane == &lanes_.front() ? Pace::kAheadInTurn : Pace::kAheadBehind;
  while (lane.coming.size() < ahead)
    lane.coming.push_back(lane.reader.with(CallOptions().retries(kRetries))
                              .call<&Reader::read>(lane.file->path, settings_, lane.at++));
}

void Sources::look_ahead() {
  auto busy = static_cast<std::size_t>(
      std::count_if(lanes_.begin(), lanes_.end(), [](const Lane& lane) { return !lane.is_free; }));
  while (opened_ < files_.size() && (lanes_.empty() || (busy < readers() && lanes_.size() < kMostLanes))) {
    Lane& lane = lanes_.emplace_back();
    lane.file = &files_[opened_++];
    Parts parts(lane.file->path, settings_);
    lane.layout = parts.layout();
    lane.is_free = parts.has_free_lines();
    if (lane.is_free) continue;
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
  if (!lanes_.front().is_free) idle_.push_back(lanes_.front().reader);
  lanes_.pop_front();
}

Sources::Next Sources::cut(Lane& lane) {
  std::uint64_t end = std::min<std::uint64_t>(lane.at + kPart, lane.file->size);
  Next out{{lane.file->path, lane.at, end, {{}, lane.layout}},
           end - lane.at,
           !std::exchange(lane.has_begun, true)};
  lane.at = end;
  if (end == lane.file->size) end_first();
  return out;
}

Sources::Next Sources::take(Lane& lane, std::size_t most) {
  bool has_waited = !lane.coming.front().ready();
  Part part{{}, lane.layout, 0, true};  // An empty last part ends a damaged file.
  try {
    part = outcome_of(lane.coming.front(), lane.file->path);
  } catch (const InvalidArgument& error) {
    skip_damaged(error);
  }
  lane.coming.pop_front();
  pace_.took_part(has_waited, most);
  std::uint64_t done = part.is_last ? lane.file->size : std::min(part.read, lane.file->size);
  bool is_last = part.is_last;
  Next out{{lane.file->path, 0, 0, std::move(part)},
           done - std::exchange(lane.done, done),
           !std::exchange(lane.has_begun, true)};
  is_last ? end_first() : ask(lane);
  return out;
}

std::optional<Sources::Next> Sources::next(std::size_t most) {
  for (;;) {
    look_ahead();
    if (lanes_.empty()) return std::nullopt;
    Lane& lane = lanes_.front();
    if (!lane.is_free) return take(lane, most);
    if (lane.at < lane.file->size) return cut(lane);
    end_first();  // an empty one
  }
}

}  // namespace troupe::data
