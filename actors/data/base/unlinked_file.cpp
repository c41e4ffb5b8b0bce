#include "actors/data/base/unlinked_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "troupe/errors.h"

namespace troupe::data {

UnlinkedFile::UnlinkedFile(const std::string& prefix)
    : name_(std::filesystem::temp_directory_path() / (prefix + "-XXXXXX")) {
  int descriptor = ::mkostemp(name_.data(), O_CLOEXEC);
  if (descriptor < 0) throw_failure(system_error(errno, "cannot write " + name_));
  ::unlink(name_.c_str());
  file_.reset(::fdopen(descriptor, "w+"));
}

void UnlinkedFile::write(std::string_view bytes) {
  if (!bytes.empty() && std::fwrite(bytes.data(), 1, bytes.size(), file_.get()) != bytes.size())
    throw_failure(system_error(errno, "cannot write " + name_));
}

void UnlinkedFile::append(UnlinkedFile& other) {
  other.rewind();
  char buffer[1 << 16];
  while (std::size_t size = std::fread(buffer, 1, sizeof buffer, other.file_.get())) write({buffer, size});
  if (std::ferror(other.file_.get()) != 0) throw_failure(system_error(errno, "cannot read " + other.name_));
}

void UnlinkedFile::rewind() {
  flush();
  std::rewind(file_.get());
}

void UnlinkedFile::flush() {
  if (std::fflush(file_.get()) != 0) throw_failure(system_error(errno, "cannot write " + name_));
}

std::uint64_t UnlinkedFile::position() const { return static_cast<std::uint64_t>(::ftello(file_.get())); }

std::string UnlinkedFile::path() const {
  return fmt::format("/proc/{}/fd/{}", ::getpid(), ::fileno(file_.get()));
}

}  // namespace troupe::data
