#include "gcs/observer/timeline.h"

#include "core/telemetry/text.h"

namespace troupe::gcs {

void Timeline::add(std::uint64_t job, std::string track, std::vector<telemetry::Slice> slices) {
  slices_ += slices.size();
  pieces_.push_back({job, std::move(track), std::move(slices)});
  for (; slices_ > kKept; pieces_.pop_front(), ++first_) slices_ -= pieces_.front().slices.size();
}

std::string Timeline::read(std::uint64_t job, std::uint64_t from,
                           const std::function<bool(std::uint64_t)>& can_read) const {
  using telemetry::quote;
  std::string out = "{\"parts\":[";
  auto begin_list = [&] { out += out.back() == '[' ? "[" : ",["; };
  std::uint64_t next = std::max(from, first_), end = first_ + pieces_.size();
  for (std::size_t count = 0; next < end && count < kAtOnce; ++next) {
    const Piece& piece = pieces_[next - first_];
    if (job != 0 && piece.job != 0 && piece.job != job) continue;
    if (piece.job != 0 && can_read && !can_read(piece.job)) continue;
    count += piece.slices.size();
    begin_list();
    out += std::to_string(piece.job) + "," + quote(piece.track) + ",[";
    for (const telemetry::Slice& one : piece.slices) {
      begin_list();
      out += quote(one.name) + "," + quote(one.kind) + "," + quote(one.detail) + "," +
             std::to_string(one.begin) + "," + std::to_string(one.length) + "," + std::to_string(one.thread) +
             "," + std::to_string(one.from) + "," + std::to_string(one.to) + "]";
    }
    out += "]]";
  }
  return out + "],\"next\":" + std::to_string(next) + ",\"end\":" + std::to_string(end) +
         ",\"dropped\":" + (from < first_ ? "true}" : "false}");
}

}  // namespace troupe::gcs
