// Turns a Cap'n Proto struct into the bytes of a file, and back. Pure.
#pragma once

#include <capnp/message.h>
#include <capnp/serialize.h>
#include <kj/io.h>

#include <string>
#include <string_view>

namespace troupe {

template <class Reader>
std::string flatten_message(Reader root) {
  capnp::MallocMessageBuilder message;
  message.setRoot(root);
  auto words = capnp::messageToFlatArray(message);
  return {words.asChars().begin(), words.asChars().size()};
}

// Passes the struct to `use`. It throws kj::Exception if the bytes are malformed.
template <class Struct, class Use>
void read_flat_message(std::string_view bytes, Use use) {
  kj::ArrayInputStream input(kj::arrayPtr(reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()));
  capnp::InputStreamMessageReader message(input);
  use(message.getRoot<Struct>());
}

}  // namespace troupe
