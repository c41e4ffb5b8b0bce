// Reads and writes the safetensors format (https://github.com/huggingface/safetensors#format), a few elements
// at a time.
//
// Threads and errors: see TensorSource.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/train/checkpoint/manifest.h"
#include "actors/train/checkpoint/tensor_source.h"
#include "troupe/blob.h"

namespace troupe::train {

class SafetensorsReader : public TensorSource {
 public:
  // `path` is a file or a directory. The parts of a directory's model are the files that its
  // model.safetensors.index.json lists, or else all of its *.safetensors files.
  explicit SafetensorsReader(const std::string& path);

  const Shapes& shapes() const override { return shapes_; }
  Tensor read(const std::string& name, std::int64_t offset, std::int64_t count) override;

 private:
  struct Location {
    std::string file;
    std::int64_t first_byte = 0;
    DType dtype = DType::f32;
  };
  void add_file(const std::string& file);
  void add_indexed_files(const std::string& index);

  Shapes shapes_;
  std::map<std::string, Location> locations_;
};

struct ExportedTensor {
  std::string name;
  std::string source_name;
  DType dtype = DType::f32;
};

// Writes tensors of the source in the given order. The file appears only when it is complete.
void write_safetensors(TensorSource& source, const std::vector<ExportedTensor>& tensors, std::uint64_t step,
                       const std::string& path);

// Writes the model's tensors without the optimizer state, and a tied tensor under each of its names.
// `floating_type` converts the floating-point tensors. The file appears only when it is complete. Returns the
// number of names.
std::size_t export_safetensors(const Manifest& manifest, Blobs& blobs, const std::string& path,
                               std::optional<DType> floating_type);

}  // namespace troupe::train
