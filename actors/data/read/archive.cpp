#include "actors/data/read/archive.h"

#include <archive.h>
#include <archive_entry.h>
#include <dlfcn.h>
#include <fmt/core.h>

#include <new>
#include <utility>

#include "core/os/process.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

struct Libarchive {
  static constexpr const char* kName = "libarchive.so.13";

  template <class Function>
  Function* find(const char* name) const {
    void* symbol = handle == nullptr ? nullptr : ::dlsym(handle, name);
    if (symbol == nullptr)
      throw_failure(
          Error(ErrorKind::not_found, fmt::format("reading tar, xz, bzip2 and lz4 files requires {}; install "
                                                  "your distribution's libarchive package",
                                                  kName)));
    return reinterpret_cast<Function*>(symbol);
  }

  // A shipped program cannot find the copy in its own package, so it tries that of the node's.
  static void* open() {
    if (void* own = ::dlopen(kName, RTLD_NOW | RTLD_LOCAL)) return own;
    const std::string bundled = environment_value("TROUPE_NODE_LIBRARIES");
    return bundled.empty() ? nullptr : ::dlopen((bundled + "/" + kName).c_str(), RTLD_NOW | RTLD_LOCAL);
  }

  void* handle = open();
  // NOLINTBEGIN(bugprone-macro-parentheses): the macro declares a member.
#define TROUPE_ARCHIVE_FUNCTION(name) \
  decltype(::archive_##name)* name = find<decltype(::archive_##name)>("archive_" #name)
  // NOLINTEND(bugprone-macro-parentheses)
  TROUPE_ARCHIVE_FUNCTION(read_new);
  TROUPE_ARCHIVE_FUNCTION(read_free);
  TROUPE_ARCHIVE_FUNCTION(read_open);
  TROUPE_ARCHIVE_FUNCTION(read_data);
  TROUPE_ARCHIVE_FUNCTION(read_next_header);
  TROUPE_ARCHIVE_FUNCTION(read_support_filter_bzip2);
  TROUPE_ARCHIVE_FUNCTION(read_support_filter_lz4);
  TROUPE_ARCHIVE_FUNCTION(read_support_filter_xz);
  TROUPE_ARCHIVE_FUNCTION(read_support_format_empty);
  TROUPE_ARCHIVE_FUNCTION(read_support_format_raw);
  TROUPE_ARCHIVE_FUNCTION(read_support_format_tar);
  TROUPE_ARCHIVE_FUNCTION(error_string);
  TROUPE_ARCHIVE_FUNCTION(entry_filetype);
  TROUPE_ARCHIVE_FUNCTION(entry_hardlink);
  TROUPE_ARCHIVE_FUNCTION(entry_pathname);
  TROUPE_ARCHIVE_FUNCTION(entry_size);
#undef TROUPE_ARCHIVE_FUNCTION
};

const Libarchive& libarchive() {
  static const Libarchive library;
  return library;
}

}  // namespace

Archive::Archive(std::string path, std::string format, std::unique_ptr<Bytes> source)
    : path_(std::move(path)),
      format_(std::move(format)),
      source_(std::move(source)),
      input_(1 << 16),
      archive_(libarchive().read_new(), libarchive().read_free) {
  if (!archive_) throw std::bad_alloc();
  const Libarchive& library = libarchive();
  if (format_ == "tar") {
    library.read_support_format_tar(archive_.get());
  } else {
    if (format_ == "xz") library.read_support_filter_xz(archive_.get());
    if (format_ == "bzip2") library.read_support_filter_bzip2(archive_.get());
    if (format_ == "lz4") library.read_support_filter_lz4(archive_.get());
    library.read_support_format_raw(archive_.get());
    library.read_support_format_empty(archive_.get());
  }
  auto read_source = [](::archive*, void* context, const void** buffer) -> la_ssize_t {
    auto& self = *static_cast<Archive*>(context);
    try {
      *buffer = self.input_.data();
      return static_cast<la_ssize_t>(self.source_->read(self.input_.data(), self.input_.size()));
    } catch (...) {
      self.source_error_ = std::current_exception();
      return ARCHIVE_FATAL;
    }
  };
  if (library.read_open(archive_.get(), this, nullptr, read_source, nullptr) != ARCHIVE_OK) fail();
}

void Archive::fail() {
  if (source_error_) std::rethrow_exception(source_error_);
  const char* reason = libarchive().error_string(archive_.get());
  reject_file(path_, fmt::format("is a truncated or corrupt {} file: {}", format_,
                                 reason != nullptr ? reason : "unexpected end of file"));
}

std::optional<Archive::Member> Archive::next_member() {
  const Libarchive& library = libarchive();
  for (;;) {
    archive_entry* entry = nullptr;
    int status = library.read_next_header(archive_.get(), &entry);
    has_member_ = status != ARCHIVE_EOF;
    if (!has_member_) {
      // The checksum of a compressed archive comes after the padding.
      while (source_->read(input_.data(), input_.size()) > 0) {
      }
      return std::nullopt;
    }
    // A warning means that the name is not valid in the process's locale. Its bytes are used as they are.
    if (status != ARCHIVE_OK && status != ARCHIVE_WARN) fail();
    auto type = library.entry_filetype(entry);
    if (type == AE_IFDIR) continue;
    const char* name = library.entry_pathname(entry);
    return Member{name != nullptr ? name : "", static_cast<std::uint64_t>(library.entry_size(entry)),
                  type != AE_IFREG || library.entry_hardlink(entry) != nullptr};
  }
}

std::size_t Archive::read(char* to, std::size_t max_size) {
  if (!has_member_) return 0;
  la_ssize_t size = libarchive().read_data(archive_.get(), to, max_size);
  if (size < 0) fail();
  return static_cast<std::size_t>(size);
}

}  // namespace troupe::data
