// Reads a tar archive or a compressed stream with libarchive. The library is loaded at the first use, because
// its dependencies would slow down the start of every program.
//
// Ownership, threads and errors are those of Bytes.
#pragma once

#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/data/read/bytes.h"

struct archive;

namespace troupe::data {

// As a stream, it has the content of the current member. A compressed stream has one member.
class Archive final : public Bytes {
 public:
  struct Member {
    std::string name;
    std::uint64_t size = 0;
    bool is_link = false;
  };

  // `format` is tar, xz, bzip2 or lz4.
  Archive(std::string path, std::string format, std::unique_ptr<Bytes> source);
  std::optional<Member> next_member();  // Skips directories.
  std::size_t read(char* to, std::size_t max_size) override;
  std::uint64_t position() const override { return source_->position(); }

 private:
  [[noreturn]] void fail();

  std::string path_;
  std::string format_;
  std::unique_ptr<Bytes> source_;
  std::vector<char> input_;
  std::exception_ptr source_error_;  // Exceptions must not pass through the library.
  std::unique_ptr<::archive, int (*)(::archive*)> archive_;
  bool has_member_ = false;
};

}  // namespace troupe::data
