// An append-only file of records that stays readable whenever its writer is killed. Records that are written
// together are stored atomically.
//
//   troupe::RecordFile file("scores", "my-program 1", [&](std::string_view old) { replay(old); });
//   file.add("one");
//   file.add("two");
//   file.write();
//
// The writer owns it, and a second writer is refused. Thread: one at a time. A record has at most 64 MiB.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "troupe/detail/library_abi.h"

namespace troupe {

class RecordFile {
 public:
  using OnRecord = std::function<void(std::string_view)>;

  // Creates the file if it is missing, and passes each existing record to `on_record`. `kind` identifies the
  // writer and its version. Throws InvalidArgument for a file of another kind, AlreadyExists if another
  // process has it open for writing, and Failure if it is corrupt.
  RecordFile(const std::string& path, const std::string& kind, const OnRecord& on_record);
  ~RecordFile();
  RecordFile(RecordFile&&) noexcept;
  RecordFile& operator=(RecordFile&&) noexcept;

  void add(std::string_view record);
  // Writes the added records to the operating system, so that they survive a kill of this process. If it
  // throws Failure, for example because the disk is full, no record is lost and the call may be repeated.
  void write();
  // Like write(), but also waits for the disk, so that the records survive a power loss.
  void sync();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// Reads a record file from its beginning, and then follows the records that its writer appends.
class RecordFollower {
 public:
  RecordFollower(const std::string& path, const std::string& kind);  // Throws NotFound or InvalidArgument.
  ~RecordFollower();
  RecordFollower(RecordFollower&&) noexcept;
  // Passes each new record to `on_record`, and returns their number.
  std::size_t poll(const RecordFile::OnRecord& on_record);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace troupe
