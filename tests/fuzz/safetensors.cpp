// Model weights in the safetensors format.
#include "actors/train/checkpoint/safetensors.h"

#include <optional>
#include <string>

#include "tests/fuzz/memory_file.h"
#include "tests/fuzz/target.h"
#include "troupe/errors.h"

namespace troupe::fuzz::safetensors_target {
namespace {

// An input that starts with JSON gets the size of its first line as a prefix, so that mutations may change
// the size of the header. Any other input is the file itself.
std::string file_of(std::string_view input) {
  if (!input.starts_with('{') && !input.starts_with('[')) return std::string(input);
  std::uint64_t size = std::min(input.find('\n'), input.size() - 1) + 1;
  return std::string(reinterpret_cast<const char*>(&size), sizeof size).append(input);
}

void read_tensor(train::SafetensorsReader& reader, const std::string& name, std::string_view file) {
  std::int64_t count = 1;
  for (std::int64_t size : reader.shapes().at(name)) {
    require(size >= 0, "no dimension is negative");
    require(!__builtin_mul_overflow(count, size, &count), "the number of elements does not overflow");
  }
  require(count <= std::ssize(file), "a tensor is not larger than its file");
  if (count == 0) return;
  Tensor elements = reader.read(name, 0, count);
  std::string_view bytes(static_cast<const char*>(elements.data()), elements.nbytes());
  require(elements.dtype() == DType::boolean || file.find(bytes) != std::string_view::npos,
          "the elements are part of the file");
  require(reader.read(name, count - 1, 1).to(DType::f32).numel() == 1, "the last element can be converted");
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  std::string content = file_of(text_of(input));
  MemoryFile file(content);
  std::optional<train::SafetensorsReader> reader;
  try {
    reader.emplace(file.path());
  } catch (const InvalidArgument&) {
    return;
  }
  mark_accepted();
  for (const auto& [name, shape] : reader->shapes()) read_tensor(*reader, name, content);
}

std::vector<Input> seeds() {
  std::string data = "\n0123456789abcdefghijklmnopqrstuv";
  std::string model =
      R"({"__metadata__":{"format":"pt"},"w":{"dtype":"F32","shape":[2,3],"data_offsets":[0,24]},)"
      R"("b":{"dtype":"BF16","shape":[4],"data_offsets":[24,32]}})";
  return {input_of(model + data),
          input_of(file_of(model + data)),
          input_of(R"({"scalar":{"dtype":"I64","shape":[],"data_offsets":[0,8]},)"
                   R"("mask":{"dtype":"BOOL","shape":[1,1,2],"data_offsets":[8,10]}})" +
                   data),
          input_of(R"({"negative":{"dtype":"U8","shape":[-2,-3],"data_offsets":[0,6]}})" + data),
          input_of(R"({"wraps":{"dtype":"F32","shape":[4611686018427387904],"data_offsets":[0,0]}})" + data),
          input_of(R"({"empty":{"dtype":"F16","shape":[4,2,0],"data_offsets":[0,0]}})" + data)};
}

const bool kIsRegistered = register_target({"safetensors", run, seeds});

}  // namespace troupe::fuzz::safetensors_target
