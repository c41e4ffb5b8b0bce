// Writes a blob in chunks. The blob appears in the directory, complete and synced, only when end() succeeds.
//
// Owner: the caller. Thread: one at a time. A writer that is destroyed before end() leaves no file.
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
  Result<std::string> end();  // Returns the hash. If the blob already exists, its age is reset.

 private:
  struct State;
  explicit BlobWriter(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

// Atomically and durably creates or replaces a text file in the blob directory.
Result<void> write_name(const std::string& directory, const std::string& destination,
                        const std::string& text);

std::string path_of_blob(const std::string& directory, const std::string& blob);

}  // namespace troupe
