// The place of a dataset's shards: a local directory, or a prefix in S3. The shards are staged in a local
// directory until commit(), which writes the file _SUCCESS last. The destructor removes the staged files.
//
// The caller owns the object and uses it from one thread. Errors: AlreadyExists, InvalidArgument and Failure.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::data {

// What happens if the directory is not empty.
enum class OutputMode : std::uint8_t {
  create,       // The run is refused.
  replace_own,  // The output of an earlier run is replaced, and anything else is refused.
  replace_all,
  append,
};

class OutputDirectory {
 public:
  struct StagedShard {
    std::filesystem::path file, name;  // The name is relative to the directory.
  };

  OutputDirectory() = default;
  OutputDirectory(const OutputDirectory&) = delete;
  OutputDirectory& operator=(const OutputDirectory&) = delete;
  virtual ~OutputDirectory() = default;

  virtual std::vector<std::string> entries()
      const = 0;  // The names of its files and directories, unless hidden.
  virtual void check_not_inside(const std::string& input_file) const = 0;
  virtual void check_not_below(const std::string& input) const = 0;
  // Returns the staging directory, whose path no other output has. With `resumes`, it is that of an
  // interrupted run, if there is one.
  virtual std::filesystem::path begin(OutputMode mode, bool resumes) = 0;
  void keep_staged_files(bool keeps) { keeps_staged_files_ = keeps; }  // If there is no commit().
  const std::string& shard_prefix() const { return shard_prefix_; }
  virtual void commit(const std::vector<StagedShard>& shards) = 0;
  virtual void write_file(const std::string& name, std::string_view content) const = 0;  // Without staging.

 protected:
  static constexpr const char* kSuccessFile = "_SUCCESS";
  static constexpr std::string_view kSuccessMark = "troupe shards 1\n";

  bool is_replaced(std::string_view name) const;  // For an entry of the directory.
  void set_mode(OutputMode mode);
  // `is_own` says whether the entries are the output of an earlier run.
  void check_empty(const std::string& name, bool is_own) const;
  [[noreturn]] static void reject_inside(const std::string& name, const std::string& input_file);
  [[noreturn]] static void reject_below(const std::string& name, const std::string& input);

  OutputMode mode_ = OutputMode::create;
  bool keeps_staged_files_ = false;
  std::string shard_prefix_ = "part-";
};

std::unique_ptr<OutputDirectory> open_output_directory(const std::string& place);
std::unique_ptr<OutputDirectory> open_s3_directory(const std::string& url);

}  // namespace troupe::data
