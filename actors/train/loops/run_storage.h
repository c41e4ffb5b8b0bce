// The files of a run, in a directory that all nodes share or below a prefix in S3. Ranks stage their parts of
// a checkpoint under the name of their attempt, so a rank that has been given up cannot change a later one.
//
// The caller owns the object, and uses it from one thread at a time. Errors: Failure.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace troupe::train {

class RunStorage {
 public:
  static std::unique_ptr<RunStorage> open(const std::string& place);
  virtual ~RunStorage() = default;

  // For a rank. Symbolic links are followed. If several ranks have the same file, one of them is kept whole.
  void stage(const std::string& attempt, std::uint64_t report, const std::filesystem::path& directory);
  // For any reader.
  virtual std::optional<std::string> read_index() const = 0;
  virtual void download(
      const std::filesystem::path& directory) const = 0;  // The place is that of a checkpoint.

  // For the driver. It removes what earlier attempts have staged. Throws AlreadyExists if it can tell that
  // another driver uses the place.
  virtual void begin_attempt(const std::string& attempt, const std::vector<std::string>& checkpoints) = 0;
  // Returns the name of the checkpoint, which starts with `wanted` if the place allows that.
  virtual std::string seal(const std::string& attempt, std::uint64_t report, const std::string& wanted) = 0;
  virtual void write_index(const std::string& text) = 0;  // Atomically.
  virtual void remove(const std::string& checkpoint) = 0;

 private:
  virtual void stage_file(const std::string& attempt, std::uint64_t report, const std::filesystem::path& file,
                          const std::filesystem::path& name) = 0;
};

}  // namespace troupe::train
