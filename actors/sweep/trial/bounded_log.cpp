#include "actors/sweep/trial/bounded_log.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kTail = 4096;

std::size_t keep_last(std::string& text, std::size_t max) {
  if (text.size() <= 2 * max) return 0;
  std::size_t drop = text.size() - max;
  text.erase(0, drop);
  return drop;
}

}  // namespace

void BoundedLog::write(std::string_view text) {
  tail_ += text;
  keep_last(tail_, kTail);
  std::size_t fits = std::min(text.size(), kBeginning - std::min(written_, kBeginning));
  if (fits > 0) {
    out_.write(text.data(), static_cast<std::streamsize>(fits));
    out_.flush();
    written_ += fits;
  }
  end_ += text.substr(fits);
  left_out_ += keep_last(end_, kEnd);
}

void BoundedLog::close() {
  if (left_out_ > 0) out_ << "\n[" << left_out_ << " bytes omitted]\n";
  out_ << end_;
  out_.close();
  end_.clear();
}

std::string BoundedLog::last_lines(std::size_t count) const {
  std::size_t end = tail_.find_last_not_of("\r\n \t");
  if (end == tail_.npos) return {};
  std::size_t from = end;
  for (std::size_t lines = 0; from > 0; --from) {
    if (tail_[from - 1] == '\n' && ++lines == count) break;
  }
  return tail_.substr(from, end + 1 - from);
}

}  // namespace troupe::sweep
