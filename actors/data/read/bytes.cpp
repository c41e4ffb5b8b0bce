#include "actors/data/read/bytes.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "actors/data/read/s3_inputs.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

class LocalBytes final : public Bytes {
 public:
  explicit LocalBytes(const std::string& path)
      : path_(path), file_(std::fopen(path.c_str(), "rbe"), std::fclose) {
    if (!file_) throw_failure(system_error(errno, "cannot read " + path));
  }
  std::size_t read(char* to, std::size_t max_size) override {
    std::size_t size = std::fread(to, 1, max_size, file_.get());
    if (std::ferror(file_.get()) != 0) throw_failure(system_error(errno, "cannot read " + path_));
    position_ += size;
    return size;
  }
  bool is_local_file() const override { return true; }
  std::uint64_t position() const override { return position_; }

 private:
  std::string path_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
  std::uint64_t position_ = 0;
};

}  // namespace

std::string Bytes::read_up_to(std::size_t size) {
  std::string bytes(size, 0);
  std::size_t filled = 0;
  while (filled < size) {
    std::size_t more = read(bytes.data() + filled, size - filled);
    if (more == 0) break;
    filled += more;
  }
  bytes.resize(filled);
  return bytes;
}

std::size_t PeekedBytes::read(char* to, std::size_t max_size) {
  if (consumed_ == head_.size()) return source_->read(to, max_size);
  std::size_t size = head_.copy(to, max_size, consumed_);
  consumed_ += size;
  return size;
}

std::unique_ptr<Bytes> open_stored(const File& file) {
  return is_s3_url(file.path) ? open_s3_object(file) : std::make_unique<LocalBytes>(file.path);
}

void reject_file(const std::string& path, const std::string& problem) { throw_invalid(path + " " + problem); }

}  // namespace troupe::data
