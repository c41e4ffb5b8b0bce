#include "actors/data/read/s3_inputs.h"

#include <fnmatch.h>

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>

#include "troupe/detail/s3_objects.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

using troupe::detail::S3Objects;

struct S3Location {
  explicit S3Location(std::string_view url) {
    url.remove_prefix(std::string_view("s3://").size());
    std::size_t slash = std::min(url.find('/'), url.size());
    bucket = url.substr(0, slash);
    key = url.substr(std::min(slash + 1, url.size()));
  }
  std::string bucket;
  std::string key;
};

std::vector<std::string> components_of(const std::string& key) {
  std::vector<std::string> components;
  for (const auto& component : std::filesystem::path(key))
    if (!component.empty()) components.push_back(component);
  return components;
}

// As in a file system, a pattern that matches a directory selects its files, except for hidden ones.
bool matches_key(std::span<const std::string> pattern, std::span<const std::string> key) {
  if (pattern.empty())
    return std::ranges::none_of(key, [](const std::string& name) { return name[0] == '.'; });
  if (key.empty()) return false;
  if (pattern[0] == "**")
    return matches_key(pattern.subspan(1), key) || (key[0][0] != '.' && matches_key(pattern, key.subspan(1)));
  bool is_match = pattern[0] == key[0] || ::fnmatch(pattern[0].c_str(), key[0].c_str(), FNM_PERIOD) == 0;
  return is_match && matches_key(pattern.subspan(1), key.subspan(1));
}

class S3Bytes final : public Bytes {
 public:
  explicit S3Bytes(const File& file) : file_(file), location_(file.path), objects_(location_.bucket) {}

  std::size_t read(char* to, std::size_t max_size) override {
    if (consumed_ == range_.bytes.size() && position_ < file_.size) fetch();
    std::size_t size = range_.bytes.copy(to, max_size, consumed_);
    consumed_ += size;
    position_ += size;
    return size;
  }
  std::uint64_t position() const override { return position_; }

 private:
  // The first range is small, because it may only be needed to detect the format.
  static constexpr std::uint64_t kFirstRange = 128 << 10;
  static constexpr std::uint64_t kLaterRange = 8 << 20;

  void fetch() {
    std::uint64_t size = std::min(position_ == 0 ? kFirstRange : kLaterRange, file_.size - position_);
    S3Objects::Range next = objects_.read(location_.key, position_, size);
    if (next.bytes.size() < size || (position_ > 0 && next.etag != range_.etag))
      throw_failure(Error(ErrorKind::mismatch, file_.path + " changed while it was being read"));
    range_ = std::move(next);
    consumed_ = 0;
  }

  File file_;
  S3Location location_;
  S3Objects objects_;
  S3Objects::Range range_;
  std::size_t consumed_ = 0;
  std::uint64_t position_ = 0;
};

}  // namespace

std::vector<File> find_s3_objects(const std::string& url) {
  S3Location location(url);
  std::vector<std::string> pattern = components_of(location.key);
  std::vector<File> files;
  for (const auto& object :
       S3Objects(location.bucket).list(location.key.substr(0, location.key.find_first_of("*?[")))) {
    if (object.key.ends_with('/') || !matches_key(pattern, components_of(object.key))) continue;
    files.push_back(
        {"s3://" + location.bucket + "/" + object.key, object.size, object.modified * 1'000'000'000});
    if (object.key == location.key) return {files.back()};
  }
  std::ranges::sort(files, {}, &File::path);
  return files;
}

std::unique_ptr<Bytes> open_s3_object(const File& file) { return std::make_unique<S3Bytes>(file); }

}  // namespace troupe::data
