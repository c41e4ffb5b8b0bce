#include "tools/troupe/slurm/step_frames.h"

#include <unistd.h>

#include <cerrno>

#include "core/text/strings.h"

namespace troupe::tools {
namespace {

constexpr std::size_t kStepHeaderBytes = 9;
constexpr std::size_t kMaxStepFrameBytes = 16 << 20;  // It exceeds the limit of a process's environment.
constexpr std::string_view kStepFrameTypes = "ECTIKR12X";

void append_word(std::string& to, std::size_t word) {
  for (unsigned shift = 0; shift < 32; shift += 8) to += static_cast<char>(word >> shift);
}

std::uint32_t word_at(const std::string& bytes, std::size_t at) {
  std::uint32_t word = 0;
  for (std::size_t i = 4; i-- > 0;) word = (word << 8) | static_cast<unsigned char>(bytes[at + i]);
  return word;
}

// Returns false at the end of the stream.
bool append_chunk(int descriptor, std::string& to) {
  char buffer[kStepChunkBytes];
  ssize_t count = ::read(descriptor, buffer, sizeof buffer);
  if (count > 0) to.append(buffer, static_cast<std::size_t>(count));
  return count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR));
}

}  // namespace

std::string encode_frame(const Frame& frame) {
  std::string out(1, static_cast<char>(frame.type));
  append_word(out, frame.number);
  append_word(out, frame.bytes.size());
  return out + frame.bytes;
}

std::string encode_list(const std::vector<std::string>& items) {
  std::string out;
  for (const std::string& item : items) out.append(item).push_back('\0');
  return out;
}

std::vector<std::string> decode_list(std::string_view bytes) { return text::split(bytes, '\0'); }

bool FrameReader::read_from(int descriptor) { return append_chunk(descriptor, unread_); }

std::optional<Frame> FrameReader::next() {
  if (unread_.size() < kStepHeaderBytes) return std::nullopt;
  std::size_t size = word_at(unread_, 5);
  is_damaged_ = size > kMaxStepFrameBytes || kStepFrameTypes.find(unread_.front()) == std::string_view::npos;
  if (is_damaged_ || unread_.size() < kStepHeaderBytes + size) return std::nullopt;
  Frame frame{static_cast<FrameType>(unread_.front()), word_at(unread_, 1),
              unread_.substr(kStepHeaderBytes, size)};
  unread_.erase(0, kStepHeaderBytes + size);
  return frame;
}

std::string read_chunk(UniqueFd& from) {
  std::string bytes;
  if (from && !append_chunk(from.get(), bytes)) from.reset();
  return bytes;
}

void write_pending(UniqueFd& to, std::string& pending) {
  if (to && !pending.empty()) {
    ssize_t count = ::write(to.get(), pending.data(), pending.size());
    if (count > 0) pending.erase(0, static_cast<std::size_t>(count));
    if (count < 0 && errno != EAGAIN && errno != EINTR) to.reset();
  }
  if (!to) pending.clear();
}

sigset_t block_step_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  for (int number : {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGURG, SIGPIPE})
    sigaddset(&signals, number);
  ::sigprocmask(SIG_BLOCK, &signals, nullptr);
  sigdelset(&signals, SIGPIPE);
  return signals;
}

}  // namespace troupe::tools
