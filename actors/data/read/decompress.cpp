// Decompression. gzip and zstd do not use libarchive, which ignores gzip checksums and rejects long zstd
// windows.
#include <fmt/core.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <new>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/data/read/archive.h"
#include "actors/data/read/bytes.h"

namespace troupe::data {
namespace {

constexpr std::size_t kCompressedBufferSize = 1 << 16;
constexpr const char* kTruncated = "is truncated: unexpected end of file";

class GzipBytes final : public Bytes {
 public:
  GzipBytes(std::string path, std::unique_ptr<Bytes> source)
      : path_(std::move(path)), source_(std::move(source)) {
    if (::inflateInit2(&stream_, MAX_WBITS + 16) != Z_OK) throw std::bad_alloc();
  }
  ~GzipBytes() override { ::inflateEnd(&stream_); }

  std::size_t read(char* to, std::size_t max_size) override {
    const auto capacity = static_cast<unsigned>(std::min<std::size_t>(max_size, 1 << 30));
    stream_.next_out = reinterpret_cast<Bytef*>(to);
    stream_.avail_out = capacity;
    while (stream_.avail_out == capacity) {
      if (stream_.avail_in == 0) {
        stream_.next_in = reinterpret_cast<Bytef*>(input_.data());
        stream_.avail_in = static_cast<unsigned>(source_->read(input_.data(), input_.size()));
        if (stream_.avail_in == 0 && is_between_members_) break;
      }
      // Like Python's gzip module, accept zeros as padding after a member.
      if (is_between_members_ && *stream_.next_in == 0) {
        ++stream_.next_in;
        --stream_.avail_in;
        continue;
      }
      int status = ::inflate(&stream_, Z_NO_FLUSH);
      is_between_members_ = status == Z_STREAM_END;
      if (status == Z_BUF_ERROR) reject_file(path_, kTruncated);
      if (is_between_members_) status = ::inflateReset(&stream_);
      if (status != Z_OK)
        reject_file(path_, fmt::format("is a corrupt gzip file: {}",
                                       stream_.msg != nullptr ? stream_.msg : ::zError(status)));
    }
    return capacity - stream_.avail_out;
  }
  std::uint64_t position() const override { return source_->position(); }

 private:
  std::string path_;
  std::unique_ptr<Bytes> source_;
  std::vector<char> input_ = std::vector<char>(kCompressedBufferSize);
  z_stream stream_{};
  bool is_between_members_ = false;
};

class ZstdBytes final : public Bytes {
 public:
  ZstdBytes(std::string path, std::unique_ptr<Bytes> source)
      : path_(std::move(path)), source_(std::move(source)), state_(ZSTD_createDStream(), ZSTD_freeDStream) {
    // The default limit rejects files that were compressed with `zstd --long=31`.
    ZSTD_DCtx_setParameter(state_.get(), ZSTD_d_windowLogMax,
                           ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
  }

  std::size_t read(char* to, std::size_t max_size) override {
    ZSTD_outBuffer out{to, max_size, 0};
    while (out.pos == 0) {
      if (in_.pos == in_.size) {
        in_ = {input_.data(), source_->read(input_.data(), input_.size()), 0};
        if (in_.size == 0 && is_between_frames_) return 0;
      }
      std::size_t left = ZSTD_decompressStream(state_.get(), &out, &in_);
      if (ZSTD_isError(left))
        reject_file(path_, fmt::format("is a corrupt zstd file: {}", ZSTD_getErrorName(left)));
      is_between_frames_ = left == 0;
      if (in_.size == 0 && out.pos == 0 && !is_between_frames_) reject_file(path_, kTruncated);
    }
    return out.pos;
  }
  std::uint64_t position() const override { return source_->position(); }

 private:
  std::string path_;
  std::unique_ptr<Bytes> source_;
  std::unique_ptr<ZSTD_DStream, std::size_t (*)(ZSTD_DStream*)> state_;
  std::vector<char> input_ = std::vector<char>(kCompressedBufferSize);
  ZSTD_inBuffer in_{nullptr, 0, 0};
  bool is_between_frames_ = true;
};

// Text can start with "BZh", so this also checks the signature of the first block or of the end.
bool is_bzip2(std::string_view head) {
  return head.size() >= 10 && head.starts_with("BZh") &&
         (head.substr(4, 6) == "1AY&SY" || head.substr(4, 6) == "\x17rE8P\x90");
}

}  // namespace

std::unique_ptr<Bytes> open_decompressed(const File& file) {
  auto stored = std::make_unique<PeekedBytes>(open_stored(file), 16);
  std::string head = stored->head();
  if (head.starts_with("\x1F\x8B")) return std::make_unique<GzipBytes>(file.path, std::move(stored));
  // pzstd begins with a skippable frame.
  if (head.starts_with("\x28\xB5\x2F\xFD") || head.starts_with("P*M\x18"))
    return std::make_unique<ZstdBytes>(file.path, std::move(stored));
  const char* format = nullptr;
  if (head.starts_with("\3757zXZ")) format = "xz";
  if (head.starts_with("\x04\x22\x4D\x18")) format = "lz4";
  if (is_bzip2(head)) format = "bzip2";
  if (format == nullptr) return stored;
  auto archive = std::make_unique<Archive>(file.path, format, std::move(stored));
  (void)archive->next_member();
  return archive;
}

}  // namespace troupe::data
