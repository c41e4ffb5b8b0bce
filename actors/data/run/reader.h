// The actor that reads files which have to be read from their beginning: packed ones, CSV, other encodings.
//
// Owner: the sources. It may restart: then it reads the file again, up to the part that is wanted.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "actors/data/read/parts.h"
#include "troupe/actor.h"

namespace troupe::data {

class Reader {
 public:
  // The part of that number. Whoever asks for one after the other gets each at once.
  Part read(const File& file, const detail::Settings& settings, std::uint64_t number);

 private:
  std::string path_;
  std::unique_ptr<Parts> parts_;
  std::uint64_t next_ = 0;
};

}  // namespace troupe::data

template <>
inline constexpr auto troupe::actor<troupe::data::Reader> =
    troupe::describe<troupe::data::Reader>("troupe::data::Reader").methods<&troupe::data::Reader::read>();
