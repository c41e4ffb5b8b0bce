// Output to S3. The shards are staged in the driver's TMPDIR.
#include <fmt/core.h>

#include <cerrno>
#include <cstdlib>
#include <set>

#include "actors/data/base/interruption.h"
#include "actors/data/read/dataset_layout.h"
#include "actors/data/read/s3_inputs.h"
#include "actors/data/write/output_directory.h"
#include "actors/support/checked.h"
#include "core/base/concurrently.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/detail/s3_objects.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

std::string with_final_slash(const std::string& url) { return url.ends_with('/') ? url : url + "/"; }

class S3Directory final : public OutputDirectory {
 public:
  explicit S3Directory(const std::string& url)
      : url_(with_final_slash(url)), location_(url_), objects_(location_.bucket) {}

  ~S3Directory() override {
    std::error_code ignored;
    if (!staging_.empty()) fs::remove_all(staging_, ignored);
  }

  std::vector<std::string> entries() const override {
    std::set<std::string> names;
    for (const auto& object : objects_.list(location_.key)) {
      std::string rest = object.key.substr(location_.key.size());
      if (!rest.empty() && !rest.starts_with('.')) names.insert(rest.substr(0, rest.find('/')));
    }
    return {names.begin(), names.end()};
  }

  void check_not_inside(const std::string& input_file) const override {
    if (input_file.substr(0, input_file.rfind('/') + 1) == url_) reject_inside(url_, input_file);
  }

  void check_not_below(const std::string& input) const override {
    if (url_.starts_with(with_final_slash(input))) reject_below(url_, input);
  }

  fs::path begin(OutputMode mode, bool /*resumes*/) override {
    set_mode(mode);
    check_contents();
    // Missing permissions should not show only after all the work.
    constexpr const char* kProbeFile = ".troupe-write-test";
    objects_.write(location_.key + kProbeFile, kSuccessMark);
    objects_.remove(location_.key + kProbeFile);
    std::string pattern = fs::temp_directory_path() / "troupe-shards-XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr) throw_failure(system_error(errno, "cannot create " + pattern));
    return staging_ = pattern;
  }

  void commit(const std::vector<StagedShard>& shards) override {
    constexpr std::size_t kConcurrentUploads = 4;  // Each holds a shard in memory.
    check_contents();
    fmt::print(stderr, "data: uploading {} to {}\n", text::count_of(shards.size(), "shard", "shards"), url_);
    objects_.write(location_.key + kIncompleteFile, kSuccessMark);
    std::vector<std::string> old;
    for (const auto& object : objects_.list(location_.key)) {
      std::string name = object.key.substr(location_.key.size());
      if (name == kSuccessFile || (is_replaced(name) && name != kIncompleteFile && !name.starts_with('.')))
        old.push_back(std::move(name));
    }
    for_each_concurrently(old.size(), kConcurrentRemoteRequests,
                          [&](std::size_t i) { objects_.remove(location_.key + old[i]); });
    for_each_concurrently(shards.size(), kConcurrentUploads, [&](std::size_t i) {
      throw_if_interrupted();
      objects_.write(location_.key + shards[i].name.string(), checked(read_file(shards[i].file)));
    });
    objects_.write(location_.key + kSuccessFile, kSuccessMark);
    objects_.remove(location_.key + kIncompleteFile);
  }

  void write_file(const std::string& name, std::string_view content) const override {
    objects_.write(location_.key + name, content);
  }

 private:
  void check_contents() const {
    bool is_own = false;
    for (const auto& object : objects_.list(location_.key + "_")) {
      std::string name = object.key.substr(location_.key.size());
      if ((name == kSuccessFile || name == kIncompleteFile) && object.size == kSuccessMark.size())
        is_own |= objects_.read(object.key, 0, object.size).bytes == kSuccessMark;
    }
    check_empty(url_, is_own);
  }

  std::string url_;
  S3Location location_;
  troupe::detail::S3Objects objects_;
  fs::path staging_;
};

}  // namespace

std::unique_ptr<OutputDirectory> open_s3_directory(const std::string& url) {
  return std::make_unique<S3Directory>(url);
}

}  // namespace troupe::data
