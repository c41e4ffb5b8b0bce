// A blob that comes piece by piece: it is in the folder when it has ended, whole and on the disk, and nothing
// of it before.
//
// Owner: whoever adds. Thread: one at a time. Dropped before its end it leaves nothing.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

class BlobWriter {
 public:
  static Result<BlobWriter> begin(const std::string& directory);
  BlobWriter(BlobWriter&&) noexcept;
  BlobWriter& operator=(BlobWriter&&) noexcept;
  ~BlobWriter();

  Result<void> add(std::string_view bytes);
  Result<std::string> end();  // its name; one that is there already is as young as a new one then

 private:
  struct State;
  explicit BlobWriter(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

// Text that appears at a place in the folder, or takes that of another: whole and on the disk, or not at all.
Result<void> write_name(const std::string& directory, const std::string& place, const std::string& text);

// Where a blob lies in a folder.
std::string path_of_blob(const std::string& directory, const std::string& blob);

}  // namespace troupe
