// The actor that reads files which must be read sequentially: compressed files, CSV and other encodings.
//
// Owner: Sources. After a restart, it reads the file again up to the requested part.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "actors/data/read/parts.h"
#include "troupe/actor.h"
#include "troupe/object.h"

namespace troupe::data {

struct StoredPart {
  Part part;  // Without its text.
  ObjectRef<std::string> text = {};
};

class Reader {
 public:
  // Returns the part with that number. Consecutive requests do not read the file again.
  StoredPart read(const File& file, const detail::Settings& settings, std::uint64_t number);

 private:
  std::string path_;
  std::unique_ptr<Parts> parts_;
  std::uint64_t next_ = 0;
};

}  // namespace troupe::data

template <>
inline constexpr auto troupe::actor<troupe::data::Reader> =
    troupe::describe<troupe::data::Reader>("troupe::data::Reader").methods<&troupe::data::Reader::read>();
