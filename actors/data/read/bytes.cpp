#include "actors/data/read/bytes.h"

#include <fmt/core.h>
#include <zlib.h>
#include <zstd.h>

#include <cerrno>
#include <cstdio>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/errors.h"

namespace troupe::data {
namespace {

[[noreturn]] void refuse(const std::string& path, const std::string& why) {
  throw_failure(Error(ErrorKind::invalid_argument, path + " " + why));
}

// gzip, and files that are not packed.
class GzipBytes final : public Bytes {
 public:
  explicit GzipBytes(const std::string& path) : path_(path), file_(::gzopen(path.c_str(), "rbe")) {
    if (file_ == nullptr) throw_failure(system_error(errno, "cannot read " + path));
    ::gzbuffer(file_, 1 << 18);
  }
  ~GzipBytes() override { ::gzclose(file_); }

  std::size_t read(char* to, std::size_t room) override {
    int size = ::gzread(file_, to, static_cast<unsigned>(std::min<std::size_t>(room, 1 << 30)));
    int error = Z_OK;
    const char* why = size > 0 ? "" : ::gzerror(file_, &error);
    if (error == Z_BUF_ERROR) refuse(path_, "is truncated: unexpected end of file");
    if (error == Z_ERRNO) throw_failure(system_error(errno, "cannot read " + path_));
    if (error != Z_OK && error != Z_STREAM_END) refuse(path_, fmt::format("is a corrupt gzip file: {}", why));
    return size > 0 ? static_cast<std::size_t>(size) : 0;
  }
  bool is_packed() const override { return ::gzdirect(file_) == 0; }
  std::uint64_t position() const override { return static_cast<std::uint64_t>(::gzoffset(file_)); }

 private:
  std::string path_;
  gzFile file_;
};

class ZstdBytes final : public Bytes {
 public:
  explicit ZstdBytes(const std::string& path)
      : path_(path),
        file_(std::fopen(path.c_str(), "rbe"), std::fclose),
        state_(ZSTD_createDStream(), ZSTD_freeDStream),
        packed_(ZSTD_DStreamInSize()) {
    if (!file_) throw_failure(system_error(errno, "cannot read " + path));
    // The default limit rejects files that were compressed with `zstd --long=31`.
    ZSTD_DCtx_setParameter(state_.get(), ZSTD_d_windowLogMax,
                           ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
  }

  std::size_t read(char* to, std::size_t room) override {
    ZSTD_outBuffer out{to, room, 0};
    while (out.pos == 0) {
      if (in_.pos == in_.size) {
        in_ = {packed_.data(), std::fread(packed_.data(), 1, packed_.size(), file_.get()), 0};
        if (in_.size == 0 && !is_whole_) refuse(path_, "is truncated: unexpected end of file");
        if (in_.size == 0) return 0;
      }
      std::size_t left = ZSTD_decompressStream(state_.get(), &out, &in_);
      if (ZSTD_isError(left))
        refuse(path_, fmt::format("is a corrupt zstd file: {}", ZSTD_getErrorName(left)));
      is_whole_ = left == 0;
    }
    return out.pos;
  }
  bool is_packed() const override { return true; }
  std::uint64_t position() const override { return static_cast<std::uint64_t>(std::ftell(file_.get())); }

 private:
  std::string path_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
  std::unique_ptr<ZSTD_DStream, std::size_t (*)(ZSTD_DStream*)> state_;
  std::vector<char> packed_;
  ZSTD_inBuffer in_{nullptr, 0, 0};
  bool is_whole_ = true;  // all frames that have begun have ended
};

}  // namespace

std::unique_ptr<Bytes> open_bytes(const std::string& path) {
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
  if (!file) throw_failure(system_error(errno, "cannot read " + path));
  char first[16] = {};
  std::string_view begin(first, std::fread(first, 1, sizeof first, file.get()));
  // pzstd begins with a frame that is skipped.
  if (begin.starts_with("\x28\xB5\x2F\xFD") || begin.starts_with("P*M\x18"))
    return std::make_unique<ZstdBytes>(path);
  return std::make_unique<GzipBytes>(path);
}

}  // namespace troupe::data
