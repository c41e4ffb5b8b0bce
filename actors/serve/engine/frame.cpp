#include "actors/serve/engine/frame.h"

#include <cstdlib>
#include <cstring>
#include <utility>

namespace troupe::serve {
namespace {

struct [[gnu::packed]] FrameHeader {
  std::uint32_t head_size;
  std::uint32_t body_size;
  std::uint64_t id;
  FrameKind kind;
};

}  // namespace

std::size_t Frame::size() const { return sizeof(FrameHeader) + head.size() + body.size(); }

void append_frame(std::string& to, const Frame& frame) {
  FrameHeader header{static_cast<std::uint32_t>(frame.head.size()),
                     static_cast<std::uint32_t>(frame.body.size()), frame.id, frame.kind};
  to.append(reinterpret_cast<const char*>(&header), sizeof header).append(frame.head).append(frame.body);
}

void FrameReader::feed(std::string_view bytes) {
  unread_.erase(0, std::exchange(begin_, 0));
  if (unread_.empty() && unread_.capacity() > 2 * kCreditWindow) unread_.shrink_to_fit();
  unread_ += bytes;
}

std::optional<Frame> FrameReader::next() {
  FrameHeader header{};
  if (unread_.size() - begin_ < sizeof header) return std::nullopt;
  std::memcpy(&header, unread_.data() + begin_, sizeof header);
  const std::size_t head = begin_ + sizeof header;
  const std::size_t body = head + header.head_size;
  if (unread_.size() < body + header.body_size) return std::nullopt;
  begin_ = body + header.body_size;
  return Frame{header.kind, header.id, unread_.substr(head, header.head_size),
               unread_.substr(body, header.body_size)};
}

std::vector<std::string> split_fields(std::string_view head, std::size_t max) {
  std::vector<std::string> out;
  for (std::size_t end = 0; out.size() + 1 < max && (end = head.find('\0')) != head.npos;) {
    out.emplace_back(head.substr(0, end));
    head.remove_prefix(end + 1);
  }
  out.emplace_back(head);
  return out;
}

std::string join_fields(std::initializer_list<std::string_view> fields) {
  std::string out;
  for (std::string_view field : fields) out.append(field).push_back('\0');
  if (!out.empty()) out.pop_back();
  return out;
}

FrameFailure FrameFailure::read(std::string_view head) {
  std::vector<std::string> fields = split_fields(head, 3);
  fields.resize(3);
  long status = std::strtol(fields[0].c_str(), nullptr, 10);
  return {status >= 400 && status <= 599 ? static_cast<int>(status) : 500, fields[1] == "bug", fields[2]};
}

std::string FrameFailure::to_head() const {
  return join_fields({std::to_string(status), is_programming_error ? "bug" : "", message});
}

}  // namespace troupe::serve
