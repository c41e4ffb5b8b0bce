#include "actors/data/rows/rows_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "troupe/errors.h"

namespace troupe::data {
namespace {

struct Header {
  char mark[16] = "troupe rows 1\n";
  std::uint32_t width = 0, length = 0;
  std::uint64_t rows = 0;
  char rest[32] = {};
};
static_assert(sizeof(Header) == 64);

}  // namespace

RowsWriter::RowsWriter(std::uint32_t length, std::uint32_t tokens_below)
    : path_((std::filesystem::temp_directory_path() / "troupe-rows-XXXXXX").string()),
      length_(length),
      width_(tokens_below <= 1 << 16 ? 2 : 4) {
  int file = ::mkostemp(path_.data(), O_CLOEXEC);
  if (file < 0) throw_failure(system_error(errno, "cannot write " + path_));
  ::unlink(path_.c_str());
  file_.reset(::fdopen(file, "w"));
  Header empty;
  write(&empty, sizeof empty);
}

std::string RowsWriter::path() const { return fmt::format("/proc/self/fd/{}", ::fileno(file_.get())); }

void RowsWriter::write(const void* bytes, std::size_t size) {
  if (std::fwrite(bytes, 1, size, file_.get()) != size)
    throw_failure(system_error(errno, "cannot write " + path_));
}

void RowsWriter::add(const RowList& rows) {
  if (width_ == 4) {
    write(rows.tokens.data(), rows.tokens.size() * sizeof(Token));
  } else {
    std::vector<std::uint16_t> narrow(rows.tokens.begin(), rows.tokens.end());
    write(narrow.data(), narrow.size() * sizeof narrow[0]);
  }
  used_.insert(used_.end(), rows.used.begin(), rows.used.end());
}

void RowsWriter::finish() {
  write(used_.data(), used_.size() * sizeof used_[0]);
  Header header;
  header.width = width_;
  header.length = length_;
  header.rows = used_.size();
  std::rewind(file_.get());
  write(&header, sizeof header);
  if (std::fflush(file_.get()) != 0) throw_failure(system_error(errno, "cannot write " + path_));
}

RowsFile::RowsFile(const std::string& path) {
  int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  struct stat found {};
  if (file < 0 || ::fstat(file, &found) != 0) throw_failure(system_error(errno, "cannot read " + path));
  size_ = static_cast<std::size_t>(found.st_size);
  void* bytes = size_ < sizeof(Header) ? MAP_FAILED : ::mmap(nullptr, size_, PROT_READ, MAP_SHARED, file, 0);
  ::close(file);
  Header header, expected;
  if (bytes != MAP_FAILED) {
    bytes_ = static_cast<const char*>(bytes);
    std::memcpy(&header, bytes_, sizeof header);
  }
  length_ = header.length;
  width_ = header.width;
  rows_ = header.rows;
  bool is_known = bytes_ != nullptr && std::memcmp(header.mark, expected.mark, sizeof header.mark) == 0;
  if (is_known && size_ == sizeof header + rows_ * (std::uint64_t{length_} * width_ + sizeof(std::uint32_t)))
    return;
  if (bytes_ != nullptr) ::munmap(bytes, size_);
  throw_failure(
      Error(ErrorKind::invalid_argument,
            fmt::format("{} is not a prepared dataset that this version of Troupe can read", path)));
}

RowsFile::~RowsFile() { ::munmap(const_cast<char*>(bytes_), size_); }

void RowsFile::add(std::uint64_t row, RowList& to) const {
  if (row >= rows_)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("row {} is out of range: the dataset has {} rows", row, rows_)));
  const char* tokens = bytes_ + sizeof(Header) + row * length_ * width_;
  if (width_ == 4) {
    const auto* from = reinterpret_cast<const std::uint32_t*>(tokens);
    to.tokens.insert(to.tokens.end(), from, from + length_);
  } else {
    const auto* from = reinterpret_cast<const std::uint16_t*>(tokens);
    to.tokens.insert(to.tokens.end(), from, from + length_);
  }
  std::uint32_t used = 0;
  std::memcpy(&used, bytes_ + sizeof(Header) + rows_ * length_ * width_ + row * sizeof used, sizeof used);
  to.used.push_back(used);
}

}  // namespace troupe::data
