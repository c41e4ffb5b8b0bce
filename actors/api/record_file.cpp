#include "troupe/record_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "core/os/fd.h"
#include "runtime/durable/block.h"
#include "troupe/errors.h"

namespace troupe {
namespace {

// The header of a file, which the blocks follow.
struct Head {
  char magic[8] = {'T', 'R', 'P', 'R', 'E', 'C', 'S', '1'};
  char kind[56] = {};
};

constexpr std::size_t kLongest = 64U << 20;

Head head_of(const std::string& kind) {
  Head head;
  if (kind.size() >= sizeof head.kind)
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("the kind of a record file must be at most 55 characters, got {}", kind.size())));
  std::memcpy(head.kind, kind.data(), kind.size());
  return head;
}

[[noreturn]] void fail(const std::string& what, const std::string& path) {
  throw_failure(system_error(errno, what + " " + path));
}

// A writer may rename a shorter file over its own, and then releases the lock of the old one.
bool was_replaced(int fd, const std::string& path) {
  struct stat opened{};
  struct stat named{};
  return ::fstat(fd, &opened) == 0 && ::stat(path.c_str(), &named) == 0 && opened.st_ino != named.st_ino;
}

// Returns the bytes after the offset `from`.
Bytes read_rest(int fd, std::uint64_t from, const std::string& path) {
  struct stat file{};
  if (::fstat(fd, &file) != 0) fail("cannot read", path);
  Bytes out(
      static_cast<std::size_t>(std::max<std::int64_t>(file.st_size - static_cast<std::int64_t>(from), 0)));
  std::size_t have = 0;
  while (have < out.size()) {
    ssize_t n = ::pread(fd, out.data() + have, out.size() - have, static_cast<off_t>(from + have));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) fail("cannot read", path);
    if (n == 0) break;
    have += static_cast<std::size_t>(n);
  }
  out.resize(have);
  return out;
}

// Returns false if the file has no complete header yet.
bool check_head(int fd, const std::string& kind, const std::string& path) {
  Head found, wanted = head_of(kind);
  ssize_t n = ::pread(fd, &found, sizeof found, 0);
  if (n < 0) fail("cannot read", path);
  // A writer that was killed at the start leaves a partial header.
  if (static_cast<std::size_t>(n) < sizeof found &&
      std::memcmp(&found, &wanted, static_cast<std::size_t>(n)) == 0)
    return false;
  if (static_cast<std::size_t>(n) < sizeof found ||
      std::memcmp(found.magic, wanted.magic, sizeof found.magic) != 0)
    throw_failure(Error(ErrorKind::invalid_argument, fmt::format("{} is not a record file", path)));
  if (std::memcmp(found.kind, wanted.kind, sizeof found.kind) != 0)
    throw_failure(Error(ErrorKind::invalid_argument,
                        path + " was written as \"" +
                            std::string(found.kind, strnlen(found.kind, sizeof found.kind)) +
                            "\"; this program reads \"" + kind + "\""));
  return true;
}

// The end offset of the intact records that have been read, and their number.
struct Position {
  std::uint64_t size = sizeof(Head), last = 0;
};
std::size_t take_records(int fd, Position& position, const std::string& path,
                         const RecordFile::OnRecord& on_record) {
  Bytes image = read_rest(fd, position.size, path);
  auto scan = scan_blocks(image, position.last);
  if (!scan)
    throw_failure(Error(ErrorKind::internal, fmt::format("{} is corrupt: {}", path, scan.error().message)));
  for (const BlockView& block : scan->blocks) {
    auto records = block.records;
    for (CallRecord record; next_record(records, record);)
      if (on_record) on_record({reinterpret_cast<const char*>(record.args.data()), record.args.size()});
  }
  std::size_t count = scan->last - position.last;
  position = {position.size + scan->sound, scan->last};
  return count;
}

}  // namespace

struct RecordFile::State {
  std::string path;
  UniqueFd fd;
  Position position;
  BlockBuilder added;
  Bytes block;  // A finished block that has not been written completely.
  std::uint32_t count = 0;
};

RecordFile::RecordFile(const std::string& path, const std::string& kind, const OnRecord& on_record)
    : state_(std::make_unique<State>()) {
  state_->path = path;
  state_->fd = UniqueFd(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!state_->fd) fail("cannot open", path);
  int fd = state_->fd.get();
  bool is_locked = ::flock(fd, LOCK_EX | LOCK_NB) == 0;
  if (!is_locked && errno != EWOULDBLOCK) fail("cannot lock", path);
  if (!is_locked || was_replaced(fd, path))
    throw_failure(Error(ErrorKind::already_exists, path + " is being written by another process"));
  if (!check_head(fd, kind, path)) {
    Head head = head_of(kind);
    if (::pwrite(fd, &head, sizeof head, 0) != sizeof head) fail("cannot write", path);
  }
  take_records(fd, state_->position, path, on_record);
  // Removes an incomplete last block. An intact file keeps its modification time.
  auto size = static_cast<off_t>(state_->position.size);
  if (::lseek(fd, 0, SEEK_END) != size && ::ftruncate(fd, size) != 0) fail("cannot write", path);
}

RecordFile::~RecordFile() = default;
RecordFile::RecordFile(RecordFile&&) noexcept = default;
RecordFile& RecordFile::operator=(RecordFile&&) noexcept = default;

void RecordFile::add(std::string_view record) {
  if (record.size() > kLongest)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("a record must be at most 64 MiB, got {} bytes", record.size())));
  CallRecord call;
  call.args = std::as_bytes(std::span(record));
  state_->added.add(call);
}

void RecordFile::write() {
  State& state = *state_;
  for (;;) {
    if (state.block.empty()) {
      if (state.added.empty()) return;
      state.count = state.added.count();
      state.block = state.added.finish(state.position.last + 1);
    }
    std::size_t done = 0;
    while (done < state.block.size()) {
      ssize_t n = ::pwrite(state.fd.get(), state.block.data() + done, state.block.size() - done,
                           static_cast<off_t>(state.position.size + done));
      if (n < 0 && errno == EINTR) continue;
      if (n <= 0) fail("cannot write", state.path);  // The next call retries the block.
      done += static_cast<std::size_t>(n);
    }
    state.position = {state.position.size + state.block.size(), state.position.last + state.count};
    state.block.clear();
  }
}

void RecordFile::sync() {
  write();
  if (::fdatasync(state_->fd.get()) != 0) fail("cannot write", state_->path);
}

struct RecordFollower::State {
  std::string path, kind;
  UniqueFd fd;
  Position position;
  bool begun = false;
};

RecordFollower::RecordFollower(const std::string& path, const std::string& kind)
    : state_(std::make_unique<State>()) {
  state_->path = path;
  state_->kind = kind;
  state_->fd = UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!state_->fd && errno == ENOENT)
    throw_failure(Error(ErrorKind::not_found, fmt::format("{} not found", path)));
  if (!state_->fd) fail("cannot open", path);
  state_->begun = check_head(state_->fd.get(), kind, path);
}

RecordFollower::~RecordFollower() = default;
RecordFollower::RecordFollower(RecordFollower&&) noexcept = default;

std::size_t RecordFollower::poll(const RecordFile::OnRecord& on_record) {
  State& state = *state_;
  if (!state.begun) state.begun = check_head(state.fd.get(), state.kind, state.path);
  return state.begun ? take_records(state.fd.get(), state.position, state.path, on_record) : 0;
}

}  // namespace troupe
