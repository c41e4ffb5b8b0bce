#include "actors/serve/process/shared_memory.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>

#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using nlohmann::ordered_json;

constexpr std::size_t kFirstSize = std::size_t{1} << 20, kAlignment = 64;

}  // namespace

SharedMemory::SharedMemory(const std::string& path)
    : file_(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)) {
  if (file_ < 0) throw_failure(system_error(errno, "cannot open " + path));
  hold(kFirstSize);
}

SharedMemory::~SharedMemory() {
  if (memory_ != nullptr) ::munmap(memory_, size_);
  ::close(file_);
}

// The other process may have grown the file.
void SharedMemory::hold(std::size_t size) {
  if (size <= size_) return;
  auto now = static_cast<std::size_t>(std::max<off_t>(::lseek(file_, 0, SEEK_END), 0));
  // The file must not be sparse: on a full disk, writing into a hole would kill this process.
  if (int error = now < size ? ::posix_fallocate(file_, 0, static_cast<off_t>(now = 2 * size)) : 0;
      error != 0)
    throw_failure(
        system_error(error, "cannot allocate the model's shared memory in the temporary directory"));
  if (memory_ != nullptr) ::munmap(std::exchange(memory_, nullptr), std::exchange(size_, 0));
  void* at = ::mmap(nullptr, now, PROT_READ | PROT_WRITE, MAP_SHARED, file_, 0);
  if (at == MAP_FAILED) throw_failure(system_error(errno, "cannot map the model's shared memory"));
  memory_ = static_cast<char*>(at);
  size_ = now;
}

ordered_json SharedMemory::write(const Values& values, std::size_t begin) {
  ordered_json out = ordered_json::array();
  for (const Value& value : values) {
    bool is_text = !value.numbers.defined();
    std::string texts = is_text ? pack_texts(value.texts) : std::string();
    Tensor numbers = is_text ? Tensor() : value.numbers.contiguous();
    std::size_t size = is_text ? texts.size() : numbers.nbytes();
    hold(begin + size);
    if (size > 0) std::memcpy(memory_ + begin, is_text ? texts.data() : numbers.data(), size);
    out.push_back({{"name", value.name},
                   {"datatype", datatype_of(value)},
                   {"shape", value.shape},
                   {"at", begin},
                   {"size", size}});
    begin = (begin + size + kAlignment - 1) / kAlignment * kAlignment;
  }
  end_ = begin;
  return out;
}

Values SharedMemory::read(const ordered_json& descriptors) {
  Values out;
  for (const auto& from : descriptors) {
    Value value{from.at("name"), from.at("shape"), {}, {}};
    std::size_t begin = from.at("at"), size = from.at("size");
    hold(begin + size);
    if (auto dtype = to_dtype(std::string(from.at("datatype")))) {
      value.numbers = Tensor::empty(*dtype, Dims(value.shape));
      if (size > 0)
        std::memcpy(value.numbers.data(), memory_ + begin, std::min(size, value.numbers.nbytes()));
    } else {
      value.texts = unpack_texts({memory_ + begin, size});
    }
    out.push_back(std::move(value));
  }
  return out;
}

}  // namespace troupe::serve
