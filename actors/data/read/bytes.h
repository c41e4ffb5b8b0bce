// Streams of bytes: a local file or an S3 object, and the layers that decompress or convert it.
//
// The reader owns a stream and uses it from one thread. Errors: NotFound; InvalidArgument if the file is
// damaged or truncated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "actors/data/read/files.h"

namespace troupe::data {

class Bytes {
 public:
  virtual ~Bytes() = default;
  Bytes() = default;
  Bytes(const Bytes&) = delete;
  Bytes& operator=(const Bytes&) = delete;
  virtual std::size_t read(char* to, std::size_t max_size) = 0;  // Returns 0 at the end.
  // Returns whether these are the bytes at the file's path, so that other processes can read them there.
  virtual bool is_local_file() const { return false; }
  virtual std::uint64_t position() const = 0;  // In the stored file.

  // Returns fewer than `size` bytes only at the end.
  std::string read_up_to(std::size_t size);
};

// A stream whose first bytes can be inspected before they are read.
class PeekedBytes final : public Bytes {
 public:
  PeekedBytes(std::unique_ptr<Bytes> source, std::size_t size)
      : source_(std::move(source)), head_(source_->read_up_to(size)) {}
  const std::string& head() const { return head_; }
  std::size_t read(char* to, std::size_t max_size) override;
  bool is_local_file() const override { return source_->is_local_file(); }
  std::uint64_t position() const override { return source_->position(); }

 private:
  std::unique_ptr<Bytes> source_;
  std::string head_;
  std::size_t consumed_ = 0;
};

// Returns the bytes as they are stored.
std::unique_ptr<Bytes> open_stored(const File& file);
// Also decompresses gzip, zstd, xz, bzip2 and lz4, regardless of the file's name.
std::unique_ptr<Bytes> open_decompressed(const File& file);

// Throws InvalidArgument with the message "PATH PROBLEM".
[[noreturn]] void reject_file(const std::string& path, const std::string& problem);

}  // namespace troupe::data
